/**
 * Proposes and carries out the control entries that advance the log start or change the manifest. The manifest changes
 * as soon as a control entry is committed, and files are deleted when the control entry is also durable here. After a
 * restart the control entries in the control log are committed again, which completes what was interrupted.
 */
import { assert } from '../base/assert.ts'
import { Refused } from '../base/errors.ts'
import { isAheadOfManifest, localStartOf, logStartOf, type ManifestChange } from '../log/state/manifest.ts'
import { isSingleVoter } from '../raft/membership.ts'
import type { MemberContext, TurnWatcher } from './member-context.ts'
import type { RaftDriver } from './raft-driver.ts'
import { leadershipLost, waitsForSpace } from './refusals.ts'
import type { ReplicaSpace } from './replica-space.ts'

interface Advance {
  /** The position of the control entry. */
  readonly position: number
  /** The start of the local log that it asks for. */
  readonly offset: number
}

interface Waiter extends Advance {
  readonly sinceMs: number
  readonly settle: (refused: Refused | null) => void
}

type Driver = Pick<RaftDriver, 'highWatermark' | 'proposeControlEntry' | 'storeHighWatermark'>

/** How long a caller waits while no majority has disk space. It may have other logs to trim, which could free some. */
const spaceTimeoutMs = 3000

/** The end of the entries that are committed, and durable here. */
export function deletablePosition({ raft, log }: MemberContext): number {
  return Math.min(raft.highWatermark, log.durablePosition)
}

export class LogTrimmer implements TurnWatcher {
  readonly #context: MemberContext
  readonly #driver: Driver
  readonly #space: ReplicaSpace
  /** The committed advances that are not carried out yet, in the order of their control entries. */
  #advances: Advance[] = []
  #waiters: Waiter[] = []
  /** The position of the newest committed control entry. */
  #committed = -1
  #isTrimming = false
  /** The first offset that this member must keep; see `Replica.retainFrom`. */
  #retainedFrom: number
  /** The start up to which the leader has allowed a deletion in this turn, ahead of the control entries; 0 for none. */
  #earlyStart = 0
  /** The log start of which listeners have heard. */
  #announcedStart: number

  constructor(context: MemberContext, driver: Driver, space: ReplicaSpace) {
    this.#context = context
    this.#driver = driver
    this.#space = space
    this.#retainedFrom = context.hasMachine ? 0 : Infinity
    this.#announcedStart = logStartOf(context.log)
    context.watchTurns(this)
  }

  /** See `Replica.advanceLogStart`. */
  async advanceLogStart(offset: number): Promise<number> {
    const { name, log, raft } = this.#context
    const { highWatermark } = this.#driver
    if (offset > highWatermark)
      throw new Refused('OFFSET_OUT_OF_RANGE', `${offset} is above the high watermark ${highWatermark}`)
    // A full replica deletes ahead of its control entry, so its own start does not show that a deletion is committed.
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
   * Deletes the records below `start` at the end of this turn, without waiting for a control entry (replica-space.ts).
   */
  trimEarly(start: number): void {
    this.#earlyStart = start
    this.#wake()
  }

  /** Makes the other replicas delete what this new leader has deleted for a control entry that was then lost. */
  elected(): void {
    const { log, raft, hasMachine } = this.#context
    const { start, base, manifest } = log
    if (start === 0 || hasMachine || raft.leader?.acceptsProposals !== true) return
    const mayBeAheadOfOthers = manifest.entries.length === 0 && !isSingleVoter(raft.membership, raft.id)
    if (!mayBeAheadOfOthers && !isAheadOfManifest(log)) return
    // A trim keeps its own control entry, which lies at or above the new start.
    if (this.#proposed(start, base.position) !== undefined) return
    try {
      this.#driver.proposeControlEntry({ kind: 'logStart', offset: start })
    } catch (error) {
      // The member has failed, and has reported that.
      if (!(error instanceof Refused)) throw error
    }
  }

  /** Drops the advances whose control entries a truncation at `position` has removed, and refuses their callers. */
  truncated(position: number): void {
    this.#settle((waiter) => waiter.position >= position, leadershipLost())
    this.#advances = this.#advances.filter((advance) => advance.position < position)
    this.#committed = Math.min(this.#committed, position - 1)
  }

  /** Drops all advances, because the new log begins above them. */
  logReplaced(): void {
    this.#advances = []
    this.#wake()
  }

  /** Refuses the waiting callers. The control entries stay in the log, and are still carried out. */
  rejectAll(refused: Refused): void {
    this.#settle(() => true, refused)
  }

  /** Applies the control entries below the high watermark to the manifest, and queues the advance that they ask for. */
  applyCommitted(): void {
    const { log, raft } = this.#context
    const last = raft.isInstalling ? undefined : log.commitControlEntries(raft.highWatermark)
    if (last === undefined) return
    this.#committed = last.position
    // A manifest that was installed may be ahead of the log, and ask for a start that the log has not reached.
    const offset = Math.min(localStartOf(log.manifest), last.offset)
    if (offset > log.start) this.#advances.push({ position: last.position, offset })
    if (!this.#isTrimming) this.#settleDone()
  }

  endTurn(): boolean {
    const context = this.#context
    const { log, raft } = context
    this.applyCommitted()
    const start = this.#isTrimming ? 0 : this.#nextStart()
    this.#earlyStart = 0
    if (start > log.start) context.background.spawn(() => this.#trim(start))
    if (this.#waiters.length > 0 && this.#space.lacksMajority) {
      const nowMs = context.host.nowMs()
      this.#settle(({ sinceMs }) => nowMs - sinceMs >= spaceTimeoutMs, waitsForSpace())
    }
    // Readers see a new log start at once, long before its files are removed, so listeners hear of it now.
    context.hasChanged ||= logStartOf(log) !== this.#announcedStart
    this.#announcedStart = logStartOf(log)
    if (this.#advances.length + this.#waiters.length > 0) return true
    return log.controlEntriesBetween(raft.highWatermark, log.endPosition).length > 0
  }

  #wake(): void {
    this.#context.watchTurns(this)
    this.#context.markDirty()
  }

  /** Resolves when the control entry at `position` is committed, and the local log has been trimmed to `offset`. */
  #wait(position: number, offset: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const settle = (refused: Refused | null): void => (refused ? reject(refused) : resolve())
      this.#waiters.push({ position, offset, sinceMs: this.#context.host.nowMs(), settle })
    })
  }

  /**
   * The position of a control entry from `from` on that asks for at least `offset`, so that a repeated request adds
   * none.
   */
  #proposed(offset: number, from: number): number | undefined {
    const { log } = this.#context
    return log
      .controlEntriesBetween(from, log.endPosition)
      .find(({ controlEntry }) => controlEntry.kind === 'logStart' && controlEntry.offset >= offset)?.position
  }

  /** The highest log start that may be carried out now. */
  #nextStart(): number {
    const { log, raft } = this.#context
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
      // The trimmed control log keeps the effect of all committed control entries, which must not be truncated after a
      // restart.
      this.#driver.storeHighWatermark()
      await log.advanceLogStart(offset)
    } catch (error) {
      context.fail(error)
      return
    }
    if (!context.raft.isInstalling) context.step({ type: 'trimmed', position: log.base.position })
    this.#isTrimming = false
    this.#advances = this.#advances.filter((advance) => advance.offset > log.start)
    this.#settleDone()
    context.watchTurns(this)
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
