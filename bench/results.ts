/** The files in bench/results, and their statistics. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { cpus, totalmem } from 'node:os'
import { releaseVersion } from '../src/base/version.ts'
import type { Results, Run, Samples } from './benchmark.ts'

export interface Spread {
  readonly median: number
  readonly min: number
  readonly max: number
}

const thisMachine = `${cpus()[0]?.model}, ${cpus().length} cores, ${Math.round(totalmem() / 2 ** 30)} GiB`

export function runOf(samples: Samples, node: string = process.version): Run {
  const values: Run['values'] = {}
  for (const [contestant, turns] of Object.entries(samples)) {
    for (const [metric, value] of turns.flatMap((sample) => Object.entries(sample))) {
      const earlier = values[metric]?.[contestant] ?? []
      values[metric] = { ...values[metric], [contestant]: [...earlier, Number(value.toPrecision(4))] }
    }
  }
  return {
    date: new Date().toISOString().slice(0, 10),
    release: releaseVersion,
    machine: thisMachine,
    node,
    values,
  }
}

/** Whether this release has made the run on this kind of machine. */
export const isCurrent = ({ release, machine }: Run): boolean =>
  release === releaseVersion && machine === thisMachine

/** The release and the machine that these runs share. @throws when the runs differ in either */
export function originOf(runs: readonly Run[]): string {
  const origins = new Set(runs.map(({ release, machine }) => `lograft ${release} on ${machine}`))
  const [origin] = origins
  if (origin === undefined || origins.size > 1)
    throw new Error(`published results need one machine and one release, not: ${[...origins].join('; ')}`)
  return origin
}

/** The origin of these runs, and their versions of Node. */
export const setupOf = (runs: readonly Run[]): string =>
  `${originOf(runs)}, Node ${[...new Set(runs.map(({ node }) => node))].join(' and ')}`

const fileOf = (benchmark: string) => new URL(`./results/${benchmark}.json`, import.meta.url)

export function readResults(benchmark: string): Results {
  return existsSync(fileOf(benchmark)) ? (JSON.parse(readFileSync(fileOf(benchmark), 'utf8')) as Results) : {}
}

/** Keeps the saved scenarios that `results` lacks, unless they are of a different release or machine. */
export function mergeResults(saved: Results, results: Results): Results {
  const kept = Object.entries(saved).filter(([, runs]) => runs.every(isCurrent))
  return { ...Object.fromEntries(kept), ...results }
}

export function saveResults(benchmark: string, results: Results): void {
  const json = JSON.stringify(mergeResults(readResults(benchmark), results), null, 2)
  const withShortArrays = json.replace(/\[[^[{\]]*\]/g, (numbers) => numbers.replace(/\s/g, ''))
  writeFileSync(fileOf(benchmark), `${withShortArrays}\n`)
}

export function valueIn(runs: readonly Run[], metric: string, contestant: string): Spread | undefined {
  const values = seriesOf(runs, metric, contestant)
  if (values.length === 0) return undefined
  return { median: median(values), min: Math.min(...values), max: Math.max(...values) }
}

/**
 * The first contestant's median divided by the peer's, so that a ratio agrees with the columns next to it. The range
 * compares turns of the same round or run, which met the same state of the machine. It always contains the quotient.
 */
export function ratioIn(runs: readonly Run[], metric: string, peer: string): Spread | undefined {
  const [first = ''] = Object.keys(runs[0]?.values[metric] ?? {})
  const [ours, theirs] = [seriesOf(runs, metric, first), seriesOf(runs, metric, peer)]
  const quotient = median(ours) / median(theirs)
  if (first === peer || !Number.isFinite(quotient)) return undefined
  const paired = theirs.map((value, at) => (ours[at] ?? Number.NaN) / value).filter(Number.isFinite)
  return { median: quotient, min: Math.min(...paired), max: Math.max(...paired) }
}

/** Turns a ratio into the factor by which the first contestant is worse. Rates should be high, and all else low. */
export const disadvantageOf = (metric: string, ratio: number): number =>
  metric.endsWith('/s') ? 1 / ratio : ratio

/** The rounds of a single run, or else the medians of the runs. */
export function seriesOf(runs: readonly Run[], metric: string, contestant: string): number[] {
  const roundsByRun = runs
    .map(({ values }) => values[metric]?.[contestant] ?? [])
    .filter((rounds) => rounds.length > 0)
  return roundsByRun.length > 1 ? roundsByRun.map(median) : roundsByRun.flat()
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  const at = (position: number) => sorted[position] ?? Number.NaN
  const middle = (sorted.length - 1) / 2
  return (at(Math.floor(middle)) + at(Math.ceil(middle))) / 2
}
