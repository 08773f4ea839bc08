/**
 * Finds the partitions whose leader is read-only and does not know how far the log is committed. `topic trim` and
 * `topic empty` must not wait for the end offset of such a partition: the leader may recover only after they have freed
 * disk space.
 */
import { KafkaError, type TopicPartition } from '../../../client/client.ts'
import type { Cluster } from '../../../client/internal.ts'
import { errorName } from '../../base/error-codes.ts'
import { Fetch } from '../../protocol/apis/fetch.ts'
import { ListOffsets } from '../../protocol/apis/list-offsets.ts'

/**
 * The high watermark and the last stable offset as far as a read-only leader knows them. The true values may be higher.
 */
export interface KnownEnds {
  readonly highWatermark: number
  readonly lastStableOffset: number
}

const latest = -1

/** Returns the `KnownEnds` of each partition whose leader does not know its end. All partitions belong to one topic. */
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
 * Returns null if the leader knows the end offset. Also returns null on other errors, which the normal lookup reports.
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
    const fetched = await cluster.request(leader, Fetch, {
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes: 1,
      topics: [{ topic, topicId, partitions: [{ partition, fetchOffset: logStart, partitionMaxBytes: 1 }] }],
      forgottenTopicsData: [],
    })
    const row = fetched.responses[0]?.partitions[0]
    return row?.errorCode === 0 ? row : null
  } catch (error) {
    if (error instanceof KafkaError) return null
    throw error
  }
}
