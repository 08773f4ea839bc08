// @slow waits for rebalances and elections in real time
import type { Consumer, ConsumerConfig, KafkaConfig } from 'kafkajs'
import t, { type Test } from 'tap'
import { type ClusterOptions, startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { nextEvent } from './comparison.ts'
import { adapter, type Library, original, quickConsumer, quickRetry } from './libraries.ts'

const topic = 'orders'
const partitions = 4

interface Member {
  readonly consumer: Consumer
  /** The payloads of GROUP_JOIN. */
  readonly joins: { isLeader: boolean; groupProtocol: string; memberAssignment: Record<string, number[]> }[]
  readonly assigned: () => number[]
}

async function setUp(t: Test, options: ClusterOptions = {}, config: Partial<KafkaConfig> = {}) {
  const cluster = await startCluster({ topics: [{ name: topic, partitions }], ...options })
  const clients: { disconnect(): Promise<void> }[] = []
  t.teardown(async () => {
    await Promise.all(clients.map((client) => client.disconnect()))
    await cluster.stop()
  })
  const kafkaOf = (library: Library) =>
    new library.Kafka({
      ...cluster.clientConfig('kafkajs'),
      logLevel: 0,
      connectionTimeout: 10_000,
      ...config,
    })
  const producer = kafkaOf(adapter).producer()
  clients.push(producer)
  await producer.connect()
  const seen: string[] = []
  let sent = 0
  return {
    cluster,
    producer,
    seen,
    send: (count: number) =>
      producer.send({
        topic,
        messages: Array.from({ length: count }, () => ({ key: `${sent}`, value: `${sent++}` })),
      }),
    untilAllSeen: () =>
      until(
        () => `${sent} messages, and not ${new Set(seen).size}`,
        () => new Set(seen).size === sent,
      ),
    async join(
      library: Library,
      extra: Partial<ConsumerConfig> & Record<string, unknown> = {},
      handler = async (_value: string) => {},
    ): Promise<Member> {
      const consumer = kafkaOf(library).consumer({ groupId: 'billing', ...quickConsumer, ...extra })
      clients.push(consumer)
      const joins: Member['joins'] = []
      consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => joins.push(payload))
      await consumer.subscribe({ topics: [topic], fromBeginning: extra.fromBeginning !== false })
      await consumer.run({
        eachMessage: ({ message }) =>
          handler(`${message.value}`).then(() => void seen.push(`${message.value}`)),
      })
      return { consumer, joins, assigned: () => joins.at(-1)?.memberAssignment[topic] ?? [] }
    },
  }
}

const untilShared = (...members: Member[]) =>
  until('an even assignment', () =>
    members.every(({ assigned }) => assigned().length === partitions / members.length),
  )

for (const [leader, first, second] of [
  ['kafkajs', original, adapter],
  ['the adapter', adapter, original],
] as const) {
  t.test(`a mixed group that ${leader} leads reads each message once`, async (t) => {
    const { join, send, seen, untilAllSeen } = await setUp(t)
    const older = await join(first)
    await send(100)
    const newer = await join(second)
    await untilShared(older, newer)
    t.strictSame([older.joins.at(-1)?.isLeader, newer.joins.at(-1)?.isLeader], [true, false])
    t.strictSame(
      [...older.assigned(), ...newer.assigned()].sort((a, b) => a - b),
      [0, 1, 2, 3],
    )
    await send(100)
    await untilAllSeen()
    await older.consumer.disconnect()
    await send(100)
    await untilAllSeen()
    t.equal(seen.length, 300)
  })
}

const protocols = {
  RoundRobinAssigner: {},
  'cooperative-sticky': { assignors: ['cooperative-sticky'] },
  consumer: { groupProtocol: 'consumer', remoteAssignor: 'uniform' },
}
const quickHeartbeats = {
  'group.consumer.min.heartbeat.interval.ms': 100,
  'group.consumer.heartbeat.interval.ms': 100,
}

for (const [name, options] of Object.entries(protocols)) {
  t.test(`${name}: members that come and go in the middle of batches read each message once`, async (t) => {
    const { join, send, seen, untilAllSeen } = await setUp(t, { settings: quickHeartbeats })
    let isSlow = true
    const slowly = (): Promise<void> =>
      new Promise((resolve) => (isSlow ? setTimeout(resolve, 5) : resolve()))
    await send(20_000)
    const first = await join(adapter, options, slowly)
    await until('a message', () => seen.length > 0)
    const second = await join(adapter, options, slowly)
    await untilShared(first, second)
    t.equal(second.joins.at(-1)?.groupProtocol, name)
    await first.consumer.disconnect()
    await untilShared(second)
    isSlow = false
    await untilAllSeen()
    t.equal(seen.length, 20_000)
  })
}

t.test('a static member returns to its partitions without a rebalance', async (t) => {
  const { join } = await setUp(t)
  const [first, second] = [
    await join(adapter, { groupInstanceId: 'a' }),
    await join(adapter, { groupInstanceId: 'b' }),
  ]
  await untilShared(first, second)
  const joins = first.joins.length
  await second.consumer.disconnect()
  t.strictSame((await join(adapter, { groupInstanceId: 'b' })).assigned(), second.assigned())
  await nextEvent(first.consumer, 'HEARTBEAT')
  t.equal(first.joins.length, joins)
})

t.test('options that contradict each other are refused', async (t) => {
  const kafka = new adapter.Kafka({ brokers: [] })
  for (const extra of [
    { assignors: ['none'] },
    { remoteAssignor: 'range' },
    { groupProtocol: 'consumer', partitionAssigners: [] },
  ])
    t.throws(() => kafka.consumer({ groupId: 'g', ...extra }), { name: 'KafkaJSNonRetriableError' })
})

t.test('no message is lost when a broker fails and handlers throw', async (t) => {
  const { cluster, join, send, untilAllSeen } = await setUp(t, { nodes: 3 })
  const failed = new Set<string>()
  const flaky = async (value: string): Promise<void> => {
    if (Number(value) % 50 === 0 && failed.size < failed.add(value).size) throw new Error('once')
  }
  await join(adapter, { retry: { ...quickRetry, retries: 2 } }, flaky)
  await send(300)
  await (await cluster.leader(topic, 0)).kill()
  await send(300)
  await untilAllSeen()
  t.equal(failed.size, 12)
})

t.test('a restart does not skip the first message of a group that starts at the end', async (t) => {
  const { join, send, seen, untilAllSeen } = await setUp(t)
  let attempts = 0
  await join(adapter, { fromBeginning: false, retry: { ...quickRetry, retries: 0 } }, async () => {
    if (attempts++ === 0) throw new Error('once')
  })
  await send(1)
  await untilAllSeen()
  t.strictSame([attempts, seen], [2, ['0']])
})

t.test('without brokers a send fails and a consumer crashes, and both recover', async (t) => {
  const retry = { initialRetryTime: 50, retries: 3 }
  const { cluster, join, send, producer, untilAllSeen } = await setUp(t, {}, { retry })
  // The crashed member cannot leave, so its successor joins only when its session has expired.
  const { consumer } = await join(adapter, { retry, sessionTimeout: 6_000 })
  await send(1)
  await untilAllSeen()
  const crashed = nextEvent(consumer, 'CRASH')
  await cluster.brokers[0]?.kill()
  await t.rejects(producer.send({ topic, messages: [{ value: 'lost' }] }), {
    name: 'KafkaJSNumberOfRetriesExceeded',
    retryCount: 3,
  })
  t.match((await crashed).payload, { restart: true, error: { name: 'KafkaJSNonRetriableError' } })
  await cluster.brokers[0]?.restart()
  await cluster.leader(topic, 0)
  await until('a send', () =>
    producer.send({ topic, messages: [{ value: '0' }] }).then(
      () => true,
      () => false,
    ),
  )
  await send(1)
  await untilAllSeen()
})

t.test('a member whose handler hangs leaves its partitions to the others', async (t) => {
  const { join, send, untilAllSeen } = await setUp(t)
  let release = (): void => {}
  const released = new Promise<void>((resolve) => {
    release = resolve
  })
  const hanging = await join(adapter, { maxPollInterval: 500 }, () => released)
  const other = await join(adapter)
  await untilShared(hanging, other)
  await send(20)
  await untilAllSeen()
  t.equal(other.assigned().length, partitions)
  const joins = hanging.joins.length
  release()
  await until('its return', () => hanging.joins.length > joins)
})

t.test(
  'calls that are not awaited keep their order, through retries and with any acks and codec',
  async (t) => {
    const { cluster, producer } = await setUp(t)
    cluster.faults.failRequests({ api: 'Produce', error: 'NOT_ENOUGH_REPLICAS', times: 2 })
    const values = Array.from({ length: 40 }, (_, i) => `${i}`)
    const sends = values.map((value, i) =>
      producer.send({
        topic,
        acks: i % 8 < 4 ? 1 : -1,
        compression: i % 5,
        messages: [{ partition: 0, value }],
      }),
    )
    await producer.disconnect()
    t.strictSame(
      (await Promise.all(sends)).map(([result]) => result?.baseOffset),
      values,
    )
  },
)

t.test('a message for a partition that does not exist fails', async (t) => {
  const { producer } = await setUp(t)
  await t.rejects(producer.send({ topic, messages: [{ partition: 9, value: 'v' }] }), {
    cause: { type: 'UNKNOWN_TOPIC_OR_PARTITION' },
  })
})

t.test('disconnect loses nothing that was sent with acks 0', async (t) => {
  const { cluster, producer } = await setUp(t)
  const messages = Array.from({ length: 40 }, () => ({ value: Buffer.alloc(500_000) }))
  await producer.send({ topic, acks: 0, messages })
  await producer.disconnect()
  await until('all messages', async () => (await cluster.records(topic)).length === messages.length)
  t.pass('all are stored')
})

t.test('a commit that has failed is repeated without another message', async (t) => {
  const { cluster, join, send } = await setUp(t)
  const { consumer } = await join(adapter)
  const committed = nextEvent(consumer, 'COMMIT_OFFSETS')
  cluster.faults.failRequests({ api: 'OffsetCommit', error: 'REBALANCE_IN_PROGRESS', times: 1 })
  await send(1)
  t.match((await committed).payload, whole({ topics: [{ topic, partitions: [{ offset: '1' }] }] }))
})

t.test('TLS with SCRAM', async (t) => {
  const { join, send, seen, untilAllSeen } = await setUp(t, {
    security: { tls: true, users: { app: 'secret' }, mechanisms: ['SCRAM-SHA-512'] },
  })
  await join(adapter)
  await send(1)
  await untilAllSeen()
  t.strictSame(seen, ['0'])
})
