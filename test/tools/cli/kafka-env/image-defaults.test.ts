/** The defaults of the images never override what the operator has configured. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { brokerOptions } from '../../../../src/tools/cli/start-options.ts'
import { temporaryDirectory } from '../../../security/tls/fixture.ts'
import { whole } from '../../../support/whole.ts'
import type { Variables } from './compose-files.ts'
import { containerOptions, type Mounts } from './container.ts'

function withFile(lines: readonly string[], variables: Variables = {}, mounts: Mounts = {}) {
  const config = join(temporaryDirectory(), 'server.properties')
  writeFileSync(config, lines.join('\n'))
  return containerOptions(variables, mounts, { config })
}

const volume = { '/var/lib/kafka/data/.keep': '', '/proc/self/mountinfo': '1 2 8:1 / /var/lib/kafka/data rw' }

t.test('the listeners of a file stay where they are', async (t) => {
  const lines = ['listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093']
  const advertised = { KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://broker:9092' }
  t.match(withFile(lines), { host: '127.0.0.1', peerHost: undefined })
  t.match(withFile(lines, advertised), { host: '127.0.0.1', advertised: { host: 'broker' } })
  const variables = { LOGRAFT_LISTENERS: 'PLAINTEXT://127.0.0.1:9092', ...advertised }
  t.equal(containerOptions(variables).host, '127.0.0.1')
  t.equal(withFile(['num.partitions=2']).host, '', 'a file without listeners gets the default')
})

t.test('a listener on loopback does not take the port for brokers away from other machines', async (t) => {
  const listeners = 'listeners=SSL://:9092,PLAINTEXT://127.0.0.1:9094,CONTROLLER://:9093'
  const peerHostOf = (voters: string) => withFile([listeners, `controller.quorum.voters=${voters}`]).peerHost
  t.equal(peerHostOf('1@a:9093,2@b:9093'), '')
  t.equal(peerHostOf('1@localhost:9093,2@localhost:9193'), undefined)
})

t.test('the advertised default goes with the default listener', async (t) => {
  const image = { LOGRAFT_IMAGE_ADVERTISED_LISTENERS: 'PLAINTEXT://127.0.0.1:9092' }
  t.match(containerOptions(image), { advertised: { host: '127.0.0.1' }, warnings: { length: 0 } })
  t.equal(containerOptions({ ...image, KAFKA_LISTENERS: 'PLAINTEXT://:19092' }).advertised, null)
  t.match(withFile(['advertised.listeners=PLAINTEXT://broker:9092'], image).advertised, { host: 'broker' })
})

t.test("Bitnami's defaults yield to a file", async (t) => {
  const { settings } = withFile(
    [
      'sasl.enabled.mechanisms=SCRAM-SHA-512',
      'ssl.client.auth=none',
      'ssl.keystore.location=/own.p12',
      'ssl.truststore.location=/own.pem',
      'java.security.auth.login.config=/own.conf',
    ],
    { KAFKA_CFG_LISTENERS: 'SASL_SSL://:9092', KAFKA_CLIENT_PASSWORDS: 'secret' },
    Object.fromEntries(
      ['kafka_jaas.conf', 'certs/kafka.keystore.jks', 'certs/kafka.truststore.jks'].map((name) => [
        `/bitnami/kafka/config/${name}`,
        '',
      ]),
    ),
  )
  t.equal(settings.get('sasl.enabled.mechanisms'), 'SCRAM-SHA-512')
  t.equal(settings.get('ssl.client.auth'), 'none')
  t.equal(settings.get('ssl.keystore.location'), '/own.p12')
  t.equal(settings.get('ssl.truststore.location'), '/own.pem')
  t.equal(settings.get('java.security.auth.login.config'), '/own.conf')
})

t.test('log.dirs of a file applies, unless the data are in the default directory', async (t) => {
  t.match(withFile([]).dataDir, /data$/)
  for (const [directory, mounts] of [
    ['/data', {}],
    ['/var/lib/kafka/data', volume],
  ] as const) {
    for (const name of ['log.dirs', 'log.dir'])
      t.match(withFile([`${name}=/own`], {}, mounts).dataDir, /own$/)
    const used = withFile(['log.dirs=/own'], {}, { ...mounts, [`${directory}/identity.json`]: '{}' })
    t.match(used, whole({ dataDir: /data$/, warnings: [/holds this broker's data/] }), directory)
  }
})

t.test('a listener on 0.0.0.0 has both families, as in Java, unless IPv4 is asked for', async (t) => {
  const listeners = { KAFKA_LISTENERS: 'PLAINTEXT://0.0.0.0:9092' }
  t.equal(containerOptions(listeners).host, '')
  t.equal(brokerOptions({ host: '0.0.0.0' }, {}).host, '0.0.0.0')
  for (const variables of [listeners, {}])
    t.equal(containerOptions({ ...variables, KAFKA_OPTS: '-Djava.net.preferIPv4Stack=true' }).host, '0.0.0.0')
})

t.test('the JAAS file may be named in any variable that reaches the JVM', async (t) => {
  const option = '-Djava.security.auth.login.config'
  const sasl = { KAFKA_LISTENERS: 'SASL_PLAINTEXT://127.0.0.1:9092' }
  const cases: Variables[] = [
    ...['EXTRA_ARGS', 'KAFKA_HEAP_OPTS', 'KAFKA_JMX_OPTS', 'JAVA_TOOL_OPTIONS', 'JDK_JAVA_OPTIONS'].map(
      (variable) => ({ [variable]: `-Xmx1g ${option}=/etc/jaas.conf` }),
    ),
    { KAFKA_OPTS: `${option}=/overridden ${option}==/etc/jaas.conf` },
    { KAFKA_OPTS: `"${option}=file:///etc/jaas.conf"`, JAVA_TOOL_OPTIONS: `${option}=/overridden` },
  ]
  for (const variables of cases) {
    const { settings } = containerOptions({ ...sasl, ...variables })
    t.equal(settings.get('java.security.auth.login.config'), '/etc/jaas.conf', JSON.stringify(variables))
  }
})

t.test('what restricts access and cannot be applied is refused', async (t) => {
  const tls = { KAFKA_LISTENERS: 'SSL://127.0.0.1:9092' }
  const cases: Variables[] = [
    { KAFKA_OPTS: '-Dcom.sun.net.ssl.checkRevocation=true' },
    { JAVA_TOOL_OPTIONS: '-Djdk.tls.server.cipherSuites=TLS_AES_256_GCM_SHA384' },
    { KAFKA_SSL_TRUSTMANAGER_ALGORITHM: 'Spiffe' },
    { KAFKA_LISTENER_NAME_SSL_SSL_TRUSTMANAGER_ALGORITHM: 'Spiffe' },
  ]
  for (const variables of cases)
    t.throws(() => containerOptions({ ...tls, ...variables }), new RegExp(Object.keys(variables).join()))
  t.doesNotThrow(() => containerOptions({ ...tls, KAFKA_SSL_TRUSTMANAGER_ALGORITHM: 'PKIX' }))
})

t.test('what restricts only TLS is left to the broker where no listener uses TLS', async (t) => {
  for (const variable of [
    'KAFKA_SECURITY_PROVIDERS',
    'KAFKA_SSL_TRUSTMANAGER_ALGORITHM',
    'KAFKA_LISTENER_NAME_SASL_SSL_SSL_TRUSTMANAGER_ALGORITHM',
  ]) {
    const { settings } = containerOptions({ [variable]: 'Spiffe' })
    t.throws(() => settings.checkIgnoredForTls('SASL_SSL'), /'Spiffe' would be ignored/, variable)
  }
})

t.test("Bitnami's users or mounted file stand in for a JAAS file that does not exist", async (t) => {
  const setting = 'java.security.auth.login.config'
  const mounted = '/bitnami/kafka/config/kafka_jaas.conf'
  const named = `/opt${mounted}`
  const sasl = { KAFKA_CFG_LISTENERS: 'SASL_PLAINTEXT://127.0.0.1:9092', KAFKA_OPTS: `-D${setting}=${named}` }
  const users = { ...sasl, KAFKA_CLIENT_USERS: 'app', KAFKA_CLIENT_PASSWORDS: 'secret' }
  const { settings, warnings } = containerOptions(users)
  t.equal(settings.get(setting), '')
  t.match(settings.get('sasl.jaas.config'), '"user_app"="secret"')
  t.match(warnings?.join('\n'), /KAFKA_OPTS names a JAAS file that does not exist/)
  t.equal(containerOptions(users, { [named]: '' }).settings.get(setting), named)
  t.equal(containerOptions(sasl, { [mounted]: '' }).settings.get(setting), mounted)
  t.equal(containerOptions(sasl).settings.get(setting), named, 'without either, the broker reports the file')
})

t.test('values that Kafka accepts', async (t) => {
  const { settings } = withFile([
    'authorizer.class.name=kafka.security.auth.SimpleAclAuthorizer',
    'super.users=User:admin;Group:ops',
    'ssl.endpoint.identification.algorithm',
    'num.partitions=3\\',
  ])
  t.not(settings.get('authorizer.class.name'), '')
  t.equal(settings.get('ssl.endpoint.identification.algorithm'), '')
  t.equal(settings.get('num.partitions'), 3)
})
