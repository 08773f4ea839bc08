/** What a leader uploads, evicts and indexes next. These functions only read. */
import type { LogView, SegmentSummary } from '../../log/log.ts'
import { decideRetention, retentionStart } from '../../log/retention.ts'
import { type EpochOffset, localStartOf, type RemoteRange, uploadedEnd } from '../../log/state/manifest.ts'
import type { TieredPartition } from './tiered-partition.ts'

/**
 * The segment in which the next upload begins; undefined while there is nothing to upload. No transaction in it is
 * undecided, so an object never changes its meaning.
 * @param mayBeActive also the active segment, if local retention would remove it
 */
export function segmentToUpload(
  partition: TieredPartition,
  nowMs: number,
  mayBeActive: boolean,
): SegmentSummary | undefined {
  const { log } = partition.replica
  const { lastStableOffset } = partition
  const from = uploadedEnd(log.manifest)
  const segment = log.segmentSummaries.find(({ endOffset }) => endOffset > from)
  if (segment === undefined || segment.endOffset > lastStableOffset) return undefined
  if (segment !== log.segmentSummaries.at(-1) || log.closedSegments.includes(segment)) return segment
  const isExpired =
    mayBeActive && localRetentionStart(partition, nowMs, lastStableOffset) >= segment.endOffset
  return isExpired ? segment : undefined
}

/** The local start that local retention asks for, at most `bound`; null if the manifest has it already. */
export function nextLocalStart(partition: TieredPartition, nowMs: number, bound = Infinity): number | null {
  const { manifest } = partition.replica.log
  const start = localRetentionStart(partition, nowMs, Math.min(bound, uploadedEnd(manifest)))
  return start > localStartOf(manifest) ? start : null
}

/** A time that is further ahead than this comes from a wrong clock. */
const aheadMsMax = 60_000

/**
 * Applies the rules of retention to the local segments that end at or below `bound`. A segment with a time from the
 * future counts as expired, because leaving the disk early loses nothing.
 */
function localRetentionStart({ replica, settings }: TieredPartition, nowMs: number, bound: number): number {
  const limits = { retentionMs: settings.localRetentionMs, retentionBytes: settings.localRetentionBytes }
  const ends = { highWatermark: bound, lastStableOffset: bound }
  const segments = replica.log.segmentSummaries.map((segment) => {
    const { baseOffset, endOffset, bytes, maxTimestamp, lastAppendMs } = segment
    return lastAppendMs > nowMs + aheadMsMax
      ? { baseOffset, endOffset, bytes, maxTimestamp, lastAppendMs: 0 }
      : segment
  })
  return retentionStart(decideRetention(segments, limits, nowMs, ends), 0)
}

/** The size of the closed segments, or of their parts, that are not uploaded yet. */
export function backlogBytes(log: LogView): number {
  const [from, to] = [uploadedEnd(log.manifest), log.closedSegments.at(-1)?.endOffset ?? 0]
  return from < to ? log.bytesBetween(from, to) : 0
}

/** The leader epochs of the records in [from, to), which lie in the local log. */
export function epochsBetween(log: LogView, from: number, to: number): EpochOffset[] {
  const epochs: EpochOffset[] = []
  for (let offset = from; offset < to;) {
    const epoch = log.epochOf(offset)
    epochs.push({ epoch, offset })
    offset = Math.max(offset + 1, log.epochEnd(epoch).endOffset)
  }
  return epochs
}

/**
 * The first `count` consecutive entries of equal depth, which an index object is to replace; null if there are none.
 * So a manifest has a few runs of fewer than `count` entries for each depth, and the depth grows with the logarithm of
 * the number of objects. The first entry stays, because retention removes it next.
 */
export function runToIndex(entries: readonly RemoteRange[], count: number): RemoteRange[] | null {
  let run: RemoteRange[] = []
  for (const entry of entries.slice(1)) {
    if (run[0] !== undefined && depthOf(run[0]) !== depthOf(entry)) run = []
    if (run.push(entry) === count) return run
  }
  return null
}

export function depthOf({ kind, depth = 1 }: RemoteRange): number {
  return kind === 'records' ? 0 : depth
}
