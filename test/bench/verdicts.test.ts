import t from 'tap'
import { type Sample, select } from '../../bench/benchmark.ts'
import { otherBuild } from '../../bench/builds.ts'
import { workloads } from '../../bench/defaults/workloads.ts'
import { bareDisk } from '../../bench/limits/disk.ts'
import { runOf } from '../../bench/results.ts'
import { diagnostics } from '../../bench/samples.ts'
import { markdownTable, rowsOf } from '../../bench/tables.ts'
import { caveatsOf, syncingKafka, verdictsOf } from '../../bench/verdicts.ts'
import { warmUp } from '../../bench/warm-up.ts'
import { whole } from '../support/whole.ts'

const { brokerCores, clientCores, compilerPercent } = diagnostics

t.test('the warm-up ends after two quiet turns in a row, or at its limit', async (t) => {
  const warmUpWith = (...percents: number[]) =>
    warmUp({ max: 6, withoutJvm: 1 }, async () => ({ [compilerPercent]: percents.shift() ?? 9 }))
  t.strictSame(await warmUpWith(50, 4, 5, 3, 2, 1), [50, 4, 5, 3, 2])
  t.strictSame(await warmUpWith(), [9, 9, 9, 9, 9, 9])
  let turns = 0
  await warmUp({ max: 6, withoutJvm: 1 }, async () => ({ 'MB/s': ++turns }))
  t.equal(turns, 1, 'without a JVM')
})

t.test('a row is marked if the client limits either product, or if Kafka compiles', async (t) => {
  const marksWith = (sample: Sample) => caveatsOf([runOf({ lograft: [{}], Kafka: [sample] })])
  t.strictSame(marksWith({ [clientCores]: 1.1, [brokerCores]: 0.7 }), ['client-limited'])
  t.strictSame(marksWith({ [clientCores]: 0.9, [brokerCores]: 1 }), [])
  t.strictSame(marksWith({ [clientCores]: 0.3, [brokerCores]: 0.2, [compilerPercent]: 4.9 }), [])
  t.strictSame(marksWith({ [compilerPercent]: 5 }), ['Kafka not warm'])
  t.strictSame(caveatsOf([runOf({ [syncingKafka]: [{ [compilerPercent]: 5 }] })]), ['Kafka not warm'])
})

t.test("every producer must have twice a syncing Kafka's rate", async (t) => {
  const producers = workloads.filter(({ command }) => command[0] === 'flood')
  const run = runOf({ lograft: [{ 'MB/s': 19 }], [syncingKafka]: [{ 'MB/s': 10 }] })
  t.strictSame(
    verdictsOf(workloads, Object.fromEntries(producers.map(({ name }) => [name, [run]]))),
    producers.map(
      ({ name }) => `${name}: MB/s is 1.90 of a syncing Kafka's: the requirement of 2.00 is MISSED`,
    ),
  )
})

const turn = (rate: number, cpu: number) => ({ 'MB/s': rate, 'CPU s/GB': cpu })
const resultsWith = (other: Sample[]) => ({
  'java-zstd': [
    runOf({
      lograft: [turn(100, 5), turn(100, 5)],
      [otherBuild]: other,
      Kafka: [turn(80, 4), { ...turn(80, 4), [compilerPercent]: 7 }],
    }),
  ],
})

t.test('a verdict compares with the other build, and with the targets', async (t) => {
  t.strictSame(verdictsOf(workloads, resultsWith([turn(125, 5), turn(125, 5)])), [
    "java-zstd: MB/s is 0.80 of the other build's: WORSE in every round",
    "java-zstd: CPU s/GB is 1.00 of the other build's: no worse",
    "java-zstd: CPU s/GB is 1.25 of Kafka's: the requirement of 1.20 is MISSED",
    "java-zstd: MB/s is 1.25 of Kafka's: the aim of 1.00 is met",
    "java-zstd: CPU s/GB is 1.25 of Kafka's: the aim of 1.25 is met",
    'java-zstd: Kafka not warm',
  ])
  t.match(
    verdictsOf(workloads, resultsWith([turn(50, 2), turn(50, 6)])).slice(0, 2),
    whole([/no worse/, /but not in every round/]),
  )
})

t.test('a target may name the other build as its peer', async (t) => {
  const run = runOf({ lograft: [turn(90, 1)], [otherBuild]: [turn(100, 1)] })
  t.equal(
    verdictsOf(workloads, { 'java-100': [run] }).at(-1),
    "java-100: MB/s is 0.90 of the other build's: the requirement of 1.00 is MISSED",
  )
})

t.test('the bare disk is published only where a table names it', async (t) => {
  const run = runOf({ lograft: [turn(60, 1)], Kafka: [turn(80, 1)], [bareDisk]: [{ 'MB/s': 120 }] })
  const rows = rowsOf(workloads, { 'java-1': [run] })
  t.match(markdownTable(rows), '| MB/s | 60 | 80 | 0.75 |')
  t.match(markdownTable(rows, ['lograft', bareDisk]), '| MB/s | 60 | 120 | 0.50 |')
})

t.test('a published table has the marks, and omits the other build', async (t) => {
  const [head, , first] = markdownTable(rowsOf(workloads, resultsWith([turn(1, 1)]))).split('\n')
  t.equal(head, '| workload | metric | lograft | Kafka | ratio to Kafka |')
  t.equal(first, '| Java producer, 100 partitions, zstd (Kafka not warm) | MB/s | 100 | 80 | 1.25 |')
})

t.test('the parts make up a whole run, and an optional row runs only by name', async (t) => {
  const namesOf = (only?: string[]) => select(workloads, only).map(({ name }) => name)
  t.strictSame(namesOf(['producers', 'consumers', 'replicated']), namesOf())
  t.strictSame(namesOf(['replicated', 'backlog-cold']), ['three-100', 'backlog-cold'])
})
