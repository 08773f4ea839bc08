/**
 * Divides a broker's memory for waiting records. A share partition may hold a multiple of what is still free, as a port
 * does in a switch's shared buffer, so the largest stops growing first and leaves memory for the others.
 *
 * Counting the records visits every share partition, so a count is reused for a second, unless many were added since.
 */
import type { MemoryUse } from '../../config/memory-budget.ts'
import type { Settings } from '../../config/settings.ts'
import type { Clock } from '../../io/world.ts'
import type { WaitingChanges } from '../../machines/share-state/state.ts'
import { pageSizeMax } from '../../machines/share-state/waiting-page.ts'

export interface WaitingLimitOptions {
  readonly clock: Clock
  readonly settings: Settings
}

/** A packed record with its part of a page's overhead, and an allowance for the copies that followers hold. */
const recordBytes = 16
/** Whatever the heap, a coordinator's image has to stay well below the 1 GiB that a follower accepts. */
const recordsCeiling = 50_000_000
const freeMultiple = 4
const recountMs = 1000

export class WaitingLimit {
  readonly recordsMax: number
  readonly #clock: Clock
  readonly #count: () => number
  #last = { count: 0, atMs: -Infinity, addedSince: 0 }

  constructor(options: WaitingLimitOptions, count: () => number) {
    this.recordsMax = Math.min(
      Math.floor(options.settings.heapShare('waiting records') / recordBytes),
      recordsCeiling,
    )
    this.#clock = options.clock
    this.#count = count
  }

  get memoryUse(): MemoryUse {
    return { bytes: this.#count() * recordBytes, bytesMax: this.recordsMax * recordBytes }
  }

  /** How many waiting records a share partition may have, now that these changes are stored. */
  partitionMaxAfter({ added }: WaitingChanges): number {
    const nowMs = this.#clock.monotonic()
    this.#last.addedSince += added.length * pageSizeMax
    if (nowMs - this.#last.atMs >= recountMs || this.#last.addedSince > this.recordsMax / 64)
      this.#last = { count: this.#count(), atMs: nowMs, addedSince: 0 }
    return freeMultiple * Math.max(0, this.recordsMax - this.#last.count)
  }
}
