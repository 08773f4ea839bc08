/** Chooses the partition of records that do not name one. */

import { describeValue } from '../base/describe-value.ts'
import { InvalidArgument } from '../base/errors.ts'
import { murmur2 } from '../base/murmur2.ts'
import type { PartitionMetadata } from '../connection/metadata.ts'

/** @returns the partition's number, or null to use the default partitioner */
export type Partitioner = (record: {
  readonly topic: string
  readonly key: Buffer | null
  readonly partitions: readonly PartitionMetadata[]
}) => number | null

/**
 * Returns the same partition as Java's client and librdkafka's murmur2_random. `partitionCount` must be above
 * 0.
 * @throws InvalidArgument if `key` is not bytes
 */
export function partitionOfKey(key: Buffer, partitionCount: number): number {
  // The hash accepts any value, and would silently give a string or a whole record a wrong partition.
  if (!ArrayBuffer.isView(key))
    throw new InvalidArgument(
      `partitionOfKey needs the bytes of a key, such as Buffer.from(text), not ${describeValue(key)}`,
    )
  return (murmur2(key) & 0x7fffffff) % partitionCount
}

/** Records without a key avoid a full partition for this long, and then try it again. */
const avoidFullMs = 5_000

/**
 * Keeps records without a key on one partition until it has received `switchBytes`, so that batches fill (KIP-480,
 * KIP-794). Round-robin over ten partitions would produce ten batches, each a tenth of the size.
 *
 * Full partitions are avoided: a full partition of a declared queue rejects records, possibly for days.
 */
export class StickyPartition {
  readonly #switchBytes: number
  readonly #random: { float(): number }
  /** The time at which each partition was last reported full, in monotonic milliseconds. */
  readonly #fullAt = new Map<number, number>()
  #current = -1
  #bytes = 0

  constructor(switchBytes: number, random: { float(): number }) {
    this.#switchBytes = switchBytes
    this.#random = random
  }

  /** -1 before the first record. */
  get current(): number {
    return this.#current
  }

  /**
   * Returns the partition for a record of `bytes`. Avoids partitions that are full or have no leader if there are others.
   * @param hasSpace the open batch of the current partition has space for the record; it is filled first,
   * because the cost for a broker is per batch
   * @param now monotonic milliseconds
   */
  next(partitions: readonly PartitionMetadata[], bytes: number, hasSpace: boolean, now: number): number {
    const current = partitions[this.#current]
    const isDone = this.#bytes >= this.#switchBytes && !hasSpace
    if (current === undefined || current.leader < 0 || isDone)
      this.#choose(this.#withRoom(partitions, now - avoidFullMs) ?? partitions)
    this.#bytes += bytes
    return this.#current
  }

  markFull(index: number, now: number): void {
    this.#fullAt.set(index, now)
    if (this.#current === index) this.#current = -1
  }

  /**
   * Returns a different partition for records that a full partition has rejected; null if every partition has been
   * reported full since the records were sent.
   * @param sentAt monotonic milliseconds, like `now`
   */
  nextWithRoom(partitions: readonly PartitionMetadata[], sentAt: number, now: number): number | null {
    const candidates =
      this.#withRoom(partitions, Math.min(sentAt, now - avoidFullMs)) ?? this.#withRoom(partitions, sentAt)
    if (candidates === null) return null
    if (!candidates.some(({ index, leader }) => index === this.#current && leader >= 0))
      this.#choose(candidates)
    return this.#current
  }

  /** Returns the partitions that no broker has reported full since the time `since`; null if there are none. */
  #withRoom(partitions: readonly PartitionMetadata[], since: number): readonly PartitionMetadata[] | null {
    const found = partitions.filter(({ index }) => (this.#fullAt.get(index) ?? -Infinity) < since)
    return found.length > 0 ? found : null
  }

  #choose(partitions: readonly PartitionMetadata[]): void {
    const led = partitions.filter((partition) => partition.leader >= 0)
    const others = (led.length > 0 ? led : partitions).filter(
      (partition) => partition.index !== this.#current,
    )
    const chosen = others[Math.floor(this.#random.float() * others.length)]
    this.#current = chosen?.index ?? Math.max(this.#current, 0)
    this.#bytes = 0
  }
}
