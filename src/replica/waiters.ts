/**
 * Callbacks that wait until everything below an offset has reached some state, in the order of their offsets.
 * That is nearly always the order of arrival: only the response to a repeated batch of an idempotent producer
 * may wait for an older offset than the last.
 */
import { Deque } from '../base/deque.ts'
import type { Refused } from '../base/errors.ts'
import { noItems } from '../base/short-list.ts'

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
