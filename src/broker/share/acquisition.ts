/** Collects the records that one share fetch acquires in one partition, and enforces its limits. It does no I/O. */
import type { DeliveryRange } from '../../machines/share-state/state.ts'

export interface AcquisitionOptions {
  readonly memberId: string
  /** Whether the locks are leases, which outlive the member's connection and this leader. */
  readonly isLease: boolean
  /** When the locks expire, in monotonic ms. */
  readonly deadlineMs: number
  readonly maxRecords: number
  /** If true, `maxRecords` is a strict limit (KIP-1206). If false, the acquisition runs on to a batch boundary. */
  readonly isRecordLimit: boolean
  /** A new range of the response begins at the first batch boundary after this many records. */
  readonly batchSize: number
  readonly maxRecordLocks: number
  readonly deliveryCountLimit: number
}

/** `deliveryCount` includes the crashes. See `LeasedRange` for the other fields, which only leases have. */
export interface AcquiredRange extends DeliveryRange {
  readonly crashes: number
  readonly hasCrashedAlone: boolean
}

/** By how many records an acquisition may exceed its limits to finish a batch. This bounds the stored state. */
export const overshootMax = 10_000

export class Acquisition {
  readonly options: AcquisitionOptions
  /** The acquired offset ranges, ascending. */
  readonly ranges: AcquiredRange[] = []
  count = 0
  /** Whether a limit has turned records away, after which no more are admitted. */
  #isOver = false
  /** A lower limit on the number of records, set once a record that has failed repeatedly is acquired. */
  #throttledMax: number | null = null

  constructor(options: AcquisitionOptions) {
    this.options = options
  }

  /** How many more records may be acquired, not counting the overshoot to the end of a batch. */
  get wanted(): number {
    return this.#isOver
      ? 0
      : Math.max(0, Math.min(this.options.maxRecords, this.#throttledMax ?? Infinity) - this.count)
  }

  /** Returns how many of `count` never-delivered records may be acquired, given `inFlight` unfinished records. */
  admitNew(count: number, inFlight: number): number {
    const free = this.options.maxRecordLocks - inFlight
    if (free <= 0 || this.#throttledMax !== null) return this.#admit(count, 0)
    return this.#admit(count, Math.min(this.options.maxRecords - this.count, free) + this.#overshoot)
  }

  /**
   * Returns how many of `count` records may be redelivered. As in Kafka, records that have used half of their
   * attempts are delivered in ever smaller sets and, on the last attempt, alone. One record that crashes its consumer
   * then does not take its neighbours to the delivery limit. A member with leases isolates such records itself.
   * @param setSize how many records were first acquired together with these
   */
  admitAgain(count: number, attempts: number, setSize: number): number {
    const { deliveryCountLimit: limit, maxRecords, isLease } = this.options
    const threshold = Math.max(2, Math.ceil(limit / 2))
    if (isLease || attempts < threshold)
      return this.#admit(count, this.#throttledMax === null ? maxRecords - this.count + this.#overshoot : 0)
    const isLast = attempts >= limit - 1
    if (this.count > 0 && (isLast || this.#throttledMax === null)) return this.#admit(count, 0)
    this.#throttledMax ??= isLast ? 1 : Math.max(1, setSize >> (attempts - threshold + 1))
    return this.#admit(count, Math.min(this.#throttledMax, maxRecords + this.#overshoot) - this.count)
  }

  /** Admits no further records. */
  end(): void {
    this.#isOver = true
  }

  add(
    firstOffset: number,
    lastOffset: number,
    deliveryCount: number,
    past = { crashes: 0, isAlone: false },
  ): void {
    const { batchSize, isRecordLimit, isLease } = this.options
    const crashes = isLease ? past.crashes : 0
    const hasCrashedAlone = isLease && past.isAlone
    const previous = this.ranges.at(-1)
    const isJoined =
      previous?.lastOffset === firstOffset - 1 &&
      previous.deliveryCount === deliveryCount &&
      previous.crashes === crashes &&
      previous.hasCrashedAlone === hasCrashedAlone &&
      (isRecordLimit || deliveryCount > 1 || firstOffset - previous.firstOffset < batchSize)
    if (isJoined) this.ranges.pop()
    this.ranges.push({
      firstOffset: isJoined ? previous.firstOffset : firstOffset,
      lastOffset,
      deliveryCount,
      crashes,
      hasCrashedAlone,
    })
    this.count += lastOffset - firstOffset + 1
  }

  get #overshoot(): number {
    return this.options.isRecordLimit ? 0 : overshootMax
  }

  #admit(count: number, most: number): number {
    const admitted = this.#isOver ? 0 : Math.max(0, Math.min(count, most))
    if (admitted < count) this.#isOver = true
    return admitted
  }
}
