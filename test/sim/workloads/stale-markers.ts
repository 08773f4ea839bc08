/**
 * Sends COMMIT markers of a producer's earlier transaction while its next one is open, as a deposed coordinator or
 * a slow network would. A broker has to ignore them, however late they arrive.
 */
import { groupPartition } from '../../../src/broker/groups/coordinators.ts'
import { groupsTopicName } from '../../../src/broker/partitions/internal-topics.ts'
import { DescribeProducers } from '../../../src/protocol/apis/describe-producers.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { WriteTxnMarkers } from '../../../src/protocol/apis/write-txn-markers.ts'
import { ClusterClient } from '../cluster-client.ts'
import type { Context } from '../context.ts'
import type { StaleMarkers } from './transactions.ts'

export async function sendStaleMarkers(context: Context, stale: StaleMarkers): Promise<void> {
  const { producerId, producerEpoch, topic, partition, group } = stale
  const client = new ClusterClient(context, 'stale markers')
  try {
    const leader = (await client.leader({ topic, partition }))?.client
    const described = await leader?.ask(DescribeProducers, {
      topics: [{ name: topic, partitionIndexes: [partition] }],
    })
    const producers = described?.topics[0]?.partitions[0]?.activeProducers
    const last = producers?.find((one) => one.producerId === producerId)?.coordinatorEpoch ?? -1
    const metadata = await client
      .any()
      .ask(Metadata, { topics: [{ name: groupsTopicName }], allowAutoTopicCreation: false })
    const count = metadata?.topics[0]?.partitions.length ?? 0
    if (last < 0 || count === 0) return
    // Only the coordinator epoch fences the first kind, and only the producer epoch the second.
    const marker = stale.isFromDeposed
      ? { coordinatorEpoch: -1, transactionVersion: 0 }
      : { coordinatorEpoch: last, transactionVersion: 2 }
    const targets = [
      [leader, topic, partition],
      [await client.coordinator(group), groupsTopicName, groupPartition(group, count)],
    ] as const
    for (const [target, name, index] of targets) {
      const topics = [{ name, partitionIndexes: [index] }]
      const markers = [{ ...marker, producerId, producerEpoch, transactionResult: true, topics }]
      if (await target?.ask(WriteTxnMarkers, { markers }, 2)) context.recorder.count('stale marker')
    }
  } finally {
    client.close()
  }
}
