/**
 * What one connection may do in one turn of the event loop: start so many requests, read so many bytes.
 * Counts divide a turn fairly, and in the same way in every run of the simulation, where no time passes
 * within a turn; the time of the turn (io/loop-budget.ts) bounds what counts cannot foresee.
 */
import type { LoopBudget, WaitingConnection } from '../io/loop-budget.ts'
import type { Limits } from './limits.ts'

/** A connection that reads less than this in a turn does not lengthen the turn noticeably. */
const littleBytes = 64 * 1024

export class TurnShare implements WaitingConnection {
  readonly #budget: LoopBudget
  readonly #limits: Pick<Limits, 'connectionTurnRequestsMax' | 'connectionTurnBytesMax'>
  readonly #onResume: () => void
  /** The turn that `#requests` and `#bytes` were counted in. */
  #turn = -1
  #requests = 0
  #bytes = 0
  #isWaiting = false

  constructor(
    budget: LoopBudget,
    limits: Pick<Limits, 'connectionTurnRequestsMax' | 'connectionTurnBytesMax'>,
    onResume: () => void,
  ) {
    this.#budget = budget
    this.#limits = limits
    this.#onResume = onResume
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Until the connection resumes, nothing of it may be read or started. */
  get isWaiting(): boolean {
    return this.#isWaiting
  }

  countRead(bytes: number): void {
    this.#enterTurn()
    this.#bytes += bytes
    this.#budget.countRead(bytes)
    const isUsedUp = this.#bytes >= this.#limits.connectionTurnBytesMax
    if (isUsedUp || (this.#bytes >= littleBytes && this.#budget.isFull)) this.#wait()
  }

  /** Counts a request that may start now. False: the connection waits for the next turn. */
  tryStart(): boolean {
    this.#enterTurn()
    if (this.#requests >= this.#limits.connectionTurnRequestsMax || this.#budget.isSpent) this.#wait()
    if (this.#isWaiting) return false
    this.#requests++
    return true
  }

  /** Whether a long response may be written now. False: the connection waits for the next turn. */
  mayWrite(): boolean {
    this.#enterTurn()
    if (this.#budget.isSpent) this.#wait()
    return !this.#isWaiting
  }

  resume(): void {
    this.#enterTurn()
    this.#isWaiting = false
    this.#onResume()
  }

  close(): void {
    this.#budget.leave(this)
  }

  #wait(): void {
    this.#isWaiting = true
    this.#budget.join(this)
  }

  #enterTurn(): void {
    const { turn } = this.#budget
    if (turn === this.#turn) return
    this.#turn = turn
    this.#requests = this.#bytes = 0
  }
}
