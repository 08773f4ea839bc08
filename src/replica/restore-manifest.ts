/** Makes an unused partition continue a manifest from the object store, at that manifest's offsets. */
import { Refused } from '../base/errors.ts'
import type { LogView } from '../log/log.ts'
import { type Manifest, restoredManifest, uploadedEnd } from '../log/state/manifest.ts'
import { batchHeaderSize } from '../records/batch.ts'
import { emptyBatch, emptyBatchOffsetsMax } from '../records/empty-batch.ts'
import type { Replica } from './replica.ts'

/**
 * Restores an empty partition from `manifest`, which lists the partition's records in the object store. Call it on the
 * leader; it is safe to retry. It first appends empty batches to advance the log to the manifest's end offset. Those
 * batches are deleted when the manifest is installed.
 * @throws Refused INVALID_REQUEST when the partition has records of its own; NOT_LEADER_OR_FOLLOWER, also while the
 *   leader epoch is being raised; otherwise as `Replica.changeManifest`
 */
export async function restoreManifest(replica: Replica, manifest: Manifest): Promise<void> {
  const { log } = replica
  if (!replica.isReady) throw new Refused('NOT_LEADER_OR_FOLLOWER')
  if (hasRestored(log, manifest)) return
  const end = uploadedEnd(manifest)
  if (!isUnused(log, end)) throw new Refused('INVALID_REQUEST', 'the partition is not empty')
  // Clients ignore a leader whose epoch is below that of a record which they have read.
  const lastEpoch = manifest.epochs.at(-1)?.epoch ?? -1
  if (replica.epoch <= lastEpoch) {
    replica.raiseEpoch(lastEpoch)
    throw new Refused('NOT_LEADER_OR_FOLLOWER', 'a leader is being elected in a higher epoch')
  }
  skipOffsets(replica, end)
  await replica.changeManifest({ type: 'replaced', manifest: restoredManifest(manifest) })
}

/** Proposes empty batches until the log reaches `end`. @throws Refused */
export function skipOffsets(replica: Replica, end: number): void {
  const { log } = replica
  while (log.end < end)
    replica.propose(emptyBatch(log.end, Math.min(end, log.end + emptyBatchOffsetsMax), replica.epoch))
}

/** Whether the local log begins where `manifest` ends, and has the same objects below that. */
function hasRestored({ manifest: own }: LogView, manifest: Manifest): boolean {
  const isSame = own.start === manifest.start && own.entries[0]?.key === manifest.entries[0]?.key
  return own.revision > 0 && isSame && own.localStart === uploadedEnd(manifest)
}

/** Whether the log holds nothing but the empty batches of an interrupted restore. */
function isUnused(log: LogView, end: number): boolean {
  const emptyBytes = Math.ceil(log.end / emptyBatchOffsetsMax) * batchHeaderSize
  const isEmpty = log.sizeBytes + log.queuedBytes === emptyBytes
  return isEmpty && log.start === 0 && log.end <= end && log.manifest.entries.length === 0
}
