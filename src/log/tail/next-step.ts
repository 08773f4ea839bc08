/**
 * Decides the next step in writing a log's appended entries. tail.ts supplies the facts and performs the step.
 * A "write" here is a group of consecutive queued batches for one segment.
 */

export type TailState =
  /** Nothing to do: every entry that the log was asked to make readable is readable. */
  | 'idle'
  /** The next batches wait for space in the write-ahead log's memory buffer. Completed disk writes free that space. */
  | 'awaitingRing'
  /**
   * The next batches wait until the running write to the segment file ends. Either they begin a new segment, or too
   * many bytes are already waiting in memory.
   */
  | 'awaitingFlush'
  /**
   * The next batch waits until the preceding Raft control entry, such as a change of voters, is synced. Otherwise a
   * crash could keep the batch but lose the entry.
   */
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
  /** Copies the next queued batches into the write-ahead log's memory buffer, and makes them readable. */
  | 'stageInRing'
  /** Makes the next queued batches readable, bypassing the write-ahead log. Requests a flush to the segment file. */
  | 'stageDirectly'
  /** Starts writing the readable batches from memory to their segment file. */
  | 'flush'
  /** Splits the next group of queued batches in two, because the disk may have space for the first half. */
  | 'split'
  /**
   * Pauses writes, because the disk is nearly full. The last free space is kept so that records can still be deleted.
   */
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
  /** Whether too many bytes wait in memory for a flush. Batches that bypass the write-ahead log then stay queued. */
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
 * Returns the next action to perform. If nothing can be done now, returns the state to stop in.
 * @param isStaging whether queued entries should be made readable now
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
