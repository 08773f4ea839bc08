/**
 * AlterReplicaLogDirs: a broker has one log directory, so either the replica is in it or the directory is unknown.
 * @source the errors are those of Kafka's ReplicaManager.alterReplicaLogDirs
 */
import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { AlterReplicaLogDirs } from '../../protocol/apis/alter-replica-log-dirs.ts'
import { findPartition } from '../find-partition.ts'
import { handler, type RequestContext } from '../handler.ts'
import { alterReplicaLogDirsAccess } from './access.ts'

export const alterReplicaLogDirsHandler = handler(
  AlterReplicaLogDirs,
  alterReplicaLogDirsAccess,
  ({ dirs }, context) => ({
    results: dirs.flatMap(({ path, topics }) =>
      topics.map(({ name, partitions }) => ({
        topicName: name,
        partitions: partitions.map((partitionIndex) => ({
          partitionIndex,
          errorCode: errorCode(outcome(path, name, partitionIndex, context)),
        })),
      })),
    ),
  }),
)

function outcome(path: string, topic: string, index: number, { broker }: RequestContext): ErrorName {
  if (path !== broker.dataDir) return 'LOG_DIR_NOT_FOUND'
  const partition = findPartition(broker, topic, index)
  if (typeof partition !== 'string') return 'NONE'
  return partition === 'KAFKA_STORAGE_ERROR' ? partition : 'REPLICA_NOT_AVAILABLE'
}
