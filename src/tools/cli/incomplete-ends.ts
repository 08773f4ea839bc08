/**
 * Finds the partitions whose leader cannot report an end offset. That happens when the leader cannot write, for example
 * because its disk is full, and so cannot learn how far the log is committed. The commands `topic trim` and `topic
 * empty` must not wait for such a leader, because the leader may need these very commands to free disk space.
 */
import { KafkaError, type TopicPartition } from '../../../client/client.ts'
import { type Cluster, fetchPartition } from '../../../client/internal.ts'
import { errorName } from '../../base/error-codes.ts'
import { ListOffsets } from '../../protocol/apis/list-offsets.ts'

/**
 * The high watermark and the last stable offset as far as a read-only leader knows them. The true values may be higher.
 */
export interface KnownEnds {
  readonly highWatermark: number
  readonly lastStableOffset: number
}

const latest = -1

/**
 * Finds the partitions whose leader cannot report an end offset, and returns the offsets that the leader does know. All
 * `partitions` must belong to one topic, because both maps are keyed by partition index.
 */
export async function findIncompleteEnds(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  logStarts: ReadonlyMap<number, number>,
): Promise<Map<number, KnownEnds>> {
  const found = new Map<number, KnownEnds>()
  const ask = async (one: TopicPartition): Promise<void> => {
    const ends = await incompleteEndsOf(cluster, one, logStarts.get(one.partition) ?? 0)
    if (ends !== null) found.set(one.partition, ends)
  }
  await Promise.all(partitions.map(ask))
  return found
}

/**
 * Returns the offsets that the leader knows, if the leader answers ListOffsets with OFFSET_NOT_AVAILABLE. Returns null
 * if ListOffsets succeeds. Also returns null on any other error, which the caller's own offset lookup will report.
 */
async function incompleteEndsOf(
  cluster: Cluster,
  { topic, partition }: TopicPartition,
  logStart: number,
): Promise<KnownEnds | null> {
  try {
    const { leader } = await cluster.metadata.leader(topic, partition)
    const listed = await cluster.request(leader, ListOffsets, {
      replicaId: -1,
      topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp: latest }] }],
    })
    if (errorName(listed.topics[0]?.partitions[0]?.errorCode ?? 0) !== 'OFFSET_NOT_AVAILABLE') return null
    const { topicId } = await cluster.topic(topic)
    const fetch = {
      topic,
      topicId,
      partition,
      offset: logStart,
      bytesMax: 1,
      isolation: 'read_uncommitted',
    } as const
    const fetched = await fetchPartition(cluster, fetch)
    return 'highWatermark' in fetched ? fetched : null
  } catch (error) {
    if (error instanceof KafkaError) return null
    throw error
  }
}
