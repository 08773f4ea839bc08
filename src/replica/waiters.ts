/**
 * Callbacks that wait until everything below an offset has reached some state, in the order of their offsets.
 * That is nearly always the order of arrival: only the response to a repeated batch of an idempotent producer
 * may wait for an older offset than the last.
 */
import { Deque } from '../base/deque.ts'
import type { Refused } from '../base/errors.ts'

export type OnSettled = (refused: Refused | null) => void

interface Waiter {
  readonly endOffset: number
  readonly callback: OnSettled
}

export class Waiters {
  readonly #waiting = new Deque<Waiter>()

  get size(): number {
    return this.#waiting.size
  }

  add(endOffset: number, callback: OnSettled): void {
    const waiting = this.#waiting
    const later: Waiter[] = []
    while ((waiting.last?.endOffset ?? -1) > endOffset) later.push(waiting.pop() as Waiter)
    waiting.push({ endOffset, callback })
    while (later.length > 0) waiting.push(later.pop() as Waiter)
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
