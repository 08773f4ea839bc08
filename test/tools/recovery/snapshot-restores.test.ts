// @slow restores three broker processes from snapshots that were taken up to ten seconds apart
/** LOGRAFT_TEST_RESTORES sets the number of restores, and LOGRAFT_TEST_SEED their skews and start orders. */
import { cpSync, renameSync, rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { randomFor } from '../../support/random.ts'
import { until } from '../../support/until.ts'

const restores = Number(process.env.LOGRAFT_TEST_RESTORES ?? 1)
const skewMsMax = 10_000
const startGapMsMax = 3000
const roundMsMax = 180_000
const transactionTimeoutMs = 5000
/** Each transaction stays open for this long, so that nearly every snapshot interrupts one of each producer. */
const openMs = 50
const topic = 'orders'
const groupId = 'billing'
const partitions = [0, 1, 2].map((partition) => ({ topic, partition }))
const random = randomFor('snapshot restores')

t.setTimeout(restores * roundMsMax)
const settings = { 'offsets.topic.num.partitions': 2, 'transaction.state.log.num.partitions': 3 }
const cluster = await startProcessCluster({ count: 3, settings, readyWithinMs: 60_000 }, t)

async function withClient<T>(work: (client: Client) => Promise<T>): Promise<T> {
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  await using client = new Client({ bootstrap: cluster.bootstrap, logger })
  return await work(client)
}

/** Writes each value to all partitions in a transaction of its own, with one new producer. */
type Writer = (values: Iterable<string>) => Promise<void>

/** Also commits an offset in each transaction, and aborts those whose value says so. */
const lograftWriter =
  (transactionalId: string): Writer =>
  (values) =>
    withClient(async (client) => {
      const producer = client.producer({ transactionalId, transactionTimeoutMs })
      for (const value of values) {
        const transaction = producer.transaction()
        await Promise.all(partitions.map((one) => transaction.send({ ...one, value })))
        await transaction.commitOffsets({ groupId, offsets: [{ topic, partition: 0, offset: 0 }] })
        await sleep(openMs)
        await (value.endsWith('aborted') ? transaction.abort() : transaction.commit())
      }
    })

/** kafkajs keeps one producer epoch for all its transactions, as all clients did before KIP-890. */
const kafkajsWriter: Writer = async (values) => {
  const kafka = new kafkajs.Kafka({
    brokers: cluster.bootstrap.split(','),
    logLevel: kafkajs.logLevel.NOTHING,
  })
  const producer = kafka.producer({ transactionalId: 'kafkajs', transactionTimeout: transactionTimeoutMs })
  try {
    await producer.connect()
    for (const value of values) {
      const transaction = await producer.transaction()
      await transaction.send({ topic, messages: partitions.map(({ partition }) => ({ partition, value })) })
      await sleep(openMs)
      await transaction.commit()
    }
  } finally {
    await producer.disconnect()
  }
}

let valueCount = 0

/** Runs `work` under transactional load. One of the producers never returns after the restore. */
async function underLoad<T>(round: number, work: () => Promise<T>): Promise<T> {
  let isOver = false
  function* values(mayAbort: boolean): Iterable<string> {
    while (!isOver) yield `${++valueCount}${mayAbort && valueCount % 4 === 0 ? ' aborted' : ''}`
  }
  const load = [lograftWriter('steady'), lograftWriter(`only in ${round}`), kafkajsWriter].map(
    async (write) => {
      // A transaction may time out while a broker is frozen for its snapshot. The application then starts again.
      while (!isOver) await write(values(write !== kafkajsWriter)).catch(() => sleep(openMs))
    },
  )
  try {
    return await work()
  } finally {
    isOver = true
    await Promise.all(load)
  }
}

/** The offsets of the committed records, by `<partition> <value>`. @throws when a record occurs twice */
async function readCommitted(client: Client): Promise<Map<string, number>> {
  const options = { from: 'beginning', isolation: 'read_committed', stopAtEnd: true } as const
  const found = new Map<string, number>()
  for await (const { partition, offset, value } of client.consumer({ topics: [topic], ...options })) {
    if (found.has(`${partition} ${value}`)) throw new Error(`partition ${partition} has '${value}' twice`)
    found.set(`${partition} ${value}`, offset)
  }
  return found
}

/** Resolves with the committed records when some are new, and every broker has all of them. */
async function readReplicated(client: Client): Promise<Map<string, number>> {
  const before = (await readCommitted(client)).size
  await until('the load commits', async () => (await readCommitted(client)).size > before + 20)
  const records = await readCommitted(client)
  const ends = await client.admin().describeQuorums(partitions)
  await until('all replicas have the records', async () =>
    (await client.admin().describeQuorums(partitions)).every(({ voters }, at) =>
      voters.every(({ logEnd }) => logEnd >= ends[at]!.highWatermark),
    ),
  )
  return records
}

/** Freezes the broker while its directory is copied, because a volume snapshot is atomic. */
async function takeSnapshot(id: number): Promise<void> {
  const node = cluster.node(id)
  node.pause()
  // The signal stops a thread only after its current system call.
  await sleep(100)
  cpSync(node.dataDir, `${node.dataDir}.snapshot`, { recursive: true })
  node.resume()
}

function randomOrder(): number[] {
  const left = [1, 2, 3]
  return [3, 2, 1].flatMap((count) => left.splice(random.below(count), 1))
}

/** Calls `act` for each broker after its delay. */
async function staggered(
  ids: readonly number[],
  delaysMs: readonly number[],
  act: (id: number) => Promise<void>,
) {
  await Promise.all(ids.map((id, at) => sleep(delaysMs[at]).then(() => act(id))))
}

/** Starts the brokers in a random order, but `late` only when the others have elected leaders without it. */
async function startAll(late: number | undefined): Promise<number[]> {
  const order = randomOrder().filter((id) => id !== late)
  const gapMs = random.below(startGapMsMax)
  await staggered(order, [0, gapMs, gapMs + random.below(startGapMsMax)], (id) => cluster.start(id))
  if (late === undefined) return order
  // Wait for only one partition, so that the others may still continue from the late broker's copy.
  await withClient((client) => client.admin().describeQuorums(partitions.slice(0, 1)))
  await cluster.start(late)
  return [...order, late]
}

async function untilInSync(client: Client): Promise<void> {
  await until(
    'all replicas are in sync',
    async () => {
      const topics = await client.admin().listTopics({ internal: true })
      return topics
        .flatMap((one) => one.partitions)
        .every(({ leader, inSync }) => leader >= 0 && inSync.length === 3)
    },
    60_000,
  )
}

/** Commits a record of each kind of producer, and resolves with all records when a consumer has reached these. */
async function readToNewEnd(client: Client, round: number): Promise<Map<string, number>> {
  const [ours, theirs, plain] = [`lograft ${round}`, `kafkajs ${round}`, `idempotent ${round}`]
  await Promise.all([lograftWriter('steady')([ours]), kafkajsWriter([theirs])])
  const producer = client.producer()
  await Promise.all(partitions.map((one) => producer.send({ ...one, value: plain })))
  // A member of the group gets its first record only when no offset is pending.
  const options = { groupId, isolation: 'read_committed', autoCommit: false, from: 'beginning' } as const
  const awaited = new Set(
    partitions.flatMap(({ partition }) => [ours, theirs, plain].map((value) => `${partition} ${value}`)),
  )
  for await (const { partition, value } of client.consumer({ topics: [topic], ...options })) {
    awaited.delete(`${partition} ${value}`)
    if (awaited.size === 0) break
  }
  return await readCommitted(client)
}

await withClient((client) =>
  client.admin().createTopics([{ name: topic, partitions: 3, replicationFactor: 3 }]),
)

for (let round = 1; round <= restores && t.passing(); round++) {
  await t.test(
    `restore ${round} comes up by itself, and read_committed consumers reach the end`,
    { timeout: roundMsMax },
    async (t) => {
      const skewMs = random.below(skewMsMax + 1)
      const oldestFirst = randomOrder()
      const held = await underLoad(round, async () => {
        const records = await withClient(readReplicated)
        await staggered(oldestFirst, [0, random.below(skewMs + 1), skewMs], takeSnapshot)
        return records
      })
      const assertRunning = () =>
        t.strictSame(
          cluster.nodes.filter(({ hasDied }) => hasDied).map((node) => node.tail()),
          [],
          'no broker has exited',
        )
      assertRunning()
      await cluster.kill(1, 2, 3)
      for (const { dataDir, counts } of cluster.nodes) {
        rmSync(dataDir, { recursive: true })
        renameSync(`${dataDir}.snapshot`, dataDir)
        counts.clear()
      }
      // A random order rarely keeps the newest copy out of the elections, which is the hardest case.
      const started = await startAll(round % 2 === 1 ? oldestFirst.at(-1) : undefined)
      t.comment(`snapshots of ${oldestFirst.join(', ')} within ${skewMs} ms; started ${started.join(', ')}`)
      const served = await withClient(async (client) => {
        await untilInSync(client)
        return await readToNewEnd(client, round)
      }).finally(assertRunning)
      t.strictSame(
        [...held].filter(([record, offset]) => served.get(record) !== offset),
        [],
        `the ${held.size} records of all snapshots are served`,
      )
      t.strictSame(
        [...served.keys()].filter((record) => record.endsWith('aborted')),
        [],
        'no aborted record is served',
      )
      for (const event of ['partition.diverged', 'partition.tail.kept', 'transaction.interrupted'])
        t.comment(`${event}: ${cluster.nodes.reduce((sum, node) => sum + node.countOf(event), 0)}`)
    },
  )
}
