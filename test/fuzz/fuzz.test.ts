// @slow loads the broker anew in a thread for each target
/** A few fixed cases of each target. `npm run fuzz` tries new ones. */
import t from 'tap'
import { testSeed } from '../support/seed.ts'
import { runFuzz } from './runner.ts'
import type { TargetName } from './targets.ts'

/** The number of cases, and outcomes which show that the input gets past the first checks. */
const plans: Record<TargetName, readonly [number, readonly string[]]> = {
  requests: [1, ['responded', 'closed', 'mutated varint', 'mutated tags', 'succeeded Fetch']],
  sasl: [1, ['PLAIN accepted', 'SCRAM-SHA-512 accepted', 'SCRAM-SHA-256 rejected', 'OAUTHBEARER accepted']],
  settings: [
    3,
    ['JAAS file accepted', 'JAAS value rejected', 'principal rules accepted', 'listeners accepted'],
  ],
  'peer-frames': [1, ['forged frame 1', 'forged frame 9', 'decoded appendRequest']],
  'log-files': [20, ['started', 'refused', 'changed log']],
}

/** Whether the cases reach a rare outcome depends on the seed. */
const roundsMax = 10

t.setTimeout(600_000)

for (const [target, [cases, outcomes]] of Object.entries(plans)) {
  t.test(`fuzzed ${target} cause no crash, hang or large allocation`, { timeout: 300_000 }, async (t) => {
    let missing = outcomes
    for (let round = 0; round < roundsMax && missing.length > 0; round++) {
      const { finding, counts } = await runFuzz({
        target: target as TargetName,
        seed: testSeed + 2 + round * cases,
        cases,
        untilMs: Infinity,
      })
      t.equal(finding, null)
      missing = missing.filter((outcome) => !(outcome in counts))
    }
    t.same(missing, [], 'the cases reach every outcome')
  })
}
