/**
 * The feature level of a cluster that has never finalized one. Releases of levels 1 and 2 record no level, so it
 * is inferred: a cluster is at level 2 unless a broker of level 1 has been seen in it, and always once it uses a
 * feature of level 2.
 */
import { Faulted } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import { Barrier, type BarrierOptions } from '../../log/state/barrier.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { transactionsTopicName } from '../partitions/internal-topics.ts'

/** The level of transactions, compaction, snapshots, recompression and schema validation. */
export const transactionsLevel = 2

/** By name of a topic or broker setting: the values that a release of level 1 cannot serve. */
const level2Values = new Map([
  ['cleanup.policy', /compact|snapshot/],
  ['log.cleanup.policy', /compact/],
  ['compression.type', /uncompressed|gzip|snappy|lz4|zstd/],
  ['lograft.value.schema.validation', /true/i],
])

/** Returns the first of the configs that requires level 2, as name=value. */
export function findLevel2Config(configs: Iterable<readonly [string, string]>): string | undefined {
  for (const [name, value] of configs) {
    if (level2Values.get(name)?.test(value) === true) return `${name}=${value}`
  }
  return undefined
}

/** Whether the last sync of a log was at level 1. @throws Faulted when the disk fails */
export function wasWrittenAtLevel1(log: BarrierOptions): boolean {
  try {
    const barrier = new Barrier(log)
    barrier.close()
    return barrier.exists && barrier.storedAppendMs === null
  } catch (error) {
    // Recovery reports the damage.
    if (error instanceof Faulted && error.door === 'bytes') return false
    throw error
  }
}

export function usesLevel2(image: Readonly<ClusterState>, settings: Settings): boolean {
  if (image.topics.byName(transactionsTopicName) !== undefined) return true
  const defaults = (['log.cleanup.policy', 'compression.type'] as const).map(
    (name) => [name, settings.get(name)] as const,
  )
  const configs = [defaults, ...[...image.topics.all()].map((topic) => topic.configs)]
  return configs.some((some) => findLevel2Config(some) !== undefined)
}
