// @slow runs brokers and commands in processes of their own
/** A single broker grows to three, and then to four, while transactions write to a compacted topic. */

import { createInterface } from 'node:readline'
import t from 'tap'
import { Client, KafkaError } from '../../../../client/client.ts'
import { partitionsOf } from '../../../../client/connection/metadata.ts'
import { startProcessCluster } from '../../../support/process-cluster.ts'
import { until } from '../../../support/until.ts'
import { commandsFor, jsonLines, lograft, outcomeOf, start } from '../executable.ts'

const settings = {
  'lograft.election.timeout.ms': '1000',
  'lograft.heartbeat.ms': '100',
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '2',
  'log.cleaner.backoff.ms': '200',
}
const cluster = await startProcessCluster({ count: 0, settings }, t)
const peerOf = (id: number) => cluster.peerOf(id)
const startNode = (id: number, flags: { voters?: string; join?: string }) =>
  cluster.add(id, flags).start(60_000)

const bootstrap = [1, 2, 3].map((id) => cluster.addressOf(id)).join()
const { run, json } = commandsFor(bootstrap)
const client = new Client({ bootstrap, logger: { debug() {}, info() {}, warn() {}, error() {} } })
const admin = client.admin()
t.teardown(() => client.close({ timeoutMs: 0 }))

async function loads(): Promise<{ replicas: number[]; leaders: number[] }> {
  const all = partitionsOf(await admin.listTopics({ internal: true }))
  const ids = cluster.nodes.map(({ id }) => id)
  return {
    replicas: ids.map((id) => all.filter(({ replicas }) => replicas.includes(id)).length),
    leaders: ids.map((id) => all.filter(({ leader }) => leader === id).length),
  }
}

async function throttles(): Promise<string[]> {
  const topics = (await admin.listTopics({ internal: true })).map(
    ({ name }) => ({ type: 'topic', name }) as const,
  )
  const resources = [{ type: 'broker', name: '' } as const, ...topics]
  const entries = (await Promise.all(resources.map((one) => admin.describeConfigs(one)))).flat()
  return entries
    .filter(({ name, isDefault }) => name.includes('throttled') && !isDefault)
    .map(({ name }) => name)
}

/** Resolves when the command has copied something. */
async function startRebalance(...flags: string[]) {
  const child = start(['cluster', 'rebalance', '--json', '--bootstrap', bootstrap, ...flags])
  t.teardown(() => void child.kill('SIGKILL'))
  const outcome = outcomeOf(child)
  await new Promise<void>((resolve, reject) => {
    createInterface({ input: child.stdout ?? process.stdin }).on('line', (line) => {
      if (JSON.parse(line).bytesCopied > 50_000) resolve()
    })
    void outcome.then(({ stderr }) => reject(new Error(`it has ended: ${stderr}`)))
  })
  return { child, outcome }
}

/** Transaction `n` appends n to `ledger` and makes it a balance. Every fourth is aborted. */
class Load {
  readonly committed: number[] = []
  readonly aborted = new Set<number>()
  #isStopped = false
  readonly #running = this.#run()

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#running
  }

  async #run(): Promise<void> {
    const producer = client.producer({ transactionalId: 'load', lingerMs: 20 })
    for (let n = 0; !this.#isStopped; n++) {
      const unwanted = new Error('aborted on purpose')
      try {
        await producer.transaction(async (transaction) => {
          const record = { key: `${n % 7}`, value: `${n}` }
          await Promise.all(['ledger', 'balances'].map((topic) => transaction.send({ topic, ...record })))
          if (n % 4 === 3) throw unwanted
        })
        this.committed.push(n)
      } catch (error) {
        if (error === unwanted) this.aborted.add(n)
        else if (!(error instanceof KafkaError)) throw error
      }
    }
  }
}

async function read(topic: string): Promise<[key: string, value: number][]> {
  const records: [string, number][] = []
  const options = { from: 'beginning', stopAtEnd: true, isolation: 'read_committed' } as const
  for await (const { key, value } of client.consumer({ topics: [topic], ...options }))
    records.push([String(key), Number(String(value))])
  return records
}

await startNode(1, {})
const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '300', 'min.cleanable.dirty.ratio': '0.01' }
const topics = [
  { name: 'bulk', partitions: 4 },
  { name: 'ledger', partitions: 2 },
  { name: 'balances', partitions: 2, configs: compacted },
  { name: '__consumer_offsets' },
  { name: '__transaction_state' },
]
// A factor that nobody has chosen would grow without the command.
await admin.createTopics(topics.map((topic) => ({ ...topic, replicationFactor: 1 })))
const bulk = Array.from({ length: 200 }, (_, n) => ({
  topic: 'bulk',
  partition: n % 4,
  value: Buffer.alloc(10_000),
}))
await client.producer({ batchBytesMax: 21_000 }).sendAll(bulk)
await admin.resetOffsets('readers', { topics: ['bulk'], to: 'end' })
await client.producer({ transactionalId: 'load' }).initTransactions()
await cluster.node(1).stop()
await startNode(1, { voters: `1@${peerOf(1)}` })
await Promise.all([2, 3].map((id) => startNode(id, { join: peerOf(1) })))
const load = new Load()
await until('a transaction', () => load.committed.length > 0)

t.test('add-controllers makes an odd number of running brokers the controllers', async (t) => {
  const add = (ids: string) => lograft(['cluster', 'add-controllers', ids, '--bootstrap', bootstrap])
  t.match(await add('2'), { code: 1, stderr: /2 controllers \(1, 2\) tolerate no more failures than 1/ })
  t.match(await add('2,4'), { code: 1, stderr: /broker 4 is not running/ })
  t.match(await add('2,3'), { code: 0, stdout: 'the controllers are 1, 2, 3\n' })
})

t.test('a dry run shows the plan, and a throttle in bits is refused', async (t) => {
  const { stdout } = await run(
    'cluster',
    'rebalance',
    '--dry-run',
    '--replication-factor',
    '3',
    '--throttle',
    '1MB',
  )
  t.match(stdout, /^__transaction_state-0 +1 -> \d,\d,\d$/m)
  t.match(stdout, /^2 +- +0 -> 12 +0 -> 4 +2\.\d MB$/m)
  t.match(
    stdout,
    /24 replicas to copy \(4\.\d MB\), 8 leaders to change; at least 2 s at this throttle\ndry run/,
  )
  t.strictSame((await loads()).replicas, [12, 0, 0])
  t.match(await lograft(['cluster', 'rebalance', '--throttle', '10Mb']), {
    code: 2,
    stderr: /must be at least 1000 bytes/,
  })
})

t.test('Ctrl-C leaves neither moves nor a throttle', async (t) => {
  const { child, outcome } = await startRebalance('--replication-factor', '3', '--throttle', '100kB')
  t.not((await throttles()).length, 0)
  child.kill('SIGINT')
  t.match(await outcome, { code: 1, stderr: /interrupted after \d+ of 12 moves: run the same command/ })
  t.strictSame(await admin.listPartitionReassignments(), [])
  await until('no throttle', async () => (await throttles()).length === 0)
})

t.test('the run after a killed one completes it and removes its throttle', async (t) => {
  const { child, outcome } = await startRebalance(
    '--replication-factor',
    '3',
    '--throttle',
    '100kB',
    '--topic',
    'bulk',
  )
  child.kill('SIGKILL')
  await outcome
  const lines = await json('cluster', 'rebalance', '--replication-factor', '3')
  t.match(lines.at(-1), { type: 'result', removedThrottle: true })
  await until('no throttle', async () => (await throttles()).length === 0)
  t.strictSame((await loads()).replicas, [12, 12, 12])
})

t.test('a throttled move to a fourth broker outlasts the failure of the first controller', async (t) => {
  await startNode(4, { join: peerOf(2) })
  const startMs = performance.now()
  const { outcome } = await startRebalance('--throttle', '300kB')
  await cluster.node(1).kill()
  const before = load.committed.length
  await until('transactions without broker 1', () => load.committed.length > before + 2, 60_000)
  await startNode(1, { join: peerOf(2) })
  const result = await outcome
  t.equal(result.code, 0, result.stderr)
  const { bytesCopied } = jsonLines(result).at(-1) as { bytesCopied: number }
  t.ok(bytesCopied > 1.5e6 && performance.now() - startMs > bytesCopied / 300 - 500, `${bytesCopied} bytes`)
  t.match((await run('cluster', 'rebalance')).stdout, /0 replicas to copy .*\nthe cluster is balanced\n$/)
  t.strictSame(await loads(), { replicas: [9, 9, 9, 9], leaders: [3, 3, 3, 3] })
  t.strictSame(await throttles(), [])
})

t.test(
  'every committed transaction is there once, no aborted one, and the offsets of the group',
  async (t) => {
    await load.stop()
    let ledger: [string, number][] = []
    const isLast = ([, n]: [string, number]) => n === load.committed.at(-1)
    await until('the last markers', async () => {
      ledger = await read('ledger')
      return ledger.some(isLast) && (await read('balances')).some(isLast)
    })
    const numbers = new Set(ledger.map(([, n]) => n))
    t.equal(numbers.size, ledger.length)
    t.strictSame(
      load.committed.filter((n) => !numbers.has(n)),
      [],
    )
    t.strictSame(
      [...load.aborted].filter((n) => numbers.has(n)),
      [],
    )
    const balances = await read('balances')
    t.ok(balances.length < ledger.length, `compacted to ${balances.length} of ${ledger.length}`)
    t.strictSame([...new Map(balances)].sort(), [...new Map(ledger)].sort())
    t.equal((await read('bulk')).length, 200)
    t.strictSame(
      (await admin.committedOffsets('readers')).map(({ offset }) => offset),
      [50, 50, 50, 50],
    )
  },
)
