/** A unit is what runs and is recorded as a whole: a test file, or one part of a file with the mark `@units`. */
import { execFileSync } from 'node:child_process'
import { listFlag } from '../support/units.ts'
import { environment } from './environment.ts'
import { root, type TestFile, type Tier, tiers } from './tiers.ts'

export interface Unit {
  readonly name: string
  readonly file: TestFile
  readonly command: readonly [script: string, ...args: string[]]
}

export function unitsOf(file: TestFile): Unit[] {
  const script = file.path
  if (!file.hasUnits) return [{ name: file.path, file, command: [script] }]
  const listing = execFileSync(process.execPath, [script, listFlag], { cwd: root, env: environment })
  const parts: string[] = JSON.parse(listing.toString())
  return parts.map((part) => ({ name: `${file.path} > ${part}`, file, command: [script, part] }))
}

/** These sizes bound the memory of a shared process, and the work that an interrupted run repeats. */
const batchSizeMax: Record<Tier, number> = { fast: 48, ci: 6, release: 1 }

/** Groups the neighbors that share a process. The tiers follow each other, and each has work for all jobs. */
export function batchesOf(units: readonly Unit[], jobs: number): Unit[][] {
  return tiers.flatMap((tier) => {
    const ofTier = units.filter(({ file }) => file.tier === tier)
    const shared = ofTier.filter(({ file }) => file.sharesProcess)
    const count = Math.min(shared.length, jobs * Math.ceil(shared.length / batchSizeMax[tier] / jobs))
    const startOf = (batch: number) => Math.ceil((batch * shared.length) / count)
    return [
      ...Array.from({ length: count }, (_, at) => shared.slice(startOf(at), startOf(at + 1))),
      ...ofTier.filter(({ file }) => !file.sharesProcess).map((unit) => [unit]),
    ]
  })
}
