// @slow simulates for ten seconds
/**
 * Safety and progress of the core under random schedules (see random-quorum.ts). LOGRAFT_SEEDS=20000 tries
 * that many seeds, LOGRAFT_SEED=17 only that one.
 */
import t from 'tap'
import { testSeed } from '../support/seed.ts'
import { type Outcome, RandomQuorum } from './random-quorum.ts'

const one = process.env.LOGRAFT_SEED
const seeds = Number(process.env.LOGRAFT_SEEDS ?? 60)

const kinds = [
  ...[1, 2, 3, 4, 5].map((voters) => ({ voters, changes: false })),
  ...[1, 2, 3].map((voters) => ({ voters, changes: true })),
  ...[2, 3].map((voters) => ({ voters, changes: false, isQuiescent: true })),
  { voters: 3, changes: true, isQuiescent: true },
].map((kind) => ({ isQuiescent: false, ...kind }))

for (const { voters, changes, isQuiescent } of kinds) {
  const who = changes ? `${voters} voters at first, which change` : `${voters} voters`
  const what = isQuiescent ? `${who}, often quiescent` : who
  t.test(`${what}: the rules of Raft hold, and it recovers`, async (t) => {
    const total = {
      committed: 0,
      epochs: 0,
      truncations: 0,
      memberships: 0,
      installs: 0,
      messagesInFlightMax: 0,
      quiescePromises: 0,
    }
    const from = one === undefined ? testSeed + 1 : Number(one)
    const until = one === undefined ? testSeed + seeds : Number(one)
    const missing = () =>
      Object.entries({
        'leaders change': voters < 3 || total.epochs > seeds * 2,
        'logs diverge and are truncated': voters < 3 || total.truncations > seeds / 10,
        'voters change (R-31)': !changes || total.memberships > seeds,
        'images are installed (R-27)': !changes || total.installs > seeds / 10,
      }).flatMap(([scenario, isCovered]) => (isCovered ? [] : scenario))
    // How often a rare scenario occurs depends on the seeds, so further ones make up for a shortfall.
    const seedMax = one === undefined ? until + 3 * seeds : until
    for (let seed = from; seed <= until || (seed <= seedMax && missing().length > 0); seed++) {
      let outcome: Outcome
      try {
        outcome = new RandomQuorum({ seed: seed * 10 + voters, voters, changes, isQuiescent }).run(1000)
      } catch (error) {
        throw new Error(`seed ${seed}: ${what}`, { cause: error })
      }
      total.committed += outcome.committed
      total.epochs += outcome.epochs
      total.truncations += outcome.truncations
      total.memberships += outcome.memberships
      total.quiescePromises += outcome.quiescePromises
      total.installs += outcome.installs
      total.messagesInFlightMax = Math.max(total.messagesInFlightMax, outcome.messagesInFlightMax)
    }
    // Checks that the schedules have tried what they are for.
    t.comment(JSON.stringify(total))
    if (one !== undefined) return
    t.ok(total.committed > seeds * 20, 'schedules commit')
    t.equal(total.quiescePromises > seeds * 5, isQuiescent, 'idle quorums quiesce')
    t.same(missing(), [], 'the schedules cover every scenario')
    const members = changes ? voters + 2 : voters
    t.ok(total.messagesInFlightMax <= 30 * members * (members - 1), 'replies do not multiply (R-24)')
  })
}
