// @needs kafka bullmq nats python
// @slow runs every benchmark
// @release
// @units
/** Runs each benchmark in its smallest form. The figures mean nothing, so only their presence is checked. */
import { join } from 'node:path'
import t from 'tap'
import { natsSkip } from '../../bench/key-value/counters.ts'
import { librdkafkaSkip } from '../../bench/librdkafka.ts'
import { bullmqSkip } from '../../bench/queues/bullmq.ts'
import { root } from '../runner/tiers.ts'
import { kafkaJars } from '../support/java.ts'
import { selectedUnits } from '../support/units.ts'
import { attempt } from '../wire/clients.ts'

const timeout = 900_000
const program = join(root, 'bench/bench.ts')

interface Case {
  readonly args: readonly string[]
  /** A row of the table that must have `columns` positive numbers. */
  readonly metric: string
  readonly columns: number
  readonly skip?: string | false
}

const cases: readonly Case[] = [
  {
    args: ['defaults', '--alone', '--only', 'java-1,live,backlog-cold'],
    metric: 'MB/s',
    // The first row also has the bare disk, and the ratio to it.
    columns: 3,
    skip: kafkaJars.skip,
  },
  // These rows have lograft, both setups of Kafka, and the two ratios.
  { args: ['defaults', '--only', 'node'], metric: 'MB/s', columns: 5, skip: kafkaJars.skip },
  { args: ['acks', '--only', 'one-all'], metric: 'ack p50 ms', columns: 5, skip: kafkaJars.skip },
  { args: ['production', '--only', 'one'], metric: 'commits/s', columns: 5, skip: kafkaJars.skip },
  { args: ['acks', '--alone', '--only', 'one'], metric: 'ack p50 ms', columns: 1, skip: kafkaJars.skip },
  {
    args: ['production', '--alone', '--only', 'three'],
    metric: 'p99.9 ms',
    columns: 1,
    skip: kafkaJars.skip,
  },
  { args: ['load', '--build', root, '--only', 'produce-1'], metric: 'MB/s', columns: 3 },
  { args: ['load', '--alone', '--only', 'consume,latency'], metric: 'p99 ms', columns: 1 },
  { args: ['failover', '--alone'], metric: 'interruption, ms', columns: 1 },
  {
    args: ['everyday', '--alone', '--only', 'records-6,commits'],
    metric: 'CPU µs/record',
    columns: 1,
    skip: kafkaJars.skip || librdkafkaSkip,
  },
  {
    args: ['sick', '--only', 'hung-xfs-lograft,loss-kafka'],
    metric: 'Java send, longest ms',
    columns: 1,
    skip:
      kafkaJars.skip || librdkafkaSkip || (process.getuid?.() !== 0 && 'platform: a loop device needs root'),
  },
  { args: ['neighbors', '--alone', '--only', 'one'], metric: 'p99 ms', columns: 1, skip: librdkafkaSkip },
  { args: ['brokers', '--only', 'two'], metric: 'requests/s', columns: 3 },
  { args: ['start', '--only', 'one'], metric: 'start, ms', columns: 3, skip: kafkaJars.skip },
  { args: ['restart', '--only', 'log'], metric: 'start after kill -9, ms', columns: 1 },
  { args: ['retention', '--only', 'start'], metric: 'files per partition', columns: 1 },
  { args: ['memory', '--only', 'week'], metric: 'peak MB', columns: 1 },
  { args: ['client', '--only', 'batched-1024,consume-1024'], metric: 'records/s', columns: 3 },
  { args: ['typed'], metric: 'CPU µs/record', columns: 4 },
  { args: ['kafkajs', '--only', 'batched,each-message'], metric: 'messages/s', columns: 3 },
  { args: ['queues'], metric: 'jobs/s', columns: 5, skip: bullmqSkip },
  { args: ['tables', '--only', 'three-hot,start-large'], metric: 'updates/s', columns: 3, skip: natsSkip },
  { args: ['migrate', '--only', 'few'], metric: 'MB/s', columns: 3, skip: kafkaJars.skip },
  { args: ['cutover', '--only', 'million'], metric: 'peak MB', columns: 1 },
  { args: ['micro'], metric: 'crc32c of 64 KiB, µs', columns: 1 },
]

const units = cases.map((one) => ({ ...one, name: one.args.join(' ').replace(root, '.') }))

for (const { name, args, metric, columns, skip = false } of selectedUnits(units)) {
  t.test(name, { skip, timeout }, async (test) => {
    t.setTimeout(timeout)
    const { code, stdout, stderr } = await attempt(process.execPath, [program, ...args, '--quick'], {
      timeoutMs: timeout,
    })
    test.equal(code, 0, 'it succeeds', { stderr })
    const lines = String(stdout).split('\n')
    const head = lines.find((line) => line.startsWith('workload ')) ?? ''
    const starts = [...head.matchAll(/(?<=^| {2})\S/g)].map(({ index }) => index)
    const rows = lines.map((line) => starts.map((start, at) => line.slice(start, starts[at + 1]).trim()))
    const values = rows.find((cells) => cells[1] === metric)?.slice(2, 2 + columns) ?? []
    test.equal(values.filter((cell) => Number.parseFloat(cell) > 0).length, columns, metric, {
      stdout: String(stdout),
    })
  })
}
