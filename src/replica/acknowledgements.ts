/** The callers that wait until their batch is written on the leader (acks=1) or committed (acks=all). */
import { assert } from '../base/assert.ts'
import { Deque } from '../base/deque.ts'
import type { Refused } from '../base/errors.ts'
import { noItems } from '../base/short-list.ts'
import type { Log } from '../log/log.ts'
import { majority } from '../raft/quorum.ts'
import type { Raft } from '../raft/raft.ts'
import type { LogEntries } from './log-entries.ts'
import { majorityMissing } from './refusals.ts'
import type { RequiredMajority } from './required-majority.ts'

export type AckLevel = 'written' | 'committed'

export type OnSettled = (refused: Refused | null) => void

export class Acknowledgements {
  readonly #log: Log
  readonly #raft: Raft<LogEntries>
  readonly #required: RequiredMajority
  readonly #untilWritten = new Waiters()
  readonly #untilCommitted = new Waiters()
  /** The epoch in which the waiting callers' batches were appended. */
  #epoch = -1
  /** The voters that must hold a batch durably before it is acknowledged. A majority must in any case. */
  minInsyncReplicas = 1

  constructor(log: Log, raft: Raft<LogEntries>, required: RequiredMajority) {
    this.#log = log
    this.#raft = raft
    this.#required = required
  }

  /** Everything below this offset has reached `level`. */
  endOf(level: AckLevel, highWatermark: number): number {
    // The log may hold batches that are not in a file yet.
    if (level === 'written') return this.#log.offsetAt(this.#log.writtenPosition)
    const end = this.#required.endBelow(highWatermark)
    const { voters } = this.#raft.membership
    const count = Math.min(this.minInsyncReplicas, voters.length)
    if (this.minInsyncReplicas <= majority(voters.length)) return end
    const position = this.#raft.leader?.durableOn(count, voters) ?? this.#raft.highWatermark
    return Math.min(end, this.#log.offsetAt(position))
  }

  get isEmpty(): boolean {
    return this.#untilWritten.size + this.#untilCommitted.size === 0
  }

  get awaitsWrite(): boolean {
    return this.#untilWritten.size > 0
  }

  add(level: AckLevel, endOffset: number, callback: OnSettled): void {
    if (this.isEmpty) this.#epoch = this.#raft.epoch
    const waiters = level === 'written' ? this.#untilWritten : this.#untilCommitted
    if (level === 'committed' && this.#required.isMissing) callback(majorityMissing())
    else waiters.add(endOffset, callback)
  }

  /** Calls back, at the end of a turn, for everything that has reached its level. */
  release(highWatermark: number): void {
    if (this.isEmpty) return
    // In a later epoch the same offsets may hold another leader's records.
    const stillLeads = this.#raft.role === 'leader' && this.#raft.epoch === this.#epoch
    assert(stillLeads, 'a batch is acknowledged by the leader of its epoch')
    if (this.#untilWritten.size > 0) this.#untilWritten.release(this.endOf('written', highWatermark))
    if (this.#untilCommitted.size > 0) this.#untilCommitted.release(this.endOf('committed', highWatermark))
    if (this.#required.isMissing) this.#untilCommitted.rejectAll(majorityMissing())
  }

  rejectAll(refused: Refused): void {
    this.#untilWritten.rejectAll(refused)
    this.#untilCommitted.rejectAll(refused)
  }
}

interface Waiter {
  readonly endOffset: number
  readonly callback: OnSettled
}

/**
 * Callbacks that wait until everything below an offset has reached some state, in the order of their offsets.
 * That is nearly always the order of arrival: only the response to a repeated batch of an idempotent producer
 * may wait for an older offset than the last.
 */
export class Waiters {
  readonly #waiting = new Deque<Waiter>()

  get size(): number {
    return this.#waiting.size
  }

  add(endOffset: number, callback: OnSettled): void {
    const waiting = this.#waiting
    const later =
      waiting.last !== undefined && waiting.last.endOffset > endOffset ? this.#popAbove(endOffset) : noItems
    waiting.push({ endOffset, callback })
    for (const waiter of later) waiting.push(waiter)
  }

  #popAbove(endOffset: number): Waiter[] {
    const later: Waiter[] = []
    while ((this.#waiting.last?.endOffset ?? -1) > endOffset) later.push(this.#waiting.pop() as Waiter)
    return later.reverse()
  }

  /** Calls, with null, the callbacks that wait for an offset up to `end`. */
  release(end: number): void {
    const waiting = this.#waiting
    while (waiting.first !== undefined && waiting.first.endOffset <= end) waiting.shift()?.callback(null)
  }

  /** Calls all waiting callbacks with the refusal. */
  rejectAll(refused: Refused): void {
    const waiting = [...this.#waiting]
    this.#waiting.clear()
    for (const { callback } of waiting) callback(refused)
  }
}
