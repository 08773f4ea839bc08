/** DescribeProducers: the state of the producers that have written to a partition, on any replica. @source KIP-664 */

import { errorCode } from '../../base/error-codes.ts'
import type { Broker } from '../../broker/broker.ts'
import { DescribeProducers } from '../../protocol/apis/describe-producers.ts'
import { findPartition, replicaRefusal } from '../find-partition.ts'
import { handler } from '../handler.ts'
import { describeParts } from '../repeated-parts.ts'
import { describeProducersAccess } from './access.ts'

export const describeProducersHandler = handler(
  DescribeProducers,
  describeProducersAccess,
  async ({ topics }, context) => {
    const rows = await describeParts(
      topics.flatMap(({ name, partitionIndexes }) => partitionIndexes.map((index) => ({ name, index }))),
      ({ name, index }) => `${index} ${name}`,
      context,
      async ({ name, index }) => describe(context.broker, name, index),
    )
    let end = 0
    return {
      topics: topics.map(({ name, partitionIndexes: { length } }) => {
        end += length
        return { name, partitions: rows.slice(end - length, end) }
      }),
    }
  },
  { isWide: true },
)

function describe(broker: Broker, topic: string, partitionIndex: number) {
  const partition = findPartition(broker, topic, partitionIndex)
  const refusal = typeof partition === 'string' ? partition : replicaRefusal(partition, -1)
  if (refusal !== null || typeof partition === 'string')
    return { partitionIndex, errorCode: errorCode(refusal ?? 'UNKNOWN_SERVER_ERROR'), activeProducers: [] }
  const activeProducers = partition.replica.log.producers.list().map((producer) => ({
    producerId: producer.producerId,
    producerEpoch: producer.producerEpoch,
    lastSequence: producer.lastSequence,
    lastTimestamp: producer.lastTimestamp,
    coordinatorEpoch: producer.coordinatorEpoch,
    currentTxnStartOffset: producer.currentTransactionStart,
  }))
  return { partitionIndex, errorCode: 0, activeProducers }
}
