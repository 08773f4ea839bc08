/** Decides what a copy of a partition takes from a fetch, and whether it can be continued. */
import * as batch from '../../../records/batch.ts'
import { checkBatch } from '../../../records/scan.ts'
import { bytesOf, type PartitionCopy } from '../format/documents.ts'
import { BackupFailed } from '../format/errors.ts'
import { type LogDescription, nameOf, type SourcePartition } from './source.ts'

/** A copy is started over for its size only if it wastes more than this. */
const wasteBytesMin = 1024 * 1024

export function emptyCopy({ topicId, index }: SourcePartition, log: LogDescription): PartitionCopy {
  const { startOffset, leaderEpoch, cleanOffset, isTiered } = log
  const compaction = { leaderEpoch, cleanOffset, ...(isTiered && { isTiered }) }
  return {
    topicId,
    index,
    startOffset,
    endOffset: startOffset,
    chunks: [],
    lastBatch: null,
    compaction,
    unmarked: [],
  }
}

/** Drops the chunks below `startOffset`. */
export function trimmed(copy: PartitionCopy, startOffset: number): PartitionCopy {
  const chunks = copy.chunks.filter(({ endOffset }) => endOffset > startOffset)
  const unmarked = copy.unmarked?.filter(({ endOffset }) => endOffset > startOffset) ?? []
  return { ...copy, startOffset, chunks, unmarked, lastBatch: chunks.length > 0 ? copy.lastBatch : null }
}

/** The copy as a part of the cut that `log` describes. */
export function completed({ remote: _earlier, ...copy }: PartitionCopy, log: LogDescription): PartitionCopy {
  const { startOffset, leaderEpoch, remote } = log
  const local = { ...trimmed(copy, startOffset), leaderEpoch }
  if (remote === null) return local
  const { endpoint, ...reference } = remote
  return { ...local, remote: endpoint === null ? reference : { ...reference, endpoint } }
}

/** Whether a run can extend the copy. A copy that only refers to uploaded records starts too late for a run that copies them. */
export function isReusable(copy: PartitionCopy, log: LogDescription): boolean {
  return copy.startOffset <= log.startOffset && !isWasteful(copy, log) && !lacksOutcomes(copy, log)
}

/** Whether the copy has restored records without the outcomes of their transactions. */
function lacksOutcomes(copy: PartitionCopy, log: LogDescription): boolean {
  return log.isRestored && copy.unmarked === undefined
}

/** Whether the copy consists mostly of records that the log has removed since. */
function isWasteful(copy: PartitionCopy, log: LogDescription): boolean {
  return bytesOf(trimmed(copy, log.startOffset).chunks) > 2 * log.sizeBytes + wasteBytesMin
}

/** Whether no round of compaction can have removed a tombstone or marker for a record that the copy has. */
export function isEquallyCompacted({ compaction }: PartitionCopy, log: LogDescription): boolean {
  // A topic that has stayed tiered was not compacted, so a change of leader does not matter. Its clean offset is the
  // local log start, which never exceeds the uploaded end; a higher one shows a compaction while tiering was off.
  const showsCompaction = log.cleanOffset > Math.max(log.uploadedEnd, compaction.cleanOffset)
  if (compaction.isTiered && log.isTiered && !showsCompaction) return true
  return compaction.leaderEpoch === log.leaderEpoch && compaction.cleanOffset === log.cleanOffset
}

type BatchIdentity = NonNullable<PartitionCopy['lastBatch']>

/** The epoch is 0 if the log has forgotten it, as it does for old records in the object store. */
export function batchIdentity(bytes: Buffer): BatchIdentity {
  return {
    baseOffset: batch.baseOffset(bytes, 0),
    leaderEpoch: Math.max(0, batch.leaderEpoch(bytes, 0)),
    crc: batch.crc(bytes, 0),
  }
}

export function isSameBatch(found: BatchIdentity, copied: BatchIdentity): boolean {
  const isSameEpoch = found.leaderEpoch === 0 || found.leaderEpoch === copied.leaderEpoch
  return isSameEpoch && found.baseOffset === copied.baseOffset && found.crc === copied.crc
}

export interface Selection {
  /** The batches that have records. */
  readonly batches: readonly Buffer[]
  readonly nextOffset: number
  /** Whether an offset has no record, as after compaction. */
  readonly hasGap: boolean
}

/** Takes the batches for the offsets in [from, until). @throws BackupFailed for a corrupt one */
export function selectBatches(
  partition: SourcePartition,
  records: Buffer,
  from: number,
  until: number,
): Selection {
  const batches: Buffer[] = []
  let nextOffset = from
  let hasGap = false
  for (let at = 0; at < records.length && nextOffset < until;) {
    const checked = checkBatch(records, at, records.length)
    if (!checked.ok) {
      throw new BackupFailed(
        `${nameOf(partition)} is corrupt at offset ${nextOffset} (${checked.detail}): see "Corrupt bytes" in docs/recovery.md`,
      )
    }
    const bytes = records.subarray(at, at + checked.size)
    at += checked.size
    const [base, end, count] = [
      batch.baseOffset(bytes, 0),
      batch.nextOffset(bytes, 0),
      batch.recordCount(bytes, 0),
    ]
    hasGap ||= base > nextOffset || count < end - base
    const isTaken = count > 0 && base < until
    if (isTaken) batches.push(bytes)
    nextOffset = isTaken ? end : Math.min(end, until)
  }
  return { batches, nextOffset, hasGap }
}
