/**
 * Frees the disk space of deleted records in the segment that contains the log start offset. Retention deletes only
 * whole segments, which is not enough on a full disk. As in compaction, the segment is replaced by a copy that has
 * empty batches in place of the deleted records. The copy keeps what is needed to rebuild the producer states.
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

/** Copying a segment must free at least `freedBytesMin` bytes, and at least `freedShareMin` of the copy's size. */
const freedBytesMin = 16_384
const freedShareMin = 1 / 8

/**
 * Whether copying the log's first segment without its deleted records would free enough disk space.
 * @throws OutOfResources if the copy does not fit on the disk
 * @throws Faulted on a disk error
 */
export function isWorthCopying(log: CompactedLog, segment: Segment, context: LogContext): boolean {
  const { offset } = log.controlEntries.base
  if (offset <= segment.baseOffset || offset >= segment.endOffset || segment.bytes < freedBytesMin)
    return false
  // Estimate the deleted bytes from the index, which avoids reading the segment file.
  const deletedBytes = segment.floorOfOffset(offset).position
  const keptBytes = segment.bytes - deletedBytes
  if (deletedBytes < Math.max(freedBytesMin, keptBytes * freedShareMin)) return false
  // Unlike a compaction, this copy is sure to free space. So it continues when earlier copies have ended the shortage.
  const bytesMax = Math.max(rewriteBytesMax(context), context.space?.allowance('progress') ?? 0)
  if (keptBytes > bytesMax) throw rewriteShortage(context, segment.baseOffset, keptBytes, bytesMax)
  return true
}

/**
 * Replaces the closed, committed segment `source` by a copy without its deleted records. Returns the bytes freed.
 * @param end the copy omits the batches below this offset. Their deletion must already be durable.
 * @param pause is awaited after each chunk is copied, and may throw to cancel the copy
 * @throws LogChanged if the log changes in a way that invalidates the copy, such as a truncation
 * @throws Faulted if a file cannot be read or written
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
    cleaned.discardIfUnused()
  }
}

/**
 * Returns a predicate that tells whether a commit or abort marker must be kept to rebuild the producer states. That is
 * so if the marker ends a transaction from an earlier segment, or is its producer's last batch. Call the predicate for
 * each marker in offset order.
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
