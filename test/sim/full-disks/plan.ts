/**
 * Generates the simulations that `--full-disks` runs. In each, a majority of the replicas cannot write until an
 * operator allows deletions.
 */
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { pick } from '../context.ts'
import { type Shutdown, shuffled } from '../faults.ts'
import { noFeatures } from '../features.ts'
import { type Plan, planOf } from '../plan.ts'
import { type FullMajorityPlan, minBytes, withFullMajority } from './configs.ts'

export function fullDisksPlanFor(seed: number): Plan {
  const random = new SeededRandom(seed).fork('full disks')
  const brokers = pick([1, 3, 3, 3, 3, 5], random)
  const cluster = {
    brokers,
    partitions: 1 + random.below(3),
    isTiered: random.chance(0.3),
    segmentBytes: pick([32_768, 1 << 30], random.fork('segments')),
  }
  const drawn = { ...planOf(seed, random.fork('plan')), ...noFeatures }
  return withFullMajority(drawn, cluster, {
    ...victimsOf(brokers, random),
    fullness: pick(['records', 'records', 0.9 * minBytes, minBytes / 4, 1000, 0] as const, random),
    hasLargeRecord: random.fork('large record').chance(0.5),
    shutdown: pick<Shutdown | null>([null, null, null, 'kill', 'losePower', 'stop'], random),
    remedy: pick(['retention.ms', 'retention.bytes', 'DeleteRecords'] as const, random),
  })
}

/**
 * Chooses which brokers get a full disk and which are killed. There are two cases:
 * - A majority of the brokers get a full disk, and no broker is killed.
 * - A minority get a full disk. Of the others, as many are killed as the cluster can lose without losing its quorum.
 */
function victimsOf(count: number, random: SeededRandom): Pick<FullMajorityPlan, 'full' | 'dead'> {
  const order = shuffled(
    Array.from({ length: count }, (_, at) => at + 1),
    random,
  )
  const minority = count >>> 1
  if (count === 1 || random.chance(0.5)) return { full: order.slice(random.below(minority + 1)), dead: [] }
  return { full: order.slice(0, 1 + random.below(minority)), dead: order.slice(-minority) }
}
