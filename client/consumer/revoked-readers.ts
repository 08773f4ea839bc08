/**
 * An eager rebalance, or the loss of the membership, revokes partitions that the next assignment usually returns. They
 * then start at the committed offset again, but keep what the application has asked for.
 */
import type { Metadata } from '../connection/metadata.ts'
import type { ConsumerSettings } from './consumer-settings.ts'
import { isOfDeletedTopic, type PartitionReader } from './partition-reader.ts'
import { startInOtherLog } from './position-resets.ts'

export class RevokedReaders {
  readonly #metadata: Metadata
  readonly #settings: ConsumerSettings
  /** The partitions that may still return, by name. */
  readonly #undecided = new Map<string, PartitionReader>()
  /** The topic id that each partition had when it was last revoked. */
  readonly #everRevoked = new Map<string, string | null>()

  constructor(metadata: Metadata, settings: ConsumerSettings) {
    this.#metadata = metadata
    this.#settings = settings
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
      this.#everRevoked.set(reader.name, reader.topicId)
    }
  }

  /**
   * Passes the state on to the readers of a new assignment. The other partitions have moved to other members, and
   * are forgotten: `resume(consumer.assignment)` would miss a pause that returned much later.
   */
  carryOver(assignment: readonly PartitionReader[], kept: ReadonlyMap<string, unknown>): void {
    for (const reader of assignment) {
      if (!kept.has(reader.name)) this.#checkTopicId(reader)
      const former = this.#undecided.get(reader.name)
      if (former !== undefined) this.#inherit(reader, former)
    }
    for (const former of this.#undecided.values()) {
      // With the consumer protocol, a member that joins again usually receives an empty assignment first.
      if (assignment.length > 0 || !former.isLost) this.#undecided.delete(former.name)
    }
  }

  /** With the consumer protocol, a topic that was created again is revoked and assigned as a different one. */
  #checkTopicId(reader: PartitionReader): void {
    const before = this.#everRevoked.get(reader.name) ?? null
    const present = this.#metadata.cachedTopic(reader.topic)?.topicId
    if (before === null || present === undefined || present === before) return
    const former = this.#metadata.isOfFormerCluster(before) ? this.#undecided.get(reader.name) : undefined
    const start = startInOtherLog(this.#settings, former)
    // The fetcher then finds a position in a deleted topic, and fails.
    if (start === null) reader.topicId = before
    else reader.uncommittedStart = start
  }

  #inherit(reader: PartitionReader, former: PartitionReader): void {
    reader.isPaused = former.isPaused
    if (isOfDeletedTopic(former, this.#metadata)) return
    if (former.soughtTo !== null) reader.seekForApplication(former.soughtTo)
    // After a switch to a standby, the member rejoins before it can commit where it continues there.
    else if (!former.hasPosition) reader.uncommittedStart ??= former.uncommittedStart
    reader.stopAt = former.stopAt
    reader.heldSince = former.heldSince
  }
}
