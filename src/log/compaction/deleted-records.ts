/**
 * Frees the space of deleted records in a segment that the log start cuts. Retention deletes only whole segments, which
 * is not enough on a full disk. As in compaction, a copy with empty batches in place of those records replaces the
 * segment.
 */
import * as batch from '../../records/batch.ts'
import type { LogContext } from '../log-context.ts'
import type { Segment } from '../segment/segment.ts'
import type { EndedTransaction } from '../state/transactions.ts'
import { chunksOf, LogChanged } from './chunks.ts'
import { CleanedSegment } from './cleaned-segment.ts'
import { CleanedTransactions } from './cleaned-transactions.ts'
import { abortedIn, type CompactedLog, rewriteBytesMax } from './cleaning-round.ts'

/** A segment is not copied to free less than this, or less than this share of the copy. */
const freedBytesMin = 16_384
const freedShareMin = 1 / 8

/** Whether a copy of the log's first segment fits on the disk, and frees enough. @throws Faulted */
export function isWorthCopying(log: CompactedLog, segment: Segment, context: LogContext): boolean {
  const { offset } = log.controlEntries.base
  if (offset <= segment.baseOffset || offset >= segment.endOffset || segment.bytes < freedBytesMin)
    return false
  // The index is exact enough, and spares each check a read of the file.
  const deletedBytes = segment.floorOfOffset(offset).position
  const keptBytes = segment.bytes - deletedBytes
  return (
    deletedBytes >= Math.max(freedBytesMin, keptBytes * freedShareMin) &&
    keptBytes <= rewriteBytesMax(context)
  )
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
  const { segments, controlEntries, swap } = log
  const { baseOffset, endOffset, bytes } = source
  const transactions = new CleanedTransactions()
  const markers = { aborted: [] as EndedTransaction[], removedMarkers: new Set<number>() }
  transactions.add(await abortedIn(log, baseOffset, endOffset))
  swap.begin()
  const cleaned = new CleanedSegment({ ...context, segments, controlEntries, baseOffset })
  try {
    for await (const { buffer, positions } of chunksOf(source)) {
      for (const at of positions) {
        const isDeleted = batch.baseOffset(buffer, at) < end
        const aborted = batch.isControl(buffer, at) ? transactions.end(buffer, at).aborted : null
        if (aborted !== null && isDeleted) markers.removedMarkers.add(aborted.markerOffset)
        else if (aborted !== null) markers.aborted.push(aborted)
        if (isDeleted) cleaned.addRemoved(buffer, at)
        else cleaned.add(buffer.subarray(at, at + batch.batchSize(buffer, at)))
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
