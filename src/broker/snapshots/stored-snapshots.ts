/** Reads and appends the snapshots of an application in the partition that holds them (protocol/snapshot-format.ts). */
import { releaseAll } from '../../base/buffer-pool.ts'
import { crc32c } from '../../base/crc32c.ts'
import { Refused } from '../../base/errors.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { chunkBytesMax, decodeDescription, type SnapshotDescription } from '../../protocol/snapshot-format.ts'
import type { RecordView } from '../../records/record.ts'
import { readRecords } from '../../records/records.ts'
import { batchPositions } from '../../records/scan.ts'
import type { Partition } from '../partitions/partition.ts'
import type { SettledLog } from './settled-log.ts'

/** A description, and the key that it shares with its chunks. */
export interface Upload extends SnapshotDescription {
  readonly uploadId: string
}

export interface StoredSnapshot extends Upload {
  /** The offset of the description. Without one, an offset above all chunks. */
  readonly at: number
}

/** The smallest limit, so that each read returns one batch, which is one chunk. */
const readBytes = 1
/** A generous limit: chunks and descriptions are far smaller, and usually not compressed. */
export const recordLimits = { maxExpandedBytes: 16 * 1024 * 1024 }

/** The indexed snapshots that are committed and whole, the oldest first. @throws Faulted */
export async function storedSnapshots(log: SettledLog): Promise<StoredSnapshot[]> {
  const found: StoredSnapshot[] = []
  for (let from = 0; ;) {
    const place = await log.partition.offsetForTime(from)
    if (place === null) break
    const snapshot = await snapshotAt(log.partition, place.offset)
    if (snapshot !== null) found.push(snapshot)
    from = place.timestamp + 1
  }
  // Leave out snapshots whose first chunks are trimmed, even though their description remains.
  const { start } = log
  return found.filter(({ firstChunk }) => firstChunk >= start)
}

async function snapshotAt(partition: Partition, at: number): Promise<StoredSnapshot | null> {
  for await (const { offset, key, value } of committedRecords(partition, at, partition.highWatermark)) {
    const description = offset === at ? decodeDescription(value) : null
    return description && { ...description, uploadId: String(key), at }
  }
  return null
}

/**
 * Yields the chunks of an upload that lie below `boundOffset`. Each is valid until the next is asked for.
 * @throws Refused INVALID_RECORD after the last, unless they are what the description says; Faulted
 */
export async function* checkedChunks(
  partition: Pick<Partition, 'read'>,
  upload: Upload | StoredSnapshot,
  boundOffset: number,
  loopBudget: Pick<LoopBudget, 'yieldIfSpent'>,
): AsyncGenerator<Buffer> {
  let [sizeBytes, checksum] = [0, 0]
  for await (const { key, value } of committedRecords(partition, upload.firstChunk, boundOffset)) {
    // Stop at the described size: chunks that arrived while the snapshot was being checked are no part of it.
    if ('at' in upload && sizeBytes === upload.sizeBytes) break
    await loopBudget.yieldIfSpent()
    if (value === null || String(key) !== upload.uploadId) continue
    sizeBytes += value.length
    checksum = crc32c(value, checksum)
    yield value
  }
  if (sizeBytes !== upload.sizeBytes) {
    throw new Refused(
      'INVALID_RECORD',
      `the chunks of the snapshot have ${sizeBytes} bytes where ${upload.sizeBytes} are described`,
    )
  }
  if (checksum !== upload.checksum) {
    throw new Refused(
      'INVALID_RECORD',
      'the chunks of the snapshot do not match the checksum in its description',
    )
  }
}

/** Yields committed records from `from` to `boundOffset`. Each is valid until the next is asked for. */
export async function* committedRecords(
  partition: Pick<Partition, 'read'>,
  from: number,
  boundOffset: number,
): AsyncGenerator<RecordView> {
  const limits = { maxBytes: readBytes, minOne: true, boundOffset }
  for (let next = from; next < boundOffset;) {
    const { batches, nextOffset } = await partition.read(next, limits)
    try {
      for (const run of batches) {
        for (const at of batchPositions(run)) {
          yield* readRecords(run, at, recordLimits).filter(({ offset }) => offset >= from)
        }
      }
    } finally {
      releaseAll(batches)
    }
    next = Math.max(nextOffset, next + 1)
  }
}

/**
 * Appends the chunks of a snapshot that needs no validation. Until it is published, they are an abandoned upload.
 * @param beforeChunk may throw to stop it
 */
export async function appendChunks(
  log: SettledLog,
  { uploadId, ...description }: Omit<Upload, 'firstChunk'>,
  content: AsyncIterable<Buffer>,
  beforeChunk: () => void | Promise<void>,
): Promise<StoredSnapshot> {
  const firstChunk = log.partition.replica.log.end
  for await (const piece of content) {
    for (let from = 0; from < piece.length; from += chunkBytesMax) {
      await beforeChunk()
      await log.append(uploadId, piece.subarray(from, from + chunkBytesMax), -1)
    }
  }
  return { ...description, uploadId, firstChunk, at: log.partition.replica.log.end }
}
