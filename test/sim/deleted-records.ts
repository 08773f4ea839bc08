/** Once a cluster has settled, no disk holds a deleted record, unless it is in a copy that waits for an operator. */
import { keyOf, parseDirectory } from '../../src/broker/partitions/partition-table.ts'
import { keptCopiesIn, waitsForOperator } from '../../src/broker/storage/kept-copies.ts'
import { segmentFiles } from '../../src/log/recovery/dump.ts'
import { logStartOf } from '../../src/log/state/manifest.ts'
import type { ClusterState } from '../../src/machines/cluster/state.ts'
import { batchHeaderSize, batchSize, lastOffset } from '../../src/records/batch.ts'
import type { Machine } from '../support/machine.ts'
import type { StateChecker } from './state-checker.ts'

/** Returns the first deleted thing that the machine still has, or null. */
export function deletedRecordsOn(
  machine: Machine,
  image: ClusterState,
  checker: StateChecker,
): string | null {
  const { mount, disk, dataDir, host } = machine
  const walFiles = mount.stat(`${dataDir}/wal`) === null ? [] : mount.list(`${dataDir}/wal`)
  for (const name of walFiles) {
    const bytes = disk.bytesOf(`${dataDir}/wal/${name}`)
    const topicId = [...image.deletedTopics].find((id) => bytes.includes(`${id}-`))
    if (topicId !== undefined) return `${host} has records of the deleted topic ${topicId} in wal/${name}`
  }
  for (const copy of keptCopiesIn(mount, dataDir).filter((one) => !waitsForOperator(one))) {
    const { topicId = '', index = 0 } = parseDirectory(copy.name) ?? {}
    if (image.deletedTopics.has(topicId)) return `${host} keeps ${copy.path} of a deleted topic`
    const holders = image.topics.byId(topicId)?.placements[index]
    if (holders === undefined) continue
    if (copy.reason === 'unchecked') return `${host} has not compared ${copy.path} with its leader`
    const logs = holders.flatMap((node) => checker.logOf(keyOf(topicId, index), node) ?? [])
    const start = Math.min(...logs.map(logStartOf))
    for (const { path, baseOffset } of segmentFiles(mount, copy.path)) {
      const end = endOf(disk.bytesOf(path))
      // A torn write may have zeroed the offset of a batch, which no checksum covers.
      if (logs.length > 0 && end > baseOffset && end <= start)
        return `${host} keeps ${path}, below the log start ${start}`
    }
  }
  return null
}

/** The end offset of a segment; 0 unless it consists of whole batches. */
function endOf(bytes: Buffer): number {
  let [at, end] = [0, 0]
  while (at + batchHeaderSize <= bytes.length && batchSize(bytes, at) >= batchHeaderSize) {
    end = lastOffset(bytes, at) + 1
    at += batchSize(bytes, at)
  }
  return at === bytes.length ? end : 0
}
