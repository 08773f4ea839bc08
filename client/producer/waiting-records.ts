/**
 * The records that are not in a batch yet. Each stands in one line: that of its topic while it waits for metadata, so
 * that a missing topic holds up no other, and then the one line for space in the buffer, or that of its partition while the
 * buffer is stuck. All records are also listed in the order of their arrival, which is that of their deadlines.
 * Every operation takes constant time for each record.
 */
import type { Deque, Link } from '../../src/base/deque.ts'

export type Line<T> = Deque<Waiter<T>>

export class Waiter<T> {
  readonly record: T
  /** Monotonic milliseconds. */
  readonly deadline: number
  /** Resolves when the record stops waiting. */
  readonly accepted: Promise<void>
  #accept = (): void => {}
  readonly #all: Line<T>
  readonly #arrival: Link<Waiter<T>>
  #line: Line<T>
  #place: Link<Waiter<T>>
  #passed: { readonly promise: Promise<void>; readonly resolve: (after?: Promise<void>) => void } | null =
    null

  /** @param all lists the waiters of all lines */
  constructor(record: T, deadline: number, line: Line<T>, all: Line<T>) {
    this.record = record
    this.deadline = deadline
    this.accepted = new Promise((resolve) => {
      this.#accept = resolve
    })
    this.#all = all
    this.#arrival = all.push(this)
    this.#line = line
    this.#place = line.push(this)
  }

  isIn(line: Line<T>): boolean {
    return this.#line === line
  }

  moveTo(line: Line<T>): void {
    this.#line.delete(this.#place)
    this.#line = line
    this.#place = line.push(this)
  }

  /** Resolves when neither this record nor an earlier one waits. */
  passed(): Promise<void> {
    if (this.#passed !== null) return this.#passed.promise
    let resolve: (after?: Promise<void>) => void = () => {}
    const promise = new Promise<void>((settle) => {
      resolve = settle
    })
    this.#passed = { promise, resolve }
    return promise
  }

  leave(): T {
    const earlier = this.#arrival.previous?.item
    this.#line.delete(this.#place)
    this.#all.delete(this.#arrival)
    this.#accept()
    this.#passed?.resolve(earlier?.passed())
    return this.record
  }
}
