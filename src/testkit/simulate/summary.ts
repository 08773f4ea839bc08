/**
 * Summarizes the traffic and the faults of the passing seeds, because a seed in which nothing happened proves nothing.
 */
import type { Coverage, PassedSeed } from './outcome.ts'

const seedsShownMax = 20

const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0)
const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`
const succeededIn = ({ requests }: Coverage): number => sum(requests.map(({ succeeded }) => succeeded))

/**
 * Returns the printed summary of the passing seeds: how many faults, requests and records they had.
 * @param hasFaults whether the user has asked the simulation to inject faults
 */
export function describeCoverage(reports: readonly PassedSeed<unknown>[], hasFaults: boolean): string {
  const total = (countOf: (coverage: Coverage) => number): number =>
    sum(reports.map(({ coverage }) => countOf(coverage)))
  const byKind = new Map<string, number>()
  for (const { kind } of reports.flatMap(({ faults }) => faults))
    byKind.set(kind, (byKind.get(kind) ?? 0) + 1)
  const kinds = [...byKind].sort(([, a], [, b]) => b - a).map(([kind, count]) => `${count} ${kind}`)
  const sent = total(({ requests }) => sum(requests.map((one) => one.sent)))
  return [
    `simulate: ${counted(reports.length, 'seed')} passed.`,
    `  Faults: ${sum([...byKind.values()])} fired${kinds.length === 0 ? '' : ` (${kinds.join(', ')})`}.`,
    `  Requests: ${total(succeededIn)} of ${sent} succeeded.`,
    `  Records: ${total((one) => one.recordsProduced)} produced, ${total((one) => one.recordsFetched)} fetched.`,
    ...describeGaps(reports, hasFaults).map((gap) => `  ${gap}`),
    ...new Set(reports.flatMap(({ warnings }) => warnings.map((warning) => `  ${warning}`))),
  ].join('\n')
}

function describeGaps(reports: readonly PassedSeed<unknown>[], hasFaults: boolean): string[] {
  const produces = reports.some(({ coverage }) => coverage.recordsProduced > 0)
  const fetches = reports.some(({ coverage }) => coverage.recordsFetched > 0)
  const gapsOf = ({ coverage, faults }: PassedSeed<unknown>): string[] => {
    const { requests, recordsProduced, recordsFetched } = coverage
    const withoutFaults = hasFaults && faults.length === 0 ? ['No fault fired'] : []
    if (succeededIn(coverage) + recordsProduced + recordsFetched === 0)
      return ['Nothing got through', ...withoutFaults]
    return [
      ...requests.flatMap(({ target, succeeded }) =>
        succeeded === 0 ? `No request succeeded for ${target}` : [],
      ),
      ...(produces && recordsProduced === 0 ? ['No record was produced'] : []),
      ...(fetches && recordsFetched === 0 ? ['No record was fetched'] : []),
      ...withoutFaults,
    ]
  }
  const seedsByGap = new Map<string, number[]>()
  for (const report of reports) {
    for (const gap of gapsOf(report)) {
      const seeds = seedsByGap.get(gap) ?? []
      seeds.push(report.seed)
      seedsByGap.set(gap, seeds)
    }
  }
  return [...seedsByGap].map(([gap, seeds]) => {
    const more = seeds.length > seedsShownMax ? ` and ${seeds.length - seedsShownMax} more` : ''
    return `${gap} in seed${seeds.length === 1 ? '' : 's'} ${seeds.slice(0, seedsShownMax).join(', ')}${more}.`
  })
}
