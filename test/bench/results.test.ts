import { readFileSync } from 'node:fs'
import t from 'tap'
import { parseCounts } from '../../bench/defaults/syscalls.ts'
import { pages, withTables } from '../../bench/pages.ts'
import { ratioIn, runOf, valueIn } from '../../bench/results.ts'
import { markdownTable, rowsOf, worstOf } from '../../bench/tables.ts'
import { inTurns } from '../../bench/turns.ts'

const samplesOf = (rates: number[]) => rates.map((rate) => ({ rate }))
const run = (lograft: number[], Kafka: number[]) =>
  runOf({ lograft: samplesOf(lograft), Kafka: samplesOf(Kafka) })

t.test('contestants alternate, and the first round is discarded', async (t) => {
  let turn = 0
  const contestants = [{ name: 'a' }, { name: 'b' }]
  const samples = await inTurns(contestants, { rounds: 2, quick: false }, async () => ({ rate: turn++ }))
  t.strictSame(samples, { a: samplesOf([3, 4]), b: samplesOf([2, 5]) })
})

t.test('every other run reverses the order, so that single rounds favour nobody', async (t) => {
  let turn = 0
  const schedule = { rounds: 1, run: 2, quick: false }
  const samples = await inTurns([{ name: 'a' }, { name: 'b' }], schedule, async () => ({ rate: turn++ }))
  t.strictSame(samples, { a: samplesOf([2]), b: samplesOf([3]) })
})

t.test('each of three contestants gets each place in the order', async (t) => {
  let order = ''
  for (const run of [1, 2, 3]) {
    await inTurns(
      [{ name: 'a' }, { name: 'b' }, { name: 'c' }],
      { rounds: 1, run, quick: true },
      async ({ name }) => {
        order += name
        return {}
      },
    )
  }
  t.equal(order, 'bcacababc')
})

t.test('a ratio divides the medians, and its range compares turns of the same round', async (t) => {
  const runs = [run([100, 120, 80], [50, 160, 100])]
  t.strictSame(valueIn(runs, 'rate', 'lograft'), { median: 100, min: 80, max: 120 })
  t.strictSame(ratioIn(runs, 'rate', 'Kafka'), { median: 1, min: 0.75, max: 2 })
})

t.test('several runs are described by their medians', async (t) => {
  const runs = [run([1, 2, 90], [1, 1, 1]), run([4, 4, 4], [1, 1, 1])]
  t.strictSame(valueIn(runs, 'rate', 'lograft'), { median: 3, min: 2, max: 4 })
  t.strictSame(ratioIn(runs, 'rate', 'Kafka'), { median: 3, min: 2, max: 4 })
})

t.test('there is no ratio to zero, or without a peer', async (t) => {
  const one = samplesOf([1])
  for (const only of [run([1], [0]), runOf({ lograft: one })])
    t.equal(ratioIn([only], 'rate', 'Kafka'), undefined)
})

t.test('a table has the medians, and the ratio with its range', async (t) => {
  const rows = rowsOf([{ name: 'x', title: 'Load' }], { x: [run([1500, 1500, 3000], [750, 1000, 1000])] })
  t.strictSame(markdownTable(rows).split('\n'), [
    '| workload | metric | lograft | Kafka | ratio to Kafka |',
    '|---|---|---:|---:|---:|',
    '| Load | rate | 1,500 | 1,000 | 1.50 (1.50–3.00) |',
  ])
})

t.test('among three contestants, each median has its range', async (t) => {
  const three = runOf({ a: samplesOf([1, 2, 4]), b: samplesOf([5]), c: samplesOf([6, 8]) })
  t.match(markdownTable(rowsOf([{ name: 'x', title: 'Load' }], { x: [three] })), '| 2 (1–4) | 5 | 7 (6–8) |')
})

t.test('the worst row has the lowest rate or the highest cost, relative to the peer', async (t) => {
  const worstWith = (rate: number, latency: number) => {
    const only = runOf({
      lograft: [{ 'MB/s': rate, 'p99 ms': latency }],
      Kafka: [{ 'MB/s': 12, 'p99 ms': 1 }],
    })
    return worstOf(rowsOf([{ name: 'x', title: 'Load' }], { x: [only] }), 'Kafka')?.metric
  }
  t.strictSame([worstWith(3, 3), worstWith(6, 3), worstWith(120, 1)], ['MB/s', 'p99 ms', 'p99 ms'])
})

t.test('the published tables match bench/results', async (t) => {
  for (const page of pages) {
    const text = readFileSync(new URL(`../../../${page}`, import.meta.url), 'utf8')
    t.equal(text, withTables(page, text), `${page}: \`npm run docs\` writes it`)
  }
  t.throws(() => withTables('README.md', '# Title\n'), /README.md needs the markers/)
})

t.test("perf's counts are summed by kind, and a missing count is an error", async (t) => {
  const calls = ['fsync', 'fdatasync', 'msync', 'write', 'writev', 'pwrite64', 'pwritev']
  const lines = calls.map((call, index) => `${2 ** index},,syscalls:sys_enter_${call},1000,100.00,,`)
  const outputWith = (total: string) =>
    [
      ...lines,
      '1000,,iomap:iomap_dio_rw_begin,1000,100.00,,',
      `${total},,raw_syscalls:sys_enter,1000,100.00,,`,
    ].join('\n')
  t.strictSame(parseCounts(outputWith('500')), { syncs: 1007, writes: 120, syscalls: 500 })
  t.throws(() => parseCounts(outputWith('<not counted>')), /perf has not counted raw_syscalls:sys_enter/)
})
