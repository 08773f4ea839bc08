/**
 * Saves, lists and restores snapshots of an application's state. A topic with `cleanup.policy=snapshot` keeps the
 * newest snapshots, and every record that follows the oldest of these. Snapshots are stored as records of an
 * internal topic, in the format of src/protocol/snapshot-format.ts.
 */

import { crc32c } from '../../src/base/crc32c.ts'
import {
  encodeDescription,
  type SnapshotDescription,
  snapshotsTopicOf,
} from '../../src/protocol/snapshot-format.ts'
import type { CallOptions } from '../base/abort.ts'
import { describeValue } from '../base/describe-value.ts'
import { BrokerRefused, InvalidArgument, type KafkaError, SnapshotRefused } from '../base/errors.ts'
import { checkList, checkOptions, checkWholeNumber } from '../base/options.ts'
import { checkPartition, partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { Consumer } from '../consumer/consumer.ts'
import type { ConsumerOptions } from '../consumer/consumer-settings.ts'
import { listOffsets } from '../consumer/list-offsets.ts'
import { createProducer, Producer } from '../producer/producer.ts'
import { readChunks, type SnapshotContent } from './content-chunks.ts'
import { PartitionState } from './partition-state.ts'
import { findSnapshottedTopic } from './snapshotted-topic.ts'
import { findSnapshots, readContent, type StoredSnapshot } from './stored-snapshots.ts'

export interface Snapshot extends TopicPartition {
  /** The state contains the effect of all records below this offset. */
  readonly offset: number
  readonly sizeBytes: number
  /** Milliseconds since 1970. */
  readonly savedAtMs: number
}

export interface NewSnapshot extends TopicPartition {
  /** The offset of the first record that the state does not contain. */
  readonly offset: number
  /**
   * The state. A stream is read as fast as the brokers store it. Buffers are copied, so they may be reused as soon as
   * `save` has been called, or an iterable is asked for its next piece. A Node stream reads ahead, so pass a generator
   * that reuses its buffer directly, and not through `Readable.from`.
   */
  readonly content: SnapshotContent
  /**
   * The id of the topic from whose records the state was built; the save fails if the topic has been created again
   * since. Defaults to the topic that this client's `snapshots.consumer` is reading, else to the present one. Take it
   * from `admin.describeTopics` before you load the state.
   */
  readonly topicId?: string
}

export interface RestoredSnapshot extends Snapshot {
  /** Can be read once. Throws at its end if the content is damaged, so use the state only after that. */
  readonly content: AsyncIterable<Buffer>
}

export type SnapshotConsumerOptions = Omit<ConsumerOptions, 'groupId' | 'from' | 'offsetReset'> & {
  /**
   * Called with the newest snapshot of each partition before the consumer reads on from there. It replaces the
   * state of that partition. It is called again if a newer snapshot deletes records that the consumer has not read, but
   * never while the application processes a record of that partition.
   */
  readonly restore: (snapshot: RestoredSnapshot) => void | Promise<void>
  /**
   * Accept that compaction, while the topic had that cleanup.policy, or `lograft log repair` has removed records after
   * a snapshot. By default the loop throws NoOffset there.
   */
  readonly allowCompacted?: boolean
}

/** Memory for the chunks that are not acknowledged yet. */
const bufferBytesMax = 8 * 1024 * 1024

export class Snapshots {
  readonly #cluster: Cluster
  /** By partition name: the newest consumer of each partition, and the id of the topic that it reads. */
  readonly #consumers = new Map<string, { readonly consumer: Consumer; readonly topicId: string }>()

  /** Use `client.snapshots`. */
  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /**
   * Resolves when the snapshot is stored, and waits for elections as `send` does. The brokers then remove the records
   * and snapshots that it replaces.
   * @throws SnapshotRefused with the code OFFSET_OUT_OF_RANGE below the log start offset or above the last stable
   *   offset, DUPLICATE_RESOURCE when a snapshot at this or a later offset exists, INVALID_RECORD when the content did
   *   not arrive whole (an overlapping save has trimmed it, or less than 512 KiB arrived in an hour: save again),
   *   UNKNOWN_TOPIC_ID when the topic was deleted and created again
   */
  save(snapshot: NewSnapshot, options: CallOptions = {}): Promise<Snapshot> {
    checkOptions('save', snapshot, ['topic', 'partition', 'offset', 'content', 'topicId'])
    const { topic, partition, offset, content, topicId = this.#topicIdInUse(snapshot) } = snapshot
    checkWholeNumber('offset', offset)
    if (topicId !== undefined && typeof topicId !== 'string') {
      throw new InvalidArgument(`topicId must be a string, not ${describeValue(topicId)}`)
    }
    const chunks = readChunks(content)
    return this.#cluster.runInScope('save', options, async (cluster) => {
      const present = await findSnapshottedTopic(cluster, { topic, partition })
      const target = { topic, partition, offset, topicId: topicId ?? present.topicId }
      checkTopicId(target, present.topicId)
      try {
        // An aborted call must not wait for the source of the content.
        return toSnapshot({ ...target, ...(await cluster.scope.race(upload(cluster, target, chunks))) })
      } catch (error) {
        if (!(error instanceof BrokerRefused) || error.retriable) throw error
        throw new SnapshotRefused(nameOf(target), error)
      }
    })
  }

  #topicIdInUse(partition: TopicPartition): string | undefined {
    const used = this.#consumers.get(partitionName(partition))
    return used?.consumer.isReading === true ? used.topicId : undefined
  }

  /**
   * The snapshots of `partitions`, by default of all, each partition's oldest first. The log has all records after
   * each of them.
   */
  list(
    topic: string,
    options: CallOptions & { readonly partitions?: readonly number[]; readonly timeoutMs?: number } = {},
  ): Promise<Snapshot[]> {
    return this.#cluster.runInScope('list', options, async (cluster) => {
      checkList('list: partitions', options.partitions ?? [])
      for (const partition of options.partitions ?? []) checkPartition(partition)
      const last = Math.max(0, ...(options.partitions ?? []))
      const present = await findSnapshottedTopic(cluster, { topic, partition: last })
      const partitions = options.partitions ?? [...Array(present.partitions).keys()]
      const found = await findSnapshots(cluster, present, partitions)
      return found.filter(({ hasTail }) => hasTail).map(toSnapshot)
    })
  }

  /**
   * Returns the newest snapshot of a partition, or the one at `offset`; null when there is none. The newest is
   * returned even if records after it were deleted, because nothing else has its state.
   * @throws KafkaError
   */
  async restore(from: TopicPartition & { readonly offset?: number }): Promise<RestoredSnapshot | null> {
    checkOptions('restore', from, ['topic', 'partition', 'offset'])
    checkWholeNumber('offset', from.offset ?? 0)
    const topic = await findSnapshottedTopic(this.#cluster, from)
    const found = await findSnapshots(this.#cluster, topic, [from.partition])
    const snapshot = found
      .filter(({ hasTail }, i) => hasTail || i === found.length - 1)
      .findLast(({ offset }) => offset === (from.offset ?? offset))
    if (snapshot === undefined) return null
    return { ...toSnapshot(snapshot), content: readContent(this.#cluster, snapshot) }
  }

  /**
   * Restores the newest snapshot of each partition, and returns a consumer without a group that continues from there,
   * by default with 'read_committed'. It reads the partitions that exist now. The option `restore` must replace the
   * partition's state, because it is called again whenever the consumer falls behind the oldest snapshot. A partition
   * that has never had a snapshot or an upload starts at its log start offset, with a warning if that is not 0.
   * @throws NoOffset when records are gone that no snapshot contains. So does the loop, also when the topic is
   *   created again
   */
  async consumer({
    restore,
    allowCompacted = false,
    topics = [],
    assignments = [],
    ...options
  }: SnapshotConsumerOptions): Promise<Consumer> {
    const fixed = ['groupId', 'from', 'offsetReset'].find((name) => Reflect.get(options, name) !== undefined)
    if (fixed !== undefined) {
      throw new InvalidArgument(
        `a snapshot consumer has no option '${fixed}': it always continues from the snapshot`,
      )
    }
    if (typeof allowCompacted !== 'boolean') {
      throw new InvalidArgument(`allowCompacted must be true or false, not ${describeValue(allowCompacted)}`)
    }
    const starts: (TopicPartition & { from: number })[] = []
    const states = new Map<string, PartitionState>()
    const apply = (snapshot: StoredSnapshot, content: AsyncIterable<Buffer>) =>
      restore({ ...toSnapshot(snapshot), content })
    for (const { topicId, ...partition } of await this.#partitionsOf(assignments, topics)) {
      const state = new PartitionState(partition, topicId, apply, allowCompacted)
      starts.push({ ...partition, from: await state.restoreNewest(this.#cluster) })
      states.set(partitionName(partition), state)
    }
    // Default to read_committed, because aborted records are not part of the state.
    const isolation = options.isolation ?? 'read_committed'
    const settings = { ...options, isolation, assignments: starts, offsetReset: 'none' } as const
    const consumer = new Consumer(this.#cluster, createProducer, settings, states)
    for (const [name, used] of this.#consumers) if (!used.consumer.isReading) this.#consumers.delete(name)
    for (const [name, { topicId }] of states) this.#consumers.set(name, { consumer, topicId })
    return consumer
  }

  async #partitionsOf(assignments: readonly TopicPartition[], topics: readonly string[]) {
    const found: (TopicPartition & { topicId: string })[] = []
    for (const { topic, partition } of assignments) {
      const { topicId } = await findSnapshottedTopic(this.#cluster, { topic, partition })
      found.push({ topic, partition, topicId })
    }
    for (const topic of topics) {
      const { topicId, partitions } = await findSnapshottedTopic(this.#cluster, { topic, partition: 0 })
      for (let partition = 0; partition < partitions; partition++) found.push({ topic, partition, topicId })
    }
    return found
  }
}

type Target = TopicPartition & { readonly offset: number; readonly topicId: string }

function nameOf(target: Target): string {
  return `snapshot of ${partitionName(target)} at offset ${target.offset}`
}

/** @throws SnapshotRefused */
function checkTopicId(target: Target, presentId: string): void {
  if (target.topicId === presentId) return
  const why = `topic ${target.topic} was deleted and created again since the state was read`
  throw new SnapshotRefused(nameOf(target), new BrokerRefused('UNKNOWN_TOPIC_ID', nameOf(target), why))
}

/**
 * @param predecessor the upload fails if this snapshot is discarded or moved first. The description claims the records
 *   from there on, and brokers refuse one whose first record is trimmed
 */
export async function upload(
  cluster: Cluster,
  target: Target,
  chunks: AsyncIterable<Buffer>,
  predecessor?: StoredSnapshot,
): Promise<SnapshotDescription> {
  const { topic, partition, offset, topicId } = target
  const to = { topic: snapshotsTopicOf(topic), partition }
  const firstChunk = predecessor?.at ?? (await listOffsets(cluster, [{ ...to, at: 'end' }]))[0]?.offset ?? 0
  const { random, clock } = cluster.settings.transport
  const key = `${random.float().toString(36).slice(2)}${random.float().toString(36).slice(2)}`
  const { callTimeoutMs } = cluster.settings
  const producer = new Producer(cluster, {
    bufferBytesMax,
    createTopics: false,
    // Bounds each chunk, because a large state may take longer.
    deliveryTimeoutMs: callTimeoutMs,
    waitTimeoutMs: callTimeoutMs,
  })
  let [sizeBytes, checksum] = [0, 0]
  let failure: KafkaError | null = null
  const throwFailure = (): void => {
    if (failure !== null) throw failure
  }
  try {
    for await (const value of chunks) {
      await producer.enqueue({ ...to, key, value, timestamp: -1 }, (error) => {
        failure ??= error
      })
      throwFailure()
      sizeBytes += value.length
      checksum = crc32c(value, checksum)
    }
    await producer.flush()
    throwFailure()
    // Brokers of older releases ignore the id in the description.
    checkTopicId(target, (await findSnapshottedTopic(cluster, target)).topicId)
    const description = { offset, sizeBytes, checksum, firstChunk, savedAtMs: clock.now(), topicId }
    await producer.send({ ...to, key, value: encodeDescription(description), timestamp: offset })
    return description
  } finally {
    await producer.close({ timeoutMs: 0 })
  }
}

function toSnapshot({ topic, partition, offset, sizeBytes, savedAtMs }: Snapshot): Snapshot {
  return { topic, partition, offset, sizeBytes, savedAtMs }
}
