// @slow checks random histories for several seconds
/**
 * A table of cases for retention: every replica has exactly the segments that the model has, whatever the
 * clients' timestamps, the clock, restarts and changes of leader.
 */
import t from 'tap'
import { NodeNet } from '../../../src/io/node-net.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { Client as Frames } from '../../server/fixture.ts'
import { NodeClient } from '../../support/node.ts'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'
import { type ModelSettings, RetentionModel } from './retention-model.ts'

const hour = 3_600_000
const day = 24 * hour
const large = 'x'.repeat(1200)

interface Action {
  /** Each value becomes a batch. */
  readonly produce?: readonly string[]
  /** The timestamp of the records, from the time of the broker's clock. */
  readonly timestamp?: (nowMs: number) => number
  readonly set?: Readonly<Record<string, string>>
}

interface Case {
  readonly name: string
  readonly configs?: Readonly<Record<string, string>>
  /** What happens at which step of the timeline. */
  readonly at: { readonly [step: number]: Action }
}

/**
 * The hours that the clock of the brokers shows at each step. It is set back twice. No two differ by exactly one of the
 * limits below.
 */
const timeline = [0, 1, 22, 26, 20, 27, 51.5, -30, 53, 78, 226, 9600]
/** What happens to the cluster before a step. */
const disturbances: { readonly [step: number]: 'restart' | 'newLeader' } = {
  ...{ 2: 'newLeader', 3: 'restart', 5: 'newLeader', 7: 'restart', 9: 'newLeader', 10: 'restart' },
}

const everyStep = (action: Action) => Object.fromEntries(timeline.map((_, step) => [step, action]))
const dayLong = { 'retention.ms': String(day) }

const cases: readonly Case[] = [
  { name: 'one-large-record-a-segment', configs: dayLong, at: everyStep({ produce: [large] }) },
  { name: 'small-records-share-segments', configs: dayLong, at: everyStep({ produce: ['a', 'b', 'c'] }) },
  { name: 'idle', configs: dayLong, at: { 0: { produce: [large, 'small'] } } },
  { name: 'empty', configs: dayLong, at: {} },
  { name: 'timestamp-none', configs: dayLong, at: everyStep({ produce: [large], timestamp: () => -1 }) },
  { name: 'timestamp-zero', configs: dayLong, at: everyStep({ produce: [large], timestamp: () => 0 }) },
  {
    name: 'timestamp-in-seconds',
    configs: dayLong,
    at: everyStep({ produce: [large], timestamp: (nowMs) => Math.floor(nowMs / 1000) }),
  },
  {
    name: 'timestamp-far-in-the-future',
    configs: dayLong,
    at: everyStep({ produce: [large], timestamp: (nowMs) => nowMs + 36_500 * day }),
  },
  { name: 'size', configs: { 'retention.bytes': '3000' }, at: everyStep({ produce: [large, large] }) },
  {
    name: 'time-and-size',
    configs: { ...dayLong, 'retention.bytes': '4000' },
    at: {
      0: { produce: [large, large, large, large, large] },
      2: { produce: [large] },
      3: { produce: [large] },
    },
  },
  { name: 'no-limit', configs: { 'retention.ms': '-1' }, at: everyStep({ produce: [large] }) },
  { name: 'nothing-is-kept', configs: { 'retention.ms': '0' }, at: everyStep({ produce: [large] }) },
  {
    name: 'compacted-only',
    configs: { 'cleanup.policy': 'compact', 'retention.bytes': '1', 'retention.ms': '1' },
    at: everyStep({ produce: [large] }),
  },
  {
    name: 'compacted-and-deleted',
    configs: { ...dayLong, 'cleanup.policy': 'compact,delete' },
    at: everyStep({ produce: [large, 'small'] }),
  },
  {
    name: 'policy-changed-while-running',
    configs: { ...dayLong, 'cleanup.policy': 'compact' },
    at: {
      ...everyStep({ produce: [large] }),
      4: { set: { 'cleanup.policy': 'delete' } },
      6: { set: { 'cleanup.policy': 'compact' }, produce: [large, large] },
      10: { set: { 'cleanup.policy': 'delete,compact' }, produce: [large] },
    },
  },
  {
    name: 'changed-while-running',
    configs: { 'retention.ms': '-1' },
    at: {
      0: { produce: [large, large] },
      1: { produce: [large, large] },
      2: { set: { 'retention.bytes': '3700' } },
      3: { set: { 'retention.bytes': '-1', 'retention.ms': String(2 * day) }, produce: [large] },
      6: { set: { 'retention.ms': String(23 * hour) } },
      8: { set: { 'retention.ms': '-1' }, produce: [large] },
      11: { set: { 'retention.ms': String(300 * day) } },
    },
  },
]

function batch(value: string, timestamp: number, baseSequence: number): Buffer {
  const builder = new BatchBuilder({ codec: 'none', producerId: 1, producerEpoch: 0, baseSequence })
  builder.append({ timestamp, key: Buffer.from('key'), value: Buffer.from(value) })
  return builder.build()
}

const limit = (text: string | undefined, otherwise: number) =>
  text === undefined ? otherwise : Number(text) < 0 ? Infinity : Number(text)
const modelSettings = (configs: Readonly<Record<string, string>>): ModelSettings => ({
  segmentBytes: 1500,
  segmentMs: 7 * day,
  ...(configs['cleanup.policy'] === 'compact'
    ? { retentionMs: Infinity, retentionBytes: Infinity }
    : {
        retentionMs: limit(configs['retention.ms'], 7 * day),
        retentionBytes: limit(configs['retention.bytes'], Infinity),
      }),
})

/** Sets all clocks. The new time counts when the brokers have compared them, which they do every two seconds. */
async function setClocks({ clock }: RealTimeCluster, nowMs: number): Promise<void> {
  clock.set(nowMs)
  await clock.skip(3000)
}

t.test('every replica keeps what the model keeps', async (t) => {
  const brokers = await RealTimeCluster.start(t, 3, {
    settings: {
      'log.segment.bytes': 1500,
      // The model rolls after a fixed time, and not at the windows of prompt retention.
      'log.roll.ms': 7 * day,
      'log.retention.check.interval.ms': 50,
      // Compaction joins small segments, which the model does not.
      'log.cleaner.enable': false,
    },
  })
  const { clock } = brokers
  const startMs = clock.now()
  let admin = brokers.client().admin()
  const unlimited = { 'message.timestamp.after.max.ms': '9223372036854775807' }
  const created = await admin.createTopics(
    cases.map(({ name, configs }) => ({ name, replicationFactor: 3, configs: { ...unlimited, ...configs } })),
  )
  const topics = cases.map((one, i) => ({
    ...one,
    directory: `/data/partitions/${created[i]?.topicId}-0`,
    model: new RetentionModel(),
    configs: { ...one.configs } as Record<string, string>,
  }))

  const partitionOf = async (topic: string) => {
    const [partition] = (await admin.describeTopics([topic]))[0]?.partitions ?? []
    if (partition === undefined) throw new Error(`${topic} has a partition`)
    return partition
  }

  const clients = new Map<string, NodeClient>()
  const connect = async (id: number): Promise<NodeClient> => {
    const bootstrap = brokers.running.get(id)?.bootstrap ?? ''
    const known = clients.get(bootstrap)
    if (known !== undefined) return known
    const [host = '', port] = bootstrap.split(':')
    const client = new NodeClient(
      new Frames(await new NodeNet().connect({ host, port: Number(port), timeoutMs: 5000 })),
    )
    clients.set(bootstrap, client)
    return client
  }

  /** Sends a value as a batch of an idempotent producer, again until the leader has committed it. */
  const produce = async (topic: string, value: string, timestamp: number, baseSequence: number) => {
    await brokers.until(async () => {
      const { leader } = await partitionOf(topic)
      if (!brokers.running.has(leader)) return false
      const { responses } = await (await connect(leader)).ask(Produce, {
        acks: -1,
        timeoutMs: 5000,
        topicData: [
          { name: topic, partitionData: [{ index: 0, records: [batch(value, timestamp, baseSequence)] }] },
        ],
      })
      return responses[0]?.partitionResponses[0]?.errorCode === 0
    })
  }

  /** On a busy machine a replica may have to catch up before it can lead, so this asks again. */
  const changeLeader = async (topic: string) => {
    const { leader: before } = await partitionOf(topic)
    await brokers.until(async () => {
      const { leader: from, replicas } = await partitionOf(topic)
      if (from >= 0 && from !== before) return true
      const transfer = { topic, partition: 0, from, to: (from % 3) + 1, replicas }
      if (from >= 0) await admin.transferLeadership([transfer]).catch(() => {})
      return false
    })
  }

  const disturb = async (how: 'restart' | 'newLeader' | undefined, step: number) => {
    if (how === 'newLeader') {
      await Promise.all(cases.map(({ name }) => changeLeader(name)))
    } else if (how === 'restart') {
      const id = (step % 3) + 1
      await brokers.stop(id)
      await brokers.start(id)
      admin = brokers.client().admin()
    }
  }

  /** The base offsets of the segments of each replica that hold records. */
  const onDisks = (directory: string): string[] =>
    [1, 2, 3].map((id) => {
      const mount = brokers.diskOf(id).mount()
      const logs = mount.list(directory).filter((name) => name.endsWith('.log'))
      return logs
        .map((name) => Number.parseInt(name, 10))
        .sort((a, b) => a - b)
        .join()
    })

  type Topic = (typeof topics)[number]

  /** Waits until no replica has more to remove, and compares all of them with the model. */
  const compare = async ({ name, directory, configs, model }: Topic, hours: number) => {
    model.check(modelSettings(configs), clock.now() + 1)
    const wanted = model.segments.map(({ baseOffset }) => baseOffset).join()
    const isSettled = async () => {
      const [found] = await admin.describeRetention([{ topic: name, partition: 0 }])
      return found?.segments.every(({ rule, heldBy }) => rule === null || heldBy !== null) === true
    }
    const state = () => `${name} at ${hours} h: wants ${wanted}, has ${onDisks(directory).join(' | ')}`
    await brokers
      .until(async () => onDisks(directory).every((has) => has === wanted) && (await isSettled()), 5000)
      .catch(() => t.fail(state()))
    const at = (position: 'beginning' | 'end') => ({ topic: name, partition: 0, at: position })
    const offsets = await admin.listOffsets([at('beginning'), at('end')])
    t.strictSame(
      offsets.map(({ offset }) => offset),
      [model.start, model.end],
      state(),
    )
  }

  const act = async (topic: Topic, step: number, hours: number) => {
    const { name, at, configs, model } = topic
    const { produce: values = [], timestamp = (nowMs: number) => nowMs, set } = at[step] ?? {}
    await compare(topic, hours)
    if (set !== undefined) {
      await admin.alterConfigs({ type: 'topic', name }, set)
      Object.assign(configs, set)
      await compare(topic, hours)
    }
    for (const value of values) {
      await produce(name, value, timestamp(clock.now()), model.end)
      const bytes = batch(value, 0, 0).length
      model.append({ count: 1, bytes }, modelSettings(configs), clock.now())
      model.check(modelSettings(configs), clock.now() + 1)
    }
    if (values.length > 0) await compare(topic, hours)
  }

  for (const [step, hours] of timeline.entries()) {
    await disturb(disturbances[step], step)
    await setClocks(brokers, startMs + hours * hour)
    await Promise.all(topics.map((topic) => act(topic, step, hours)))
  }
})

t.test('a replica that copies records later counts their age like the others', async (t) => {
  const brokers = await RealTimeCluster.start(t, 3, { settings: { 'log.segment.bytes': 1500 } })
  const client = brokers.client(1, 2)
  const admin = client.admin()
  const topic = 'copied'
  await admin.createTopics([{ name: topic, replicationFactor: 3 }])
  await brokers.stop(3)
  const startMs = brokers.clock.now()
  for (const hours of [0, 5, 9]) {
    await setClocks(brokers, startMs + hours * hour)
    await client.producer().send({ topic, value: large })
  }
  await setClocks(brokers, startMs + 20 * hour)
  await brokers.start(3)
  const partition = async () => (await admin.describeTopics([topic]))[0]?.partitions[0]
  await brokers.until(async () => {
    const { leader: from = -1, replicas = [], inSync = [] } = (await partition()) ?? {}
    if (from === 3) return true
    if (from >= 0 && inSync.includes(3))
      await admin.transferLeadership([{ topic, partition: 0, from, to: 3, replicas }]).catch(() => {})
    return false
  })
  const [found] = await admin.describeRetention([{ topic, partition: 0 }])
  const ages = found?.segments.map(({ ageMs }) => Math.round(ageMs / hour))
  t.strictSame(ages, [20, 15, 11])
})
