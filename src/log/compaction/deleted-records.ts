/**
 * Frees the space of deleted records in a segment that the log start cuts. Retention deletes only whole segments, which
 * is not enough on a full disk. As in compaction, a copy with empty batches in place of those records replaces the
 * segment. The copy keeps what a replay needs to rebuild the producer states, because their snapshots are only a cache.
 */
import * as batch from '../../records/batch.ts'
import { withoutRecords } from '../../records/empty-batch.ts'
import type { LogContext } from '../log-context.ts'
import type { Segment } from '../segment/segment.ts'
import type { EndedTransaction } from '../state/transactions.ts'
import { chunksOf, LogChanged } from './chunks.ts'
import { CleanedSegment } from './cleaned-segment.ts'
import { CleanedTransactions } from './cleaned-transactions.ts'
import { abortedIn, type CompactedLog, rewriteBytesMax, rewriteShortage } from './cleaning-round.ts'

/** A segment is not copied to free less than this, or less than this share of the copy. */
const freedBytesMin = 16_384
const freedShareMin = 1 / 8

/**
 * Whether a copy of the log's first segment frees enough.
 * @throws OutOfResources if such a copy does not fit on the disk, Faulted
 */
export function isWorthCopying(log: CompactedLog, segment: Segment, context: LogContext): boolean {
  const { offset } = log.controlEntries.base
  if (offset <= segment.baseOffset || offset >= segment.endOffset || segment.bytes < freedBytesMin)
    return false
  // The index is exact enough, and spares each check a read of the file.
  const deletedBytes = segment.floorOfOffset(offset).position
  const keptBytes = segment.bytes - deletedBytes
  if (deletedBytes < Math.max(freedBytesMin, keptBytes * freedShareMin)) return false
  const bytesMax = rewriteBytesMax(context)
  if (keptBytes > bytesMax) throw rewriteShortage(context, segment.baseOffset, keptBytes, bytesMax)
  return true
}

/**
 * Replaces a closed segment of committed records. Returns the bytes that are freed.
 * @param end the batches below this offset are deleted, durably
 * @param pause is awaited after each chunk, and may throw
 * @throws LogChanged, Faulted
 */
export async function copyWithoutDeleted(
  log: CompactedLog,
  source: Segment,
  end: number,
  context: LogContext,
  pause: () => Promise<void>,
): Promise<number> {
  const { segments, controlEntries, swap, producers } = log
  const { baseOffset, endOffset, bytes } = source
  const transactions = new CleanedTransactions()
  const markers = { aborted: [] as EndedTransaction[], removedMarkers: new Set<number>() }
  transactions.add(await abortedIn(log, baseOffset, endOffset))
  const isMarkerNeeded = neededMarkers(log, baseOffset)
  swap.begin()
  const cleaned = new CleanedSegment({ ...context, segments, controlEntries, baseOffset })
  try {
    for await (const { buffer, positions } of chunksOf(source)) {
      for (const at of positions) {
        const isControl = batch.isControl(buffer, at)
        const stays = batch.baseOffset(buffer, at) >= end || (isControl && isMarkerNeeded(buffer, at))
        const aborted = isControl ? transactions.end(buffer, at).aborted : null
        if (aborted !== null && stays) markers.aborted.push(aborted)
        else if (aborted !== null) markers.removedMarkers.add(aborted.markerOffset)
        if (stays) cleaned.add(buffer.subarray(at, at + batch.batchSize(buffer, at)))
        else if (producers.has(buffer, at)) cleaned.add(withoutRecords(buffer, at))
        else cleaned.addRemoved(buffer, at)
      }
      await cleaned.write(source)
      await pause()
    }
    await cleaned.finish(source)
    if (!(await swap.replace([source], cleaned, markers))) throw new LogChanged()
    return bytes - cleaned.segment.bytes
  } finally {
    if (!segments.list.includes(cleaned.segment)) cleaned.discard()
  }
}

/**
 * Returns a function that tells, for each marker of a segment in turn, whether the producer states depend on it. As in
 * compaction, such a marker ends a transaction from an earlier segment, or is the last batch of its producer.
 */
function neededMarkers(
  { swap, producers }: CompactedLog,
  baseOffset: number,
): (buffer: Buffer, at: number) => boolean {
  const known = swap.openProducersAt(baseOffset)
  if (known === null) return () => true
  const open = new Set(known)
  return (buffer, at) => {
    const producerId = batch.producerId(buffer, at)
    return open.delete(producerId) || producers.lastOffset(producerId) === batch.baseOffset(buffer, at)
  }
}
