// @integration simulates for minutes
/** The simulation catches every planted bug, and finds nothing where none is planted. */
import t from 'tap'
import { isLongRun } from '../long-run.ts'
import { bugs } from './bugs/bugs.ts'
import { runAll } from './pool.ts'
import { isSound } from './simulation.ts'

/** The time-out allows for a busy machine. The comment tells the test runner. */
const patience = { timeout: 1_200_000 }
t.setTimeout(patience.timeout)
t.comment(`timeout=${patience.timeout}`)

/** After a change of the code another seed than the recorded one may catch the bug. */
const seedsMax = 6

/**
 * The normal suite has time for a sixteenth of the bugs, and not for those that loop until the limit of CPU time;
 * `npm run test:long` plants them all.
 */
const planted = isLongRun ? bugs : bugs.filter((_, i) => i % 16 === 1)

t.test('every planted bug is caught', patience, async (t) => {
  let missed = planted
  for (let more = 0; more < seedsMax && missed.length > 0; more++) {
    const caught = new Set<string>()
    await runAll(
      missed.map(({ name, seed }) => ({
        seed: seed + more,
        bug: name,
        scenario: name,
        endsAtViolation: true,
      })),
      ({ bug }, result) => {
        if (!isSound(result)) caught.add(bug)
      },
    )
    missed = missed.filter(({ name }) => !caught.has(name))
  }
  t.same(
    missed.map(({ name }) => name),
    [],
  )
})

t.test('the same plans find nothing without a bug', patience, async (t) => {
  const faults: string[] = []
  await runAll(
    planted.map(({ name, seed }) => ({ seed, scenario: name })),
    ({ seed, scenario }, { violations, anomalies }) => {
      const kinds = anomalies.map(({ kind, detail }) => `${kind} ${detail}`)
      for (const fault of [...violations, ...kinds]) faults.push(`seed ${seed}, ${scenario}: ${fault}`)
    },
  )
  t.same(faults, [])
})
