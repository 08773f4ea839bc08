// @needs debian
// @slow simulates for minutes
// @release
// @units
/** Runs seeds on all cores: no acknowledged record may be lost. */
import t from 'tap'
import { isLongRun } from '../support/long-run.ts'
import { testSeed } from '../support/seed.ts'
import { selectedUnits } from '../support/units.ts'
import { jobCounters } from './jobs/coverage.ts'
import { type Combination, combinedPlanFor, flagsOf, modeNames, overlayNames } from './modes.ts'
import { runAll } from './pool.ts'
import { findingsOf } from './simulation.ts'

/** LOGRAFT_SIM_SEEDS sets another number of seeds. */
const seeds = Number(process.env.LOGRAFT_SIM_SEEDS ?? (isLongRun ? 1000 : 30))
/** The timeout allows for a busy machine. */
const patience = { timeout: 3_600_000 }

/** Each mode with each set of overlays that fits it. */
const combinations = modeNames
  .flatMap((mode) =>
    Array.from({ length: 2 ** overlayNames.length }, (_, bits) => ({
      mode,
      overlays: overlayNames.filter((_, at) => (bits >> at) % 2 === 1),
    })),
  )
  .filter((one) => one.overlays.length > 0 && combinedPlanFor(0, one) !== null)

/** The seeds of a unit take turns among its combinations. */
const units = selectedUnits<{ name: string; among: readonly Combination[]; count: number }>([
  ...modeNames.map((mode) => ({ name: mode, among: [{ mode }], count: seeds })),
  ...overlayNames.map((name) => ({ name, among: [{ overlays: [name] }], count: seeds })),
  { name: 'combined', among: combinations, count: 2 * seeds },
])
const modes = units.map(({ name }) => name)

/** The names of all counters of the runs so far. */
const counted = new Set<string>()

for (const { name, among, count } of units) {
  t.test(
    `${name} seeds ${testSeed} to ${testSeed + count - 1} find no violation and no anomaly`,
    patience,
    async (t) => {
      t.parent?.setTimeout(patience.timeout)
      const faults: string[] = []
      const tasks = Array.from({ length: count }, (_, n) => testSeed + n).map((seed) => ({
        seed,
        ...among[seed % among.length],
      }))
      await runAll(tasks, (task, result) => {
        const flags = [`--seed ${task.seed}`, ...flagsOf(task)].join(' ')
        faults.push(...findingsOf(result).map((finding) => `${flags}: ${finding}`))
        for (const [name] of result.counts) counted.add(name)
      })
      t.same(faults, [])
    },
  )
}

if (modes.includes('jobs'))
  t.test(
    'the runs of jobs meet every combination that they count, with further seeds if necessary',
    patience,
    async (t) => {
      const missing = () => jobCounters.filter((name) => !counted.has(name))
      function* tasks() {
        for (let n = seeds; n < seeds + 100 && missing().length > 0; n++)
          yield { seed: testSeed + n, mode: 'jobs' as const }
      }
      await runAll(tasks(), ({ seed }, result) => {
        t.same(findingsOf(result), [], `seed ${seed}`)
        for (const [name] of result.counts) counted.add(name)
      })
      t.same(missing(), [])
    },
  )

if (modes.includes('damage'))
  t.test('no record is lost when damage hides the end of two logs of three', patience, async (t) => {
    await runAll([{ seed: 11965497, mode: 'damage' }], (_, result) => {
      t.same(findingsOf(result), [])
      t.equal(new Map(result.counts).get('operator: loss accepted'), 1, 'this seed needs the operator')
    })
  })
