/**
 * The entries between two positions of a log: read on the leader, sent as the payload of an
 * append, appended on a follower.
 */
import type { AppendTime, Log, PlacedMark, ReadBatches } from '../log/log.ts'
import { baseOffset, batchSize, leaderEpoch, nextOffset, producerId, recordCount } from '../records/batch.ts'
import { emptyBatch } from '../records/empty-batch.ts'
import { batchPositions, checkBatch } from '../records/scan.ts'

export interface LogEntries {
  readonly marks: readonly PlacedMark[]
  /** Whole batches in order. One buffer may hold several. */
  readonly batches: readonly Buffer[]
  /**
   * The times at which the leader appended the batches, from which every replica counts their age. A leader that runs
   * the first release does not send them.
   */
  readonly appendTimes?: readonly AppendTime[]
}

export interface ReadEntries {
  readonly entries: LogEntries
  /** The position after the last entry. */
  readonly until: number
  readonly bytes: number
}

/** Bounds the size of an append. An idle tiered partition collects marks at its end, some of several kilobytes. */
const marksMax = 64

/**
 * Reads entries from position `from` on and below `boundPosition`, up to which the log is written: whole
 * batches of about `bytesMax`, at least one. The first may begin below the log start that users see. Returns
 * null when nothing there is written yet, when it was trimmed, and when `isCurrent` says after the read that
 * the log may have changed. Like `Log.read`, returns no promise when the batches are in memory.
 * @throws Refused OFFSET_OUT_OF_RANGE when the log was trimmed during the read; Faulted. Both by rejecting
 */
export function readLogEntries(
  log: Log,
  read: { from: number; boundPosition: number; bytesMax: number },
  isCurrent: () => boolean,
): ReadEntries | null | Promise<ReadEntries | null> {
  const { from } = read
  const boundPosition = log.marksBetween(from, read.boundPosition)[marksMax]?.position ?? read.boundPosition
  if (from >= boundPosition || from < log.base.position) return null
  const offset = log.offsetAt(from)
  const boundOffset = log.offsetAt(boundPosition)
  if (offset === boundOffset) {
    const marks = log.marksBetween(from, boundPosition)
    return { entries: { marks, batches: [] }, until: boundPosition, bytes: 0 }
  }
  const withMarks = ({ batches, bytes, nextOffset: next }: ReadBatches): ReadEntries => {
    const until = next === boundOffset ? boundPosition : log.positionOf(next)
    const marks = log.marksBetween(from, until)
    return { entries: { marks, batches, appendTimes: log.appendTimes(offset, next) }, until, bytes }
  }
  const found = log.read(Math.max(offset, log.start), { boundOffset, maxBytes: read.bytesMax, minOne: true })
  if (!(found instanceof Promise)) return withMarks(found)
  // Check again: the log may have been changed or trimmed during the read, and the marks are still to be read.
  return found.then((batches) => (isCurrent() && from >= log.base.position ? withMarks(batches) : null))
}

/**
 * Appends those of `entries` that the log does not hold yet. Returns false at the first that does not continue it: the
 * logs then differ although their epochs agree.
 */
export function appendLogEntries(log: Log, entries: LogEntries): boolean {
  const batches = batchesOf(entries)
  let next = 0
  const appendBatchesBelow = (position: number): boolean => {
    for (; next < batches.length && log.endPosition < position; next++) {
      const batch = batches[next] as Buffer
      if (nextOffset(batch, 0) <= log.end) continue
      const rest = restOf(batch, log.end)
      if (rest === null || leaderEpoch(rest, 0) !== log.lastEpoch) return false
      const time = entries.appendTimes?.find(({ endOffset }) => log.end < endOffset)
      log.append(rest, time?.appendedMs)
    }
    return true
  }
  for (const placed of entries.marks) {
    if (placed.position < log.endPosition) continue
    if (!appendBatchesBelow(placed.position) || !continues(log, placed)) return false
    log.appendMark(placed.mark, placed.epoch)
  }
  return appendBatchesBelow(Infinity)
}

function continues(log: Log, { mark, position, offset, epoch }: PlacedMark): boolean {
  if (position !== log.endPosition || offset !== log.end) return false
  if (mark.kind === 'logStart' && mark.offset > offset) return false
  return mark.kind === 'epochStart' ? epoch > log.lastEpoch : epoch === log.lastEpoch
}

/**
 * The part of a batch from `offset` on. Only an empty batch is ever split: compaction on the leader may have merged
 * removed batches into one that spans the end of this log. Returns null for any other that begins elsewhere.
 */
function restOf(bytes: Buffer, offset: number): Buffer | null {
  if (baseOffset(bytes, 0) === offset) return bytes
  const isEmpty = recordCount(bytes, 0) === 0 && producerId(bytes, 0) < 0
  if (!isEmpty || baseOffset(bytes, 0) > offset) return null
  return emptyBatch(offset, nextOffset(bytes, 0), leaderEpoch(bytes, 0))
}

/** Whether the batches arrived undamaged. A follower serves what it appends, so it checks them first. */
export function areBatchesIntact(entries: LogEntries): boolean {
  for (const run of entries.batches) {
    for (let at = 0; at < run.length; ) {
      const check = checkBatch(run, at, run.length)
      if (!check.ok) return false
      at += check.size
    }
  }
  return true
}

/** Each batch in a buffer of its own. `areBatchesIntact` has checked their sizes. */
function batchesOf({ batches }: LogEntries): readonly Buffer[] {
  if (batches.every((run) => batchSize(run, 0) === run.length)) return batches
  return batches.flatMap((run) =>
    Array.from(batchPositions(run), (at) => run.subarray(at, at + batchSize(run, at))),
  )
}
