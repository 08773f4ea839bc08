/** Finds and reads the snapshots of an application in the topic that holds them. */

import { crc32c } from '../../src/base/crc32c.ts'
import {
  chunkBytesMax,
  decodeDescription,
  type SnapshotDescription,
  snapshotsTopicOf,
} from '../../src/protocol/snapshot-format.ts'
import type { RecordView } from '../../src/records/record.ts'
import { readRecords } from '../../src/records/records.ts'
import { ClientClosed, KafkaError, NoOffset } from '../base/errors.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { ConsumerRecord } from '../base/record.ts'
import type { Cluster } from '../connection/cluster.ts'
import { Consumer } from '../consumer/consumer.ts'
import {
  committedBatches,
  fetchPartition,
  nothingFetched,
  type PartitionBatches,
} from '../partitions/fetch-partition.ts'
import { listOffsets } from '../partitions/list-offsets.ts'
import { createProducer } from '../producer/producer.ts'
import type { SnapshottedTopic } from './snapshotted-topic.ts'

/** A partition of a topic that keeps snapshots. */
type Source = TopicPartition & Pick<SnapshottedTopic, 'snapshotsTopicId'>

export interface StoredSnapshot extends SnapshotDescription, Source {
  readonly uploadId: string
  /** The offset of the description. Without one, an offset above all chunks. */
  readonly at: number
  /** Whether the log had all records from `offset` on when the search began. */
  readonly hasTail: boolean
}

/** Memory for the chunks that were fetched and not read yet. */
const prefetchBytesMax = 8 * 1024 * 1024

/** The limit with which brokers check chunks. */
const chunkLimits = { maxExpandedBytes: 16 * 1024 * 1024 }

/** A description is far smaller. */
const descriptionLimits = { maxExpandedBytes: 1024 * 1024 }

/** How often a snapshot may be replaced or moved while it is read. */
const readAttemptsMax = 5

/** The indexed snapshots of these partitions, each partition's oldest first. @throws KafkaError */
export async function findSnapshots(
  cluster: Cluster,
  { name, topicId, snapshotsTopicId }: SnapshottedTopic,
  partitions: readonly number[],
): Promise<StoredSnapshot[]> {
  const found: StoredSnapshot[] = []
  for (const partition of partitions) {
    const source = { topic: name, partition, snapshotsTopicId }
    const what = `the snapshots of ${partitionName(source)}`
    const isFinal = ({ code }: KafkaError): boolean => code !== 'SNAPSHOT_NOT_FOUND'
    found.push(...(await cluster.retry(what, () => search(cluster, source), { isFinal })))
  }
  // A broker that lags may still serve a deleted topic of this name.
  return found.filter((snapshot) => (snapshot.topicId ?? topicId) === topicId)
}

/** @throws KafkaError SNAPSHOT_NOT_FOUND when snapshots are trimmed or moved under the search */
async function search(cluster: Cluster, source: Source): Promise<StoredSnapshot[]> {
  const storage = { topic: snapshotsTopicOf(source.topic), partition: source.partition }
  // The log start offset is read first: it may pass the newest snapshot of the search as soon as another is saved.
  const tailStart = await logStartOf(cluster, { topic: source.topic, partition: source.partition })
  const found: StoredSnapshot[] = []
  // The search ends with the first snapshot that was saved after it began, because more may follow without end.
  let end = Infinity
  for (let timestamp = 0; (found.at(-1)?.at ?? 0) < end;) {
    const [place] = await listOffsets(cluster, [{ ...storage, at: { timestamp } }])
    if (place === undefined || place.timestamp < 0) break
    const at = place.offset
    const fetched = await fetchBatch(cluster, { ...storage, topicId: source.snapshotsTopicId }, at)
    if (fetched === null || fetched.logStartOffset > (found.at(-1)?.at ?? at)) {
      const what = `the snapshots of ${partitionName(source)} were replaced while they were listed`
      throw new KafkaError('SNAPSHOT_NOT_FOUND', what, { retriable: true })
    }
    const record = committedBatches(storage, fetched)
      .flatMap((position) => readRecords(fetched.bytes, position, descriptionLimits))
      .find(({ offset }) => offset === at)
    const description = decodeDescription(record?.value ?? null)
    // The first chunks of an older snapshot may be trimmed, while its description is not.
    if (description !== null && description.firstChunk >= fetched.logStartOffset) {
      const hasTail = description.offset >= tailStart
      found.push({ ...description, ...source, uploadId: String(record?.key), at, hasTail })
    }
    end = Math.min(end, fetched.highWatermark)
    timestamp = place.timestamp + 1
  }
  return found
}

export async function logStartOf(cluster: Cluster, partition: TopicPartition): Promise<number> {
  const [start] = await listOffsets(cluster, [{ ...partition, at: 'beginning' }])
  return start?.offset ?? 0
}

/**
 * Fetches the batch at a committed offset, or the next one after a gap, and further ones up to `bytesMax`. Resolves with
 * null if it was trimmed.
 */
export function fetchBatch(
  cluster: Cluster,
  { topic, partition, topicId }: TopicPartition & { readonly topicId: string },
  offset: number,
  bytesMax = 1,
): Promise<PartitionBatches | null> {
  const fetch = { topic, topicId, partition, offset, bytesMax, isolation: 'read_uncommitted' } as const
  const what = `offset ${offset} of ${partitionName(fetch)}`
  return cluster.retryUntilTopicExists(what, async () => {
    if ((await cluster.metadata.topic(topic)).topicId !== topicId)
      throw new NoOffset(`topic ${topic} was deleted and created again`, 'restore the state again')
    const fetched = await fetchPartition(cluster, fetch)
    if (fetched.outcome === 'outOfRange') return null
    if (fetched.outcome !== 'batches') throw nothingFetched(what, fetched)
    return fetched
  })
}

/** @throws KafkaError CORRUPT_MESSAGE after the last chunk, SNAPSHOT_NOT_FOUND when it is trimmed meanwhile */
export async function* readContent(
  cluster: Cluster,
  snapshot: StoredSnapshot,
): AsyncGenerator<Buffer, void, void> {
  const { offset, at, uploadId } = snapshot
  const what = `the snapshot of ${partitionName(snapshot)} at offset ${offset}`
  let [sizeBytes, checksum] = [0, 0]
  try {
    for await (const { key, value, ...record } of recordsOf(cluster, snapshot)) {
      if (record.offset >= at || snapshot.sizeBytes === 0) break
      // Another upload may have been under way at the same time.
      if (value === null || String(key) !== uploadId) continue
      sizeBytes += value.length
      checksum = crc32c(value, checksum)
      yield value
      // The broker has verified the chunks up to here. Any that arrived later are not part of the snapshot.
      if (sizeBytes >= snapshot.sizeBytes) break
    }
  } catch (error) {
    if (!(error instanceof NoOffset)) throw error
    const replaced = `${what} was replaced, moved or deleted while it was read`
    throw new KafkaError('SNAPSHOT_NOT_FOUND', replaced, {
      retriable: true,
      advice: 'restore the newest one',
    })
  }
  if (sizeBytes !== snapshot.sizeBytes || checksum !== snapshot.checksum) {
    throw new KafkaError('CORRUPT_MESSAGE', `${what} is damaged: its size or checksum is wrong`)
  }
}

/** Repeats work that lists snapshots and then reads one, because a save of any name may replace or move it in between. */
export async function retryIfMoved<T>(work: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work()
    } catch (error) {
      const isMoved = error instanceof KafkaError && error.code === 'SNAPSHOT_NOT_FOUND'
      if (!isMoved || attempt === readAttemptsMax) throw error
    }
  }
}

/** A small snapshot is fetched on the shared connection, because a consumer would open one of its own. */
async function* recordsOf(
  cluster: Cluster,
  snapshot: StoredSnapshot,
): AsyncGenerator<RecordView, void, void> {
  const { topic, partition, snapshotsTopicId: topicId, firstChunk, at, sizeBytes } = snapshot
  if (sizeBytes > chunkBytesMax) return yield* recordsFrom(cluster, snapshot, firstChunk, prefetchBytesMax)
  const storage = { topic: snapshotsTopicOf(topic), partition, topicId }
  for (let next = firstChunk; next < at;) {
    const fetched = await fetchBatch(cluster, storage, next, sizeBytes + 4096)
    if (fetched === null) throw new NoOffset(`offset ${next} of ${partitionName(storage)} was trimmed`)
    for (const position of committedBatches(storage, fetched))
      yield* readRecords(fetched.bytes, position, chunkLimits).filter(({ offset }) => offset >= firstChunk)
    next = fetched.nextOffset
  }
}

async function* recordsFrom(
  cluster: Cluster,
  { topic, partition, snapshotsTopicId }: Source,
  from: number,
  bytesMax: number,
): AsyncGenerator<ConsumerRecord, void, void> {
  const storage = { topic: snapshotsTopicOf(topic), partition }
  const consumer = new Consumer(
    cluster,
    createProducer,
    {
      assignments: [{ ...storage, from }],
      offsetReset: 'none',
      prefetchBytesMax: bytesMax,
      partitionBytesMax: Math.min(bytesMax, 1024 * 1024),
    },
    () => ({ topicId: snapshotsTopicId, needsEveryRecord: false }),
  )
  try {
    yield* consumer
    // The loop of a consumer ends by itself only when it is closed.
    throw new ClientClosed('client')
  } finally {
    await consumer.close()
  }
}
