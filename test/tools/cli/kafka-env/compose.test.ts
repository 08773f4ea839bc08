// @slow starts 25 brokers, some with TLS
/** Compose files that were written for Kafka's images, with brokers in this process and their ports mapped to loopback. */
import { readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import t, { type Test } from 'tap'
import { nodeTransport } from '../../../../client/base/transport.ts'
import { Client, type ClientOptions } from '../../../../client/client.ts'
import { Faulted } from '../../../../src/base/errors.ts'
import type { BrokerEvent } from '../../../../src/base/event.ts'
import { nodeWorld } from '../../../../src/io/node-world.ts'
import type { Net } from '../../../../src/io/world.ts'
import { startBroker } from '../../../../src/main.ts'
import { SimDisk } from '../../../../src/testkit/world/sim-disk.ts'
import { CertificateAuthority } from '../../../support/certificates.ts'
import { apache, bitnami, type ComposeFile, confluent } from './compose-files.ts'
import { containerOptions, type Mounts } from './container.ts'

const keytool = (name: string) =>
  readFileSync(new URL(`../../../security/tls/keytool/${name}`, import.meta.url))
const identity = new CertificateAuthority().issue()
const mounts: Mounts = {
  '/etc/kafka/secrets/kafka01.keystore.jks': keytool('keystore.jks'),
  '/etc/kafka/secrets/kafka.truststore.jks': keytool('trust.jks'),
  '/etc/kafka/secrets/kafka_keystore_creds': 'store-secret\n',
  '/etc/kafka/secrets/kafka_truststore_creds': '\ufeffstore-secret\r\n',
  '/etc/kafka/secrets/kafka_ssl_key_creds': 'key-secret',
  '/etc/kafka/secrets/broker_jaas.conf':
    'KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="alice-secret"; };',
  '/opt/bitnami/kafka/config/certs/kafka.keystore.key': identity.key,
  '/opt/bitnami/kafka/config/certs/kafka.keystore.pem': identity.cert,
  '/opt/bitnami/kafka/config/certs/kafka.truststore.pem': identity.ca,
}
const alice = { username: 'alice', password: 'alice-secret' }
const mutualTls = {
  tls: { pfx: keytool('modern.p12'), passphrase: 'store-secret', ca: keytool('certificate.pem') },
}

class ComposeNetwork {
  readonly #ports = new Map<string, number>()

  /** Rejects as for a container that has not started yet. */
  async resolve<Address extends { host: string; port: number }>(address: Address): Promise<Address> {
    const port = this.#ports.get(`${address.host}:${address.port}`)
    if (port !== undefined) return { ...address, host: '127.0.0.1', port }
    const cause = Object.assign(new Error('ECONNREFUSED'), { code: 'ECONNREFUSED' })
    throw new Faulted('net', `connect to ${address.host}:${address.port}`, { cause })
  }

  of(service: string, net: Net): Net {
    return {
      connect: async (options) => net.connect(await this.resolve(options)),
      listen: async ({ host, port }, ...handlers) => {
        const listening = await net.listen({ host: '127.0.0.1', port: 0 }, ...handlers)
        this.#ports.set(`${service}:${port}`, listening.port)
        return { host, port, close: () => listening.close() }
      },
    }
  }
}

function diskWithMounts() {
  const disk = new SimDisk().mount()
  for (const [path, content] of Object.entries(mounts)) {
    disk.mkdir(dirname(path))
    disk.open(path, 'create').write([Buffer.from(content)], 0)
  }
  return disk
}

/** Starts all services, and has a client in another container write a record to all of them and read it. */
async function serves(t: Test, file: ComposeFile, port: number, security: Partial<ClientOptions> = {}) {
  const network = new ComposeNetwork()
  const events: BrokerEvent[] = []
  const starts = Object.entries(file).map(([service, variables]) => {
    const set = { 'lograft.election.timeout.ms': '500', 'controlled.shutdown.timeout.ms': '0' }
    const options = containerOptions(variables, mounts, { http: false, set })
    events.push(
      ...options.warnings.map((message) => ({ level: 'warn', event: 'config.ignored', message }) as const),
    )
    const world = nodeWorld()
    return startBroker({
      ...options,
      // An empty host stands for the host name, which here is the same for all.
      listeners: options.listeners.map((one) =>
        one.advertised?.host === '' ? { ...one, advertised: { ...one.advertised, host: service } } : one,
      ),
      world: { ...world, disk: diskWithMounts(), net: network.of(service, world.net) },
      onEvent: (event) => events.push(event),
    })
  })
  const brokers = await Promise.all(starts)
  const client = new Client({
    bootstrap: `${Object.keys(file)[0]}:${port}`,
    transport: {
      ...nodeTransport,
      net: { connect: async (to) => nodeTransport.net.connect(await network.resolve(to)) },
    },
    logger: { debug() {}, info() {}, warn() {}, error() {} },
    ...security,
  })
  try {
    await client.admin().createTopics([{ name: 't', partitions: 1, replicationFactor: brokers.length }])
    await client.producer().send({ topic: 't', value: 'hello' })
    const values: string[] = []
    for await (const { value } of client.consumer({ topics: ['t'], from: 'beginning', stopAtEnd: true }))
      values.push(String(value))
    t.strictSame(values, ['hello'])
    t.notMatch(JSON.stringify(events), /-secret/, 'no password is logged')
  } finally {
    await client.close()
    await Promise.all(brokers.map((broker) => broker.stop()))
  }
}

const changed = (file: ComposeFile, variables: Record<string, string>): ComposeFile =>
  Object.fromEntries(Object.entries(file).map(([service, own]) => [service, { ...own, ...variables }]))
const onPrivateNetwork = (file: ComposeFile) =>
  changed(file, { LOGRAFT_LOGRAFT_PEER_ALLOW_ANONYMOUS: 'true' })

t.test('several nodes are refused while their peer port is open', (t) =>
  t.rejects(serves(t, apache.combined, 19_092), /does not authenticate.*lograft.peer.allow.anonymous/),
)
t.test('apache/kafka: one node', (t) => serves(t, apache.single, 19_092))
t.test('apache/kafka: one node with TLS', (t) => serves(t, apache.singleSsl, 19_093, mutualTls))
t.test('apache/kafka: one node with SASL', (t) =>
  serves(t, apache.singleSasl, 19_094, { sasl: { mechanism: 'PLAIN', ...alice } }),
)
t.test('apache/kafka: three nodes', (t) => serves(t, onPrivateNetwork(apache.combined), 19_092))
t.test('apache/kafka: three nodes with TLS', (t) => serves(t, apache.combinedSsl, 19_093, mutualTls))
t.test('cp-kafka: one node', (t) => serves(t, confluent.single, 29_092))
t.test('cp-kafka: one node with ZooKeeper', (t) => serves(t, confluent.singleZooKeeper, 29_092))
t.test('bitnami/kafka: one node', (t) => serves(t, bitnami.single, 9092))
t.test('bitnami/kafka: three nodes', (t) => serves(t, onPrivateNetwork(bitnami.cluster), 9092))
t.test('bitnami/kafka: one node with TLS and users for PLAIN and SCRAM', async (t) => {
  for (const mechanism of ['PLAIN', 'SCRAM-SHA-512'] as const)
    await serves(t, bitnami.singleSaslSsl, 9092, { tls: { ca: identity.ca }, sasl: { mechanism, ...alice } })
})

t.test(
  'separate controllers are refused, and the file serves after the change that the message names',
  async (t) => {
    const isBroker = ([service]: [string, unknown]): boolean => service.startsWith('kafka')
    for (const [, variables] of Object.entries(apache.isolated).filter((entry) => !isBroker(entry)))
      t.throws(
        () => containerOptions(variables),
        /Remove the separate controllers.*controller\.quorum\.voters/,
      )
    const brokers = changed(Object.fromEntries(Object.entries(apache.isolated).filter(isBroker)), {
      KAFKA_PROCESS_ROLES: 'broker,controller',
      KAFKA_CONTROLLER_QUORUM_VOTERS: '4@kafka-1:9093,5@kafka-2:9093,6@kafka-3:9093',
    })
    await serves(t, onPrivateNetwork(brokers), 19_092)
  },
)

t.test(
  'several brokers with ZooKeeper are refused, and serve after the change that the message names',
  async (t) => {
    const [first = {}, ...others] = Object.values(confluent.threeZooKeeper)
    t.match(
      containerOptions(first).warnings.join(),
      /a cluster of its own\. If there are other brokers, set KAFKA_CON/,
    )
    for (const variables of others)
      t.throws(
        () => containerOptions(variables),
        /KAFKA_BROKER_ID suggests.*KAFKA_CONTROLLER_QUORUM_VOTERS=ID@HOST:PORT/,
      )
    const voters = { KAFKA_CONTROLLER_QUORUM_VOTERS: '1@kafka1:9193,2@kafka2:9193,3@kafka3:9193' }
    await serves(t, onPrivateNetwork(changed(confluent.threeZooKeeper, voters)), 19_092)
  },
)

t.test('a broker joins a single controller through controller.quorum.bootstrap.servers', async (t) => {
  const dynamic = changed(onPrivateNetwork(apache.combined), {
    KAFKA_CONTROLLER_QUORUM_VOTERS: '',
    KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: 'kafka-1:9093',
  })
  const joining = {
    ...dynamic['kafka-2'],
    KAFKA_PROCESS_ROLES: 'broker',
    KAFKA_LISTENERS: 'PLAINTEXT://kafka-2:19092,PLAINTEXT_HOST://:9092',
  }
  t.throws(
    () => containerOptions({ ...dynamic['kafka-2'] }),
    /does not say whether kafka-1:9093 is this node/,
  )
  await serves(t, { 'kafka-1': { ...dynamic['kafka-1'] }, 'kafka-2': joining }, 19_092)
})
