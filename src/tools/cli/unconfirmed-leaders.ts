/** Asks the brokers that the metadata names as leaders whether they lead. The metadata only repeats what they once said. */
import { KafkaError, type TopicPartition } from '../../../client/client.ts'
import {
  type Cluster,
  listOffsetsAtLeader,
  partitionName,
  sendToLeaders,
  specialTimestamps,
} from '../../../client/internal.ts'
import { zeroUuid } from '../../base/uuid.ts'

const timeoutMs = 5000
/** A leader returns its first offset without reading its log, but only after a majority has confirmed its leadership. */
const timestamp = specialTimestamps.beginning

/** Returns the names of the partitions whose leader denies that it leads, or does not respond. */
export async function findUnconfirmedLeaders(
  cluster: Cluster,
  partitions: readonly (TopicPartition & { readonly leader: number })[],
): Promise<Set<string>> {
  const led = partitions.filter(({ leader }) => leader >= 0)
  const queries = led.map((one) => ({ route: { ...one, topicId: zeroUuid, leaderEpoch: -1 }, timestamp }))
  const outcomes = await sendToLeaders(cluster.scope, queries, async (leader, some) =>
    (await listOffsetsAtLeader(cluster, leader, some, { timeoutMs })).map(
      (one) => !(one instanceof KafkaError),
    ),
  )
  for (const outcome of outcomes) if (outcome instanceof KafkaError && !outcome.retriable) throw outcome
  return new Set(led.filter((_, at) => outcomes[at] !== true).map(partitionName))
}
