/**
 * Where a fetch waits until there is enough to read, or its time is up: Kafka's name for it, too. Nothing else waits here: a produce
 * request waits for its quorum (`replica.onCommitted`), a member that joins waits for its group.
 *
 * A fetch is checked only when one of its partitions has changed, and then only that partition is counted again: with a
 * thousand fetches at a thousand partitions, a change of each partition costs a thousand checks, not a million.
 *
 * Each fetch has a timer of its own. Setting and cancelling one costs 0.3 us on Node, where timers of the same duration share
 * a list; a timer wheel in this file would cost more.
 */
import type { Knobs } from '../../config/knobs.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { Clock, Timer } from '../../io/world.ts'
import type { Partition, PartitionWatcher } from './partition.ts'

/** Why a fetch waits no longer. 'abandoned': its connection is closed, so there is nobody to answer. */
export type WakeReason = 'due' | 'timeout' | 'abandoned'

interface HasPartition {
  readonly partition: Pick<Partition, 'watch' | 'unwatch'>
}

export interface DelayedFetch<Part extends HasPartition> {
  /** The id of the client's connection, for `abandon`. */
  readonly connection: string
  readonly maxWaitMs: number
  readonly partitions: readonly Part[]
  /** Whether the fetch can be answered, now that this one of its partitions has changed. */
  isDue(part: Part): boolean
}

export class Purgatory {
  readonly #clock: Clock
  readonly #loopBudget: LoopBudget
  readonly #limits: Pick<Knobs, 'fetchesParkedMax' | 'fetchesWokenMax'>
  /** By connection. */
  readonly #parked = new Map<string, Set<Parked>>()
  #size = 0
  #isClosed = false
  /** Fetches whose wait is over, but not in this turn any more. */
  readonly #due: (() => void)[] = []
  /** The turn that `#woken` counts. */
  #turn = -1
  #woken = 0

  constructor(
    clock: Clock,
    loopBudget: LoopBudget,
    limits: Pick<Knobs, 'fetchesParkedMax' | 'fetchesWokenMax'>,
  ) {
    this.#clock = clock
    this.#loopBudget = loopBudget
    this.#limits = limits
  }

  /** The number of fetches that wait. */
  get size(): number {
    return this.#size
  }

  /** Resolves with 'timeout' at once when too many fetches wait already, or the purgatory is closed. */
  park<Part extends HasPartition>(fetch: DelayedFetch<Part>): Promise<WakeReason> {
    if (this.#isClosed || this.#size >= this.#limits.fetchesParkedMax) return Promise.resolve('timeout')
    return new Promise((resolve) => {
      const parked = new ParkedFetch(fetch, this, this.#clock, resolve)
      const others = this.#parked.get(fetch.connection)
      if (others === undefined) this.#parked.set(fetch.connection, new Set([parked]))
      else others.add(parked)
      this.#size++
    })
  }

  /** Ends the waits of a connection that is closed. */
  abandon(connection: string): void {
    for (const parked of this.#parked.get(connection) ?? []) parked.wake('abandoned')
  }

  /** Every fetch is answered with what there is; none waits from now on. */
  close(): void {
    this.#isClosed = true
    for (const ofConnection of this.#parked.values())
      for (const parked of ofConnection) parked.wake('timeout')
  }

  /**
   * For ParkedFetch: calls `wake` now, or in a later turn when enough fetches have woken in this one, since each of them
   * reads and answers at once.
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

  /** For ParkedFetch. */
  remove(parked: Parked): void {
    const others = this.#parked.get(parked.connection)
    others?.delete(parked)
    if (others?.size === 0) this.#parked.delete(parked.connection)
    this.#size--
  }
}

interface Parked {
  readonly connection: string
  wake(reason: WakeReason): void
}

class ParkedFetch<Part extends HasPartition> implements Parked {
  readonly #fetch: DelayedFetch<Part>
  readonly #purgatory: Purgatory
  readonly #resolve: (reason: WakeReason) => void
  readonly #watches: Watch<Part>[]
  readonly #timer: Timer
  #isDue = false
  #isAwake = false

  constructor(
    fetch: DelayedFetch<Part>,
    purgatory: Purgatory,
    clock: Clock,
    resolve: (reason: WakeReason) => void,
  ) {
    this.#fetch = fetch
    this.#purgatory = purgatory
    this.#resolve = resolve
    this.#watches = fetch.partitions.map((part) => new Watch(part, this))
    for (const watch of this.#watches) watch.part.partition.watch(watch)
    this.#timer = clock.setTimer(fetch.maxWaitMs, () => this.#wakeInTurn('timeout'))
  }

  get connection(): string {
    return this.#fetch.connection
  }

  partitionChanged(part: Part): void {
    if (!this.#isDue && this.#fetch.isDue(part)) this.#wakeInTurn('due')
  }

  #wakeInTurn(reason: WakeReason): void {
    if (this.#isDue) return
    this.#isDue = true
    this.#purgatory.wakeInTurn(() => this.wake(reason))
  }

  /** Only the first call counts. */
  wake(reason: WakeReason): void {
    if (this.#isAwake) return
    this.#isAwake = this.#isDue = true
    this.#timer.cancel()
    for (const watch of this.#watches) watch.part.partition.unwatch(watch)
    this.#purgatory.remove(this)
    this.#resolve(reason)
  }
}

/** A waiting fetch at one of its partitions. */
class Watch<Part extends HasPartition> implements PartitionWatcher {
  constructor(
    readonly part: Part,
    readonly parked: ParkedFetch<Part>,
  ) {}

  partitionChanged(): void {
    this.parked.partitionChanged(this.part)
  }
}
