// @slow runs commands in real time, and stops a broker's process

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import t from 'tap'
import { Client } from '../../../../client/client.ts'
import type { ErrorCount, Throughput } from '../../../../src/tools/cli/bench/meter.ts'
import type { Percentiles } from '../../../../src/tools/cli/bench/percentiles.ts'
import type { LatencyName } from '../../../../src/tools/cli/bench/workloads.ts'
import { newDirectory } from '../../../support/directory.ts'
import { startProcessCluster } from '../../../support/process-cluster.ts'
import { whole } from '../../../support/whole.ts'
import { clusterFor } from '../../../testkit/embedded/fixture.ts'
import { commandsFor, jsonLines, lograft, type Outcome, outcomeOf, start } from '../executable.ts'

interface Result extends Throughput {
  readonly latencyMs: Record<LatencyName, Percentiles>
  readonly errors: number
  readonly errorsByCode: ErrorCount[]
}

const resultOf = (outcome: Outcome) => jsonLines(outcome).at(-1) as unknown as Result
const cluster = await startProcessCluster({ count: 1 }, t)
const broker = cluster.node(1)
const { run, json } = commandsFor(cluster.bootstrap)
const wordsOf = (line: string, bootstrap = cluster.bootstrap) => [
  'bench',
  ...line.split(' '),
  '--bootstrap',
  bootstrap,
]
const bench = (line: string, bootstrap?: string) => lograft(wordsOf(line, bootstrap))

/** Resolves at the first progress that shows records. */
async function startBench(line: string) {
  const child = start(wordsOf(`${line} --json`))
  t.teardown(() => void child.kill('SIGKILL'))
  const outcome = outcomeOf(child)
  const lines = createInterface({ input: child.stdout ?? process.stdin })
  /** Resolves after `count` lines of progress that satisfy the condition. */
  const progress = (count: number, holds: (line: Throughput) => boolean) =>
    new Promise<void>((resolve, reject) => {
      let left = count
      lines.on('line', (text) => holds(JSON.parse(text)) && --left === 0 && resolve())
      void outcome.then(({ stderr }) => reject(new Error(`it has ended: ${stderr}`)))
    })
  await progress(1, ({ records }) => records > 0)
  return { child, outcome, progress }
}

t.test('produce, consume and end-to-end count exactly, and touch only the named topic', async (t) => {
  const produced = await bench(
    'produce test --records 3000 --record-size 100 --keys 10 --partitions 3 --compression gzip',
  )
  t.match(produced, { code: 0, stderr: /^created topic test/ })
  t.match(
    produced.stdout,
    /^3000 records \(303\.0 kB\) in .*, 0 errors\n\nLATENCY \(ms\) +P50 .* MAX\nacknowledgement( +[\d.]+){5}\n$/,
  )
  const both = resultOf(
    await run(...wordsOf('end-to-end test --rate 200 --warmup 0.1 --duration 0.25 --json').slice(0, -2)),
  )
  t.match(both, {
    records: 50,
    bytes: 50_000,
    errors: 0,
    duplicates: 0,
    settings: { partitions: 3, rate: 200 },
  })
  t.ok(both.seconds > 0.24 && both.latencyMs.endToEnd.p50 > both.latencyMs.sendDelay.p50)
  t.match(resultOf(await bench('consume test --json')), { records: 3070, bytes: 373_000, errors: 0 })
  t.match(resultOf(await bench('consume test --records 7 --json')), { records: 7 })
  t.match(await json('topic', 'list', '--internal'), { length: 1, 0: { topic: 'test' } })
})

t.test(
  'latency counts from the due time of records that a stalled broker keeps from being sent',
  async (t) => {
    // The producer's buffer holds 0.8 s of this load, so the last second of it cannot be sent during the stall.
    const { outcome, progress } = await startBench(
      'produce stall --rate 80 --record-size 500kB --duration 3.5',
    )
    broker.pause()
    await progress(3, ({ records }) => records === 0).finally(() => broker.resume())
    const { records, errors, latencyMs } = resultOf(await outcome)
    t.strictSame([records, errors], [280, 0], 'no record of the schedule is omitted')
    t.ok(latencyMs.sendDelay.p90 > 900, `sent late: ${JSON.stringify(latencyMs.sendDelay)}`)
    // From the actual send, only the quarter of the records that the buffer held would show the stall.
    t.ok(latencyMs.acknowledgement.p50 > 1000, JSON.stringify(latencyMs.acknowledgement))
    // A slow machine meets that bound either way, but each latency must also contain the record's own send delay.
    for (const at of ['p50', 'p90', 'max'] as const)
      t.ok(latencyMs.acknowledgement[at] >= latencyMs.sendDelay[at], `${at} includes the send delay`)
  },
)

t.test('records that time out are counted, and fail the command', async (t) => {
  const { outcome } = await startBench('end-to-end test --rate 50 --duration 2.5 --timeout 0.5')
  broker.pause()
  const ended = await outcome.finally(() => broker.resume())
  const { records, errors } = resultOf(ended)
  t.match(ended, { code: 1, stderr: /\d+ errors; the latencies cover only/ })
  t.ok(errors > 10)
  t.equal(records + errors, 125, 'each record counts once')
})

t.test('Ctrl-C prints the result so far', async (t) => {
  const { child, outcome } = await startBench('end-to-end test --rate 20 --duration 600')
  child.kill('SIGINT')
  t.match(await outcome, { code: 1, stderr: /interrupted/ })
  t.match(resultOf(await outcome), { type: 'result', interrupted: true, errors: 0 })
})

t.test('what cannot work is refused, and nothing is created for it', async (t) => {
  const cases = [
    ['produce test --record-size 2MB --duration 600', 1, /\d+ x MESSAGE_TOO_LARGE/],
    ['produce test --partitions 5', 1, /exists with 3 partitions and replication factor 1/],
    ['produce _schemas', 2, /reserved/],
    ['end-to-end new --record-size 15', 2, /must be from 16 to/],
    ['produce new --duration 5M', 2, /seconds; .*units/],
    ['consume new', 1, /UNKNOWN_TOPIC_OR_PARTITION/],
    ['consume test --from end --timeout 0.2', 1, /1 x NOT_RECEIVED/],
    ['produce test --rate 100000000 --record-size 1 --timeout 0.3', 1, /x NOT_SENT: .* lower --rate/],
  ] as const
  for (const [line, code, stderr] of cases) t.match(await bench(line), { code, stderr }, line)
  t.strictSame(
    (await json('topic', 'list', '--internal')).map(({ topic }) => topic),
    ['stall', 'test'],
  )
})

t.test('lists of acks and codecs give one table, and JSON events compress with lz4', async (t) => {
  const table = await bench('produce compared --records 100 --acks 0,1,ALL')
  t.match(table, { code: 0, stdout: /^ACKS .* ERRORS\n0 +none .* 0\n1 +none .* 0\nall +none .* 0\n$/ })
  const results = jsonLines(
    await bench('produce lz4 --records 200 --linger-ms 200 --compression none,lz4 --json'),
  )
  t.match(
    results.filter(({ type }) => type === 'result'),
    whole(
      ['none', 'lz4'].map((compression) => ({
        records: 200,
        settings: { acks: 'all', compression, values: 'json' },
      })),
    ),
  )
  const client = new Client({ bootstrap: cluster.bootstrap })
  t.teardown(() => client.close())
  const [stored] = await client.admin().describeRetention([{ topic: 'lz4', partition: 0 }])
  t.ok(stored!.segments[0]!.bytes < 1.6 * 200_000, 'the second run has less than 60% of the size')
})

t.test('records that acks=0 does not store are errors', async (t) => {
  const outcome = await bench('produce compared --records 3 --record-size 2MB --acks 0 --timeout 1 --json')
  t.match(outcome, { code: 1 })
  t.match(resultOf(outcome), { records: 0, bytes: 0, errors: 3 })
})

t.test('a result is printed although the stored records cannot be counted', async (t) => {
  const { child, outcome } = await startBench('produce gone --rate 50 --duration 600 --acks 1 --timeout 1')
  await run('topic', 'delete', 'gone', '--yes')
  child.kill('SIGINT')
  t.match(await outcome, { code: 1, stderr: /it is unknown whether the records were stored/ })
  t.match(resultOf(await outcome), { type: 'result' })
})

t.test('the table has the finished runs although a later one cannot start', async (t) => {
  const child = start(wordsOf('produce gone --rate 50 --duration 3 --acks all,1 --timeout 1'))
  t.teardown(() => void child.kill('SIGKILL'))
  const outcome = outcomeOf(child)
  const lines = createInterface({ input: child.stderr ?? process.stdin })
  await new Promise<void>((resolve) => lines.on('line', (text) => text.includes('records/s') && resolve()))
  child.kill('SIGSTOP')
  await run('topic', 'delete', 'gone', '--yes')
  child.kill('SIGCONT')
  t.match(await outcome, { code: 1, stdout: /^ACKS .* ERRORS\nall +none .*\n$/, stderr: /UNKNOWN_TOPIC/ })
})

t.test('--command-config authenticates', async (t) => {
  const secured = await clusterFor(t, { security: { users: { alice: 'secret' } } })
  const directory = newDirectory(t)
  const file = join(directory, 'client.properties')
  const login =
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";'
  writeFileSync(file, `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=${login}\n`)
  t.match(await bench('end-to-end test --records 5', secured.bootstrap.join()), { code: 1 })
  t.match(
    await lograft([
      ...wordsOf('end-to-end test --records 5', secured.bootstrap.join()),
      '--command-config',
      file,
    ]),
    { code: 0, stdout: /^5 records/ },
  )
})
