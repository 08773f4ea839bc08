/**
 * Reads a leader's log for its followers, within their throttle, and passes the entries to the core. Entries that are
 * in memory reach it at once, so a batch is sent in the turn that writes it.
 */
import { retainAll } from '../base/buffer-pool.ts'
import { DiskHung, OutOfResources, Refused } from '../base/errors.ts'
import { brokerOf } from '../base/member.ts'
import { isDamage } from '../log/segment/segment.ts'
import { majority } from '../raft/quorum.ts'
import type { LogRead } from '../raft/ready.ts'
import { BacklogClaims } from './backlog-claims.ts'
import { type EntriesToRead, type ReadEntries, readLogEntries } from './log-entries.ts'
import type { MemberContext } from './member-context.ts'
import type { FollowerThrottle } from './member-host.ts'
import type { ReplicaSpace } from './replica-space.ts'
import type { RequiredMajority } from './required-majority.ts'

/** A read of the log for one follower. A throttle may have lowered `bytesMax` below the requested size. */
interface StartedRead extends LogRead, EntriesToRead {
  readonly throttle: FollowerThrottle | null
  result: ReturnType<typeof readLogEntries>
  /** Whether the result is that of another follower. Followers that keep up need the same entries. */
  readonly isShared: boolean
}

/** The delay before a read is repeated when no file descriptor was free. */
const shortageRetryMs = 100

export class FollowerReads {
  readonly #context: MemberContext
  readonly #space: ReplicaSpace
  readonly #required: RequiredMajority
  /**
   * The reads that wait for the next turn, for the log to be written, for their throttle or the backlog window, for
   * disk space on the follower, or for a file descriptor.
   */
  readonly #waiting: LogRead[] = []
  /** Created for the first backlog, which most replicas never have to send. */
  #claims: BacklogClaims | null = null

  constructor(context: MemberContext, space: ReplicaSpace, required: RequiredMajority) {
    this.#context = context
    this.#space = space
    this.#required = required
  }

  /** Starts these reads and the waiting ones, as far as possible. Returns whether the core has received any result. */
  start(requests: readonly LogRead[]): boolean {
    let previous: StartedRead | null = null
    let hasResult = false
    for (const request of this.#waiting.length === 0 ? requests : [...this.#waiting.splice(0), ...requests]) {
      const started = this.#maybeStart(request, previous)
      if (started === null) continue
      previous = started
      if (started.result instanceof Promise) this.#spawn(started)
      else {
        this.#complete(started, started.result)
        hasResult = true
      }
    }
    return hasResult
  }

  /** Leaves reads to the next turn, so that a follower which is far behind does not hold up the event loop. */
  postpone(requests: readonly LogRead[]): void {
    if (requests.length === 0) return
    this.#waiting.push(...requests)
    this.#context.markDirty()
  }

  /** Returns null if the read is outdated, or has to wait. */
  #maybeStart(request: LogRead, previous: StartedRead | null): StartedRead | null {
    if (!this.#isCurrent(request)) return null
    const { log, name, raft } = this.#context
    const { from, to } = request
    const broker = brokerOf(to)
    const boundPosition = this.#boundFor(request)
    const isHeld = from >= boundPosition && from < log.endPosition
    const throttle = isHeld ? null : this.#throttleOf(to)
    const delayMs = throttle?.delayMs(name, broker) ?? 0
    // A follower that drops damaged batches is probed again. They are then in its backlog, which the leader verifies.
    const isRelayed = from >= (raft.leader?.backlogEndOf(to) ?? 0)
    if (isHeld || delayMs > 0 || (!isRelayed && throttle === null && !this.#admitsBacklog(request))) {
      this.#hold(request)
      if (delayMs > 0) this.#context.scheduleReady(delayMs)
      return null
    }
    const bytesMax = Math.min(request.bytesMax, throttle?.readBytesMax(name, broker) ?? request.bytesMax)
    // Charge the throttle in advance, or the reads of all partitions would pass it before the first has completed.
    throttle?.sent(name, broker, bytesMax)
    const isShared =
      previous?.from === from &&
      previous.bytesMax === bytesMax &&
      previous.boundPosition === boundPosition &&
      previous.isRelayed === isRelayed
    const started: StartedRead = {
      to,
      from,
      epoch: request.epoch,
      bytesMax,
      boundPosition,
      throttle,
      isShared,
      isRelayed,
      result: null,
    }
    started.result = isShared ? previous.result : readLogEntries(log, started, this.#isCurrent)
    return started
  }

  /** Queues a log read for a follower. It replaces that follower's queued read, so that reads cannot pile up. */
  #hold(request: LogRead): void {
    const at = this.#waiting.findIndex((earlier) => earlier.to === request.to)
    this.#waiting[at < 0 ? this.#waiting.length : at] = request
  }

  #spawn(started: StartedRead): void {
    this.#context.background.spawn(() => this.#completeLater(started))
  }

  /**
   * Returns the log position up to which entries may be sent to a follower. The leader can pause the records for a
   * follower whose disk is full. Raft entries that hold no records are still sent, up to the next record. This keeps
   * the follower in sync while the partition is idle.
   */
  #boundFor({ to, from }: LogRead): number {
    const { log } = this.#context
    if (!this.#space.isPaused(to) || from < log.base.position) return log.readablePosition
    return Math.min(log.readablePosition, log.positionOf(log.offsetAt(from)))
  }

  readonly #isCurrent = ({ epoch }: LogRead): boolean => {
    const { isOpen, raft } = this.#context
    return isOpen && raft.epoch === epoch && raft.role === 'leader'
  }

  #throttleOf(follower: number): FollowerThrottle | null {
    const { throttle } = this.#context.host
    const applies = throttle?.appliesTo(this.#context.name, brokerOf(follower)) === true
    return applies && this.#mayDelay(follower) && !this.#needsNewReplicas() ? throttle : null
  }

  /** Whether acknowledgements wait for replicas that are being rebuilt, so that a throttle would hold up producers. */
  #needsNewReplicas(): boolean {
    const { raft, host } = this.#context
    const { exceedsQuorum, count } = this.#required
    return exceedsQuorum && (raft.leader?.inSyncVoters(host.nowMs()).length ?? 0) < count
  }

  /**
   * Claims room for the read in the backlog window of the follower's broker, and returns false if the read must wait.
   * The log of a state machine is exempt, because it is short and a broker cannot serve without its metadata.
   */
  #admitsBacklog(request: LogRead): boolean {
    if (this.#context.hasMachine || !this.#mayDelay(request.to)) return true
    this.#claims ??= new BacklogClaims(this.#context)
    return this.#claims.acquire(request)
  }

  /** False if commits may wait for `follower`: it is in sync, or it is a voter and no majority is in sync. */
  #mayDelay(follower: number): boolean {
    const { voters } = this.#context.raft.membership
    const inSync = this.#context.raft.leader?.inSyncVoters(this.#context.host.nowMs()) ?? []
    const isNeeded = voters.includes(follower) && inSync.length < majority(voters.length)
    return !isNeeded && !inSync.includes(follower)
  }

  /** @param read null if the entries are gone, or the read is outdated */
  #complete(request: StartedRead, read: ReadEntries | null): void {
    const { to, from, epoch, throttle, bytesMax, isShared } = request
    throttle?.sent(this.#context.name, brokerOf(to), (read?.bytes ?? 0) - bytesMax)
    this.#claims?.completed(request, read?.bytes ?? 0)
    if (!this.#isCurrent(request)) return
    // This makes the core probe the follower again.
    if (read === null) this.#context.raft.step({ type: 'connectionLost', peer: to })
    else {
      // Each follower's connection releases the batches when it has sent them.
      if (isShared) retainAll(read.entries.batches)
      const { entries, until, bytes } = read
      this.#context.raft.step({ type: 'read', to, from, epoch, entries, until, bytes })
    }
  }

  async #completeLater(started: StartedRead): Promise<void> {
    const context = this.#context
    const { to, throttle, bytesMax, result } = started
    try {
      this.#complete(started, await result)
    } catch (error) {
      // The log was trimmed past `from` during the read, or has reported corruption to its owner, who repairs it.
      if (error instanceof Refused || isDamage(error)) this.#complete(started, null)
      else if (error instanceof DiskHung || (error instanceof OutOfResources && context.hasMachine)) {
        // Retry the read instead of going offline, which would stop the machine: nothing reopens the metadata log
        // before a restart.
        throttle?.sent(context.name, brokerOf(to), -bytesMax)
        if (!this.#isCurrent(started)) return
        this.#waiting.unshift(started)
        context.scheduleReady(shortageRetryMs)
        return
      } else context.fail(error)
    }
    if (context.isOpen) context.markDirty()
  }
}
