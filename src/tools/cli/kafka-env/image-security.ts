/**
 * The variables from which the images derive the settings of TLS and SASL. A setting that is given directly wins.
 * @source the configure script of apache/kafka, which follows Confluent's; libkafka.sh of Bitnami
 */
import { jaasFilePath } from '../../../config/jaas.ts'
import { kafkaOnlyTlsFault } from '../../../config/kafka-settings.ts'
import { listItems } from '../../../config/values.ts'
import { jaasFileProperty, type SystemProperty, systemProperties } from '../java-options.ts'
import type { ImageConfig } from './image-config.ts'
import { settingOfVariable } from './variable-names.ts'

const secretsDirectory = '/etc/kafka/secrets'
export const bitnamiDirectories = ['/bitnami/kafka/config', '/opt/bitnami/kafka/config']
/** System properties that make Java's TLS accept fewer clients. */
const tlsRestrictions = /^(com\.sun\.net\.ssl\.checkRevocation=true$|jdk\.tls\.server\.cipherSuites=.)/i

/** The security protocols of the listeners, by name. A mistake in the settings is reported when they are applied. */
export function listenerProtocols(config: ImageConfig): Map<string, string> {
  const pairsOf = (setting: string) =>
    listItems(config.text(setting).toUpperCase()).map((item) => item.split(/\s*:\s*/))
  const mapped = new Map(
    pairsOf('listener.security.protocol.map').map(([name, protocol]) => [name, protocol]),
  )
  return new Map(pairsOf('listeners').map(([name = '']) => [name, mapped.get(name) ?? name]))
}

export function takeSecurity(config: ImageConfig): void {
  const protocols = [...listenerProtocols(config).values()]
  const properties = systemProperties(Object.fromEntries(config.unused))
  const ipv4Only = properties.get('java.net.preferIPv4Stack')
  if (ipv4Only?.text.toLowerCase() === 'true') takeProperty(config, 'java.net.preferIPv4Stack', ipv4Only)
  takeTlsGuarantees(config)
  if (protocols.some((protocol) => protocol.endsWith('SSL'))) {
    for (const [name, { text, variable }] of properties) {
      if (tlsRestrictions.test(`${name}=${text}`))
        config.problems.push(
          `${variable}: -D${name} restricts TLS, and would be ignored: there is no JVM. Remove it`,
        )
    }
    takeSecretFiles(config)
    if (config.isBitnami) takeBitnamiTls(config)
  }
  if (protocols.some((protocol) => protocol.startsWith('SASL'))) {
    takeJaasFile(config, properties.get(jaasFileProperty))
    if (config.isBitnami) takeBitnamiUsers(config)
  }
}

/** Refuses what a listener with TLS must not ignore. The broker checks it too, because other ports may use TLS. */
function takeTlsGuarantees(config: ImageConfig): void {
  const listeners = [...listenerProtocols(config)].filter(([, protocol]) => protocol.endsWith('SSL'))
  for (const [variable, text] of [...config.unused]) {
    const name = settingOfVariable(variable)
    const fault = kafkaOnlyTlsFault(name, text)
    if (fault === null) continue
    config.settings.set(name, { text: config.take(variable), origin: variable })
    if (listeners.some(([listener]) => kafkaOnlyTlsFault(name, text, listener) !== null))
      config.problems.push(`${variable}: setting '${name}' ${fault}. Remove it`)
  }
}

/** Bitnami's image copies a mounted JAAS file or takes the users from variables, so the file of the option may be absent. */
function takeJaasFile(config: ImageConfig, option: SystemProperty | undefined): void {
  const mounted = config.isBitnami ? bitnamiFile(config, 'kafka_jaas.conf') : undefined
  const hasUsers =
    config.isBitnami && ['', '_FILE'].some((end) => config.unused.get(`KAFKA_CLIENT_PASSWORDS${end}`))
  if (option?.text) {
    const substitute = mounted ?? (hasUsers ? 'KAFKA_CLIENT_USERS' : undefined)
    if (substitute === undefined || config.files.exists(jaasFilePath(option.text))) {
      takeProperty(config, jaasFileProperty, option)
      return
    }
    config.take(option.variable)
    config.warnings.push(
      `${option.variable} names a JAAS file that does not exist, so the users come from ${substitute}`,
    )
  }
  if (mounted !== undefined) config.setDefault(jaasFileProperty, mounted, mounted)
}

function takeSecretFiles(config: ImageConfig): void {
  for (const [variable, setting] of [
    ['KAFKA_SSL_KEYSTORE_FILENAME', 'ssl.keystore.location'],
    ['KAFKA_SSL_TRUSTSTORE_FILENAME', 'ssl.truststore.location'],
    ['KAFKA_SSL_KEYSTORE_CREDENTIALS', 'ssl.keystore.password'],
    ['KAFKA_SSL_TRUSTSTORE_CREDENTIALS', 'ssl.truststore.password'],
    ['KAFKA_SSL_KEY_CREDENTIALS', 'ssl.key.password'],
  ] as const) {
    const name = config.settings.has(setting) ? '' : config.take(variable)
    if (name === '') continue
    const path = `${secretsDirectory}/${name}`
    const isPassword = setting.endsWith('.password')
    config.derive(
      setting,
      isPassword ? config.readFile(path, `${variable}, in ${secretsDirectory}`) : path,
      variable,
    )
  }
}

function takeProperty(config: ImageConfig, name: string, { text, variable, isAlone }: SystemProperty): void {
  config.derive(name, text, variable)
  config.take(variable)
  if (!isAlone)
    config.warnings.push(
      `${variable} sets ${name}; options for the JVM have no effect, because there is none`,
    )
}

const bitnamiFile = (config: ImageConfig, name: string): string | undefined =>
  bitnamiDirectories.map((directory) => `${directory}/${name}`).find((path) => config.files.exists(path))

/** Bitnami reads VARIABLE from the file that VARIABLE_FILE names. */
function takeSecret(config: ImageConfig, variable: string): string {
  const path = config.take(`${variable}_FILE`)
  return path === '' ? config.take(variable) : config.readFile(path, `${variable}_FILE`).trim()
}

function takeBitnamiTls(config: ImageConfig): void {
  const derive = (setting: string, text: string | undefined, origin: string): void => {
    if (text) config.derive(setting, text, origin)
  }
  const clientAuth = config.take('KAFKA_TLS_CLIENT_AUTH')
  if (clientAuth !== '')
    config.settings.set('ssl.client.auth', { text: clientAuth, origin: 'KAFKA_TLS_CLIENT_AUTH' })
  config.setDefault('ssl.client.auth', 'required', "Bitnami's default")
  for (const listener of listenerProtocols(config).keys()) {
    const variable = `KAFKA_TLS_${listener}_CLIENT_AUTH`
    derive(`listener.name.${listener.toLowerCase()}.ssl.client.auth`, config.take(variable), variable)
  }
  const type = (config.take('KAFKA_TLS_TYPE') || 'JKS').toLowerCase()
  if (type !== 'jks' && type !== 'pem') config.problems.push('KAFKA_TLS_TYPE must be JKS or PEM')
  const password = takeSecret(config, 'KAFKA_CERTIFICATE_PASSWORD')
  for (const store of type === 'pem' ? ['key'] : ['key', 'keystore', 'truststore'])
    derive(`ssl.${store}.password`, password, 'KAFKA_CERTIFICATE_PASSWORD')
  const find = (name: string) => bitnamiFile(config, `certs/kafka.${name}`)
  if (config.text('ssl.truststore.certificates') === '') {
    const [variable, mounted] = ['KAFKA_TLS_TRUSTSTORE_FILE', find(`truststore.${type}`)]
    derive('ssl.truststore.location', config.take(variable), variable)
    if (mounted !== undefined) config.setDefault('ssl.truststore.location', mounted, mounted)
  }
  if (config.names.some((name) => /ssl\.keystore\.(location|key)$/.test(name))) return
  const files =
    type === 'pem'
      ? { 'ssl.keystore.key': 'keystore.key', 'ssl.keystore.certificate.chain': 'keystore.pem' }
      : { 'ssl.keystore.location': 'keystore.jks' }
  for (const [setting, name] of Object.entries(files)) {
    const path = find(name)
    if (path === undefined)
      config.problems.push(
        `a listener uses TLS, but kafka.${name} is missing: mount it in ${bitnamiDirectories[0]}/certs`,
      )
    else derive(setting, type === 'pem' ? config.readFile(path, path) : path, path)
  }
}

/** Derives PLAIN and SCRAM users from Bitnami's variables. Its default user is omitted: that password is public. */
function takeBitnamiUsers(config: ImageConfig): void {
  const origin = 'KAFKA_CLIENT_USERS'
  config.setDefault('sasl.enabled.mechanisms', 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512', "Bitnami's default")
  const mechanisms = listItems(config.text('sasl.enabled.mechanisms').toUpperCase())
  const takeList = (variable: string) => takeSecret(config, variable).match(/[^\s,;]+/g) ?? []
  const [names, passwords] = [takeList(origin), takeList('KAFKA_CLIENT_PASSWORDS')]
  const users = passwords.map((password, at) => ({ name: names[at] ?? 'user', password }))
  const hasJaas = config.names.some((name) => /sasl\.jaas\.config$|\.login\.config$/.test(name))
  if (names.length + passwords.length === 0 && (hasJaas || !mechanisms.includes('PLAIN'))) return
  if (Math.max(1, names.length) !== passwords.length) {
    config.problems.push(
      `a listener uses SASL: set ${origin} and KAFKA_CLIENT_PASSWORDS to lists of the same length. There is no default password`,
    )
    return
  }
  if (users.some(({ name, password }) => /["\\]/.test(name + password))) {
    config.problems.push(`${origin} and KAFKA_CLIENT_PASSWORDS must not contain double quotes or backslashes`)
    return
  }
  const options = users.map(({ name, password }) => `"user_${name}"="${password}"`).join(' ')
  const module = 'org.apache.kafka.common.security.plain.PlainLoginModule'
  if (hasJaas && mechanisms.includes('PLAIN'))
    config.warnings.push(`${origin} has no effect on PLAIN for listeners that have a JAAS configuration`)
  config.derive('sasl.jaas.config', `${module} required ${options};`, origin)
  const credentials = mechanisms
    .filter((mechanism) => mechanism.startsWith('SCRAM'))
    .flatMap((mechanism) =>
      users.map(({ name, password }) => `${mechanism}=[name="${name}",password="${password}"]`),
    )
  if (credentials.length > 0) config.derive('lograft.scram.initial.users', credentials.join(','), origin)
}
