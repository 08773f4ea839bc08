/**
 * How far the application is in one assigned partition.
 *
 *      committed        resolved          reader.delivered
 *    -----+----------------+---- unresolved ----+------------>  offsets, all exclusive
 */
import type { OffsetToCommit } from '../base/offsets.ts'
import type { PartitionReader } from '../consumer/partition-reader.ts'
import { Fetched } from './batch.ts'

export class Progress {
  readonly reader: PartitionReader
  /** The id of the topic from which the last batch came; null after a change of the position. */
  topicId: string | null = null
  /**
   * The offset after the last processed message. It is -1 until the application resolves one, or a new position needs a
   * commit.
   */
  #resolved = -1
  /** The last batch, while a part of it may be delivered again. */
  #batch: Fetched | null = null
  /** The offset after the last batch that was taken from the reader. */
  #takenUntil = -1
  /** The value of `reader.seeks` to which the fields above belong. They are outdated when it differs. */
  #seeks = -1
  #isSeekUncommitted = false
  /** Identifies the application's last seek, until a commit that began after it has succeeded. */
  #replay: symbol | null = null

  constructor(reader: PartitionReader) {
    this.reader = reader
  }

  /** The position has changed since the last batch was taken, or another member may own the partition. */
  get isStale(): boolean {
    return this.#seeks !== this.reader.seeks || this.reader.isLost
  }

  get hasUnresolved(): boolean {
    return this.#batch !== null && !this.isStale
  }

  /** Where the application continues. */
  get #next(): number {
    return this.#resolved >= 0 ? this.#resolved : (this.reader.startedAt ?? -1)
  }

  /** Where the application continues; -1 while the position is being looked up. */
  get position(): number {
    return this.#seeks === this.reader.seeks ? this.#next : (this.reader.startedAt ?? -1)
  }

  /** True while messages are delivered from a seek that the committed offset does not reflect yet. */
  get isReplaying(): boolean {
    return this.#replay !== null && this.#seeks === this.reader.seeks && this.reader.soughtTo === null
  }

  /** Returns a function to call when the commit has succeeded. */
  beginCommit(): () => void {
    const replay = this.#replay
    return () => {
      if (this.#replay === replay) this.endReplay()
    }
  }

  endReplay(): void {
    this.#replay = null
  }

  /**
   * Returns whether `take` has a batch. That may hold only markers and aborted records, whose offsets are committed too.
   * Call it only between batches.
   */
  hasBatch(): boolean {
    const { reader } = this
    this.#followSeek()
    if (!reader.wantsData || !reader.hasPosition) return false
    this.#followResolved()
    return this.#batch !== null || reader.hasData || reader.delivered > this.#next
  }

  /** Returns true once when a new position needs a commit. To be called between batches. */
  takeSeek(): boolean {
    this.#followSeek()
    const hasSeek = this.#isSeekUncommitted
    this.#isSeekUncommitted = false
    return hasSeek
  }

  #followSeek(): void {
    const { seeks, soughtTo, startedAt, committed } = this.reader
    if (seeks === this.#seeks) return
    this.#seeks = seeks
    this.#replay = soughtTo === null ? null : Symbol('seek')
    this.#batch = null
    this.topicId = null
    this.#takenUntil = startedAt ?? -1
    // After a reset, a committed offset beyond the position would make the next owner skip the messages in between.
    const needsCommit = soughtTo !== null || committed > this.#takenUntil
    this.#resolved = needsCommit ? this.#takenUntil : -1
    this.#isSeekUncommitted = this.#resolved >= 0
  }

  /** @throws KafkaError CORRUPT_MESSAGE */
  take(): Fetched {
    const { reader } = this
    // If the first records cannot be decoded, they count as unresolved and are fetched again.
    const batches = this.#batch === null ? reader.takeResponse() : []
    if (this.#batch === null) this.#takenUntil = reader.delivered
    const fetched = this.#batch?.from(this.#next) ?? new Fetched(batches, this.#next, this.#takenUntil)
    this.#batch = fetched

    this.topicId = reader.topicId
    reader.endSeek()
    return fetched
  }

  /** Marks all records below `next` as processed. */
  resolve(next: number): void {
    if (!this.isStale) this.#resolved = next
  }

  /**
   * Ends a batch. With `wantsMore`, a batch of which nothing was resolved is fetched again, because its handler may be
   * waiting for a larger one. So is a batch whose handler has changed its bytes.
   */
  finish(wantsMore: boolean): void {
    if (this.isStale) return
    if (wantsMore && this.#next === this.#batch?.start) this.#batch = null
    this.#followResolved()
    if (this.#batch?.protect() !== false) return
    this.#batch = null
    this.#followResolved()
  }

  /** Makes the next batch begin at the resolved offset, which a handler may have set to anything, even after its return. */
  #followResolved(): void {
    const next = this.#next
    if (this.#batch !== null && next >= this.#batch.start && next < this.#batch.end) return
    this.#batch = null
    if (next === this.#takenUntil) return
    this.reader.redeliver(next, -1)
    if (this.reader.delivered !== next) this.reader.startAt(next)
    this.#takenUntil = next
    this.#seeks = this.reader.seeks
  }

  /** Returns the resolved offset, or null if it needs no commit. */
  uncommitted(): OffsetToCommit | null {
    const { topic, partition, committed, delivered, deliveredEpoch, missingSince } = this.reader
    const offset = this.#resolved
    if (this.isStale || offset < 0 || offset === committed || missingSince !== null) return null
    return { topic, partition, offset, leaderEpoch: offset === delivered ? deliveredEpoch : -1 }
  }

  get uncommittedCount(): number {
    const { committed, startedAt } = this.reader
    return this.isStale || this.#resolved < 0
      ? 0
      : this.#resolved - (committed >= 0 ? committed : (startedAt ?? 0))
  }
}
