/**
 * A leader's waiting records, and their changes that the coordinator has not confirmed. Each write carries all of
 * these changes, so it does not matter whether a write that failed was applied. Pure.
 */
import type { WaitingChanges } from '../../machines/share-state/state.ts'
import type { WaitingRecord } from '../../machines/share-state/waiting-page.ts'
import { packRecords, type WaitingRecords } from '../../machines/share-state/waiting-records.ts'

/** With this many unconfirmed changes, no further records are read or become due. That bounds the size of a write. */
export const unconfirmedMax = 8192

/** The changes for one write. */
export interface CapturedChanges {
  readonly changes: WaitingChanges
  /** Forgets the changes once they are committed. Call it at most once, and before the next `capture`. */
  confirm(): void
}

interface Removal {
  readonly offset: number
}

const byOffset = (a: Removal, b: Removal): number => a.offset - b.offset

export class WaitingList {
  #table: WaitingRecords
  /** Records that are not in `#table` yet: adding many at once repacks each page only once. */
  #added: WaitingRecord[] = []
  /**
   * The changes, oldest first. A Map by offset would move them all to V8's old generation, because each of its
   * outgrown tables keeps the next one alive.
   */
  #unconfirmed: (WaitingRecord | Removal)[] = []
  #startOffset = 0

  constructor(stored: WaitingRecords) {
    this.#table = stored
  }

  get size(): number {
    return this.#table.size + this.#added.length
  }

  get records(): WaitingRecords {
    if (this.#added.length > 0) {
      this.#table = this.#table.with(this.#added.sort(byOffset))
      this.#added = []
    }
    return this.#table
  }

  get needsWrite(): boolean {
    return this.#unconfirmed.length >= unconfirmedMax
  }

  add(record: WaitingRecord): void {
    this.#added.push(record)
    this.#unconfirmed.push(record)
  }

  /** Removes and returns the oldest records in [from, end) that are due. */
  takeDue(nowMs: number, countMax: number, from = 0, end = Infinity): WaitingRecord[] {
    if (countMax <= 0 || this.needsWrite || this.records.earliestMs > nowMs) return []
    const due = this.records.due(nowMs, countMax, from, end)
    const offsets = due.map(({ offset }) => offset)
    this.#table = this.records.with([], offsets)
    for (const offset of offsets) this.#unconfirmed.push({ offset })
    return due
  }

  /** Follows the log start offset. The coordinator is sent that offset, however many records it removes. */
  removeBefore(offset: number): void {
    this.#table = this.records.within(offset)
    this.#startOffset = offset
  }

  capture(): CapturedChanges {
    const count = this.#unconfirmed.length
    // The sort is stable, so the newest change of an offset comes last.
    const captured = this.#unconfirmed
      .toSorted(byOffset)
      .filter(({ offset }, at, all) => all[at + 1]?.offset !== offset)
    const added: WaitingRecord[] = []
    const removed: number[] = []
    for (const change of captured) {
      if ('dueMs' in change) added.push(change)
      else removed.push(change.offset)
    }
    return {
      changes: { added: packRecords(added), removed, startOffset: this.#startOffset },
      confirm: () => {
        this.#unconfirmed = this.#unconfirmed.slice(count)
      },
    }
  }
}
