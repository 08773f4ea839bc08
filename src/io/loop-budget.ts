/**
 * How long one turn of the event loop may take. Long work (requests of clients, fetches that wake, work over
 * thousands of partitions) asks here whether the turn has time left, and otherwise continues in the next
 * turn. In between, the loop serves other sockets, completed writes and heartbeats. Without this bound the
 * greediest client, or the number of clients, would decide how long a turn takes.
 */
import { Deque } from '../base/deque.ts'
import { WaitList } from './waiting.ts'
import type { Clock, Net } from './world.ts'

/** What may be read from all sockets together in one turn. */
const defaultTurnBytesMax = 4 * 1024 * 1024

/** How long the next turn may be postponed to accept connections. */
const acceptingMsMax = 10

/** The longest share of admitted tasks, in budgets of a turn. */
const shareTurnsMax = 20

/** A connection that has used up its part of a turn. */
export interface WaitingConnection {
  /** What it read in its last turn, and is expected to read in the next. */
  readonly bytes: number
  resume(): void
}

export class LoopBudget {
  readonly #clock: Pick<Clock, 'monotonic' | 'soon'>
  readonly #turnMsMax: number
  readonly #turnBytesMax: number
  readonly #net: Pick<Net, 'acceptedCount'>
  /** The waiting connections, served round-robin: one that resumes and has more to do rejoins at the end. */
  readonly #line = new Set<WaitingConnection>()
  readonly #nextTurn = new WaitList()
  /** The callers of `admit`, each of which has one callback scheduled. */
  readonly #unadmitted = new Deque<() => void>()
  #lastScheduledMs = 0
  /** The time for admitted tasks, in the last turn that had any. */
  #share = { turn: -1, endMs: 0 }
  #turn = 0
  #isUnderWay = false
  #sinceMs = 0
  #readBytes = 0
  #acceptedCount = 0

  constructor(
    clock: Pick<Clock, 'monotonic' | 'soon'>,
    turnMsMax: number,
    turnBytesMax = defaultTurnBytesMax,
    net: Pick<Net, 'acceptedCount'> = {},
  ) {
    this.#net = net
    this.#clock = clock
    this.#turnMsMax = turnMsMax
    this.#turnBytesMax = turnBytesMax
  }

  /** The number of the current turn. A turn's time starts with the first call to this budget in it. */
  get turn(): number {
    this.#maybeBegin()
    return this.#turn
  }

  /** Whether the turn has used up its time, so that no long work may begin in it. */
  get isSpent(): boolean {
    this.#maybeBegin()
    return this.#clock.monotonic() - this.#sinceMs >= this.#turnMsMax
  }

  /** Whether the turn has used up its time or bytes, so that connections that read much have to wait. */
  get isFull(): boolean {
    return this.#readBytes >= this.#turnBytesMax || this.isSpent
  }

  countRead(bytes: number): void {
    this.#readBytes += bytes
  }

  join(connection: WaitingConnection): void {
    this.#line.add(connection)
  }

  leave(connection: WaitingConnection): void {
    this.#line.delete(connection)
  }

  nextTurn(): Promise<void> {
    this.#maybeBegin()
    return this.#nextTurn.wait()
  }

  /** Waits for the next turn if this one has used up its time. Await it between the steps of long work. */
  async yieldIfSpent(): Promise<void> {
    if (!this.isSpent) return
    await this.nextTurn()
    this.#maybeBegin()
  }

  /**
   * Admits concurrent tasks in order. They would all pass `yieldIfSpent` before any of them has used time. Here each has
   * its own callback, so it runs until it awaits I/O before the time is checked for the next. The tasks get a budget of
   * their own in each turn, or as long as they have waited for other work, so an overloaded loop cannot starve them.
   */
  admit(): Promise<void> {
    this.#scheduleAdmission()
    return new Promise((resolve) => this.#unadmitted.push(resolve))
  }

  /** Whether a loop has to await `admit` before its next step. Unlike `isSpent`, it leaves the loop a share of a busy turn. */
  get needsAdmission(): boolean {
    return this.isSpent && (this.#share.turn !== this.#turn || this.#clock.monotonic() > this.#share.endMs)
  }

  #scheduleAdmission(): void {
    this.#lastScheduledMs = this.#clock.monotonic()
    this.#clock.soon(() => this.#admitNext())
  }

  #admitNext(): void {
    const { turn } = this
    const nowMs = this.#clock.monotonic()
    if (this.#share.turn !== turn) {
      const waitedMs = Math.min(nowMs - this.#lastScheduledMs, shareTurnsMax * this.#turnMsMax)
      this.#share = { turn, endMs: nowMs + Math.max(this.#turnMsMax, waitedMs) }
    }
    if (nowMs > this.#share.endMs) this.#scheduleAdmission()
    else this.#unadmitted.shift()?.()
  }

  #maybeBegin(): void {
    if (this.#isUnderWay) return
    this.#isUnderWay = true
    this.#sinceMs = this.#clock.monotonic()
    this.#clock.soon(() => this.#endAfterAccepts())
  }

  /**
   * Lets the event loop iterate without a new budget while connections keep arriving. libuv accepts one connection per
   * iteration, so full turns would admit only 200 clients a second.
   * @source `uv__server_io` in libuv's stream.c
   */
  #endAfterAccepts(untilMs?: number): void {
    const before = this.#acceptedCount
    this.#acceptedCount = this.#net.acceptedCount?.() ?? 0
    if (this.#acceptedCount !== before) {
      const nowMs = this.#clock.monotonic()
      const deadlineMs = untilMs ?? nowMs + acceptingMsMax
      if (nowMs < deadlineMs) {
        this.#clock.soon(() => this.#endAfterAccepts(deadlineMs))
        return
      }
    }
    this.#end()
  }

  /**
   * Ends the turn, and resumes as many waiting connections as the next turn's time and bytes allow, assuming that each
   * reads as much as before.
   */
  #end(): void {
    this.#turn++
    this.#isUnderWay = false
    this.#readBytes = 0
    this.#nextTurn.resolveAll()
    let expectedBytes = 0
    for (const connection of [...this.#line]) {
      if (this.isSpent) return
      if (connection.bytes > 0 && expectedBytes >= this.#turnBytesMax) continue
      expectedBytes += connection.bytes
      if (this.#line.delete(connection)) connection.resume()
    }
  }
}
