/** Generates the simulations that `--damage` runs. */
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { pick } from '../context.ts'
import { noFeatures } from '../features.ts'
import { type Plan, planOf } from '../plan.ts'
import { withDamage } from './configs.ts'

export function damagePlanFor(seed: number): Plan {
  const random = new SeededRandom(seed).fork('damage')
  const replicas = pick([2, 3, 3, 3, 4, 5], random)
  const isReplacing = replicas > 2 && random.chance(0.5)
  return withDamage(
    { ...planOf(seed, random.fork('plan')), ...noFeatures },
    {
      replicas,
      // Two replicas commit nothing while one of them is stopped.
      foundBy: replicas > 2 && !isReplacing && random.chance(0.5) ? 'follower' : 'scrubber',
      part: pick(['header', 'records'] as const, random),
      ...(isReplacing && { interrupted: pick(['metadata', 'partition', 'partition'] as const, random) }),
      hasOldPeers: random.chance(0.5),
    },
  )
}
