import * as batch from '../../src/records/batch.ts'
import { batchPositions } from '../../src/records/scan.ts'
import type { PartitionOffset } from '../base/offsets.ts'
import type { ConsumerSettings } from '../consumer/consumer-settings.ts'
import { type FetchedRecords, PartitionReader } from '../consumer/partition-reader.ts'
import { checkNotCompacted } from '../consumer/restored-state.ts'
import type { TablePartition } from './table-partition.ts'
import type { TableTopic } from './table-topic.ts'

/** The records that continue one partition's state. They come from fetches, and from the responses to its updates. */
export class Feed extends PartitionReader {
  readonly state: TablePartition
  readonly completeFrom: number
  readonly createdAt: number
  /** The offset at which the state has caught up. */
  readonly liveAt: number
  /** The first fetched offset at which records turned out to be missing. */
  gapAt: number | null = null
  /** The ids of keys with a bad record that has not been reported yet. */
  readonly unreportedKeys = new Set<string | null>()

  /**
   * @param end the end of the log when the state was restored
   * @param completeFrom the offset from which the state needs every record
   */
  constructor(
    topic: TableTopic,
    { expandedBytesMax }: ConsumerSettings,
    state: TablePartition,
    end: PartitionOffset,
    completeFrom: number,
    createdAt: number,
  ) {
    super({ topic: topic.name, partition: state.partition }, state.offset, {
      isReadCommitted: true,
      expandedBytesMax,
    })
    this.state = state
    this.completeFrom = completeFrom
    this.createdAt = createdAt
    this.topicId = topic.topicId
    this.liveAt = end.offset
    this.startAt(state.offset, end.leaderEpoch)
  }

  /**
   * Adds the batches from the response to an update, which all have one leader epoch. It returns false for a different
   * epoch than the feed's, because the fetcher must first check that the log was not truncated.
   */
  addCommitted(bytes: Buffer): boolean {
    if (batch.leaderEpoch(bytes, 0) !== this.lastEpoch || batch.baseOffset(bytes, 0) > this.position)
      return false
    this.addFetched({
      bytes,
      highWatermark: this.highWatermark,
      lastStableOffset: this.readableEnd,
      aborted: [],
    })
    return true
  }

  override addFetched(response: FetchedRecords): void {
    const fetched = { ...response, bytes: this.#withoutKnown(response.bytes) }
    const from = Math.max(this.position, this.completeFrom)
    const batches = [...batchPositions(fetched.bytes)].filter(
      (at) => batch.nextOffset(fetched.bytes, at) > from,
    )
    super.addFetched(fetched)
    try {
      checkNotCompacted(this.name, from, fetched.bytes, batches)
    } catch {
      this.gapAt ??= from
    }
  }

  /** Drops the batches below the position: a Fetch and an update that are in flight together return the same ones. */
  #withoutKnown(bytes: Buffer): Buffer {
    for (const at of batchPositions(bytes))
      if (batch.nextOffset(bytes, at) > this.position) return bytes.subarray(at)
    return bytes.subarray(0, 0)
  }
}
