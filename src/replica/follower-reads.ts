/** Reads a leader's log for its followers, within their throttle, and passes the entries to the core. */
import { retainAll } from '../base/buffer-pool.ts'
import { OutOfResources, Refused } from '../base/errors.ts'
import { brokerOf } from '../base/member.ts'
import type { Log } from '../log/log.ts'
import type { Event } from '../raft/event.ts'
import { majority } from '../raft/quorum.ts'
import type { Raft } from '../raft/raft.ts'
import type { LogRead } from '../raft/ready.ts'
import { type LogEntries, readLogEntries } from './log-entries.ts'
import type { FollowerThrottle, HostedMember, MemberHost } from './member-host.ts'
import type { SyncContext } from './sync-queue.ts'

interface Leader extends HostedMember {
  readonly log: Log
  readonly isOpen: boolean
  readonly hasMachine: boolean
  step(event: Event<LogEntries>): void
}

interface StartedRead extends Omit<LogRead, 'to'> {
  readonly result: ReturnType<typeof readLogEntries>
}

/** The delay before a read is repeated when no file descriptor was free. */
const shortageRetryMs = 100

export class FollowerReads {
  readonly #member: Leader
  readonly #raft: Raft<LogEntries>
  readonly #host: MemberHost
  readonly #context: SyncContext
  /** The reads that wait for the log to be written, for their throttle, or for a file descriptor. */
  readonly #due: LogRead[] = []
  /** The last read that this turn has started. Followers that keep up need the same entries, and share it. */
  #latest: StartedRead | null = null

  constructor(member: Leader, raft: Raft<LogEntries>, host: MemberHost, context: SyncContext) {
    this.#member = member
    this.#raft = raft
    this.#host = host
    this.#context = context
  }

  endTurn(): void {
    if (this.#due.length > 0) for (const read of this.#due.splice(0)) this.request(read)
    this.#latest = null
  }

  /** Reads for a follower now, or when the first of the entries is written and its throttle allows it. */
  request(read: LogRead): void {
    const { writtenPosition, endPosition } = this.#member.log
    const isBeingWritten = read.from >= writtenPosition && read.from < endPosition
    const throttle = isBeingWritten ? null : this.#throttleOf(read.to)
    const delayMs = throttle?.delayMs(this.#member.name, brokerOf(read.to)) ?? 0
    if (!isBeingWritten && delayMs === 0) this.#context.background.run(this.#read(read))
    else if (this.#raft.epoch === read.epoch) this.#due.push(read)
    if (delayMs > 0) this.#host.scheduleReady(this.#member, delayMs)
  }

  /** The throttle for `follower`; null if it is in sync, or if it is a voter and no majority is in sync. */
  #throttleOf(follower: number): FollowerThrottle | null {
    const { throttle } = this.#host
    if (throttle?.appliesTo(this.#member.name, brokerOf(follower)) !== true) return null
    const { voters } = this.#raft.membership
    const inSync = this.#raft.inSyncVoters(this.#host.nowMs())
    const isNeeded = voters.includes(follower) && inSync.length < majority(voters.length)
    return isNeeded || inSync.includes(follower) ? null : throttle
  }

  async #read({ to, from, bytesMax: wanted, epoch }: LogRead): Promise<void> {
    const member = this.#member
    const { log, name } = member
    const raft = this.#raft
    const throttle = this.#throttleOf(to)
    const broker = brokerOf(to)
    const bytesMax = Math.min(wanted, throttle?.readBytesMax(name, broker) ?? wanted)
    // Charge the throttle in advance, or the reads of all partitions would pass it before the first has completed.
    throttle?.sent(name, broker, bytesMax)
    const isCurrent = (): boolean => member.isOpen && raft.epoch === epoch && raft.role === 'leader'
    try {
      const latest = this.#latest
      const isShared = latest?.from === from && latest.bytesMax === bytesMax && latest.epoch === epoch
      const result = isShared
        ? latest.result
        : readLogEntries(log, { from, boundPosition: log.writtenPosition, bytesMax }, isCurrent)
      this.#latest = { from, bytesMax, epoch, result }
      const read = await result
      // Each follower's connection releases the batches when it has sent them.
      if (isShared && read !== null) retainAll(read.entries.batches)
      throttle?.sent(name, broker, (read?.bytes ?? 0) - bytesMax)
      if (read !== null) member.step({ type: 'read', to, from, epoch, ...read })
      else if (isCurrent()) member.step({ type: 'connectionLost', peer: to })
    } catch (error) {
      // The log was trimmed past `from` during the read. 'connectionLost' makes the core probe the follower again.
      if (error instanceof Refused) member.step({ type: 'connectionLost', peer: to })
      else if (error instanceof OutOfResources && member.hasMachine) {
        // Retry the read instead of going offline, which would stop the machine: nothing reopens the metadata log
        // before a restart.
        throttle?.sent(name, broker, -bytesMax)
        if (!isCurrent()) return
        this.#due.push({ to, from, bytesMax: wanted, epoch })
        this.#host.scheduleReady(this.#member, shortageRetryMs)
      } else this.#context.onFault(error)
    }
  }
}
