/**
 * For plain locks, whose broker does not count crashes; isolation.ts has the rules for leases.
 *
 * Pauses fetching during the last delivery of a record whose earlier workers may have crashed. The broker delivers it
 * alone, but the next fetch could acquire the record that caused the crashes, or further victims.
 */
import { partitionKey } from '../consumer/topic-names.ts'
import { type GroupConfigCache, limitMin } from './group-configs.ts'
import type { RecordLock } from './record-lock.ts'

const rememberedMax = 10_000

const keyOf = ({ partition, offset }: RecordLock): string => `${partitionKey(partition)} ${offset}`

export class CrashGuard {
  readonly #configs: GroupConfigCache
  readonly #onResume: () => void
  /** The latest records that have failed in this consumer, so that no crash is needed to explain their redelivery. */
  readonly #failedHere = new Set<string>()
  readonly #guarded = new Set<RecordLock>()

  /** @param onResume is called when a delivery turns out not to be the last */
  constructor(configs: GroupConfigCache, onResume: () => void) {
    this.#configs = configs
    this.#onResume = onResume
  }

  allowsFetch(): boolean {
    for (const lock of this.#guarded) {
      if (lock.outcome === null && lock.failure === null && lock.loss === null) return false
      this.#guarded.delete(lock)
    }
    return true
  }

  acquired(lock: RecordLock): void {
    // The broker never isolates the first two deliveries, whatever the limit.
    if (lock.lease === null && lock.record.deliveryCount > 2 && !this.#failedHere.has(keyOf(lock)))
      void this.#guardIfLast(lock)
  }

  failed(lock: RecordLock): void {
    if (lock.lease !== null) return
    this.#failedHere.add(keyOf(lock))
    if (this.#failedHere.size <= rememberedMax) return
    const [oldest = ''] = this.#failedHere
    this.#failedHere.delete(oldest)
  }

  async #guardIfLast(lock: RecordLock): Promise<void> {
    this.#guarded.add(lock)
    // If the limit is unknown, this delivery may be the last.
    const limit = (await this.#configs.recent())?.deliveryLimit ?? limitMin
    if (lock.record.deliveryCount >= limit) return
    this.#guarded.delete(lock)
    this.#onResume()
  }
}
