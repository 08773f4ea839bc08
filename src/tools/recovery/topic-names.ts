/** Reads the names of topics from a data directory. It changes nothing and takes no lock, so the broker may be running. */
import { Faulted, Refused } from '../../base/errors.ts'
import { clusterLogName } from '../../broker/partitions/internal-topics.ts'
import { keptCopiesIn } from '../../broker/storage/kept-copies.ts'
import type { Disk } from '../../io/world.ts'
import { FilePool } from '../../log/files/file-pool.ts'
import { batchesOf, recordsOf, segmentFiles } from '../../log/recovery/dump.ts'
import { OfflineWal } from '../../log/recovery/offline-wal.ts'
import { ImageFiles } from '../../log/state/images.ts'
import { cluster } from '../../machines/cluster/cluster.ts'

/** Changes are written uncompressed, so this limit is never reached. */
const expandedBytesMax = 268_435_456

/**
 * The names by topic id, as far as the metadata log is readable. Its kept copies add the topics that a restore has lost.
 * @throws Faulted
 */
export async function topicNamesIn(disk: Disk, dataDir: string): Promise<Map<string, string>> {
  const copies = keptCopiesIn(disk, dataDir).filter(({ name }) => name === clusterLogName)
  const names = new Map<string, string>()
  const wal = new OfflineWal({ disk })
  try {
    for (const directory of [...copies.map(({ path }) => path), `${dataDir}/partitions/${clusterLogName}`]) {
      try {
        for await (const { id, name } of topicsIn(disk, directory, wal)) names.set(id, name)
      } catch (error) {
        if (!(error instanceof Faulted || error instanceof Refused)) throw error
      }
    }
  } finally {
    wal.close()
  }
  return names
}

async function* topicsIn(
  disk: Disk,
  directory: string,
  wal: OfflineWal,
): AsyncGenerator<{ readonly id: string; readonly name: string }> {
  const files = new FilePool({ disk, openMax: 2 })
  const image = new ImageFiles({ disk, files, directory, onEvent: () => {} }).peek()
  if (image !== null) yield* cluster.image.decode(image).topics.all()
  for (const segment of segmentFiles(disk, directory)) {
    for await (const { summary, buffer, at } of batchesOf(disk, segment, wal)) {
      if (summary.isControl) continue
      for (const { key, value } of recordsOf(buffer, at, expandedBytesMax)) {
        const change = key === null || value === null ? null : cluster.changes.decode(key, value)
        if (change?.type === 'topicCreated') yield change
      }
    }
  }
}
