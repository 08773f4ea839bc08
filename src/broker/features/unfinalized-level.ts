/**
 * The feature level of a cluster that has never finalized one. Releases of levels 1 and 2 record no level, so it
 * is inferred: a cluster is at level 2 unless a broker of level 1 has been seen in it, and always once it uses a
 * feature of level 2.
 */
import { Faulted } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import type { Disk } from '../../io/world.ts'
import type { FilePool } from '../../log/files/file-pool.ts'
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

/** Returns the first default of this broker for topics that requires level 2, as name=value. */
export function findLevel2Default(settings: Settings): string | undefined {
  const names = ['log.cleanup.policy', 'compression.type'] as const
  return findLevel2Config(names.map((name) => [name, settings.get(name)]))
}

export function usesLevel2(image: Readonly<ClusterState>): boolean {
  if (image.topics.byName(transactionsTopicName) !== undefined) return true
  const configs = [...image.brokerConfigs.values(), ...[...image.topics.all()].map((topic) => topic.configs)]
  return configs.some((some) => findLevel2Config(some) !== undefined)
}

/**
 * Whether the logs in a data folder were all written at level 1. To be called before they are opened.
 * @throws Faulted when the disk fails
 */
export function wasWrittenAtLevel1(disk: Disk, files: FilePool, dataDir: string): boolean {
  let hasLevel1 = false
  for (const name of disk.list(`${dataDir}/partitions`)) {
    const level = barrierLevel({ disk, files, folder: `${dataDir}/partitions/${name}` })
    if (level === transactionsLevel) return false
    hasLevel1 ||= level === 1
  }
  return hasLevel1
}

/** null when the barrier is missing or damaged, which recovery reports. */
function barrierLevel(log: BarrierOptions): number | null {
  try {
    const barrier = new Barrier(log)
    barrier.close()
    if (!barrier.exists) return null
    return barrier.storedAppendMs === null ? 1 : transactionsLevel
  } catch (error) {
    if (error instanceof Faulted) return null
    throw error
  }
}
