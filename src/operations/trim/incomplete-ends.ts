/**
 * Finds the partitions whose leader cannot report an end offset. That happens when the leader cannot write, for example
 * because its disk is full, and so cannot learn how far the log is committed. A trim must not wait for such a
 * leader, which may need this very trim to free disk space.
 */
import { KafkaError, type TopicPartition } from '../../../client/client.ts'
import {
  type Cluster,
  fetchPartition,
  listOffsetsAtLeader,
  sendToLeaders,
  specialTimestamps,
  withRoutes,
} from '../../../client/internal.ts'
import { nullIfRefused } from '../errors.ts'

/**
 * The high watermark and the last stable offset as far as a read-only leader knows them. The true values may be higher.
 */
export interface KnownEnds {
  readonly highWatermark: number
  readonly lastStableOffset: number
}

/**
 * Returns the offsets that these leaders do know, by partition index. It ignores all other errors, which the caller's
 * own offset lookup will report.
 * @param starts the log start offsets of partitions of one topic
 */
export async function findIncompleteEnds(
  cluster: Cluster,
  starts: readonly (TopicPartition & { readonly offset: number })[],
): Promise<Map<number, KnownEnds>> {
  const asked = starts.map((start) => ({ ...start, timestamp: specialTimestamps.end }))
  const queries = (await nullIfRefused(withRoutes(cluster, asked))) ?? []
  const ends = await sendToLeaders(cluster.scope, queries, (leader, some) =>
    listOffsetsAtLeader(cluster, leader, some),
  )
  const found = new Map<number, KnownEnds>()
  for (const [at, { route, offset }] of queries.entries()) {
    const end = ends[at]
    if (!(end instanceof KafkaError) || end.code !== 'OFFSET_NOT_AVAILABLE') continue
    const fetched = await nullIfRefused(
      fetchPartition(cluster, { ...route, offset, bytesMax: 1, isolation: 'read_uncommitted' }),
    )
    if (fetched !== null && 'highWatermark' in fetched) found.set(route.partition, fetched)
  }
  return found
}
