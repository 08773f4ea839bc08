/** What becomes of each variable of Kafka's images: a setting, a refusal or a warning. */
import t from 'tap'
import { brokerOptions } from '../../../../src/tools/cli/start-options.ts'
import { whole } from '../../../support/whole.ts'
import { apache, bitnami, confluent, type Variables } from './compose-files.ts'
import { containerOptions } from './container.ts'

const warningsOf = (variables: Variables): string => containerOptions(variables).warnings.join('\n')

t.test('the variables need the flag, and get a warning without it', async (t) => {
  const variables = {
    KAFKA_BROKERS: 'broker:9092',
    KAFKA_LOG_RETENTION_HOURS: '-1',
    KAFKA_SSL_KEY_PASSWORD: 'x',
    KAFKA_PORT: 'tcp://10.0.0.7:9092',
  }
  const unread = brokerOptions({}, variables)
  t.equal(unread.settings.get('log.retention.ms'), 604_800_000)
  t.match(
    unread.warnings,
    whole([/^KAFKA_LOG_RETENTION_HOURS, KAFKA_SSL_KEY_PASSWORD have no effect: start with --kafka-env/]),
  )
  t.equal(brokerOptions({ kafkaEnv: true }, variables).settings.get('log.retention.ms'), -1)
  t.strictSame(
    brokerOptions({}, { LOGRAFT_KAFKA_ENV: 'false', LOGRAFT_PORT: 'tcp://10.0.0.7:9092' }).warnings,
    [],
  )
  t.throws(() => brokerOptions({}, { LOGRAFT_KAFKA_ENV: 'ture' }), /must be true or false/)
})

t.test('every variable of every compose file changes the options or is named in a warning', async (t) => {
  const mounts = Object.fromEntries(
    ['keystore', 'truststore', 'ssl_key'].map((name) => [`/etc/kafka/secrets/kafka_${name}_creds`, name]),
  )
  const describe = (variables: Variables): string => {
    const { settings, ...options } = containerOptions(variables, mounts)
    const names = [
      'group.initial.rebalance.delay.ms',
      'listener.security.protocol.map',
      'controller.listener.names',
      'inter.broker.listener.name',
      'ssl.client.auth',
      'ssl.endpoint.identification.algorithm',
      'ssl.keystore.location',
      'ssl.truststore.location',
      'sasl.enabled.mechanisms',
      'java.security.auth.login.config',
    ] as const
    return JSON.stringify([options, names.map((name) => settings.get(name))])
  }
  const { isolated: _, ...served } = apache
  const files = [
    ...Object.values(served),
    confluent.single,
    confluent.singleZooKeeper,
    bitnami.single,
    bitnami.cluster,
  ]
  for (const variables of files.map((file): Variables => Object.values(file)[0] ?? {})) {
    const original = describe(variables)
    const isDropped = (name: string): boolean => {
      try {
        const text = name.endsWith('ROLES') ? 'controller' : '7'
        return !original.includes(name) && describe({ ...variables, [name]: text }) === original
      } catch {
        return false
      }
    }
    t.strictSame(Object.keys(variables).filter(isDropped), [])
  }
})

t.test('precedence: lograft variables, a mounted file, Kafka variables, flags', async (t) => {
  const mounts = {
    '/mnt/shared/config/server.properties': 'num.partitions=2\r\nbroker.rack=file\r\nfoo.bar=1',
  }
  const partitions = (variables: Variables, set = {}) =>
    containerOptions({ LOGRAFT_NUM_PARTITIONS: '9', ...variables }, mounts, { set }).settings.get(
      'num.partitions',
    )
  const both = { KAFKA_NUM_PARTITIONS: '3', KAFKA_CFG_NUM_PARTITIONS: '4' }
  t.strictSame(
    [
      partitions({}),
      partitions({ KAFKA_NUM_PARTITIONS: '3' }),
      partitions(both),
      partitions(both, { 'num.partitions': '5' }),
    ],
    [2, 3, 4, 5],
  )
  t.match(warningsOf(both), /KAFKA_NUM_PARTITIONS has no effect, because KAFKA_CFG_NUM_PARTITIONS/)
  t.match(containerOptions({}, mounts).warnings, whole([/server\.properties: foo\.bar has no effect/]))
  t.match(containerOptions({ LOGRAFT_NODE_ID: '1', KAFKA_BROKER_ID: '5', KAFKA_LOG_DIR: '/logs' }), {
    nodeId: 5,
    dataDir: /logs$/,
  })
  const own = containerOptions({
    LOGRAFT_ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:9092',
    KAFKA_LISTENERS: 'PLAINTEXT://:19092',
  })
  t.match(own, { port: 19_092, advertised: { host: 'localhost', port: 9092 } })
})

t.test('names of single listeners, and values with the escapes of a properties file', async (t) => {
  const { settings, warnings } = containerOptions({
    KAFKA_LISTENERS: 'SASL_SSL://:9092,MY-TLS://:9094',
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'MY-TLS:SSL',
    KAFKA_LISTENER_NAME_SASL__SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG: 'Module required \\\n   a="b";\n',
    KAFKA_LISTENER_NAME_SASL_SSL_PLAIN_SASL_JAAS_CONFIG: 'Module required\n c="d";',
    KAFKA_LISTENER_NAME_MY___TLS_SSL_KEYSTORE_KEY: 'one\\ntwo\\\\\nthree',
  })
  t.equal(settings.ofListener('SASL_SSL', 'SCRAM-SHA-256').get('sasl.jaas.config'), 'Module required a="b";')
  t.equal(settings.ofListener('SASL_SSL', 'PLAIN').get('sasl.jaas.config'), 'Module required\n c="d";')
  t.equal(settings.ofListener('MY-TLS').get('ssl.keystore.key'), 'one\ntwo\\\nthree')
  t.strictSame(warnings, [])
})

t.test('listeners follow the advertised ones, except for the default of Bitnami', async (t) => {
  const derived = containerOptions({ KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://[::1]:29092' })
  t.match(derived, { host: /^$/, port: 29_092, advertised: { host: '::1' } })
  t.equal(containerOptions({ KAFKA_CFG_ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:29092' }).port, 9092)
})

t.test('warnings name the variable and say what to do, without its value', async (t) => {
  for (const [variable, text, advice] of [
    ['KAFKA_HEAP_OPTS', '-Xmx1g', /no JVM/],
    ['KAFKA_OPTS', '-Djavax.net.ssl.keyStorePassword=hunter2', /no JVM/],
    ['KAFKA_LOG4J_ROOT_LOGLEVEL', 'WARN', /LOGRAFT_LOG_LEVEL/],
    ['JMX_PORT', '9999', /metrics/],
    ['CLUSTER_ID', 'abc', /its own id/],
    ['KAFKA_PORT', 'tcp://10.0.0.7:9092', /Kubernetes/],
    ['KAFKA_UI_SERVICE_PORT_HTTP', '8080', /Kubernetes/],
    ['KAFKA_PORT_9092_TCP_ADDR', '10.0.0.7', /Kubernetes/],
    ['KAFKA_LOG_RETENTION_HOUR', '-1', /did you mean KAFKA_LOG_RETENTION_HOURS/],
    ['KAFKA_RETENTION_MS', '1000', /did you mean KAFKA_LOG_RETENTION_MS/],
    ['KAFKA_SSL_KEYSTORE_PASWORD', 'hunter2', /did you mean KAFKA_SSL_KEYSTORE_PASSWORD/],
    ['KAFKA_SSL_KEY_CREDENTIALS', 'hunter2', /in this configuration/],
    ['KAFKA_CFG_NUM_IO_THREADS', '16', /not used/],
  ] as const) {
    const warnings = warningsOf({ [variable]: text })
    t.ok(
      warnings.startsWith(`${variable} has no effect`) && advice.test(warnings) && !warnings.includes(text),
      warnings,
    )
  }
  t.match(
    warningsOf({ KAFKA_NODE_ID: '', KAFKA_LISTENERS: ' ' }),
    /KAFKA_LISTENERS, KAFKA_NODE_ID have no effect: the value is empty/,
  )
})

t.test('refusals name the variable, and never a password', async (t) => {
  const tls = { KAFKA_LISTENERS: 'SSL://:9093' }
  const sasl = { KAFKA_CFG_LISTENERS: 'SASL_PLAINTEXT://:9092' }
  for (const [variables, message] of [
    [{ KAFKA_NUM_PARTITIONS: 'many' }, /KAFKA_NUM_PARTITIONS: .* whole number/],
    [{ KAFKA_CREATE_TOPIC_POLICY_CLASS_NAME: 'Policy' }, /POLICY_CLASS_NAME: .*would be ignored/],
    [{ KAFKA_ADVERTISED_HOST_NAME: 'kafka' }, /set KAFKA_ADVERTISED_LISTENERS=/],
    [{ KAFKA_BROKER_ID_COMMAND: 'hostname' }, /Put the result into KAFKA_BROKER_ID$/],
    [{ KAFKA_ZOOKEEPER_CONNECT: 'z:2181', KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '3' }, /FACTOR suggests/],
    [{ KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: 'a:9093,b:9093' }, /several controllers: name/],
    [{ ...tls, KAFKA_SSL_KEY_CREDENTIALS: 'hunter2' }, /KEY_CREDENTIALS, in \/etc\/kafka\/secrets: .*ENOENT/],
    [{ KAFKA_CFG_LISTENERS: 'SSL://:9093' }, /kafka\.keystore\.jks is missing/],
    [sasl, /no default password/],
    [{ ...sasl, KAFKA_CLIENT_USERS: 'a,b', KAFKA_CLIENT_PASSWORDS: 'hunter2' }, /same length/],
  ] as const) {
    const error = t.throws(() => containerOptions(variables), message)
    t.notMatch(String(error), /hunter2/)
  }
})

t.test("Bitnami's defaults and files", async (t) => {
  const { settings, voters } = containerOptions(
    {
      KAFKA_CFG_LISTENERS: 'SSL://:9094',
      KAFKA_CERTIFICATE_PASSWORD_FILE: '/run/secrets/password',
      KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: 'a:9093,b:9093',
      KAFKA_INITIAL_CONTROLLERS: '0@a:9093:1kAEUiavFNA51a9ULJXkYg,1@b:9093:PXGwIzzud543yD-NPVRZhw',
    },
    { '/run/secrets/password': 'hunter2\n', '/bitnami/kafka/config/certs/kafka.keystore.jks': '' },
  )
  t.equal(settings.get('ssl.client.auth'), 'required')
  t.equal(settings.get('ssl.keystore.password'), 'hunter2')
  t.equal(settings.get('ssl.keystore.location'), '/bitnami/kafka/config/certs/kafka.keystore.jks')
  t.strictSame(voters.at(-1), { id: 1, host: 'b', port: 9093 })
})

t.test(
  "the data directory is the volume of the replaced image, unless that holds Kafka's data",
  async (t) => {
    const volume = (path: string) => ({
      '/proc/self/mountinfo': `21 1 0:5 / / rw - overlay overlay rw\n22 21 8:1 /volumes/v ${path} rw - ext4 /dev/sda1 rw\n`,
      '/var/lib/kafka/data/.keep': '',
      '/bitnami/kafka/data/.keep': '',
    })
    t.equal(containerOptions({}, volume('/var/lib/kafka/data')).dataDir, '/var/lib/kafka/data')
    t.equal(containerOptions({}, volume('/bitnami')).dataDir, '/bitnami/kafka/data')
    t.equal(containerOptions({}, volume('/other')).dataDir, '/data')
    t.equal(containerOptions({ KAFKA_LOG_DIRS: '/logs' }, volume('/bitnami')).dataDir, '/logs')
    t.throws(() => containerOptions({}, { '/data/meta.properties': '' }), /holds the data of Apache Kafka/)
    t.strictSame(
      containerOptions({}, { '/data/meta.properties': '', '/data/identity.json': '' }).warnings,
      [],
    )
  },
)

t.test('an invalid value is reported with its variable', async (t) => {
  for (const [variable, value] of Object.entries({
    KAFKA_NUM_PARTITIONS: 'x',
    KAFKA_NODE_ID: 'one',
    KAFKA_BROKER_ID: 'one',
    KAFKA_CFG_LOG_DIRS: '/a,/b',
    KAFKA_LISTENERS: 'PLAINTEXT:9092',
    KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://0.0.0.0:9092',
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'PLAINTEXT:PLAIN',
    KAFKA_CONTROLLER_QUORUM_VOTERS: 'broker:9093',
    KAFKA_PROCESS_ROLES: 'controller',
    LOGRAFT_BROKER_ID: 'one',
    LOGRAFT_LISTENERS: 'PLAINTEXT:9092',
  }))
    t.throws(
      () => containerOptions({ [variable]: value }),
      { message: new RegExp(`^${variable}: setting '`) },
      variable,
    )
  t.throws(
    () => containerOptions({ KAFKA_NODE_ID: '1' }, {}, { set: { 'node.id': 'one' } }),
    { message: /^setting 'node.id'/ },
    'a variable that a flag overrides is not blamed',
  )
})
