/**
 * Holds fetches until there is enough to read or they time out; Kafka calls this a purgatory too. Only fetches wait
 * here: a produce request waits for its quorum (`replica.onCommitted`), and a joining member for its group. A connection has
 * at most one waiting fetch, and server/decoded-requests.ts bounds their partitions.
 *
 * Each fetch has its own timer instead of a slot in a timer wheel, because that is cheaper on Node: timers of the same
 * duration share a list, and setting and cancelling one costs 0.3 us.
 */
import type { Knobs } from '../../config/knobs.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { Clock, Timer } from '../../io/world.ts'

/** Why a fetch has stopped waiting. 'abandoned' means that its connection is closed, so it needs no response. */
export type WakeReason = 'due' | 'timeout' | 'abandoned'

export interface DelayedFetch {
  /** The id of the client's connection, for `abandon`. */
  readonly connection: string
  readonly maxWaitMs: number
  /** Begins to watch for records, and returns the function that ends it. `onDue` must not be called before that return. */
  watch?(onDue: () => void): () => void
}

export class Purgatory {
  readonly #clock: Clock
  readonly #loopBudget: LoopBudget
  readonly #limits: Pick<Knobs, 'fetchesWokenMax'>
  /** The waiting fetches, by connection. */
  readonly #parked = new Map<string, Set<ParkedFetch>>()
  /** The connections whose next fetch does not wait; see `hurry`. */
  readonly #hurried = new Set<string>()
  #size = 0
  #isClosed = false
  /** Fetches that are due, and are deferred to a later turn of the event loop. */
  readonly #due: (() => void)[] = []
  /** `#woken` counts the fetches that were woken in this turn of the event loop. */
  #turn = -1
  #woken = 0

  constructor(clock: Clock, loopBudget: LoopBudget, limits: Pick<Knobs, 'fetchesWokenMax'>) {
    this.#clock = clock
    this.#loopBudget = loopBudget
    this.#limits = limits
  }

  /** The number of fetches that wait. */
  get size(): number {
    return this.#size
  }

  /** Parks a fetch until it is due. Resolves with 'timeout' at once when the purgatory is closed. */
  park(fetch: DelayedFetch): Promise<WakeReason> {
    if (this.#isClosed || this.#hurried.delete(fetch.connection)) return Promise.resolve('timeout')
    return new Promise((resolve) => {
      const parked = new ParkedFetch(fetch, this, this.#clock, resolve)
      const others = this.#parked.get(fetch.connection)
      if (others === undefined) this.#parked.set(fetch.connection, new Set([parked]))
      else others.add(parked)
      this.#size++
    })
  }

  /**
   * Ends the wait of a consumer that has another partition to fetch here, and can add it only to its next request. That
   * one does not wait either, because the consumer may send it before the partition is ready to be added.
   */
  hurry(connection: string): void {
    const waiting = this.#parked.get(connection)
    if (waiting === undefined) return
    this.#hurried.add(connection)
    for (const parked of waiting) parked.wake('timeout')
  }

  /** Ends the waits of a connection that is closed. */
  abandon(connection: string): void {
    this.#hurried.delete(connection)
    for (const parked of this.#parked.get(connection) ?? []) parked.wake('abandoned')
  }

  /** Wakes all fetches, which respond with what is available, and parks no more. */
  close(): void {
    this.#isClosed = true
    for (const ofConnection of this.#parked.values())
      for (const parked of ofConnection) parked.wake('timeout')
  }

  /**
   * Calls `wake` now, or in a later turn if `fetchesWokenMax` fetches have woken in this one. The limit keeps turns
   * short, because each fetch reads and responds as soon as it wakes.
   */
  wakeInTurn(wake: () => void): void {
    const { turn } = this.#loopBudget
    if (turn !== this.#turn) {
      this.#turn = turn
      this.#woken = 0
    }
    if (this.#woken < this.#limits.fetchesWokenMax) {
      this.#woken++
      wake()
      return
    }
    this.#due.push(wake)
    if (this.#due.length > 1) return
    void this.#loopBudget.nextTurn().then(() => {
      for (const due of this.#due.splice(0)) this.wakeInTurn(due)
    })
  }

  /** Called by a fetch that has woken. */
  remove(parked: ParkedFetch): void {
    const others = this.#parked.get(parked.connection)
    others?.delete(parked)
    if (others?.size === 0) this.#parked.delete(parked.connection)
    this.#size--
  }
}

class ParkedFetch {
  readonly connection: string
  readonly #purgatory: Purgatory
  readonly #resolve: (reason: WakeReason) => void
  readonly #unwatch: (() => void) | undefined
  readonly #timer: Timer
  #state: 'waiting' | 'due' | 'awake' = 'waiting'

  constructor(
    fetch: DelayedFetch,
    purgatory: Purgatory,
    clock: Clock,
    resolve: (reason: WakeReason) => void,
  ) {
    this.connection = fetch.connection
    this.#purgatory = purgatory
    this.#resolve = resolve
    this.#unwatch = fetch.watch?.(() => this.#wakeInTurn('due'))
    this.#timer = clock.setTimer(fetch.maxWaitMs, () => this.#wakeInTurn('timeout'))
  }

  #wakeInTurn(reason: WakeReason): void {
    if (this.#state !== 'waiting') return
    this.#enter('due')
    this.#purgatory.wakeInTurn(() => this.wake(reason))
  }

  /** Ends the wait. Calls after the first do nothing. */
  wake(reason: WakeReason): void {
    if (this.#state === 'awake') return
    this.#enter('awake')
    this.#purgatory.remove(this)
    this.#resolve(reason)
  }

  #enter(state: 'due' | 'awake'): void {
    if (this.#state === 'waiting') {
      this.#timer.cancel()
      this.#unwatch?.()
    }
    this.#state = state
  }
}
