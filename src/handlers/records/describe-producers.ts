/** DescribeProducers: the state of the producers that have written to a partition, on any replica. @source KIP-664 */

import { errorCode } from '../../base/error-codes.ts'
import { DescribeProducers } from '../../protocol/apis/describe-producers.ts'
import { findPartition, replicaRefusal } from '../find-partition.ts'
import { handler } from '../handler.ts'
import { checkRepeatedPartitions } from '../request-parts.ts'
import { describeProducersAccess } from './access.ts'

export const describeProducersHandler = handler(
  DescribeProducers,
  describeProducersAccess,
  (request, { broker }) => {
    checkRepeatedPartitions(request.topics.map(({ name, partitionIndexes }) => [name, partitionIndexes]))
    return {
      topics: request.topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => {
          const partition = findPartition(broker, name, partitionIndex)
          const refusal = typeof partition === 'string' ? partition : replicaRefusal(partition, -1)
          if (refusal !== null || typeof partition === 'string') {
            return {
              partitionIndex,
              errorCode: errorCode(refusal ?? 'UNKNOWN_SERVER_ERROR'),
              activeProducers: [],
            }
          }
          const activeProducers = partition.replica.log.producers.list().map((producer) => ({
            producerId: producer.producerId,
            producerEpoch: producer.producerEpoch,
            lastSequence: producer.lastSequence,
            lastTimestamp: producer.lastTimestamp,
            coordinatorEpoch: producer.coordinatorEpoch,
            currentTxnStartOffset: producer.currentTransactionStart,
          }))
          return { partitionIndex, errorCode: 0, activeProducers }
        }),
      })),
    }
  },
)
