/** Generates the simulations that `--damage` runs. */
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { pick } from '../context.ts'
import { type Fault, shuffled } from '../faults.ts'
import { shutdowns } from '../feature-faults.ts'
import { noFeatures } from '../features.ts'
import { type Plan, planOf } from '../plan.ts'
import { damageKinds, withDamage, withDamageWaves } from './configs.ts'

export function damagePlanFor(seed: number): Plan {
  return seed % 5 === 4 ? leaderPlanFor(seed) : wavesPlanFor(seed)
}

function leaderPlanFor(seed: number): Plan {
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
      withholdsPatches: random.chance(0.5),
    },
  )
}

function wavesPlanFor(seed: number): Plan {
  const random = new SeededRandom(seed).fork('damage waves')
  const brokers = random.chance(0.5) ? [1, 2, 3] : [1, 2, 3, 4]
  const compaction = {
    writers: 1,
    transactionalWriters: random.below(3),
    segmentBytes: 1024 << random.below(4),
    deleteRetentionMs: pick([0, 50, 300], random),
    replicas: 3,
  }
  const transactions = { producers: 2, transactionalIds: 2, consumers: 1, partitions: 1, replicas: 3 }
  const features = {
    ...noFeatures,
    ...(random.chance(0.7) && { compaction }),
    ...(random.chance(0.4) && { transactions }),
  }
  const wavesAtMs = Array.from({ length: 2 + random.below(2) }, (_, i) => 200 + 500 * i + random.below(300))
  const someTime = (): number => pick(wavesAtMs, random) - 200 + random.below(800)
  const faults = wavesAtMs.flatMap((atMs) => outagesAround(atMs, brokers, random))
  for (const partition of ['t0', 'table', 'transactional']) {
    const replicas = shuffled(brokers, random).slice(0, 3)
    if (random.chance(0.5)) faults.push({ kind: 'reassign', atMs: someTime(), partition, replicas })
  }
  if (random.chance(0.3))
    faults.push({ kind: 'wipeDisk', atMs: someTime(), node: pick(brokers, random), forMs: 100 })
  return withDamageWaves({ ...planOf(seed, random.fork('plan')), ...features }, brokers.length, {
    wavesAtMs,
    places: pick([2, 6, 12], random),
    kinds: shuffled(damageKinds, random).slice(random.below(damageKinds.length)),
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    powerLossChance: pick([0, 0.1, 0.3], random),
    lateCleaners: brokers.filter(() => random.chance(0.2)),
  })
}

/** None, some or all of the brokers are down during a wave, or fail soon after it. */
function outagesAround(waveMs: number, brokers: readonly number[], random: SeededRandom): Fault[] {
  const share = pick([0, 0.3, 0.3, 1], random)
  return brokers
    .filter(() => random.chance(share))
    .map((node) => ({
      kind: pick(shutdowns, random),
      atMs: waveMs + (random.chance(0.6) ? -random.below(200) : random.below(500)),
      node,
      downMs: 200 + random.below(300),
    }))
}
