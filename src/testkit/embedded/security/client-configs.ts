/** The options with which the common client libraries connect to an embedded cluster. */
import type { RunningBroker } from '../../../main.ts'
import { checkArguments, is } from '../check-options.ts'
import type { ClusterSecurity } from './cluster-security.ts'
import type { PasswordMechanism } from './security-options.ts'

export interface ClientConfigOptions {
  /**
   * One of `security.users`, or any name with `tls: 'mutual'`. By default the first super user, or else the first user.
   */
  readonly user?: string | undefined
  /** The first of `security.mechanisms` by default. */
  readonly mechanism?: PasswordMechanism | undefined
  /** The name of a listener of the setting `listeners`. By default that of `cluster.bootstrap`. */
  readonly listener?: string | undefined
}

/** In PEM. */
interface ClientCertificates {
  ca: string
  key?: string
  cert?: string
}

interface CertificateProperties {
  'ssl.ca.pem'?: string
  'ssl.key.pem'?: string
  'ssl.certificate.pem'?: string
}

/** A union of objects, as the types of kafkajs need it. */
type Login<Mechanism> = Mechanism extends string
  ? { mechanism: Mechanism; username: string; password: string }
  : never

export interface ClientConfigs {
  /** For `new Client(...)` of 'lograft/client'. */
  lograft: { bootstrap: string[]; tls?: ClientCertificates; sasl?: Login<PasswordMechanism> }
  /** For `new Kafka(...)`. */
  kafkajs: { brokers: string[]; ssl?: ClientCertificates; sasl?: Login<Lowercase<PasswordMechanism>> }
  /** For the `Producer`, `Consumer` and `Admin` of @platformatic/kafka, which require a client id. */
  platformatic: {
    clientId: string
    bootstrapBrokers: string[]
    tls?: ClientCertificates
    sasl?: Login<PasswordMechanism>
  }
  /** For `new KafkaJS.Kafka(...)` of @confluentinc/kafka-javascript, which accepts certificates only as properties. */
  confluent: CertificateProperties & {
    kafkaJS: { brokers: string[]; ssl?: boolean; sasl?: Login<Lowercase<PasswordMechanism>> }
  }
  /**
   * Properties for node-rdkafka, the callback API of @confluentinc/kafka-javascript, and the clients of other languages
   * that use librdkafka.
   */
  librdkafka: Record<string, string>
}

type Connection = ClientConfigs['lograft'] & { protocol: string }

const spellings: {
  readonly [Library in keyof ClientConfigs]: (connection: Connection) => ClientConfigs[Library]
} = {
  lograft: ({ protocol: _, ...config }) => config,
  kafkajs: ({ bootstrap, tls, sasl }) => ({
    brokers: bootstrap,
    ...(tls && { ssl: tls }),
    ...(sasl && {
      sasl: { ...sasl, mechanism: sasl.mechanism.toLowerCase() as Lowercase<PasswordMechanism> },
    }),
  }),
  platformatic: ({ protocol: _, bootstrap, ...security }) => ({
    clientId: 'platformatic',
    bootstrapBrokers: bootstrap,
    ...security,
  }),
  confluent: (connection) => {
    const { ssl, ...kafkaJS } = spellings.kafkajs(connection)
    return { kafkaJS: { ...kafkaJS, ...(ssl && { ssl: true }) }, ...(ssl && certificateProperties(ssl)) }
  },
  librdkafka: ({ bootstrap, protocol, tls, sasl }) => ({
    'bootstrap.servers': bootstrap.join(),
    'security.protocol': protocol.toLowerCase(),
    ...(tls && certificateProperties(tls)),
    ...(sasl && {
      'sasl.mechanism': sasl.mechanism,
      'sasl.username': sasl.username,
      'sasl.password': sasl.password,
    }),
  }),
}

function certificateProperties({ ca, key, cert }: ClientCertificates): CertificateProperties {
  return { 'ssl.ca.pem': ca, ...(key && cert && { 'ssl.key.pem': key, 'ssl.certificate.pem': cert }) }
}

interface SecuredCluster {
  readonly brokers: readonly RunningBroker[]
  readonly security: ClusterSecurity
}

/** See `Cluster.clientConfig`. @throws TypeError */
export function clientConfigOf<Library extends keyof ClientConfigs>(
  library: Library,
  options: ClientConfigOptions | undefined,
  cluster: SecuredCluster,
): ClientConfigs[Library] {
  is.oneOf(Object.keys(spellings))(library, 'clientConfig: the library')
  return spellings[library](connectionOf(options ?? {}, cluster))
}

function connectionOf(options: ClientConfigOptions, { brokers, security }: SecuredCluster): Connection {
  const { users = {}, superUsers = [], tls } = security.options
  const names = Object.keys(users)
  checkArguments('clientConfig', options, {
    user: tls === 'mutual' && names.length === 0 ? is.text : is.oneOf(names),
    mechanism: is.oneOf(security.mechanisms),
    listener: is.oneOf(brokers[0]?.listeners.map(({ name }) => name) ?? []),
  })
  const listeners = brokers.flatMap((broker) =>
    broker.listeners.filter(({ name, bootstrap }) =>
      options.listener === undefined ? bootstrap === broker.bootstrap : name === options.listener,
    ),
  )
  const protocol = listeners[0]?.protocol ?? 'PLAINTEXT'
  const username =
    options.user ??
    superUsers.find((user) => names.length === 0 || names.includes(user)) ??
    names[0] ??
    'client'
  const [password, mechanism = security.mechanisms[0]] = [users[username], options.mechanism]
  const { authority } = security
  return {
    protocol,
    bootstrap: listeners.map(({ bootstrap }) => bootstrap),
    ...(protocol.endsWith('SSL') &&
      authority !== null && {
        tls: { ca: authority.cert, ...(tls === 'mutual' && authority.issue(username)) },
      }),
    ...(protocol.startsWith('SASL') &&
      mechanism !== undefined &&
      password !== undefined && { sasl: { mechanism, username, password } }),
  }
}
