/**
 * Paces the leadership transfers of one broker, because each one interrupts the clients of its partition and syncs a
 * vote on every replica. A leader chooses its successor only when its turn comes, so no decision goes stale in the queue.
 */
import { TaskScope } from '../io/task-scope.ts'
import type { Clock } from '../io/world.ts'

export interface QueuedLeader {
  /** Starts the transfer that is due, if any, and returns whether it has. */
  startTransfer(): boolean
  readonly isTransferring: boolean
}

export const transfersInFlightMax = 16
/** A transfer that takes longer no longer holds up the others. */
export const transferSlotMs = 500
/** Eight rounds of transfers, which take less than the 300 ms for which sarama retries a batch by default. */
export const hurriedMax = 8 * transfersInFlightMax
const pollMs = 10
/** Transfers with shorter pauses between them are spread over the brokers together. */
const seriesGapMs = 1000

export class TransferQueue {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #scope: TaskScope
  readonly #waiting = new Set<QueuedLeader>()
  /** The waiting leaders that go first. */
  readonly #hurried = new Set<QueuedLeader>()
  /** When each transfer began. */
  readonly #inFlight = new Map<QueuedLeader, number>()
  /** The transfers of the latest series, by target broker. */
  readonly #received = new Map<number, number>()
  #seriesEndMs = -Infinity
  /** The pause between the starts of two transfers, and when the next may start. See `space`. */
  #gapMs = 0
  #nextStartMs = -Infinity
  #isPolling = false

  constructor(clock: Pick<Clock, 'monotonic' | 'setTimer'>) {
    this.#clock = clock
    this.#scope = new TaskScope(clock)
  }

  /** A leader that is waiting already keeps its place. */
  add(leader: QueuedLeader): void {
    if (this.#scope.isCancelled) return
    this.#waiting.add(leader)
    this.#startNext()
  }

  /** Moves a waiting leader ahead of the others unless too many are there already, and returns whether it is ahead. */
  hurry(leader: QueuedLeader): boolean {
    if (this.#waiting.has(leader) && this.#hurried.size < hurriedMax) this.#hurried.add(leader)
    return this.#hurried.has(leader)
  }

  /**
   * Starts one transfer every `gapMs` from now on; with 0, as many as may be in flight. A late start does not postpone
   * the following ones, so a series ends on time even if the gap is shorter than a timer can be.
   */
  space(gapMs: number): void {
    this.#gapMs = gapMs
    this.#nextStartMs = this.#clock.monotonic()
  }

  /** How many partitions the current series of transfers has given to `broker`. */
  receivedBy(broker: number): number {
    return this.#clock.monotonic() < this.#seriesEndMs ? (this.#received.get(broker) ?? 0) : 0
  }

  countTransferTo(broker: number): void {
    const nowMs = this.#clock.monotonic()
    if (nowMs >= this.#seriesEndMs) this.#received.clear()
    this.#seriesEndMs = nowMs + seriesGapMs
    this.#received.set(broker, this.receivedBy(broker) + 1)
  }

  close(): void {
    this.#scope.cancel()
  }

  #startNext(): void {
    const nowMs = this.#clock.monotonic()
    for (const leaders of [this.#hurried, this.#waiting]) {
      for (const leader of leaders) {
        if (this.#inFlight.size >= transfersInFlightMax || nowMs < this.#nextStartMs) break
        this.#hurried.delete(leader)
        this.#waiting.delete(leader)
        if (!leader.startTransfer()) continue
        this.#inFlight.set(leader, this.#clock.monotonic())
        this.#nextStartMs += this.#gapMs
      }
    }
    if (this.#isPolling || this.#inFlight.size + this.#waiting.size === 0) return
    this.#isPolling = true
    this.#scope.setTimer(pollMs, () => this.#poll())
  }

  #poll(): void {
    const nowMs = this.#clock.monotonic()
    this.#isPolling = false
    for (const [leader, sinceMs] of this.#inFlight)
      if (!leader.isTransferring || nowMs - sinceMs >= transferSlotMs) this.#inFlight.delete(leader)
    this.#startNext()
  }
}
