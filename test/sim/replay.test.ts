// @needs debian
// @slow simulates eight runs
// @release
/** The same seed and plan must give the same run. */
import t from 'tap'
import type { Plan } from './plan.ts'
import { runAll } from './pool.ts'
import { findingsOf, planFor, simulate } from './simulation.ts'

/** The timeout allows for a busy machine. */
const patience = { timeout: 1_200_000 }
t.setTimeout(patience.timeout)

t.test('three seeds give the same trace in this process and in another', patience, async (t) => {
  const chosen = [3, 44, 45]
  const elsewhere = new Map<number, string>()
  await runAll(
    chosen.map((seed) => ({ seed })),
    ({ seed }, { traceHash }) => void elsewhere.set(seed, traceHash),
    1,
  )
  for (const seed of chosen.reverse())
    t.equal((await simulate(seed)).traceHash, elsewhere.get(seed), `seed ${seed}`)
  t.not(elsewhere.get(3), elsewhere.get(44), 'another seed is another run')
})

t.test('a plan can be changed: with fewer faults it is another run', patience, async (t) => {
  // The steps of an upgrade are faults too, and a queue does not work without them.
  const isSuitable = ({ faults, startsAtPreviousLevel }: Plan) => faults.length > 3 && !startsAtPreviousLevel
  const seed = [...Array(50).keys()].find((one) => isSuitable(planFor(one))) ?? 0
  const plan = planFor(seed)
  const shorter = { ...plan, faults: plan.faults.slice(0, 1) }
  const verdict = await simulate(seed, { plan: shorter })
  t.same(findingsOf(verdict), [])
  t.not(verdict.traceHash, (await simulate(seed, { plan: JSON.parse(JSON.stringify(plan)) })).traceHash)
})
