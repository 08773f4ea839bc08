/** Decides the next step in writing a log's appended entries. tail.ts supplies the facts and performs the step. */

export type TailState =
  /** All entries that were appended before the last `stage` call are readable. */
  | 'idle'
  /** A small write waits until the write-ahead log's ring buffer has space. Completed disk writes free that space. */
  | 'awaitingRing'
  /** The next write waits for the running flush, because it begins a new segment or too many bytes are unflushed. */
  | 'awaitingFlush'
  /** The next batch waits until the Raft control entry before it is synced, so that no crash keeps only the batch. */
  | 'awaitingControlLogSync'
  /** Writes wait until truncations.ts has removed truncated entries from the files. */
  | 'awaitingTruncation'
  /** Writes wait for disk space or a file descriptor. Each `sync` tries them again. */
  | 'stalled'
  | 'faulted'
  | 'closed'

export type TailAction =
  /** Writes the new Raft control entries to their file. */
  | 'writeControlLog'
  /** Seals the active segment and begins a new segment. */
  | 'roll'
  /** Copies the next write into the write-ahead log's ring buffer, which makes its batches readable. */
  | 'stageInRing'
  /** Makes the batches of the next write readable without copying them, and requests a flush. */
  | 'stageDirectly'
  /** Begins to write the readable batches that are only in memory to their segment file. */
  | 'flush'
  /** Splits the next write in two, because the disk may have space for the first half. */
  | 'split'
  /** Pauses writes, because the remaining disk space is reserved for deletions. */
  | 'stall'

export interface TailFacts {
  readonly isFaulted: boolean
  readonly isClosed: boolean
  readonly isStalled: boolean
  readonly hasTruncation: boolean
  /** Whether any Raft control entries are still unwritten, or not yet visible to readers. */
  readonly hasUnstagedControlEntries: boolean
  /** 'pending' means that some readable batches are only in memory, and no write to their file is running. */
  readonly flushStatus: 'done' | 'pending' | 'running'
  readonly isFlushRequested: boolean
  /** Whether enough unflushed bytes have accumulated for an efficient flush. */
  readonly hasChunk: boolean
  /** Whether so many bytes are unflushed that large writes have to wait. */
  readonly hasBacklog: boolean
  /** Whether a write is queued. The facts below describe the first queued write. */
  readonly hasQueuedWrite: boolean
  readonly followsUnsyncedControlEntry: boolean
  readonly hasDiskSpace: boolean
  readonly hasSeveralBatches: boolean
  readonly beginsSegment: boolean
  readonly isForWal: boolean
  readonly fitsRing: boolean
}

/**
 * Returns the next action to perform, or the state to stop in if nothing can be done now.
 * @param isStaging whether a `stage` call still has entries to make readable
 */
export function nextTailStep(facts: TailFacts, isStaging: boolean): TailAction | TailState {
  if (facts.isFaulted) return 'faulted'
  const { flushStatus, isStalled } = facts
  if (flushStatus === 'pending' && (facts.isFlushRequested || (!isStalled && facts.hasChunk))) return 'flush'
  if (facts.isClosed) return 'closed'
  if (isStalled) return 'stalled'
  if (facts.hasTruncation) return 'awaitingTruncation'
  if (!isStaging) return 'idle'
  if (facts.hasUnstagedControlEntries) return 'writeControlLog'
  if (!facts.hasQueuedWrite) return 'idle'
  if (facts.followsUnsyncedControlEntry) return 'awaitingControlLogSync'
  if (!facts.hasDiskSpace) return facts.hasSeveralBatches ? 'split' : 'stall'
  const flushFirst = flushStatus === 'running' ? 'awaitingFlush' : 'flush'
  if (facts.beginsSegment) return flushStatus === 'done' ? 'roll' : flushFirst
  if (facts.isForWal) return facts.fitsRing ? 'stageInRing' : 'awaitingRing'
  return flushStatus !== 'done' && facts.hasBacklog ? flushFirst : 'stageDirectly'
}
