// @needs debian kafka
// @release
import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import library from 'kafkajs'
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { kafkaJars, patienceMs } from '../../support/java.ts'
import { startKafka } from '../../support/kafka.ts'
import { isLongRun } from '../../support/long-run.ts'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { stop } from '../../support/processes.ts'
import { until } from '../../support/until.ts'
import { kcat, missing, Peer } from '../../wire/clients.ts'
import { lograft, outcomeOf, start } from '../cli/executable.ts'

t.setTimeout(3 * patienceMs)

/** Long runs use three Kafka nodes, which adds a failover of the source but doubles the CPU time. */
const kafkaNodes = isLongRun ? 3 : 1

const compacted = { 'cleanup.policy': 'compact', 'segment.ms': 500, 'min.cleanable.dirty.ratio': 0.01 }
const topics = [
  { name: 'plain', partitions: 3 },
  { name: 'compacted', partitions: 1, configs: compacted },
  { name: 'transactional', partitions: 2 },
  { name: 'emptied', partitions: 1 },
  { name: 'stamped', partitions: 1, configs: { 'message.timestamp.type': 'LogAppendTime' } },
]
const names = topics.map(({ name }) => name)
/** A topic with every compression codec. The consumer groups do not read it, because kafkajs supports only gzip. */
const codecsTopic = 'codecs'

interface Position {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

interface RunningConsumer {
  readonly received: readonly Position[]
  /** Commits, and leaves the group. */
  stop(): Promise<void>
}

type StartConsumer = (t: Test, bootstrap: string, reset: 'earliest' | 'latest') => Promise<RunningConsumer>

function running(t: Test, peer: Peer<Position & { event: string }>): RunningConsumer {
  t.teardown(() => peer.end('SIGKILL'))
  const closed = once(peer.child, 'close')
  return {
    received: peer.events,
    async stop() {
      peer.say('stop')
      t.equal((await closed)[0], 0, 'the consumer has committed and left', { stderr: peer.stderr })
    },
  }
}

const javaSource = fileURLToPath(new URL('../../wire/java/Positions.java', import.meta.url))

const consumers: Readonly<Record<string, StartConsumer>> = {
  java: async (t, bootstrap, reset) =>
    running(t, Peer.start('java', kafkaJars.javaArguments(javaSource, [bootstrap, 'java', reset, ...names]))),
  librdkafka: async (t, bootstrap, reset) =>
    running(t, Peer.python('positions', { bootstrap, group: 'librdkafka', reset, topics: names })),
  async kafkajs(t, bootstrap, reset) {
    const retry = { retries: 50, maxRetryTime: 1000 }
    const kafka = new library.Kafka({
      brokers: bootstrap.split(','),
      logLevel: library.logLevel.NOTHING,
      retry,
    })
    const consumer = kafka.consumer({
      groupId: 'kafkajs',
      maxWaitTimeInMs: 100,
      sessionTimeout: 10_000,
      retry,
    })
    t.teardown(() => consumer.disconnect())
    const received: Position[] = []
    consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || t.error(payload.error))
    await consumer.subscribe({ topics: names, fromBeginning: reset === 'earliest' })
    await consumer.run({
      eachMessage: async ({ topic, partition, message }) =>
        void received.push({ topic, partition, offset: Number(message.offset) }),
    })
    return { received, stop: () => consumer.disconnect() }
  },
}

const startConsumers = (...args: Parameters<StartConsumer>) =>
  Promise.all(Object.entries(consumers).map(async ([name, start]) => ({ name, ...(await start(...args)) })))

function clientOf(t: Test, bootstrap: string): Client {
  const quiet = () => {}
  const logger = { debug: quiet, info: quiet, warn: quiet, error: quiet }
  const client = new Client({ bootstrap, logger, callTimeoutMs: patienceMs })
  t.teardown(() => client.close({ timeoutMs: 0 }))
  return client
}

/** Writes to all topics but 'emptied', with every codec, tombstones and aborted transactions. */
function startProducers(client: Client) {
  const producers = (['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const).map((compression) =>
    client.producer({ compression }),
  )
  const transactional = client.producer({ transactionalId: 'writer' })
  let [rounds, isStopped] = [0, false]
  const write = async (round: number): Promise<void> => {
    const records = (topic: string) =>
      [0, 1, 2].map((at) => ({
        topic,
        key: `${(round + at) % 7}`,
        value: `${round}.${at}`,
        headers: { round: `${round}` },
      }))
    const tombstone = { topic: 'compacted', key: `${round % 11}`, value: null }
    await Promise.all([
      producers[round % 2]?.sendAll([...['plain', 'compacted', 'stamped'].flatMap(records), tombstone]),
      producers[round % producers.length]?.sendAll(records(codecsTopic)),
    ])
    const transaction = transactional.transaction()
    await Promise.all(records('transactional').map((record) => transaction.send(record)))
    await (round % 3 === 0 ? transaction.abort() : transaction.commit())
  }
  const done = (async () => {
    // The pause sets the rate, which keeps the logs small.
    for (; !isStopped; await setTimeout(20)) await write(rounds++)
  })()
  return {
    async advance(count: number): Promise<void> {
      const goal = rounds + count
      await Promise.race([done, until('the producers have written more', () => rounds >= goal, patienceMs)])
    },
    stop(): Promise<void> {
      isStopped = true
      return done
    },
  }
}

async function dump(bootstrap: string, topic: string): Promise<string[]> {
  const format = '%t %p %o %k %T %S %s %h\n'
  const { stdout } = await kcat(bootstrap, [
    '-C',
    '-e',
    '-q',
    '-t',
    topic,
    '-X',
    'isolation.level=read_committed',
    '-f',
    format,
  ])
  const lines = stdout.toString().split('\n').slice(0, -1)
  // The source and the target compact at different times, so compare only the latest record of each key.
  return (
    topic === 'compacted' ? [...new Map(lines.map((line) => [line.split(' ')[3], line])).values()] : lines
  ).sort()
}

const textOf = ({ topic, partition, offset }: Position): string => `${topic} ${partition} ${offset}`

t.test(
  'records and groups move from Apache Kafka while the tool and brokers on both sides are killed',
  { skip: kafkaJars.skip || missing('kcat', 'confluent_kafka') },
  async (t) => {
    const settings = {
      'default.replication.factor': kafkaNodes,
      'message.max.bytes': 3_000_000,
      'offsets.topic.num.partitions': 3,
      'transaction.state.log.num.partitions': 1,
      'group.initial.rebalance.delay.ms': 0,
      // Checkpoint the log start offset early and often, or Kafka would forget the deletion of records when it crashes.
      'log.initial.task.delay.ms': 0,
      'log.flush.start.offset.checkpoint.interval.ms': 200,
      'log.cleaner.backoff.ms': 200,
      'log.cleaner.dedupe.buffer.size': 2_000_000,
    }
    const kafka = await startKafka({ count: kafkaNodes, settings }, t)
    const target = await startProcessCluster({ count: 3, readyWithinMs: patienceMs }, t)
    const [from, to] = [clientOf(t, kafka.bootstrap), clientOf(t, target.bootstrap)]
    await from.admin().createTopics([...topics, { name: codecsTopic }])
    await from.producer().sendAll(['a', 'b'].map((value) => ({ topic: 'emptied', value })))
    await from.producer({ requestBytesMax: 3_000_000 }).send({ topic: 'plain', value: 'x'.repeat(1_500_000) })
    const producers = startProducers(from)
    t.teardown(() => producers.stop().catch(() => {}))
    const before = await startConsumers(t, kafka.bootstrap, 'earliest')
    const hasReadEmptied = ({ received }: RunningConsumer) =>
      received.some((one) => textOf(one) === 'emptied 0 1')
    await until('all groups consume', () => before.every(hasReadEmptied), patienceMs)
    await from.admin().deleteRecords([{ topic: 'emptied', partition: 0, before: 'end' }])
    const firstCompacted = async () =>
      (await kcat(kafka.bootstrap, ['-C', '-t', 'compacted', '-c', '1', '-f', '%o'])).stdout.toString()
    await until('Kafka has compacted', async () => (await firstCompacted()) !== '0', patienceMs)

    const words = ['migrate', '--source', kafka.bootstrap, '--bootstrap', target.bootstrap]
    const follow = () => {
      const child = start([...words, '--follow', '--interval', '200ms'])
      t.teardown(() => child.kill('SIGKILL'))
      return { child, ended: outcomeOf(child) }
    }
    const endOf = async (client: Client) =>
      (
        await client
          .admin()
          .listOffsets([{ topic: 'stamped', partition: 0, at: 'end' }])
          .catch(() => [])
      )[0]?.offset ?? 0
    const keepsCopying = async (what: string): Promise<void> => {
      await producers.advance(5)
      const end = await endOf(from)
      await until(`the copy continues ${what}`, async () => (await endOf(to)) >= end, patienceMs)
      t.pass(`the copy continues ${what}`)
    }
    for (let kills = 0; kills < 2; kills++) {
      const { child } = follow()
      await keepsCopying('after a start')
      await stop(child, 'SIGKILL')
    }
    const followers = [follow(), follow()]
    await keepsCopying('twice at once')
    const leaderIn = async (client: Client) =>
      (await client.admin().describeTopics(['stamped']))[0]?.partitions[0]?.leader ?? 1
    const killed = await leaderIn(to)
    await target.kill(killed)
    await keepsCopying('without a broker of the target')
    await target.start(killed)
    await kafka.crash(await leaderIn(from), async () => {
      if (kafkaNodes > 1) await keepsCopying('without a broker of the source')
    })
    await keepsCopying('after a crash in the source')

    const end = await endOf(from)
    const hasRecovered = ({ received }: RunningConsumer) =>
      received.some(({ topic, offset }) => topic === 'stamped' && offset >= end)
    for (const consumer of before)
      await until(`${consumer.name} has survived the crash`, () => hasRecovered(consumer), patienceMs)
    await Promise.all(before.map((consumer) => consumer.stop()))
    await producers.advance(20)
    await producers.stop()
    for (const { child } of followers) child.kill('SIGTERM')
    for (const { ended } of followers) t.match(await ended, { stdout: /stopped after/ })
    for (const flags of [[], ['--check']]) {
      const outcome = await lograft([...words, ...flags])
      t.equal(outcome.code, 0, `migrate ${flags}`, outcome)
    }
    for (const name of [...names, codecsTopic]) {
      const lines = await dump(target.bootstrap, name)
      t.strictSame(lines, await dump(kafka.bootstrap, name), `kcat prints the same for ${name}`)
      t.equal(lines.length === 0, name === 'emptied')
    }

    for (const group of Object.keys(consumers)) {
      const committedIn = async (client: Client) =>
        (await client.admin().committedOffsets(group)).map(textOf).sort()
      t.strictSame(
        await committedIn(to),
        await committedIn(from),
        `${group} has the same offsets on both sides`,
      )
    }

    // Turn compaction off, so that the set of records that the groups must receive does not change.
    await to.admin().alterConfigs({ type: 'topic', name: 'compacted' }, { 'cleanup.policy': 'delete' })
    const fresh = topics.flatMap(({ name, partitions }) =>
      Array.from({ length: partitions }, (_, partition) => ({
        topic: name,
        partition,
        key: 'new',
        value: 'new',
      })),
    )
    const last = (await to.producer().sendAll(fresh)).map(textOf)
    const all: Position[] = []
    for await (const record of to.consumer({ topics: names, from: 'beginning', stopAtEnd: true }))
      all.push(record)
    // With 'latest', a group without an offset would skip records.
    const after = await startConsumers(t, target.bootstrap, 'latest')
    for (const [at, { name, received, stop }] of after.entries()) {
      const hasAll = () => last.every((position) => received.some((one) => textOf(one) === position))
      await until(`${name} has read the new records`, hasAll, patienceMs)
      await stop()
      const read = new Map(
        before[at]?.received.map(({ topic, partition, offset }) => [`${topic} ${partition}`, offset]),
      )
      const unread = all.filter(
        ({ topic, partition, offset }) => offset > (read.get(`${topic} ${partition}`) ?? -1),
      )
      t.ok(unread.length > last.length, `${name} had a lag at the switch`)
      t.strictSame(
        received.map(textOf).sort(),
        unread.map(textOf).sort(),
        `${name} neither repeats nor skips a record`,
      )
    }
  },
)
