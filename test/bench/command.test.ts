// @needs kafka bullmq nats
// @slow runs every benchmark
// @release
/** Runs each benchmark in its smallest form. The figures mean nothing, so only their presence is checked. */
import { join } from 'node:path'
import t from 'tap'
import { benchmarks } from '../../bench/benchmarks.ts'
import { natsSkip } from '../../bench/key-value/counters.ts'
import { bullmqSkip } from '../../bench/queues/bullmq.ts'
import { root } from '../runner/tiers.ts'
import { kafkaJars } from '../support/java.ts'
import { attempt } from '../wire/clients.ts'

t.setTimeout(900_000)

const bench = (...args: string[]) =>
  attempt(process.execPath, [join(root, 'build/bench/bench.js'), ...args], { timeoutMs: 240_000 })

t.test('without a name, it lists the benchmarks', async (t) => {
  const { code, stdout } = await bench()
  t.equal(code, 0)
  for (const name of Object.keys(benchmarks)) t.match(String(stdout), `\n  ${name} `)
})

t.test('what it cannot honour is refused', async (t) => {
  const refusals = {
    toString: /there is no benchmark 'toString'/,
    'load --fast': /Unknown option '--fast'/,
    'load --only lz5': /load has no scenario 'lz5'/,
    'load --runs 0': /--runs takes a positive integer/,
    'defaults --rounds 1.5': /--rounds takes a positive integer/,
    'load --build /nonexistent': /lograft.js does not exist/,
    'load --quick --save': /--save excludes --quick/,
    'defaults --seconds 2 --save': /--save excludes --quick, --seconds/,
    'defaults --build . --save': /--build without --kafka/,
    'defaults --kafka --alone': /exclude each other/,
    'load --node /nonexistent': /--node takes a path/,
    'micro --alone': /micro does not accept --alone/,
  }
  for (const [line, message] of Object.entries(refusals))
    t.match(await bench(...line.split(' ')), { code: 2, stderr: message }, line)
})

interface Case {
  readonly args: readonly string[]
  /** A row of the table that must have `columns` positive numbers. */
  readonly metric: string
  readonly columns: number
  readonly skip?: string | false
}

const cases: readonly Case[] = [
  {
    args: ['defaults', '--alone', '--only', 'java-1,acks-0,minute,lagging,live,backlog-cold'],
    metric: 'MB/s',
    // The first row also has the bare disk, and the ratio to it.
    columns: 3,
    skip: kafkaJars.skip,
  },
  { args: ['defaults', '--only', 'comparisons'], metric: 'MB/s', columns: 3, skip: kafkaJars.skip },
  { args: ['production', '--only', 'one'], metric: 'commits/s', columns: 3, skip: kafkaJars.skip },
  {
    args: ['production', '--alone', '--only', 'three'],
    metric: 'p99.9 ms',
    columns: 1,
    skip: kafkaJars.skip,
  },
  { args: ['load', '--build', root, '--only', 'produce-1'], metric: 'MB/s', columns: 3 },
  { args: ['load', '--alone', '--only', 'consume,latency'], metric: 'p99 ms', columns: 1 },
  { args: ['failover', '--alone'], metric: 'interruption, ms', columns: 1 },
  { args: ['brokers', '--only', 'two'], metric: 'requests/s', columns: 3 },
  { args: ['start', '--only', 'one'], metric: 'start, ms', columns: 3, skip: kafkaJars.skip },
  { args: ['restart', '--only', 'log'], metric: 'start after kill -9, ms', columns: 1 },
  { args: ['retention', '--only', 'start'], metric: 'files per partition', columns: 1 },
  { args: ['memory', '--only', 'week'], metric: 'peak MB', columns: 1 },
  { args: ['client', '--only', 'batched-1024,consume-1024'], metric: 'records/s', columns: 3 },
  { args: ['kafkajs', '--only', 'batched,each-message'], metric: 'messages/s', columns: 3 },
  { args: ['queues'], metric: 'jobs/s', columns: 5, skip: bullmqSkip },
  { args: ['tables', '--only', 'three-hot,start-large'], metric: 'updates/s', columns: 3, skip: natsSkip },
  { args: ['migrate', '--only', 'few'], metric: 'MB/s', columns: 3, skip: kafkaJars.skip },
  { args: ['cutover', '--only', 'million'], metric: 'peak MB', columns: 1 },
  { args: ['micro'], metric: 'crc32c of 64 KiB, µs', columns: 1 },
]

/** These default to the image's Node, for which they would download and compile the lz4 addon. */
const onImageNode = new Set<unknown>(['defaults', 'production', 'failover', 'start'])

for (const { args, metric, columns, skip = false } of cases) {
  t.test(args.join(' ').replace(root, '.'), { skip }, async (t) => {
    const node = onImageNode.has(args[0]) ? ['--node', process.execPath] : []
    const { code, stdout, stderr } = await bench(...args, ...node, '--quick')
    t.equal(code, 0, 'it succeeds', { stderr })
    const rows = String(stdout)
      .split('\n')
      .map((line) => line.split('│').map((cell) => cell.trim()))
    const values = rows.find((cells) => cells[2] === metric)?.slice(3, 3 + columns) ?? []
    t.equal(values.filter((cell) => Number.parseFloat(cell) > 0).length, columns, metric, {
      stdout: String(stdout),
    })
  })
}
