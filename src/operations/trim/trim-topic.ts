/** Deletes the first records of a topic, or all of them, and keeps its partitions, configs and offsets. */
import {
  type Admin,
  InvalidArgument,
  KafkaError,
  type Position,
  type TopicMetadata,
  type TopicPartition,
} from '../../../client/client.ts'
import { type Cluster, type Isolation, listOffsets } from '../../../client/internal.ts'
import { listItems } from '../../config/values.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { findIncompleteEnds } from './incomplete-ends.ts'
import { emptyingObstacle } from './obstacle.ts'

export type TrimPosition = Position | { readonly percent: number }

interface TrimOptions {
  readonly before: TrimPosition
  /** All by default. */
  readonly partitions?: readonly number[] | undefined
  /** The topic's cleanup policies, if the caller knows them. Otherwise the user needs the right to read them. */
  readonly policies?: readonly string[]
}

/** The log start offset of a partition moves `from` one offset `to` another. */
export interface Trim extends TopicPartition {
  readonly from: number
  readonly to: number
  readonly end: number
  /** The offsets that stay against the user's wish, because a transaction is open. */
  readonly kept: number
  readonly replicas: readonly number[]
}

export interface TrimPlan {
  readonly topic: TopicMetadata
  readonly trims: readonly Trim[]
  readonly warnings: readonly string[]
}

/**
 * Fixes all offsets first, so a partition without a leader fails the trim before anything is deleted, and a retry after
 * a failover deletes no newer records.
 * @throws KafkaError POLICY_VIOLATION if the topic has to keep its records
 */
export async function planTrim(admin: Admin, topic: TopicMetadata, options: TrimOptions): Promise<TrimPlan> {
  const { name } = topic
  const obstacle = await obstacleOf(admin, topic, options.policies)
  if (obstacle !== null)
    throw new KafkaError('POLICY_VIOLATION', `no records of topic ${name} were deleted: ${obstacle}`)
  const indexes = [...new Set(options.partitions ?? topic.partitions.keys())]
  const missing = indexes.find((index) => index >= topic.partitions.length)
  if (missing !== undefined) throw new InvalidArgument(`topic ${name} has no partition ${missing}`)
  const partitions = indexes.map((partition) => ({ topic: name, partition }))
  return await admin.withCluster(
    (cluster) => planOffsets(cluster, topic, partitions, options.before),
    'listOffsets',
  )
}

/** Returns the new log start offset of each partition. @throws KafkaError */
export async function executeTrim(admin: Admin, { topic, trims }: TrimPlan): Promise<Map<number, number>> {
  if ((await admin.describeTopics([topic.name]))[0]?.topicId !== topic.topicId)
    throw new KafkaError(
      'INCONSISTENT_TOPIC_ID',
      `nothing was changed: topic ${topic.name} has been deleted and created again`,
    )
  // A trim that seems to have nothing to do is sent too, because ListOffsets leaves out expired records that retention
  // still spares.
  const deleted = await admin.deleteRecords(
    trims
      .filter(({ to }) => to > 0)
      .map(({ partition, to }) => ({ topic: topic.name, partition, before: to })),
  )
  return new Map(deleted.map(({ partition, lowWatermark }) => [partition, lowWatermark]))
}

/** The policy must be known, because a broker lets DeleteRecords remove records that no snapshot covers. */
async function obstacleOf(
  admin: Admin,
  { name, isInternal }: TopicMetadata,
  policies?: readonly string[],
): Promise<string | null> {
  if (isInternal || name === schemasTopicName) return 'the brokers or the schema registry maintain it'
  if (policies !== undefined) return emptyingObstacle(policies)
  try {
    const [policy] = await admin.describeConfigs({ type: 'topic', name }, ['cleanup.policy'])
    return emptyingObstacle(listItems(policy?.value ?? ''))
  } catch (error) {
    if (!(error instanceof KafkaError) || error.code !== 'TOPIC_AUTHORIZATION_FAILED') throw error
    return 'its cleanup policy may forbid that, and you may not read it. Ask for DescribeConfigs on the topic'
  }
}

/** Stops at the last stable offset: beyond it, an open transaction would lose its first records and commit the rest. */
async function planOffsets(
  cluster: Cluster,
  topic: TopicMetadata,
  partitions: readonly TopicPartition[],
  before: TrimPosition,
): Promise<TrimPlan> {
  const list = (some: readonly TopicPartition[], at: Position, isolation: Isolation = 'read_uncommitted') =>
    listOffsets(
      cluster,
      some.map((one) => ({ ...one, at })),
      { isolation },
    )
  const byIndex = async (...args: Parameters<typeof list>) =>
    new Map((await list(...args)).map(({ partition, offset }) => [partition, offset]))
  const starts = await list(partitions, 'beginning')
  const incomplete = await findIncompleteEnds(cluster, starts)
  const complete = partitions.filter(({ partition }) => !incomplete.has(partition))
  const isShare = typeof before === 'object' && 'percent' in before
  // In this order, records that arrive meanwhile cannot put the wanted offset above the later two.
  const wanteds = isShare ? null : await byIndex(before === 'end' ? complete : partitions, before)
  const ends = await byIndex(complete, 'end')
  const stables = await byIndex(complete, 'end', 'read_committed')
  const warnings: string[] = []
  const trims = starts.map(({ partition, offset: from }) => {
    const known = incomplete.get(partition)
    const end = known?.highWatermark ?? ends.get(partition) ?? 0
    const stable = known?.lastStableOffset ?? stables.get(partition) ?? 0
    const asked = isShare
      ? from + Math.floor(((end - from) * before.percent) / 100)
      : (wanteds?.get(partition) ?? Infinity)
    if (known !== undefined && asked > end)
      warnings.push(
        `partition ${partition} keeps its records from offset ${end}, because its leader does not know yet whether ` +
          'they are committed. Run this command again to delete them',
      )
    const wanted = known === undefined ? asked : Math.min(asked, end)
    if (wanted > end)
      throw new InvalidArgument(
        `nothing was changed: partition ${partition} ends at offset ${end}, before ${wanted}`,
      )
    if (wanted > stable)
      warnings.push(
        `partition ${partition} keeps its records from offset ${stable}, where a transaction is open`,
      )
    const to = Math.max(from, Math.min(wanted, stable))
    const replicas = topic.partitions[partition]?.replicas ?? []
    return { topic: topic.name, partition, from, to, end, kept: Math.max(0, wanted - to), replicas }
  })
  return { topic, trims, warnings }
}
