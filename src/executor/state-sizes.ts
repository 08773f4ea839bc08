import type { StateKind } from '../config/heap-shares.ts'

/** A measurement is reused for a second for each megabyte that it has found. */
const bytesPerReuseMs = 1000

/** The sizes of a machine's state, for metrics. Measuring walks the whole state, which not every scrape should cause. */
export class StateSizes {
  readonly #last = new Map<StateKind, { readonly bytes: number; readonly atMs: number }>()

  of(kind: StateKind, nowMs: number, measure: () => number): number {
    const last = this.#last.get(kind)
    if (last !== undefined && nowMs - last.atMs < last.bytes / bytesPerReuseMs) return last.bytes
    const bytes = measure()
    this.#last.set(kind, { bytes, atMs: nowMs })
    return bytes
  }
}
