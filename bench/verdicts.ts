/** Judges results: against the other build, against a scenario's targets, and whether a row is a fair comparison. */
import type { Results, Run, Scenario, Target } from './benchmark.ts'
import { otherBuild } from './builds.ts'
import { disadvantageOf, ratioIn, valueIn } from './results.ts'
import { diagnostics } from './samples.ts'

/** Rates, times and costs. The other metrics explain these. */
export const judgedMetrics = /\/s$| ms$|^CPU|\/batch$/

/** The contestant that gives lograft's guarantee. */
export const syncingKafka = 'Kafka, syncing'

/** Every rate of producing or committing must be at least this multiple of a syncing Kafka's. */
export const syncingRatioMin = 2

export const aboveSyncingKafka = (metric: string): Target => ({
  kind: 'requirement',
  metric,
  ratio: syncingRatioMin,
  peer: syncingKafka,
})

/** Kafka counts as warm while its compiler threads use less than this share of its CPU time. */
export const compilerPercentMax = 5
const busyClientCoresMin = 0.8

export const caveats = {
  'client-limited':
    'the client needed more CPU time than the brokers of at least one product, so the rate is not their capacity',
  'Kafka not warm': `the JVM's compiler still used ${compilerPercentMax}% of Kafka's CPU time or more, which favors lograft`,
}

export type Caveat = keyof typeof caveats

const medianIn = (runs: readonly Run[], metric: string, contestant: string) =>
  valueIn(runs, metric, contestant)?.median ?? 0

export const isClientLimited = (runs: readonly Run[], contestant: string): boolean =>
  medianIn(runs, diagnostics.clientCores, contestant) >
  Math.max(busyClientCoresMin, medianIn(runs, diagnostics.brokerCores, contestant))

export function caveatsOf(runs: readonly Run[]): Caveat[] {
  const kafkas = ['Kafka', syncingKafka]
  const found: Caveat[] = []
  if (['lograft', ...kafkas].some((name) => isClientLimited(runs, name))) found.push('client-limited')
  if (kafkas.some((name) => medianIn(runs, diagnostics.compilerPercent, name) >= compilerPercentMax))
    found.push('Kafka not warm')
  return found
}

/** The lines that follow the table. A scenario with nothing to judge has none. */
export function verdictsOf(scenarios: readonly Scenario[], results: Results): string[] {
  return scenarios.flatMap(({ name, targets = [] }) => {
    const runs = results[name] ?? []
    const metrics = Object.keys(runs[0]?.values ?? {}).filter((metric) => judgedMetrics.test(metric))
    return [
      ...metrics.flatMap((metric) => againstOtherBuild(runs, metric)),
      ...targets.flatMap((target) => againstTarget(runs, target)),
      ...caveatsOf(runs),
    ].map((verdict) => `${name}: ${verdict}`)
  })
}

/** Of two equal builds, each has the worse median half of the time. So only a loss in every round is a clear one. */
function againstOtherBuild(runs: readonly Run[], metric: string): string[] {
  const ratio = ratioIn(runs, metric, otherBuild)
  if (ratio === undefined) return []
  const isWorse = (value: number) => disadvantageOf(metric, value) > 1
  const loss =
    isWorse(ratio.min) && isWorse(ratio.max) ? 'WORSE in every round' : 'worse, but not in every round'
  return [
    `${metric} is ${ratio.median.toFixed(2)} of the other build's: ${isWorse(ratio.median) ? loss : 'no worse'}`,
  ]
}

function labelOf(peer: string): string {
  if (peer === syncingKafka) return 'a syncing Kafka'
  return peer === otherBuild ? `the ${peer}` : peer
}

function againstTarget(
  runs: readonly Run[],
  { kind, metric, ratio: bound, peer = 'Kafka' }: Target,
): string[] {
  const ratio = ratioIn(runs, metric, peer)?.median
  if (ratio === undefined) return []
  const isMet = disadvantageOf(metric, ratio) <= disadvantageOf(metric, bound)
  return [
    `${metric} is ${ratio.toFixed(2)} of ${labelOf(peer)}'s: the ${kind} of ${bound.toFixed(2)} is ${isMet ? 'met' : 'MISSED'}`,
  ]
}
