/** Converts the `sasl.*` settings of a client to its `sasl` option. */
import { fileURLToPath } from 'node:url'
import type { OAuthBearerOptions, PasswordOptions, SaslOptions } from '../../../../client/client.ts'
import { parseChoice } from '../../../base/choices.ts'
import { Refused } from '../../../base/errors.ts'
import { type LoginModule, parseJaasConfig, parseJaasFile } from '../../../config/jaas.ts'
import { invalidSetting, listItems } from '../../../config/values.ts'
import { readSecret, readTextFile } from '../../../io/secret-file.ts'
import type { Disk } from '../../../io/world.ts'
import { jaasFileProperty, type SystemProperty, systemProperties } from '../java-options.ts'
import { clientCredentials } from './client-credentials.ts'
import { ClientProperties } from './client-properties.ts'
import { tlsOptionsOf } from './tls-options.ts'

const jaasName = 'sasl.jaas.config'
const mechanismNames = ['sasl.mechanism', 'sasl.mechanisms']
const mechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const

/** The Java classes that a setting may name: Kafka's own, whose behavior is built in here. */
const knownClasses = {
  'sasl.login.class': /^org\.apache\.kafka\..*\.(Default|OAuthBearerRefreshing)Login$/,
  'sasl.client.callback.handler.class': /^org\.apache\.kafka\..*SaslClientCallbackHandler$/,
  'sasl.login.callback.handler.class':
    /^org\.apache\.kafka\..*\.OAuthBearer(Unsecured)?LoginCallbackHandler$/,
  'sasl.oauthbearer.jwt.retriever.class':
    /^org\.apache\.kafka\..*\.(Default|ClientCredentials|File)JwtRetriever$/,
}

/**
 * @param warn receives what has no effect
 * @throws Refused INVALID_CONFIG
 */
export function saslOptionsOf(
  properties: ClientProperties,
  disk: Disk,
  warn: (message: string) => void,
): SaslOptions {
  const given = properties.get(...mechanismNames)
  const mechanism = parseChoice(given, mechanisms)
  if (mechanism === null) {
    const not =
      given === '' ? 'its default in Kafka, GSSAPI, is not supported' : `'${given}' is not supported`
    throw invalidSetting(
      properties.nameOf(...mechanismNames),
      `must be one of ${mechanisms.join(', ')}: ${not}`,
    )
  }
  for (const [name, accepted] of Object.entries(knownClasses))
    properties.refuseUnless(name, accepted, 'names a Java class, which cannot be loaded')
  const { options } = loginModuleOf(properties, disk)
  const jaas = new ClientProperties(options)
  const sasl =
    mechanism === 'OAUTHBEARER'
      ? oauthOptions(properties, jaas, [...options.keys()], disk)
      : passwordOptions(mechanism, properties, jaas)
  const unused = jaas.unused().length
  // Report only the count: after a misplaced quote, the name of an option may be a part of a password.
  if (unused > 0) warn(`${mechanism} ignores ${unused} of the options in '${jaasName}'`)
  return sasl
}

function loginModuleOf(properties: ClientProperties, disk: Disk): LoginModule {
  const text = properties.get(jaasName)
  const hasCredentials = ['sasl.username', 'sasl.oauthbearer.method'].some((name) => properties.has(name))
  const file = hasCredentials ? undefined : systemProperties(process.env).get(jaasFileProperty)
  let modules: LoginModule[]
  if (text !== '') modules = parsing(`setting '${jaasName}'`, () => parseJaasConfig(text))
  else if (file?.text) modules = clientSection(readTextFile(disk, file.text, jaasFileProperty), file)
  else return { name: '', options: new Map() }
  const [module] = modules
  if (module === undefined || modules.length > 1) throw invalidSetting(jaasName, 'must have one login module')
  // Match only the class name, because shaded clients, such as Flink's, have a prefix before the package.
  if (/(^|\.)(Plain|Scram|OAuthBearer)LoginModule$/.test(module.name)) return module
  throw invalidSetting(
    jaasName,
    "must use Kafka's PlainLoginModule, ScramLoginModule or OAuthBearerLoginModule",
  )
}

/** Without sasl.jaas.config, Kafka's tools read the JAAS file that KAFKA_OPTS names. */
function clientSection(content: string, { text: path, variable }: SystemProperty): LoginModule[] {
  const source = `${variable}: the JAAS file ${path}`
  const section = parsing(source, () => parseJaasFile(content)).get('KafkaClient')
  if (section === undefined) throw new Refused('INVALID_CONFIG', `${source} has no section KafkaClient`)
  return section
}

function parsing<Result>(source: string, parse: () => Result): Result {
  try {
    return parse()
  } catch (error) {
    throw error instanceof Refused
      ? new Refused(error.code, `${source} is not valid: ${error.detail}`)
      : error
  }
}

/** Returns the value of a JAAS option, or of the settings that take its place. */
function required(
  properties: ClientProperties,
  names: string[],
  jaas: ClientProperties,
  option: string,
): string {
  const value = properties.get(...names) || jaas.get(option)
  if (value !== '') return value
  throw invalidSetting(jaasName, `must have the option ${option}, unless '${names[0]}' is set`)
}

function passwordOptions(
  mechanism: PasswordOptions['mechanism'],
  properties: ClientProperties,
  jaas: ClientProperties,
): PasswordOptions {
  if (jaas.get('tokenauth') === 'true')
    throw invalidSetting(jaasName, 'has a delegation token, which is not supported')
  return {
    mechanism,
    username: required(properties, ['sasl.username'], jaas, 'username'),
    password: required(properties, ['sasl.password'], jaas, 'password'),
  }
}

function oauthOptions(
  properties: ClientProperties,
  jaas: ClientProperties,
  jaasOptions: readonly string[],
  disk: Disk,
): OAuthBearerOptions {
  const prefix = 'sasl.oauthbearer'
  const urlName = `${prefix}.token.endpoint.url`
  if (properties.get(urlName) === '' && jaasOptions.some((name) => name.startsWith('unsecuredLogin')))
    return { mechanism: 'OAUTHBEARER', token: unsecuredLogin(jaas, jaasOptions) }
  const url = URL.parse(properties.get(urlName))
  if (url === null || !/^(https?|file):$/.test(url.protocol) || url.username !== '' || url.password !== '')
    throw invalidSetting(
      urlName,
      'must be the https: URL of a token endpoint without credentials, or the file: URL of a token',
    )
  properties.refuseUnless(`${prefix}.method`, /^oidc$/i, 'must be oidc')
  properties.refuseUnless(`${prefix}.grant.type`, /^client_credentials$/, 'must be client_credentials')
  const extensions = Object.fromEntries([
    ...jaasOptions
      .filter((name) => name.startsWith('extension_'))
      .map((name) => [name.slice('extension_'.length), jaas.get(name)]),
    ...listItems(properties.get(`${prefix}.extensions`)).map((pair) => pair.split(/=(.*)/s, 2)),
  ]) as Record<string, string>
  if (url.protocol === 'file:') {
    if (url.host !== '') throw invalidSetting(urlName, 'must have an absolute path: file:///path/to/token')
    return {
      mechanism: 'OAUTHBEARER',
      extensions,
      token: () => readSecret(disk, fileURLToPath(url), urlName),
    }
  }
  const namesOf = (part: string) => [
    `${prefix}.client.credentials.client.${part}`,
    `${prefix}.client.${part}`,
  ]
  const encode =
    properties.get(`${prefix}.header.urlencode`).toLowerCase() === 'true' ? encodeURIComponent : String
  const ca = properties.get('https.ca.location')
  const token = clientCredentials({
    url,
    clientId: encode(required(properties, namesOf('id'), jaas, 'clientId')),
    clientSecret: encode(required(properties, namesOf('secret'), jaas, 'clientSecret')),
    scope: properties.get(`${prefix}.scope`) || jaas.get('scope'),
    // Java takes the truststore of the token endpoint from the JAAS options, and not from the client's settings.
    tls: tlsOptionsOf(ca === '' ? jaas : new ClientProperties(new Map([['ssl.ca.location', ca]])), disk),
  })
  return { mechanism: 'OAUTHBEARER', extensions, token }
}

/** Tokens without a signature, with the claims that the JAAS options name. For development. @source KIP-255 */
function unsecuredLogin(jaas: ClientProperties, jaasOptions: readonly string[]): () => string {
  const claims = jaasOptions.flatMap((option): [string, unknown][] => {
    const [, type, name = ''] = /^unsecuredLogin(String|Number|List)Claim_(.+)$/.exec(option) ?? []
    if (type === undefined) return []
    const text = jaas.get(option)
    // The first character of a list is its separator.
    return [
      [name, type === 'List' ? text.split(text.charAt(0)).slice(1) : type === 'Number' ? Number(text) : text],
    ]
  })
  const lifetimeSeconds = Number(jaas.get('unsecuredLoginLifetimeSeconds') || 3600)
  return () => {
    const iat = Math.floor(Date.now() / 1000)
    const parts = [{ alg: 'none' }, { ...Object.fromEntries(claims), iat, exp: iat + lifetimeSeconds }]
    return `${parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')}.`
  }
}
