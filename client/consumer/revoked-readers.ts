/**
 * An eager rebalance, or the loss of the membership, revokes partitions that the next assignment usually returns. They
 * then start at the committed offset again, but keep what the application has asked for.
 */
import type { Metadata } from '../connection/metadata.ts'
import type { ConsumerSettings } from './consumer-settings.ts'
import { isOfDeletedTopic, type PartitionReader } from './partition-reader.ts'

export class RevokedReaders {
  readonly #metadata: Metadata
  readonly #from: ConsumerSettings['from']
  /** The partitions that may still return, by name. */
  readonly #undecided = new Map<string, PartitionReader>()
  readonly #everRevoked = new Set<string>()

  constructor(metadata: Metadata, { from }: ConsumerSettings) {
    this.#metadata = metadata
    this.#from = from
  }

  get undecided(): Iterable<PartitionReader> {
    return this.#undecided.values()
  }

  find(name: string): PartitionReader | undefined {
    return this.#undecided.get(name)
  }

  wasRevoked(name: string): boolean {
    return this.#everRevoked.has(name)
  }

  add(readers: readonly PartitionReader[]): void {
    for (const reader of readers) {
      reader.dropFetched()
      this.#undecided.set(reader.name, reader)
      this.#everRevoked.add(reader.name)
    }
  }

  /**
   * Passes the state on to the readers of a new assignment. The other partitions have moved to other members, and
   * are forgotten: `resume(consumer.assignment)` would miss a pause that returned much later.
   */
  carryOver(assignment: readonly PartitionReader[]): void {
    for (const reader of assignment) {
      const former = this.#undecided.get(reader.name)
      if (former !== undefined) this.#inherit(reader, former)
    }
    for (const former of this.#undecided.values()) {
      // With the consumer protocol, a member that joins again usually receives an empty assignment first.
      if (assignment.length > 0 || !former.isLost) this.#undecided.delete(former.name)
    }
  }

  #inherit(reader: PartitionReader, former: PartitionReader): void {
    reader.isPaused = former.isPaused
    if (isOfDeletedTopic(former, this.#metadata)) return
    if (former.soughtTo !== null) reader.seekForApplication(former.soughtTo)
    // Looking up the end again would skip the records that have arrived since.
    else if (this.#from !== 'beginning') reader.uncommittedStart = former.startedAt ?? former.uncommittedStart
    reader.stopAt = former.stopAt
  }
}
