/** DeleteRecords: advances the log start offset by a replicated decision. @source KIP-107 */
import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { isClosedToClients } from '../../broker/partitions/internal-topics.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import { withTimeout } from '../../io/waiting.ts'
import { DeleteRecords } from '../../protocol/apis/delete-records.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { findPartition } from '../find-partition.ts'
import { handler } from '../handler.ts'
import { deleteRecordsAccess } from './access.ts'
import { untilCommitted } from './until-committed.ts'

export const deleteRecordsHandler = handler(
  DeleteRecords,
  deleteRecordsAccess,
  async (request, { broker }) => {
    const topics = await Promise.all(
      request.topics.map(async ({ name, partitions }) => ({
        name,
        partitions: await Promise.all(
          partitions.map(async ({ partitionIndex, offset }) => {
            const partition = findServing(broker, name, partitionIndex)
            const outcome =
              typeof partition === 'string'
                ? partition
                : await advance(broker, partition, offset, partition.commitTimeoutMs(request.timeoutMs))
            return typeof outcome === 'string'
              ? { partitionIndex, errorCode: errorCode(outcome), lowWatermark: -1 }
              : { partitionIndex, errorCode: 0, lowWatermark: outcome }
          }),
        ),
      })),
    )
    return { topics }
  },
)

function findServing(broker: Broker, topic: string, index: number): Partition | ErrorName {
  // Snapshot topics pass this check: their records may be deleted to free space on a full disk.
  if (isClosedToClients(topic)) return 'INVALID_TOPIC_EXCEPTION'
  if (topic === schemasTopicName) return 'POLICY_VIOLATION'
  const partition = findPartition(broker, topic, index)
  if (typeof partition === 'string') return partition
  const { isCompacted, cleanupPolicy } = partition.settings
  // Like Kafka, refuse a topic that is only compacted: compaction promises the latest value of every key.
  if (isCompacted && !cleanupPolicy.includes('delete')) return 'POLICY_VIOLATION'
  return partition.refusal(-1) ?? (partition.replica.isServing ? partition : 'NOT_LEADER_OR_FOLLOWER')
}

/** Advances the log start offset, and returns the new low watermark or an error. */
async function advance(
  { world: { clock }, snapshots }: Broker,
  partition: Partition,
  offset: number,
  timeoutMs: number,
): Promise<number | ErrorName> {
  const isAcknowledged = offset > partition.highWatermark && offset <= partition.replica.log.end
  // Report REQUEST_TIMED_OUT after the timeout, because the deletion may still take effect.
  const deleteBelow = (bound: number) =>
    withTimeout(
      clock,
      partition.holdsSnapshots ? snapshots.deleteRecords(partition, bound) : partition.deleteRecords(bound),
      timeoutMs,
      (): ErrorName => 'REQUEST_TIMED_OUT',
    )
  try {
    if (offset === -1 || isAcknowledged) {
      // Full disks are blocking commits. Delete the committed records first, to free space for committing the rest.
      const first = partition.replica.space.lacksMajority ? await deleteBelow(partition.highWatermark) : 0
      if (typeof first === 'string') return first
      await untilCommitted(partition, clock, timeoutMs)
    }
    return await deleteBelow(offset)
  } catch (error) {
    if (error instanceof Refused) return error.code
    throw error
  }
}
