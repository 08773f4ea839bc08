/**
 * Proposes and applies two kinds of Raft entries. One kind advances the log start offset. The other changes the
 * manifest, which lists the partition's records in the object store.
 *
 * The manifest changes as soon as the entry is committed. Files are deleted later, once the entry is also durable on
 * this replica. A restart applies the entries again, which completes any interrupted deletion.
 */
import { assert } from '../base/assert.ts'
import { OutOfResources, Refused } from '../base/errors.ts'
import { SegmentDamaged } from '../log/segment/segment.ts'
import { isAheadOfManifest, localStartOf, logStartOf, type ManifestChange } from '../log/state/manifest.ts'
import { isSingleVoter } from '../raft/membership.ts'
import { emptyBatch } from '../records/empty-batch.ts'
import type { MemberContext, TurnWatcher } from './member-context.ts'
import type { RaftDriver } from './raft-driver.ts'
import { leadershipLost, waitsForSpace } from './refusals.ts'
import type { ReplicaSpace } from './replica-space.ts'

interface Advance {
  /** The position of the log entry that asks to advance the log start. */
  readonly position: number
  /** The offset at which the log on the local disk should start. */
  readonly offset: number
}

interface Waiter extends Advance {
  readonly sinceMs: number
  readonly settle: (refused: Refused | null) => void
}

type Driver = Pick<
  RaftDriver,
  'highWatermark' | 'propose' | 'proposeControlEntry' | 'stageProposals' | 'storeHighWatermark'
>

/**
 * The timeout of a request to delete old records. It applies only while too few voters have disk space to commit the
 * request. After the timeout, the caller can go on to free space in other logs.
 */
const spaceTimeoutMs = 3000
/** The pause after a deletion has met a damaged batch or a shortage. Each attempt reads the disk on the event loop. */
const damageRetryMs = 1000
/** How long a request waits for the repair of that batch. */
const damageTimeoutMs = 10_000

/** The position below which entries are both committed and durable on this replica. */
export function deletablePosition({ raft, log }: MemberContext): number {
  return Math.min(raft.highWatermark, log.durablePosition)
}

export class LogTrimmer implements TurnWatcher {
  readonly #context: MemberContext
  readonly #driver: Driver
  readonly #space: ReplicaSpace
  /** The committed requests to advance the log start whose records are not deleted yet, in log order. */
  #advances: Advance[] = []
  #waiters: Waiter[] = []
  /** The position of the newest committed log entry that is not a record. */
  #committed = -1
  #isTrimming = false
  #postponedUntilMs = -Infinity
  /** The first offset that this replica must keep, because its state machine's newest snapshot ends there. */
  #retainedFrom: number
  /**
   * The leader can tell a follower to delete records at once, before the log entry for the deletion arrives. The
   * follower then deletes the records below this offset. The value is reset to 0 after each event-loop turn.
   */
  #earlyStart = 0
  /** The last log start offset that was reported to listeners. */
  #announcedStart: number

  constructor(context: MemberContext, driver: Driver, space: ReplicaSpace) {
    this.#context = context
    this.#driver = driver
    this.#space = space
    this.#retainedFrom = context.hasMachine ? 0 : Infinity
    this.#announcedStart = logStartOf(context.log)
    context.watchTurns(this)
  }

  /**
   * Replicates a new log start offset, and deletes the records below it after the commit. Resolves with the new start.
   */
  async advanceLogStart(offset: number): Promise<number> {
    const { name, log, raft } = this.#context
    const { highWatermark } = this.#driver
    if (offset > highWatermark)
      throw new Refused('OFFSET_OUT_OF_RANGE', `${offset} is above the high watermark ${highWatermark}`)
    // A replica with a full disk may delete records before the log entry that requests the deletion is committed. The
    // caller must still wait for the commit, so look for such an uncommitted entry.
    const proposed = this.#proposed(offset, raft.highWatermark)
    if (offset <= logStartOf(log) && proposed === undefined) return logStartOf(log)
    if (offset > this.#retainedFrom) {
      const reason = `'${name}' needs its log from offset ${this.#retainedFrom} on, where its newest image ends`
      throw new Refused('POLICY_VIOLATION', reason)
    }
    await this.#wait(proposed ?? this.#driver.proposeControlEntry({ kind: 'logStart', offset }), offset)
    return logStartOf(log)
  }

  changeManifest(change: ManifestChange): Promise<void> {
    const revision = this.#context.log.manifest.revision + 1
    return this.#wait(this.#driver.proposeControlEntry({ kind: 'manifest', revision, change }), 0)
  }

  retainFrom(offset: number): void {
    this.#retainedFrom = offset
    this.#wake()
  }

  /**
   * Deletes the records below `start` at the end of this event-loop turn. A follower with a full disk needs this,
   * because it may be unable to receive the log entry that advances the log start.
   */
  trimEarly(start: number): void {
    this.#earlyStart = start
    this.#wake()
  }

  /**
   * Appends an empty batch if this replica has won an election with a log that ends below its log start offset. New
   * records would otherwise get offsets that nobody can read. A new replica is in that state until it has received the
   * batch that contains the log start offset, and an accepted loss can let it be elected before then.
   */
  fillToLogStart(): void {
    const { log, raft } = this.#context
    if (log.end >= log.start || raft.leader?.acceptsProposals !== true) return
    try {
      this.#driver.propose(emptyBatch(log.end, log.start + 1, raft.epoch))
      this.#driver.stageProposals()
    } catch (error) {
      // The replica has failed, and has reported that.
      if (!(error instanceof Refused)) throw error
    }
  }

  /**
   * Called when this replica becomes leader. The replica may have deleted records early, and then lost the log entry
   * that requested the deletion. If so, this method proposes the entry again, so that the followers also delete them.
   */
  elected(): void {
    const { log, raft, hasMachine } = this.#context
    const { start, base, manifest } = log
    if (start === 0 || hasMachine || raft.leader?.acceptsProposals !== true) return
    const mayBeAheadOfOthers = manifest.entries.length === 0 && !isSingleVoter(raft.membership, raft.id)
    if (!mayBeAheadOfOthers && !isAheadOfManifest(log)) return
    // Nothing needs to be proposed if the log still has the entry that asked for this log start.
    if (this.#proposed(start, base.position) !== undefined) return
    try {
      this.#driver.proposeControlEntry({ kind: 'logStart', offset: start })
    } catch (error) {
      // Ignore `Refused`: it means that this replica has failed, and that failure is already reported.
      if (!(error instanceof Refused)) throw error
    }
  }

  /**
   * Called when the log entries from `position` on were removed. Some of those entries may have requested a deletion of
   * old records. Cancels those deletions, and rejects the callers that wait for a removed entry.
   */
  truncated(position: number): void {
    this.#settle((waiter) => waiter.position >= position, leadershipLost())
    this.#advances = this.#advances.filter((advance) => advance.position < position)
    this.#committed = Math.min(this.#committed, position - 1)
  }

  /** Called after a Raft snapshot has replaced the log. Cancels the pending deletions, whose records are now gone. */
  logReplaced(): void {
    this.#advances = []
    this.#wake()
  }

  /** Rejects all waiting callers. The entries that they proposed stay in the log, and may still take effect. */
  rejectAll(refused: Refused): void {
    this.#settle(() => true, refused)
  }

  /**
   * Applies the newly committed Raft entries that hold no records. If they advance the log start, queues the deletion
   * of the old records.
   */
  applyCommitted(): void {
    const { log, raft } = this.#context
    const last = raft.isInstalling ? undefined : log.commitControlEntries(raft.highWatermark)
    if (last === undefined) return
    this.#committed = last.position
    // Cap the offset, because the leader may have sent a log start that lies beyond this replica's committed entries.
    const offset = Math.min(localStartOf(log.manifest), last.offset)
    if (offset > log.start) this.#advances.push({ position: last.position, offset })
    if (!this.#isTrimming) this.#settleDone()
  }

  endTurn(): boolean {
    const context = this.#context
    const { log, raft } = context
    this.applyCommitted()
    const pauseMs = this.#postponedUntilMs - context.host.nowMs()
    if (pauseMs > 0) context.scheduleReady(pauseMs)
    const start = this.#isTrimming || pauseMs > 0 ? 0 : this.#nextStart()
    this.#earlyStart = 0
    if (start > log.start) context.background.spawn(() => this.#trim(start))
    if (this.#waiters.length > 0 && this.#space.lacksMajority) {
      const nowMs = context.host.nowMs()
      this.#settle(({ sinceMs }) => nowMs - sinceMs >= spaceTimeoutMs, waitsForSpace())
    }
    // Notify listeners of a new log start now, because readers see it long before the segments are deleted.
    context.hasChanged ||= logStartOf(log) !== this.#announcedStart
    this.#announcedStart = logStartOf(log)
    if (this.#advances.length + this.#waiters.length > 0) return true
    return log.controlEntriesBetween(raft.highWatermark, log.endPosition).length > 0
  }

  #wake(): void {
    this.#context.watchTurns(this)
    this.#context.markDirty()
  }

  /** Resolves when the log entry at `position` is committed, and the local records below `offset` are deleted. */
  #wait(position: number, offset: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const settle = (refused: Refused | null): void => (refused ? reject(refused) : resolve())
      this.#waiters.push({ position, offset, sinceMs: this.#context.host.nowMs(), settle })
    })
  }

  /**
   * Returns the position of a log entry that advances the log start to at least `offset`, if there is one. The search
   * begins at position `from`.
   */
  #proposed(offset: number, from: number): number | undefined {
    const { log } = this.#context
    return log
      .controlEntriesBetween(from, log.endPosition)
      .find(({ controlEntry }) => controlEntry.kind === 'logStart' && controlEntry.offset >= offset)?.position
  }

  /** The highest offset to which the log start may advance now. */
  #nextStart(): number {
    const { log, raft } = this.#context
    // The producer states are rebuilt from the damaged batches, and no patch is accepted below the start of the log.
    if (log.lacksProducerStates) return 0
    const boundPosition = deletablePosition(this.#context)
    const earlyStart = this.#space.leaderEarlyStart ?? (raft.isInstalling ? 0 : this.#earlyStart)
    let offset = Math.min(earlyStart, log.offsetAt(boundPosition))
    for (const advance of this.#advances)
      if (advance.position < boundPosition) offset = Math.max(offset, advance.offset)
    return Math.min(offset, this.#retainedFrom)
  }

  async #trim(offset: number): Promise<void> {
    const context = this.#context
    const { log } = context
    assert(offset <= this.#driver.highWatermark, 'only committed records are deleted')
    this.#isTrimming = true
    try {
      // Store the high watermark first. Deleting records cannot be undone, so after a restart this replica must still
      // know that the entries which asked for the deletion are committed.
      this.#driver.storeHighWatermark()
      await log.advanceLogStart(offset)
    } catch (error) {
      const isTemporary = error instanceof SegmentDamaged || error instanceof OutOfResources
      if (isTemporary && log.fault === null) this.#postpone(error)
      else context.fail(error)
      return
    }
    if (!context.raft.isInstalling) context.step({ type: 'trimmed', position: log.base.position })
    this.#isTrimming = false
    this.#advances = this.#advances.filter((advance) => advance.offset > log.start)
    this.#settleDone()
    context.watchTurns(this)
  }

  /** Damage or a shortage hides where the first remaining batch begins. The log is unchanged, so the deletion waits. */
  #postpone(obstacle: SegmentDamaged | OutOfResources): void {
    const context = this.#context
    const nowMs = context.host.nowMs()
    const isDamaged = obstacle instanceof SegmentDamaged
    if (isDamaged) context.log.onCorruption(obstacle)
    const reason = isDamaged
      ? 'the deletion ends at a damaged batch, and takes effect when that batch is repaired'
      : 'the deletion takes effect when the log can be read again'
    this.#settleDone()
    this.#settle(
      ({ sinceMs }) => nowMs - sinceMs >= damageTimeoutMs,
      new Refused('REQUEST_TIMED_OUT', reason),
    )
    this.#isTrimming = false
    this.#postponedUntilMs = nowMs + damageRetryMs
    this.#wake()
  }

  #settleDone(): void {
    const { start } = this.#context.log
    this.#settle(({ position, offset }) => position <= this.#committed && offset <= start, null)
  }

  #settle(isDue: (waiter: Waiter) => boolean, refused: Refused | null): void {
    for (const waiter of this.#waiters) if (isDue(waiter)) waiter.settle(refused)
    this.#waiters = this.#waiters.filter((waiter) => !isDue(waiter))
  }
}
