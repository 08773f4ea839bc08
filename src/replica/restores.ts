/**
 * If the disks of other replicas are restored from an old backup, a new leader may lack committed records. This file
 * saves a copy of such records before that leader makes this replica truncate them. The election rules after a restore
 * are in raft/restores.ts.
 */
import { formatMember } from '../base/member.ts'
import type { AppendRequest, InstallRequest } from '../raft/message.ts'
import { divergedFault } from './diverged.ts'
import { coveredEnd } from './image-transfer.ts'
import type { LogEntries } from './log-entries.ts'
import type { MemberContext } from './member-context.ts'
import type { RaftDriver } from './raft-driver.ts'

/** Saves a copy of the records in [offset, endOffset) before they are truncated. The promise never rejects. */
export type KeepTail = (offset: number, endOffset: number) => Promise<void>

type Driver = Pick<RaftDriver, 'highWatermark' | 'sync'>

export class Restores {
  readonly #context: MemberContext
  readonly #driver: Driver
  readonly #keepTail: KeepTail | undefined
  /** Whether records are being saved before a truncation. No message may change the log meanwhile. */
  isSavingTail = false

  constructor(context: MemberContext, driver: Driver, keepTail: KeepTail | undefined) {
    this.#context = context
    this.#driver = driver
    this.#keepTail = keepTail
  }

  /**
   * Checks whether a leader's request would truncate records that may be committed. If so, saves a copy of those
   * records first, and passes the request to Raft afterwards. Requests that arrive during the copy are dropped. Returns
   * false if the caller should pass the request to Raft now.
   */
  holdsBack(from: number, message: AppendRequest<LogEntries> | InstallRequest): boolean {
    if (this.isSavingTail) return true
    const context = this.#context
    const { log, raft, host } = context
    const keepTail = this.#keepTail
    const position = raft.possiblyCommittedTail(message)
    // Save only the entries that the log can already read. This replica has never acknowledged the later entries.
    if (position < 0 || position >= log.readablePosition || keepTail === undefined) return false
    const covered = message.type === 'installRequest' ? coveredEnd(message, log.lastEpoch) : 0
    const offset = Math.max(log.offsetAt(position), log.start, covered)
    const endOffset = log.offsetAt(log.readablePosition)
    if (offset >= endOffset) return false
    const { highWatermark, sync } = this.#driver
    if (offset < highWatermark && !sync.isWrittenDurable && message.epoch === raft.epoch) {
      context.fail(
        divergedFault(context, { leaderId: from, position: log.positionOf(offset), isConflict: true }),
      )
      return true
    }
    this.isSavingTail = true
    const resume = (): void => {
      this.isSavingTail = false
      context.step({ type: 'receive', from, message, nowMs: host.nowMs() })
    }
    context.background.spawn(() => keepTail(offset, endOffset).then(resume))
    return true
  }

  reportAhead(peer: number): void {
    const message =
      `replica ${formatMember(peer)} has committed entries that this leader lacks, as after a restore from older ` +
      'copies, and does not count until it is rebuilt'
    this.#context.report('error', 'replica.follower.ahead', message)
  }

  reportLostEntries(peer: number): void {
    const isAllowed = this.#driver.sync.isWrittenDurable
    const loss = `voter ${formatMember(peer)} has lost entries that it had reported as durable`
    const message = isAllowed
      ? `${loss}, which flush.messages above 1 allows`
      : `${loss}. That is expected if its broker reports partition.diverged. Otherwise check its disk, ` +
        'and whether its data directory is an older copy. It counts again when it has caught up'
    this.#context.report(isAllowed ? 'warn' : 'error', 'replica.voter.estranged', message)
  }
}
