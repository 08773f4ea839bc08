/** Resets the offsets of a group, or previews that. */
import { type Admin, KafkaError, type ResetOptions } from '../../client/client.ts'
import { groupByTopic, type PlacedReset, partitionsOf, resetOffsets } from '../../client/internal.ts'
import { count } from '../base/wording.ts'

export interface TopicSelection {
  readonly topic: string
  /** By default all. */
  readonly partitions?: readonly number[] | undefined
}

/** @param topics by default all partitions in which the group has an offset */
export async function resetGroup(
  admin: Admin,
  groupId: string,
  topics: readonly TopicSelection[] | undefined,
  options: Pick<ResetOptions, 'to' | 'type' | 'dryRun'>,
): Promise<PlacedReset[]> {
  const selected = topics && { partitions: await selectedPartitions(admin, topics) }
  return await admin.withCluster(
    (cluster) => resetOffsets(cluster, groupId, { ...options, ...selected }),
    'resetOffsets',
  )
}

/** Checks the partitions first, because the client would wait for an unknown one to appear. */
async function selectedPartitions(admin: Admin, selections: readonly TopicSelection[]) {
  const described = await admin.describeTopics([...new Set(selections.map(({ topic }) => topic))])
  const byTopic = groupByTopic(partitionsOf(described))
  return selections.flatMap(({ topic, partitions }) => {
    const all = byTopic.get(topic) ?? []
    const missing = partitions?.find((partition) => partition >= all.length)
    if (missing === undefined) return partitions?.map((partition) => ({ topic, partition })) ?? all
    const why = `topic ${topic} has no partition ${missing}: it has ${count(all.length, 'partition')}`
    throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', why)
  })
}
