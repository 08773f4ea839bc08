/** The records of a share partition that have failed for good, until their dead letters are committed. Pure. */
import { sumOf } from '../../base/sum.ts'
import {
  type FailedRange,
  type Failures,
  type LeaseState,
  type QueueState,
  rangesWithin,
  recordsIn,
} from '../../machines/share-state/state.ts'
import type { FailureReason } from '../../protocol/leases.ts'

export interface ArchivingRange extends FailedRange {
  /** null unless the member has named one. */
  readonly reason: FailureReason | null
}

/** The characters of the reasons in memory. While dead letters cannot be written, further records get no reason. */
const heldLengthMax = 2 * 1024 * 1024
/** The characters of the reasons that a new leader gets. They are part of every write, so stacks are left out. */
const storedLengthMax = 64 * 1024

export const lengthOfReason = (reason: FailureReason | null): number =>
  reason === null ? 0 : sumOf(Object.values(reason) as (string | null)[], (text) => text?.length ?? 0)

export class FailedRecords {
  #archiving: ArchivingRange[]
  #heldLength = 0
  #discarded: number
  #copyTopic: string | null

  constructor({ archiving, discarded, leases }: QueueState) {
    const reasons = new Map(leases.reasons.map(({ firstOffset, reason }) => [firstOffset, reason]))
    this.#archiving = archiving.map((range) => ({ ...range, reason: reasons.get(range.firstOffset) ?? null }))
    this.#discarded = discarded
    this.#copyTopic = leases.copyTopic
  }

  /** The records that await their dead letters, ascending. */
  get archiving(): readonly ArchivingRange[] {
    return this.#archiving.toSorted((a, b) => a.firstOffset - b.firstOffset)
  }

  /** The number of records in `archiving`. */
  get size(): number {
    return recordsIn(this.#archiving)
  }

  /** @param copyTopic where the member has stored the dead letters itself, if it has */
  add(range: ArchivingRange, hasDeadLetters: boolean, copyTopic: string | null): void {
    if (copyTopic !== null) this.#copyTopic = copyTopic
    else if (!hasDeadLetters) this.#discarded += recordsIn([range])
    else if (this.#heldLength >= heldLengthMax) this.#archiving.push({ ...range, reason: null })
    else {
      this.#archiving.push(range)
      this.#heldLength += lengthOfReason(range.reason)
    }
  }

  /** Finishes the records before `end` of some ranges from `archiving`, whose dead letters are committed. */
  archive(failed: readonly ArchivingRange[], end: number): void {
    const written = new Set(failed)
    this.#archiving = [
      ...rangesWithin(failed, end, Infinity),
      ...this.#archiving.filter((range) => !written.has(range)),
    ]
    this.#heldLength = sumOf(this.#archiving, ({ reason }) => lengthOfReason(reason))
  }

  /** Finishes some ranges from `archiving` without dead letters. */
  discard(failed: readonly ArchivingRange[]): void {
    this.archive(failed, Infinity)
    this.#discarded += recordsIn(failed)
  }

  failures(): Failures {
    return { archiving: this.archiving.map(({ reason: _, ...range }) => range), discarded: this.#discarded }
  }

  storedReasons(): Pick<LeaseState, 'reasons' | 'copyTopic'> {
    const reasons: LeaseState['reasons'][number][] = []
    let length = 0
    for (const { firstOffset, reason: whole } of this.#archiving) {
      if (whole === null) continue
      const reason = { ...whole, stack: null }
      length += lengthOfReason(reason)
      if (length > storedLengthMax) break
      reasons.push({ firstOffset, reason })
    }
    return { reasons, copyTopic: this.#copyTopic }
  }
}
