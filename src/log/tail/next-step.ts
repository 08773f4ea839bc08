/** Decides what the unwritten tail of a log does next. tail.ts supplies the facts and performs the step. */

export type TailState =
  /** Everything that `stage` was called for is readable. */
  | 'idle'
  /** The ring has no space for a small write. It ends when a commit round or a flush of any log frees some. */
  | 'awaitingRing'
  /** A new segment, or a large write behind a backlog, has to wait. It ends with the flush in progress. */
  | 'awaitingFlush'
  /**
   * The next batch follows a control entry that is not durable (`ControlLog.blocksBatches`). It ends with a sync of the
   * control log.
   */
  | 'awaitingControlLogSync'
  /** The files still hold truncated entries. It ends when truncations.ts has removed them. */
  | 'awaitingTruncation'
  /** A write stall: disk space or a file descriptor is lacking. Each `sync` retries, and the first to succeed ends it. */
  | 'stalled'
  /** These two never end. */
  | 'faulted'
  | 'closed'

export type TailAction =
  /** Writes the control log's new entries to its file. */
  | 'writeControlLog'
  /** Seals the active segment and begins the next. */
  | 'roll'
  /** Stages the next write as a copy in the ring, which a commit round of the write-ahead log makes durable. */
  | 'stageInRing'
  /** Stages the next write in its own buffers, and requests their flush. */
  | 'stageDirectly'
  /** Begins to write the staged batches to the file of their segment. */
  | 'flush'
  /** Divides the next write, because the disk may have space for a part of it. */
  | 'split'
  /** Begins a write stall, because the remaining disk space is reserved. */
  | 'stall'

export interface TailFacts {
  readonly isFaulted: boolean
  readonly isClosed: boolean
  readonly isStalled: boolean
  readonly hasTruncation: boolean
  /** Whether the control log has entries to write, or control entries are not readable yet. */
  readonly hasUnstagedControlEntries: boolean
  /** 'pending' if staged batches are only in memory, and no flush is running. */
  readonly flushStatus: 'done' | 'pending' | 'running'
  readonly isFlushRequested: boolean
  /** Whether enough batches are staged for an efficient flush. */
  readonly hasChunk: boolean
  /** Whether so many are staged that large writes have to wait. */
  readonly hasBacklog: boolean
  /** Whether there is a next write. The remaining facts describe it. */
  readonly hasQueuedWrite: boolean
  readonly followsUnsyncedControlEntry: boolean
  readonly hasDiskSpace: boolean
  readonly hasSeveralBatches: boolean
  readonly beginsSegment: boolean
  readonly isForWal: boolean
  readonly fitsRing: boolean
}

/** @param isStaging whether a call of `stage` has not been completed yet */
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
