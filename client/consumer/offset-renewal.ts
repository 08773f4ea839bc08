/**
 * Commits the offsets of idle partitions again, so that they do not expire. A coordinator deletes an offset
 * `offsets.retention.minutes` after its last commit, unless a member subscribes to its topic (KIP-211).
 *
 * A renewal repeats the offset and metadata that the coordinator has stored, and the consumer does not count it as one
 * of its own commits. A partition is skipped if the application or an operator has committed a different offset
 * meanwhile, or has deleted the offset or its group.
 */
import { asKafkaError } from '../base/errors.ts'
import type { OffsetToCommit } from '../base/offsets.ts'
import { partitionName } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { commitOffsets, committedOffsets, type GroupMembership, topicIdsOf } from './group-offsets.ts'
import type { PartitionReader } from './partition-reader.ts'

/**
 * Makes one attempt, and never rejects.
 * @param isQuiet whether the consumer still owns the partition, and has not committed it meanwhile
 * @param defer receives the partitions to renew, in place of a plain commit
 */
export async function renewOffsets(
  cluster: Cluster,
  membership: Readonly<GroupMembership>,
  readers: readonly PartitionReader[],
  isQuiet: (reader: PartitionReader) => boolean,
  defer?: (readers: PartitionReader[]) => void,
): Promise<void> {
  try {
    const rows = await committedOffsets(cluster, membership.groupId, readers)
    const stored = new Map(rows.map((row) => [partitionName(row), row]))
    const unchanged = () =>
      readers.filter((one) => isQuiet(one) && stored.get(one.name)?.offset === one.committed)
    const offsets = (): OffsetToCommit[] => unchanged().flatMap(({ name }) => stored.get(name) ?? [])
    if (defer !== undefined) defer(unchanged())
    else if (unchanged().length > 0)
      await commitOffsets(cluster, membership, offsets(), topicIdsOf(readers), offsets)
  } catch (cause) {
    const error = asKafkaError(cause)
    cluster.dropStaleMetadata(error)
    cluster.settings.logger.debug(
      { code: error.code },
      `consumer: could not renew its offsets: ${error.message}`,
    )
  }
}
