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
import { modeNames } from './modes.ts'
import { runAll } from './pool.ts'
import { findingsOf } from './simulation.ts'

/** LOGRAFT_SIM_SEEDS sets another number of seeds. */
const seeds = Number(process.env.LOGRAFT_SIM_SEEDS ?? (isLongRun ? 1000 : 12))
/** The timeout allows for a busy machine. */
const patience = { timeout: 1_200_000 }
const modes = selectedUnits(modeNames.map((name) => ({ name }))).map(({ name }) => name)

/** The names of all counters of the runs so far. */
const counted = new Set<string>()

for (const mode of modes) {
  t.test(
    `${mode} seeds ${testSeed} to ${testSeed + seeds - 1} find no violation and no anomaly`,
    patience,
    async (t) => {
      t.parent?.setTimeout(patience.timeout)
      const faults: string[] = []
      const tasks = Array.from({ length: seeds }, (_, n) => ({ seed: testSeed + n, mode }))
      await runAll(tasks, ({ seed }, result) => {
        faults.push(...findingsOf(result).map((finding) => `seed ${seed}: ${finding}`))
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
