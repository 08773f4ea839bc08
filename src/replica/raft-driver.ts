/**
 * Does the work that the Raft core asks for in each `Ready` (raft/ready.ts): appends to the log, sends messages, and
 * acts on the high watermark. Rarer work is passed on to other components. A replicated write takes three steps:
 *
 * 1. `propose` appends the batch to the log in memory, and tells the core.
 * 2. At the end of the event-loop turn, `processReady` makes the batch readable, requests a disk sync, and sends the
 *    batch to the followers. The core is told when the sync completes.
 * 3. In a later turn, the core reports a new high watermark. `processReady` acknowledges the batches below it.
 *
 * No decision is made before an await and acted on after it. The result of an await is passed to the core as a new
 * event, and the core checks whether that result is still relevant.
 */
import { assert } from '../base/assert.ts'
import { releaseAll } from '../base/buffer-pool.ts'
import { brokerOf } from '../base/member.ts'
import type { ControlEntry, Log } from '../log/log.ts'
import { isJoint } from '../raft/membership.ts'
import type { Raft } from '../raft/raft.ts'
import type { LogRead, Operation, Status } from '../raft/ready.ts'
import { stamp } from '../records/batch.ts'
import { Acknowledgements } from './acknowledgements.ts'
import { divergedFault } from './diverged.ts'
import { FollowerReads } from './follower-reads.ts'
import type { HardStateFile } from './hard-state-file.ts'
import { HardStateWriter } from './hard-state-writer.ts'
import { appendLogEntries, type LogEntries } from './log-entries.ts'
import { LogSync } from './log-sync.ts'
import type { MemberContext } from './member-context.ts'
import type { Proposed, ReplicaSettings } from './replica.ts'
import type { ReplicaSpace } from './replica-space.ts'
import { RequiredMajority } from './required-majority.ts'
import { UncommittedBytes } from './uncommitted.ts'
import type { WatermarkFile } from './watermark-file.ts'
import type { Watermark } from './watermark-writer.ts'

export interface DriverOptions {
  readonly hardStateFile: HardStateFile
  readonly watermarkFile: WatermarkFile
  readonly settings: ReplicaSettings
}

export class RaftDriver {
  readonly sync: LogSync
  readonly hardStates: HardStateWriter
  readonly requiredMajority: RequiredMajority
  readonly acknowledgements: Acknowledgements
  readonly uncommitted = new UncommittedBytes()
  readonly #context: MemberContext
  readonly #log: Log
  readonly #raft: Raft<LogEntries>
  readonly #options: DriverOptions
  readonly #followerReads: FollowerReads
  readonly #watermark: Watermark
  #highWatermark: number
  #status: Status
  /** The high watermark and the status that Raft has reported in this event-loop turn; -1 and null if unchanged. */
  #newHighWatermark = -1
  #newStatus: Status | null = null
  #followers: readonly number[] | undefined

  constructor(context: MemberContext, space: ReplicaSpace, options: DriverOptions) {
    const { log, raft } = context
    this.#context = context
    this.#log = log
    this.#raft = raft
    this.#options = options
    this.sync = new LogSync(context, options.settings)
    this.hardStates = new HardStateWriter(context, options.hardStateFile)
    this.requiredMajority = new RequiredMajority(context)
    this.acknowledgements = new Acknowledgements(log, raft, this.requiredMajority)
    this.#followerReads = new FollowerReads(context, space, this.requiredMajority)
    this.#watermark = { file: options.watermarkFile, replica: context, position: 0 }
    this.#highWatermark = log.offsetAt(raft.highWatermark)
    // Start with an epoch that no real status has, so that the first real status is reported as a change.
    this.#status = { ...raft.status, role: 'follower', epoch: -1, isReady: false }
  }

  /**
   * The high watermark at the end of the last event-loop turn, as an offset. It falls only when a majority has lost
   * committed records in a power failure, which can happen if `flush.messages` is above 1.
   */
  get highWatermark(): number {
    return this.#highWatermark
  }
  /** The Raft status at the end of the last event-loop turn, so that it is consistent with `highWatermark`. */
  get status(): Status {
    return this.#status
  }

  /** Appends one batch to the leader's log in memory. The caller has checked that this replica accepts proposals. */
  propose(batch: Buffer): Proposed {
    const log = this.#log
    const { epoch } = this.#raft
    const baseOffset = log.end
    stamp(batch, 0, { baseOffset, leaderEpoch: epoch })
    try {
      this.#maybeStartEpoch()
      log.append(batch)
    } catch (error) {
      throw this.#context.fail(error)
    }
    assert(log.lastEpoch === epoch, 'a batch is stored in the epoch in which it is acknowledged')
    this.#raft.step({ type: 'proposed', count: log.end - baseOffset })
    this.uncommitted.add(batch.length)
    return { baseOffset, endOffset: log.end, epoch }
  }

  /**
   * Appends a Raft entry that is not a record to the leader's log, and returns the entry's position.
   * @throws Refused if a disk fault prevents the append
   */
  proposeControlEntry(controlEntry: ControlEntry): number {
    try {
      this.#maybeStartEpoch()
      const position = this.#appendControlEntry(controlEntry, this.#raft.epoch)
      this.#context.step({ type: 'proposed', count: 1 })
      return position
    } catch (error) {
      throw this.#context.fail(error)
    }
  }

  /**
   * Makes the batches that a leader has appended in memory visible to readers of the log. Then schedules
   * `processReady`. A leader without followers can usually skip `processReady`, and only requests a disk sync.
   */
  stageProposals(): void {
    const { leader } = this.#raft
    if (leader === null || !this.#context.isOpen) return
    try {
      this.#stage()
    } catch (error) {
      this.#context.fail(error)
      return
    }
    if (leader.isIdle && !this.sync.isWrittenDurable && !this.acknowledgements.awaitsWrite) {
      this.uncommitted.endTurn(this.#log.end)
      this.sync.maybeRequest()
    } else this.#context.markDirty()
  }

  /**
   * Does all the work that the Raft core has asked for in this event-loop turn. Returns false if the replica has
   * failed.
   */
  processReady(nowMs: number): boolean {
    try {
      this.#drainReady()
    } catch (error) {
      this.#context.fail(error)
      return false
    }
    this.#watermark.position = this.#storablePosition
    this.#context.host.watermarks.storeLater(this.#watermark)
    this.uncommitted.endTurn(this.#log.end)
    if (this.#newHighWatermark >= 0) this.#updateHighWatermark()
    const followers = this.#raft.leader?.followers
    if (this.#newStatus !== null || followers !== this.#followers) this.#context.host.peersChanged()
    this.#followers = followers
    // Update the status first, so that a replica that has just lost its leadership acknowledges no batches.
    if (this.#newStatus !== null) this.#updateStatus(this.#newStatus)
    this.requiredMajority.check(nowMs)
    this.acknowledgements.release(this.#highWatermark)
    if (this.#log.writeStall !== null) this.#context.notify({ type: 'writeStalled' })
    return true
  }

  /** Saves the high watermark to its file at once. @throws Faulted if the file cannot be written */
  storeHighWatermark(): void {
    this.#options.watermarkFile.store(this.#storablePosition)
  }

  /** The high watermark; 0 for a partition with one voter, or whose writes are not synced (`flush.messages` above 1). */
  get #storablePosition(): number {
    const { membership, highWatermark } = this.#raft
    const isReplicated = membership.voters.length > 1 || isJoint(membership)
    return isReplicated && !this.sync.isWrittenDurable ? highWatermark : 0
  }

  /**
   * Does the work that the Raft core asks for, including any further work that results at once.
   * @throws Faulted if the disk fails, or if this log conflicts with the leader's
   */
  #drainReady(): void {
    // Make a leader's new batches readable first, so that they can be sent and committed in this event-loop turn.
    if (this.#raft.role === 'leader') this.#stage()
    this.sync.reportDurable()
    const hasRead = this.#followerReads.start(this.#applyReady())
    // Two things can give the Raft core new work immediately: a log read that was served from memory, and a write that
    // counts as durable without a sync.
    if (this.sync.reportDurable() || hasRead) {
      do this.#followerReads.postpone(this.#applyReady())
      while (this.sync.reportDurable())
    }
  }

  /**
   * Takes the next `Ready` (the Raft core's list of pending work) and does that work. The log reads in the list are not
   * started here, but returned to the caller.
   */
  #applyReady(): readonly LogRead[] {
    const context = this.#context
    const log = this.#log
    const raft = this.#raft
    const ready = raft.ready()
    for (const operation of ready.operations) this.#applyOperation(operation)
    if (ready.status?.divergence) throw divergedFault(context, ready.status.divergence)
    if (!raft.isInstalling) {
      assert(log.endPosition === raft.endPosition, 'core and log end at the same position')
      const { durablePosition } = raft
      const isWritten = durablePosition <= log.durablePosition || durablePosition <= log.writtenPosition
      assert(isWritten, 'only written entries count for a majority')
      this.#stage()
      this.sync.maybeRequest()
    }
    if (ready.hardState !== null) this.hardStates.store(ready.hardState)
    if (ready.messages.length > 0) context.send(ready.messages)
    if (ready.messagesAfterHardState.length > 0)
      this.hardStates.sendAfterHardState(ready.messagesAfterHardState)
    if (ready.highWatermark >= 0) this.#newHighWatermark = ready.highWatermark
    if (ready.status !== null) this.#newStatus = ready.status
    for (const notice of ready.notices) context.notify(notice)
    return ready.reads
  }

  /**
   * Makes the appended entries visible to readers of the log, and schedules their write to disk.
   * @throws Faulted if the log has a disk fault
   */
  #stage(): void {
    if (this.#log.readablePosition < this.#log.endPosition) this.#log.stage()
  }

  #applyOperation(operation: Operation<LogEntries>): void {
    const log = this.#log
    switch (operation.type) {
      case 'append': {
        const { entries, epochRanges, from } = operation
        const last = epochRanges.at(-1)
        const isAppended = appendLogEntries(log, entries)
        releaseAll(entries.batches)
        if (!isAppended || log.endPosition !== last?.until || log.lastEpoch !== last.epoch)
          throw divergedFault(this.#context, { leaderId: this.#raft.leaderId, position: 0, isConflict: true })
        for (const { position } of entries.controlEntries)
          if (position >= from) this.#controlEntryAppended(position)
        break
      }
      case 'truncate':
        log.truncate(operation.position)
        this.sync.truncated(operation.position)
        this.#context.notify({ type: 'truncated', position: operation.position })
        break
      case 'epochStart':
        this.#appendControlEntry(
          { kind: 'epochStart', leaderId: brokerOf(operation.leaderId) },
          operation.epoch,
        )
        break
      case 'voters': {
        const { voters, outgoing, revision } = operation
        this.#appendControlEntry({ kind: 'voters', voters, outgoing, revision }, this.#raft.epoch)
      }
    }
  }

  /**
   * Appends the epoch's first entry (Raft's no-op entry) if it is missing. A leader that is the only voter delays that
   * entry until its first proposal.
   */
  #maybeStartEpoch(): void {
    const { leader, id, epoch } = this.#raft
    if (leader?.needsEpochStart !== true) return
    this.#appendControlEntry({ kind: 'epochStart', leaderId: brokerOf(id) }, epoch)
    this.#context.step({ type: 'proposed', count: 1 })
  }

  #appendControlEntry(controlEntry: ControlEntry, epoch: number): number {
    const position = this.#log.appendControlEntry(controlEntry, epoch)
    this.#controlEntryAppended(position)
    return position
  }

  #controlEntryAppended(position: number): void {
    this.sync.controlEntryAppended(position + 1)
    this.#context.notify({ type: 'controlEntryAppended' })
  }

  #updateHighWatermark(): void {
    const before = this.#highWatermark
    const offset = this.#log.offsetAt(this.#newHighWatermark)
    this.#newHighWatermark = -1
    // While a snapshot is replacing the log, the Raft core still reports positions in the old log. Such a position must
    // not lower the high watermark.
    if (offset === before || (offset < before && this.#raft.isInstalling)) return
    this.#highWatermark = offset
    this.#context.hasChanged = true
    this.uncommitted.commit(offset)
    if (offset > before) return
    const cause = 'a majority lost them in a power failure, which flush.messages above 1 allows'
    const message = `acknowledged records from offset ${offset} on are lost: ${cause}`
    this.#context.report('warn', 'replica.cut.below.commit', message)
  }

  #updateStatus(status: Status): void {
    const before = this.#status
    this.#status = status
    this.#newStatus = null
    this.#context.hasChanged = true
    this.#context.notify({ type: 'statusChanged', before, status })
  }
}
