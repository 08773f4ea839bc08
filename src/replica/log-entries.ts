/**
 * The entries between two positions of a log: read on the leader, sent as the payload of an
 * append, appended on a follower.
 */
import { noItems } from '../base/short-list.ts'
import type { AppendTime, Log, PlacedControlEntry, ReadBatches } from '../log/log.ts'
import { baseOffset, batchSize, leaderEpoch, nextOffset, producerId, recordCount } from '../records/batch.ts'
import { emptyBatch } from '../records/empty-batch.ts'
import { checkBatch } from '../records/scan.ts'

export interface LogEntries {
  readonly controlEntries: readonly PlacedControlEntry[]
  /** Whole batches in order. One buffer may hold several. */
  readonly batches: readonly Buffer[]
  /** The times at which the leader appended the batches, from which every replica counts their age. */
  readonly appendTimes?: readonly AppendTime[]
}

export interface EntriesToRead {
  readonly from: number
  readonly boundPosition: number
  readonly bytesMax: number
  /** See `FetchLimits`. */
  readonly isRelayed?: boolean
}

export interface ReadEntries {
  readonly entries: LogEntries
  /** The position after the last entry. */
  readonly until: number
  readonly bytes: number
}

/**
 * The most control entries (Raft entries that are not records) in one append request. An idle tiered partition
 * accumulates many of them, and some take several kilobytes.
 */
const controlEntriesMax = 64

/**
 * Reads entries from position `from` on and below `boundPosition`, up to which the log is written: whole
 * batches of about `bytesMax`, at least one. The first may begin below the log start that users see. Returns
 * null when nothing there is written yet, when it was trimmed, and when `isCurrent` says after the read that
 * the log may have changed. Like `Log.read`, returns no promise when the batches are in memory.
 * @throws Refused OFFSET_OUT_OF_RANGE when the log was trimmed during the read; Faulted. Both by rejecting
 */
export function readLogEntries<Read extends EntriesToRead>(
  log: Log,
  read: Read,
  isCurrent: (read: Read) => boolean,
): ReadEntries | null | Promise<ReadEntries | null> {
  const { from } = read
  const boundPosition =
    log.controlEntriesBetween(from, read.boundPosition)[controlEntriesMax]?.position ?? read.boundPosition
  if (from >= boundPosition || from < log.base.position) return null
  const offset = log.offsetAt(from)
  const boundOffset = log.offsetAt(boundPosition)
  if (offset === boundOffset) {
    const controlEntries = log.controlEntriesBetween(from, boundPosition)
    return { entries: { controlEntries, batches: [] }, until: boundPosition, bytes: 0 }
  }
  const limits = { boundOffset, maxBytes: read.bytesMax, minOne: true, isRelayed: read.isRelayed }
  const found = log.read(Math.max(offset, log.start), limits)
  if (!(found instanceof Promise)) return withControlEntries(log, from, boundPosition, found)
  // The log may have changed during the asynchronous read, so check again that the read is still valid.
  return found.then((batches) =>
    isCurrent(read) && from >= log.base.position
      ? withControlEntries(log, from, boundPosition, batches)
      : null,
  )
}

function withControlEntries(log: Log, from: number, boundPosition: number, found: ReadBatches): ReadEntries {
  const { batches, bytes, nextOffset: next } = found
  const until = Math.min(boundPosition, log.positionOf(next))
  const appendTimes = log.appendTimes(log.offsetAt(from), next)
  return {
    entries: { controlEntries: log.controlEntriesBetween(from, until), batches, appendTimes },
    until,
    bytes,
  }
}

/**
 * Appends those of `entries` that the log does not hold yet. Returns false at the first that does not continue it: the
 * logs then differ although their epochs agree.
 */
export function appendLogEntries(log: Log, entries: LogEntries): boolean {
  const { controlEntries } = entries
  let next = 0
  for (const run of entries.batches) {
    for (let at = 0; at < run.length; at += batchSize(run, at)) {
      if (nextOffset(run, at) <= log.end) continue
      next = appendControlEntries(log, controlEntries, next)
      const size = batchSize(run, at)
      const rest = restOf(size === run.length ? run : run.subarray(at, at + size), log.end)
      if (next < 0 || rest === null || leaderEpoch(rest, 0) !== log.lastEpoch) return false
      log.append(rest, appendTimeOf(entries, log.end))
      // Fail if the next control entry (a Raft entry that is not a record) belongs in the middle of this batch.
      if (
        next < controlEntries.length &&
        (controlEntries[next] as PlacedControlEntry).position < log.endPosition
      )
        return false
    }
  }
  return appendControlEntries(log, controlEntries, next) === controlEntries.length
}

/**
 * Appends the control entries (Raft entries that are not records) that belong at the current end of the log, starting
 * with `controlEntries[from]`. Returns the index of the first entry that was not appended, or -1 if an entry does not
 * match the log.
 */
function appendControlEntries(log: Log, controlEntries: readonly PlacedControlEntry[], from: number): number {
  let next = from
  for (; next < controlEntries.length; next++) {
    const placed = controlEntries[next] as PlacedControlEntry
    if (placed.position > log.endPosition) break
    if (placed.position < log.endPosition) continue
    if (!continues(log, placed)) return -1
    log.appendControlEntry(placed.controlEntry, placed.epoch)
  }
  return next
}

function appendTimeOf({ appendTimes = noItems }: LogEntries, offset: number): number | undefined {
  for (const { endOffset, appendedMs } of appendTimes) if (offset < endOffset) return appendedMs
  return undefined
}

function continues(log: Log, { controlEntry, position, offset, epoch }: PlacedControlEntry): boolean {
  if (position !== log.endPosition || offset !== log.end) return false
  if (controlEntry.kind === 'logStart' && controlEntry.offset > offset) return false
  return controlEntry.kind === 'epochStart' ? epoch > log.lastEpoch : epoch === log.lastEpoch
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

/**
 * Whether the offsets and epochs of intact batches fit the rest of their append. No checksum covers these fields, and a
 * follower would take their damage on the leader's disk for a divergence of its own log.
 * @param fromEpoch the epoch of the entry before the append
 */
export function areBatchesInPlace({ batches, controlEntries }: LogEntries, fromEpoch: number): boolean {
  let epoch = fromEpoch
  let offset: number | undefined
  let next = 0
  for (const run of batches) {
    for (let at = 0; at < run.length; at += batchSize(run, at)) {
      if (offset !== undefined && baseOffset(run, at) !== offset) return false
      offset = nextOffset(run, at)
      for (; next < controlEntries.length; next++) {
        const placed = controlEntries[next] as PlacedControlEntry
        if (placed.offset >= offset) break
        epoch = placed.epoch
      }
      if (leaderEpoch(run, at) !== epoch) return false
    }
  }
  return true
}

/** Whether the batches arrived undamaged. A follower serves what it appends, so it checks them first. */
export function areBatchesIntact(entries: LogEntries): boolean {
  for (const run of entries.batches) {
    for (let at = 0; at < run.length;) {
      const check = checkBatch(run, at, run.length)
      if (!check.ok) return false
      at += check.size
    }
  }
  return true
}
