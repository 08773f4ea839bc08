/** Asks the brokers that the metadata names as leaders whether they lead. The metadata only repeats what they once said. */
import { KafkaError, type TopicPartition } from '../../../client/client.ts'
import { type Cluster, groupByTopic, partitionName } from '../../../client/internal.ts'
import { groupBy } from '../../base/maps.ts'
import { ListOffsets } from '../../protocol/apis/list-offsets.ts'

const timeoutMs = 5000
/** A leader returns its first offset without reading its log, but only after a majority has confirmed its leadership. */
const earliest = -2

/** Returns the names of the partitions whose leader denies that it leads, or does not respond. */
export async function findUnconfirmedLeaders(
  cluster: Cluster,
  partitions: readonly (TopicPartition & { readonly leader: number })[],
): Promise<Set<string>> {
  const led = partitions.filter(({ leader }) => leader >= 0)
  const responses = Array.from(
    groupBy(led, ({ leader }) => leader),
    ([leader, some]) => confirmedBy(cluster, leader, some),
  )
  const confirmed = new Set((await Promise.all(responses)).flat())
  return new Set(led.map(partitionName).filter((name) => !confirmed.has(name)))
}

async function confirmedBy(
  cluster: Cluster,
  leader: number,
  led: readonly TopicPartition[],
): Promise<string[]> {
  const topics = Array.from(groupByTopic(led), ([name, some]) => ({
    name,
    partitions: some.map(({ partition }) => ({ partitionIndex: partition, timestamp: earliest })),
  }))
  try {
    const response = await cluster.request(leader, ListOffsets, { replicaId: -1, topics }, { timeoutMs })
    return response.topics.flatMap(({ name, partitions }) =>
      partitions
        .filter(({ errorCode }) => errorCode === 0)
        .map(({ partitionIndex }) => partitionName({ topic: name, partition: partitionIndex })),
    )
  } catch (error) {
    if (!(error instanceof KafkaError && error.retriable)) throw error
    return []
  }
}
