/** DiscardSnapshot: undoes the newest snapshot of a partition. */
import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import type { PartitionId } from '../../broker/cluster/peer-calls.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import { DiscardSnapshot } from '../../protocol/apis/discard-snapshot.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { snapshotsTopicOf } from '../../protocol/snapshot-format.ts'
import { findPartition } from '../find-partition.ts'
import { handler } from '../handler.ts'
import { catchRefused, noError } from '../request-parts.ts'
import { discardSnapshotAccess } from './access.ts'

export const discardSnapshotHandler = handler(DiscardSnapshot, discardSnapshotAccess, (request, { broker }) =>
  catchRefused(
    () => discard(request, broker),
    (error) => error,
  ),
)

async function discard(request: RequestOf<typeof DiscardSnapshot>, broker: Broker) {
  await broker.snapshots.discard(findCompanion(broker, request), request)
  return noError
}

/** Finds the partition that holds the snapshots of an application's partition. @throws Refused */
export function findCompanion(broker: Broker, request: PartitionId): Partition {
  const topic = broker.image.topics.byId(request.topicId)
  if (topic === undefined) throw new Refused('UNKNOWN_TOPIC_ID')
  const partition = findPartition(broker, snapshotsTopicOf(topic.name), request.index)
  if (typeof partition === 'string') throw new Refused(partition)
  return partition
}
