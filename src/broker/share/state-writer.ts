/**
 * Writes the state of one share partition. A write holds the whole state and at most one is in flight, so all changes
 * that are made meanwhile share the next one. Nothing is rolled back: a failed write is repeated with the newest state.
 */
import { Refused } from '../../base/errors.ts'
import { nextTurn, Pauses } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import { backoffMs } from './state-store.ts'

export interface WrittenState {
  /** Captures the state before its first await. @throws Refused */
  write(): Promise<void>
  /** A write has been committed. */
  written(): void
  /** Someone else owns the stored state. */
  fenced(): void
}

interface Waiter {
  readonly change: number
  settle(refused: Refused | null): void
}

/** Long enough for a failover of the coordinator, and well below the request timeout of clients. */
const commitTimeoutMs = 10_000

export class StateWriter {
  readonly #clock: Clock
  readonly #state: WrittenState
  readonly #pauses: Pauses
  #changes = 0
  #committed = 0
  /** In the order of their changes. */
  readonly #waiting = new Set<Waiter>()
  #isWriting = false
  #isClosed = false

  constructor(clock: Clock, state: WrittenState) {
    this.#clock = clock
    this.#state = state
    this.#pauses = new Pauses(clock)
  }

  get isIdle(): boolean {
    return this.#committed === this.#changes
  }

  /** Schedules a write, and returns the number of this change for `isCommitted`. */
  markDirty(): number {
    if (!this.#isWriting) void this.#writeAll()
    return ++this.#changes
  }

  isCommitted(change: number): boolean {
    return change <= this.#committed
  }

  /**
   * Resolves when a write that began after this call is committed.
   * @throws Refused NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT: in both cases the change may have been committed
   */
  commit(): Promise<void> {
    return new Promise((resolve, reject) => {
      const settle = (refused: Refused | null): void => {
        timer.cancel()
        this.#waiting.delete(waiter)
        if (refused === null) resolve()
        else reject(refused)
      }
      const timer = this.#clock.setTimer(commitTimeoutMs, () => settle(timedOut()))
      const waiter = { change: this.markDirty(), settle }
      this.#waiting.add(waiter)
    })
  }

  /** Pending changes get one more attempt, which succeeds unless a new leader has loaded the state. */
  close(): void {
    this.#isClosed = true
    this.#pauses.close()
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true
    let failures = 0
    do {
      // The acknowledgements of all requests of this turn share the write.
      await (failures === 0 ? nextTurn(this.#clock) : this.#pauses.wait(backoffMs(failures)))
      failures = (await this.#write()) ? 0 : failures + 1
    } while (!this.isIdle && !(this.#isClosed && failures > 0))
    this.#isWriting = false
    for (const waiter of this.#waiting) waiter.settle(notOwner())
  }

  /** Returns whether the write was committed. */
  async #write(): Promise<boolean> {
    const changes = this.#changes
    try {
      await this.#state.write()
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      if (error.code === 'FENCED_STATE_EPOCH') this.#state.fenced()
      return false
    }
    this.#committed = changes
    for (const waiter of this.#waiting) if (waiter.change <= changes) waiter.settle(null)
    this.#state.written()
    return true
  }
}

function timedOut(): Refused {
  return new Refused(
    'REQUEST_TIMED_OUT',
    `the group's coordinator has not stored the delivery state within ${commitTimeoutMs} ms`,
  )
}

function notOwner(): Refused {
  return new Refused(
    'NOT_LEADER_OR_FOLLOWER',
    'the leader of the partition has changed, or the offsets of the group were reset',
  )
}
