/** One broker's use of a store whose calls cannot be interrupted: a directory, or a store that brokers share. */
import { type ObjectPage, type ObjectStore, StoreFaulted } from '../../io/object-store.ts'
import type { Clock } from '../../io/world.ts'

/** The calls of a store, without a life cycle. */
export type StoreCalls = Omit<ObjectStore, 'close'>

/** Enough for the largest object on a slow network file system. */
export const storeTimeoutMs = 120_000

/**
 * Adds a timeout and `close`, which abandon a call instead of ending it. Results arrive through the broker's clock,
 * so that a simulated broker that is paused or killed gets none.
 */
export class StoreSession implements ObjectStore {
  readonly url: string
  readonly #store: StoreCalls
  readonly #clock: Clock
  readonly #onClose: () => void
  readonly #inProgress = new Set<(reason: string) => void>()
  #isClosed = false

  constructor(store: StoreCalls, clock: Clock, onClose = (): void => {}) {
    this.#onClose = onClose
    this.url = store.url
    this.#store = store
    this.#clock = clock
  }

  put(key: string, content: readonly Buffer[]): Promise<void> {
    return this.#call(`put ${this.url}/${key}`, () => this.#store.put(key, content))
  }

  async get(key: string, into: Buffer, position: number): Promise<number> {
    // An abandoned read must not write to memory that the caller has reused.
    const own = Buffer.allocUnsafe(into.length)
    const size = await this.#call(`get ${this.url}/${key}`, () => this.#store.get(key, own, position))
    return own.copy(into, 0, 0, size)
  }

  remove(keys: readonly string[]): Promise<void> {
    return this.#call(`remove objects of ${this.url}`, () => this.#store.remove(keys))
  }

  list(prefix: string, after?: string): Promise<ObjectPage> {
    return this.#call(`list ${this.url}/${prefix}`, () => this.#store.list(prefix, after))
  }

  close(): void {
    this.#isClosed = true
    for (const abandon of this.#inProgress) abandon('the store is closed')
    this.#onClose()
  }

  #call<Result>(operation: string, start: () => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      const end = (): void => {
        timer.cancel()
        this.#inProgress.delete(abandon)
      }
      const abandon = (reason: string): void => {
        end()
        reject(new StoreFaulted('unavailable', `${operation}: ${reason}`))
      }
      const timer = this.#clock.setTimer(storeTimeoutMs, () =>
        abandon(`no result within ${storeTimeoutMs / 1000} s`),
      )
      if (this.#isClosed) return abandon('the store is closed')
      this.#inProgress.add(abandon)
      const deliver = (settle: () => void): void =>
        this.#clock.soon(() => {
          end()
          settle()
        })
      start().then(
        (result) => deliver(() => resolve(result)),
        (error: unknown) => deliver(() => reject(error)),
      )
    })
  }
}
