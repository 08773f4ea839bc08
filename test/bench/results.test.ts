// @slow
import { readFileSync } from 'node:fs'
import t from 'tap'
import { parseCounts } from '../../bench/defaults/syscalls.ts'
import { pages, withTables } from '../../bench/pages.ts'
import { originOf, ratioIn, runOf, valueIn } from '../../bench/results.ts'
import { diagnostics } from '../../bench/samples.ts'
import { costTable, markdownTable, rowsOf } from '../../bench/tables.ts'
import { inTurns } from '../../bench/turns.ts'
import { warmTurn } from '../../bench/warm-up.ts'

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

t.test('a table of costs has both medians of each metric in one line', async (t) => {
  const only = runOf({ lograft: [{ 'MB/s': 30, 'peak MB': 1 }], Kafka: [{ 'MB/s': 40, 'peak MB': 2 }] })
  const rates = rowsOf([{ name: 'x', title: 'Load' }], { x: [only] }).slice(0, 1)
  t.equal(costTable(rates, 'Kafka', ['peak MB']).split('\n')[2], '| Load | 30 / 40 | 0.75 | 1 / 2 |')
})

t.test('results of different machines or releases are refused', async (t) => {
  const one = { ...run([1], [1]), machine: 'a Xeon', release: '0.7.0' }
  t.equal(originOf([one, { ...one, date: '2027-01-01' }]), 'lograft 0.7.0 on a Xeon')
  t.throws(() => originOf([one, { ...one, machine: 'an EPYC' }]), /on a Xeon; lograft 0.7.0 on an EPYC/)
  t.throws(() => originOf([one, { ...one, release: '0.6.0' }]), /one machine and one release/)
})

t.test('a turn is repeated once if the compiler has slowed it', async (t) => {
  const kept = async (...percents: number[]) =>
    Object.values(await warmTurn(async () => ({ [diagnostics.compilerPercent]: percents.shift() ?? 0 })))
  t.strictSame([await kept(4, 1), await kept(9, 1), await kept(9, 8, 1)], [[4], [1], [8]])
})

t.test('the published tables match bench/results', async (t) => {
  for (const page of pages) {
    const text = readFileSync(new URL(`../../${page}`, import.meta.url), 'utf8')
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
