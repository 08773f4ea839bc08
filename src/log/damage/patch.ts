/** A patch is what a peer has of the offsets in a hole. These pure rules decide how much of it a log may store. */
import * as batch from '../../records/batch.ts'
import { emptyBatch, withoutRecords } from '../../records/empty-batch.ts'
import { checkBatch } from '../../records/scan.ts'
import { CleanedTransactions } from '../compaction/cleaned-transactions.ts'
import type { AbortedTransaction, CompactionState, DamagedRange, Patch } from '../log.ts'
import { misplacedIn } from '../segment/scan.ts'
import type { ControlEntries } from '../state/control-entries.ts'

/** The most bytes that a patch has, unless it is a single batch. */
export const patchBytesMax = 16 * 1024 * 1024

export const noPatch: Patch = {
  batches: Buffer.alloc(0),
  lastEpoch: 0,
  historyEnd: 0,
  cleanOffset: 0,
  removalOffset: 0,
  stableOffset: 0,
  aborted: [],
}

/**
 * Returns the leading batches of a patch that are intact, consecutive, inside `range`, and have the epochs of this log.
 * By Raft's log matching property, they are the entries that this log had there.
 */
export function matchingBatches(
  { batches }: Patch,
  range: DamagedRange,
  controlEntries: ControlEntries,
): Buffer[] {
  const matching: Buffer[] = []
  for (let at = 0; checkBatch(batches, at, batches.length).ok; at += batch.batchSize(batches, at)) {
    const bytes = partInside(batches.subarray(at, at + batch.batchSize(batches, at)), range)
    if (bytes === null || misplacedIn(controlEntries, bytes, 0) !== null) break
    // The epochs of deleted records are forgotten, so nothing shows that such a batch belongs to this log.
    if (batch.baseOffset(bytes, 0) < controlEntries.base.offset) break
    if (matching.length > 0 && batch.baseOffset(bytes, 0) !== rangeOf(matching).endOffset) break
    matching.push(bytes)
  }
  return matching
}

/** Compaction merges empty batches, so the peer's may reach over an end of the range. No other batch can be split. */
function partInside(bytes: Buffer, range: DamagedRange): Buffer | null {
  const { offset, endOffset } = rangeOf([bytes])
  const [from, to] = [Math.max(offset, range.offset), Math.min(endOffset, range.endOffset)]
  if (from === offset && to === endOffset) return bytes
  const isEmpty = batch.recordCount(bytes, 0) === 0 && batch.producerId(bytes, 0) < 0
  return isEmpty && from < to ? emptyBatch(from, to, batch.leaderEpoch(bytes, 0)) : null
}

/** Returns the offsets of consecutive batches. Without a batch, both ends are Infinity. */
export function rangeOf(batches: readonly Buffer[]): DamagedRange {
  const [first, last] = [batches[0], batches.at(-1)]
  if (first === undefined || last === undefined) return { offset: Infinity, endOffset: Infinity }
  return { offset: batch.baseOffset(first, 0), endOffset: batch.nextOffset(last, 0) }
}

/**
 * Whether two logs can be mixed from `offset` on. They cannot if one may still have a record whose tombstone or
 * transaction marker the other has removed, as after a restore from a backup.
 */
export function agreeOnRemovals(a: CompactionState, b: CompactionState, offset: number): boolean {
  const hasApplied = (log: CompactionState, { removalOffset }: CompactionState): boolean =>
    removalOffset <= Math.max(offset, log.cleanOffset, log.removalOffset)
  return hasApplied(a, b) && hasApplied(b, a)
}

/**
 * Whether the records in whose favor the peer has removed values belong to this log's history. After a restore from a
 * backup, a peer with an older epoch may have compacted records that are lost.
 */
export function sharesHistory(
  { lastEpoch, historyEnd }: Patch,
  { controlEntries, end }: { readonly controlEntries: ControlEntries; readonly end: number },
): boolean {
  if (lastEpoch >= controlEntries.lastEpoch) return true
  return historyEnd <= end && controlEntries.epochOf(historyEnd - 1) === lastEpoch
}

/** Whether compaction has removed records from this batch. */
export function isCompacted(bytes: Buffer): boolean {
  return batch.recordCount(bytes, 0) <= batch.lastOffsetDelta(bytes, 0)
}

/** Whether a transaction marker decides about the records of this batch. */
export function needsMarker(bytes: Buffer): boolean {
  return batch.isTransactional(bytes, 0) && !batch.isControl(bytes, 0) && batch.recordCount(bytes, 0) > 0
}

/** The positions of the checksum and the attributes in a batch's header. */
const flagEvidenceAt = [17, 18, 19, 20, 21, 22]

/**
 * Whether the damaged bytes of a hole show that compaction had not cleared the transactional flags of the batches that fit
 * it. That changes both the attributes and the checksum, so a difference in a single byte is the damage itself.
 */
export function hadTransactionalFlags(remains: Buffer, batches: readonly Buffer[]): boolean {
  let position = 0
  for (const bytes of batches) {
    const before = remains.subarray(position)
    if (needsMarker(bytes) && flagEvidenceAt.filter((at) => before[at] !== bytes[at]).length > 1) return false
    position += bytes.length
  }
  return true
}

/** Returns a patch whose transactional batches are stored as they are, for a log that knows their outcomes itself. */
export function withoutOutcomes(patch: Patch, { endOffset }: DamagedRange): Patch {
  return { ...patch, aborted: [], stableOffset: endOffset }
}

/** What the damaged log knows about the transactions in a hole. */
export interface KnownTransactions {
  readonly aborted: readonly AbortedTransaction[]
  /** Whether the log will learn the outcome of this batch's transaction from its marker. */
  readonly awaitsMarker: (bytes: Buffer) => boolean
}

/**
 * Removes the records that `read_committed` consumers of this log would get although they were aborted. A log that was
 * copied from a compacted one has never seen them. The result ends before a batch whose outcome neither log can tell.
 */
export function withoutUnknownAborts(
  batches: readonly Buffer[],
  patch: Patch,
  known: KnownTransactions,
): Buffer[] {
  const knownOffsets = new Set(known.aborted.map(({ firstOffset }) => firstOffset))
  const unknown = new CleanedTransactions()
  unknown.add(patch.aborted.filter(({ firstOffset }) => !knownOffsets.has(firstOffset)))
  const kept: Buffer[] = []
  for (const bytes of batches) {
    if (batch.isControl(bytes, 0)) unknown.end(bytes, 0)
    if (!needsMarker(bytes) || known.awaitsMarker(bytes)) kept.push(bytes)
    else if (batch.baseOffset(bytes, 0) >= patch.stableOffset) break
    else kept.push(unknown.isAborted(bytes, 0) ? withoutRecords(bytes, 0) : bytes)
  }
  return kept
}
