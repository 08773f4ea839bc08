/** Resets the offsets of a group, or previews that. */
import { type Admin, KafkaError, type OffsetReset, type ResetOptions } from '../../client/client.ts'
import {
  groupByTopic,
  type PlacedReset,
  partitionName,
  partitionsOf,
  resetOffsets,
} from '../../client/internal.ts'
import { count } from '../base/wording.ts'
import { OperationFailed } from './errors.ts'

export interface TopicSelection {
  readonly topic: string
  /** By default all. */
  readonly partitions?: readonly number[] | undefined
}

interface GroupReset extends Pick<ResetOptions, 'to' | 'type' | 'dryRun'> {
  /** The result of a dry run that the user has confirmed. */
  readonly previewed?: readonly OffsetReset[] | undefined
}

/**
 * @param topics by default all partitions in which the group has an offset
 * @throws KafkaError; OperationFailed if the preview is outdated
 */
export async function resetGroup(
  admin: Admin,
  groupId: string,
  topics: readonly TopicSelection[] | undefined,
  { previewed, ...options }: GroupReset,
): Promise<PlacedReset[]> {
  const selected = topics && { partitions: await selectedPartitions(admin, topics) }
  const revise = previewed && ((planned: PlacedReset[]) => asPreviewed(planned, previewed))
  return await admin.withCluster(
    (cluster) => resetOffsets(cluster, groupId, { ...options, ...selected }, revise),
    'resetOffsets',
  )
}

/** Keeps the targets of the preview, because the end moves on while a person decides, and the group would skip more. */
function asPreviewed(planned: readonly PlacedReset[], previewed: readonly OffsetReset[]): PlacedReset[] {
  const shown = new Map(previewed.map((one) => [partitionName(one), one]))
  const outdated = () =>
    new OperationFailed(
      "nothing was changed, because the group's offsets or their partitions have changed since the preview: try again",
    )
  if (shown.size !== planned.length) throw outdated()
  return planned.map((reset) => {
    const seen = shown.get(partitionName(reset))
    if (seen?.from !== reset.from || seen.to > reset.end) throw outdated()
    return { ...reset, to: Math.max(seen.to, reset.start) }
  })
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
