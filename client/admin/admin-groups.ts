/** The offsets of groups: the committed ones of a consumer group, and the start offsets of a share group. */
import { DeleteGroups } from '../../src/protocol/apis/delete-groups.ts'
import { OffsetDelete } from '../../src/protocol/apis/offset-delete.ts'
import { describeValue } from '../base/describe-value.ts'
import {
  asKafkaError,
  BrokerRefused,
  expectNoError,
  InvalidArgument,
  type KafkaError,
  refused,
  throwErrors,
} from '../base/errors.ts'
import type { Position } from '../base/offsets.ts'
import { checkOptions } from '../base/options.ts'
import { distinctPartitions, groupByTopic, partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { partitionsOf } from '../connection/metadata.ts'
import { commitOffsets, committedOffsets, outsideGroup } from '../consumer/group-offsets.ts'
import { listOffsets } from '../partitions/list-offsets.ts'
import { checkUsesOffsets } from '../snapshots/stateful-groups.ts'
import { describeTopics } from './admin-topics.ts'
import {
  checkGroupType,
  describeGroup,
  type GroupDescription,
  type GroupType,
  type MemberDescription,
} from './group-descriptions.ts'
import { type ItemResult, itemResult, retryFailedItems } from './item-results.ts'
import { unless } from './queue-parts.ts'
import { alterStartOffsets, deleteStartOffsets, startOffsets } from './share-group-offsets.ts'

/** A description of a group, or the parts of it that its offsets need. Without a type, it is not a share group. */
export type DescribedGroup = Pick<GroupDescription, 'groupId' | 'members'> & { readonly type?: GroupType }

/** The progress of a group in one partition. */
export interface GroupOffset extends TopicPartition {
  /** The committed offset, or the start offset of a share group; -1 when the group has none. */
  readonly committed: number
  readonly end: number
  /** -1 when it is unknown. In a share group it leaves out the records after the start offset that are done. */
  readonly lag: number
  /** The member that owns the partition at present. Partitions of a share group have no owner. */
  readonly member: MemberDescription | null
}

function offsetsOf(
  cluster: Cluster,
  groupId: string,
  type: GroupType | undefined,
  requireStable = true,
): Promise<
  (TopicPartition & { readonly offset: number; readonly lag?: number; readonly metadata?: string | null })[]
> {
  return type === 'share'
    ? startOffsets(cluster, groupId)
    : committedOffsets(cluster, groupId, null, requireStable)
}

/**
 * Returns a row for every partition of the topics in which the group has an offset or an owner.
 * @param listEnds may leave partitions out, whose end is then unknown
 */
export async function groupOffsets(
  cluster: Cluster,
  group: DescribedGroup,
  listEnds = (led: readonly (TopicPartition & { readonly leader: number })[]) =>
    listOffsets(
      cluster,
      led.map(({ topic, partition }) => ({ topic, partition, at: 'end' })),
    ),
): Promise<GroupOffset[]> {
  if (group?.members === undefined)
    throw new InvalidArgument(`groupOffsets needs the result of describeGroup, not ${describeValue(group)}`)
  // Stable offsets are not awaited: an exactly-once application nearly always has some in an open transaction.
  const offsets = await offsetsOf(cluster, group.groupId, group.type, false)
  const assigned = group.members.flatMap((member) => member.assignment.map((one) => ({ ...one, member })))
  const present = await partitionsOfTopics(cluster, [...offsets, ...assigned])
  // Skip partitions without a leader, which would delay the others until the timeout.
  const ends = await listEnds(present.filter(({ leader }) => leader >= 0))
  const endOf = new Map(ends.map((end) => [partitionName(end), end.offset]))
  const storedOf = new Map(offsets.map((one) => [partitionName(one), one]))
  const owners = new Map(
    group.type === 'share' ? [] : assigned.map((one) => [partitionName(one), one.member]),
  )
  return distinctPartitions<TopicPartition>([...offsets, ...assigned, ...present])
    .map(({ topic, partition }) => {
      const name = partitionName({ topic, partition })
      const stored = storedOf.get(name)
      const [committed, end] = [stored?.offset ?? -1, endOf.get(name) ?? -1]
      const lag = stored?.lag ?? (committed < 0 || end < 0 ? -1 : Math.max(0, end - committed))
      return { topic, partition, member: owners.get(name) ?? null, committed, end, lag }
    })
    .sort((a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1))
}

/** Returns all partitions of these partitions' topics, except of those that were deleted. */
async function partitionsOfTopics(cluster: Cluster, partitions: readonly TopicPartition[]) {
  if (partitions.length === 0) return []
  const names = [...groupByTopic(partitions).keys()]
  const { topics } = await cluster.retry('topics of the group', () => cluster.metadata.fetch(names, false))
  return partitionsOf([...topics.values()])
}

export interface OffsetReset extends TopicPartition {
  /** -1 when the group had committed no offset. */
  readonly from: number
  readonly to: number
}

/** A reset with the log start offset and the high watermark that have bounded it. */
export type PlacedReset = OffsetReset & { readonly start: number; readonly end: number }

export interface ResetOptions {
  /** `shiftBy` adds to the present offset, which must exist. */
  readonly to: Position | { readonly shiftBy: number }
  readonly topics?: readonly string[]
  readonly partitions?: readonly TopicPartition[]
  readonly dryRun?: boolean
  /** 'share' creates a share group if the group does not exist. An existing group must be of the same kind. */
  readonly type?: GroupType
}

/**
 * Changes the offsets of `partitions`, of all partitions of `topics`, or by default of all partitions with an offset.
 * The group must have no members. An offset outside the log is replaced by the nearest one inside it.
 * @param revise may change or refuse the planned resets before they are committed
 * @throws KafkaError NON_EMPTY_GROUP; POLICY_VIOLATION for a group that continues from snapshots
 */
export async function resetOffsets(
  cluster: Cluster,
  groupId: string,
  options: ResetOptions,
  revise = (planned: PlacedReset[]): PlacedReset[] => planned,
): Promise<PlacedReset[]> {
  checkOptions('resetOffsets', options, ['to', 'topics', 'partitions', 'dryRun', 'type'])
  if (options.type !== undefined) checkGroupType(options.type)
  const group = await unless('GROUP_ID_NOT_FOUND', describeGroup(cluster, groupId))
  if (group !== null) checkType(group, options.type)
  const isIdle = group === null || group.state === 'Empty'
  const type = group?.type ?? options.type
  // A group that does not exist yet can get its first offsets this way.
  const present = group === null && type === 'share' ? [] : await offsetsOf(cluster, groupId, type, isIdle)
  const offsets = new Map(present.map((row) => [partitionName(row), row.offset]))
  const partitions = distinctPartitions(
    options.partitions ?? (await partitionsToReset(cluster, present, options.topics)),
  ).map(({ topic, partition }) => ({
    topic,
    partition,
    from: offsets.get(partitionName({ topic, partition })) ?? -1,
  }))
  // This comes first, so that nobody stops a service for a reset that is then refused.
  if (type !== 'share')
    await checkUsesOffsets(cluster, groupId, [...groupByTopic(partitions).keys()], present)
  if (!isIdle) throw notEmpty(group)
  const find = async (at: Position): Promise<number[]> => {
    const found = await listOffsets(
      cluster,
      partitions.map(({ topic, partition }) => ({ topic, partition, at })),
    )
    return found.map(({ offset }) => offset)
  }
  const { to } = options
  const isShift = typeof to === 'object' && to !== null && 'shiftBy' in to
  const [targets, beginnings, ends] = await Promise.all([
    isShift ? partitions.map((row) => shifted(row, to.shiftBy)) : find(to),
    find('beginning'),
    find('end'),
  ])
  const planned = partitions.map((row, i) => {
    const [start, end] = [beginnings[i] ?? 0, ends[i] ?? Infinity]
    return { ...row, to: Math.min(Math.max(targets[i] ?? 0, start), end), start, end }
  })
  const resets = revise(planned)
  if (options.dryRun === true || resets.length === 0) return resets
  const changed = resets.map(({ topic, partition, to: offset }) => ({ topic, partition, offset }))
  if (type === 'share') await alterStartOffsets(cluster, groupId, changed)
  else
    await cluster.retry(`offsets of group ${groupId}`, () =>
      commitOffsets(cluster, outsideGroup(groupId), changed),
    )
  return resets
}

function shifted(row: Omit<OffsetReset, 'to'>, shiftBy: number): number {
  if (!Number.isSafeInteger(shiftBy))
    throw new InvalidArgument(`shiftBy must be a whole number, not ${describeValue(shiftBy)}`)
  if (row.from < 0) throw new InvalidArgument(`shiftBy: the group has no offset in ${partitionName(row)}`)
  return row.from + shiftBy
}

function checkType({ groupId, type }: GroupDescription, expected = type): void {
  if ((type === 'share') !== (expected === 'share'))
    throw new InvalidArgument(`group ${groupId} is a ${type} group, not a ${expected} group`)
}

function notEmpty({ groupId, state, members }: GroupDescription): KafkaError {
  const detail = `the group is in state ${state} with ${members.length} ${members.length === 1 ? 'member' : 'members'}`
  return new BrokerRefused('NON_EMPTY_GROUP', `group ${groupId}`, detail)
}

async function partitionsToReset(
  cluster: Cluster,
  committed: readonly TopicPartition[],
  topics: readonly string[] | undefined,
): Promise<readonly TopicPartition[]> {
  if (topics !== undefined) return partitionsOf(await describeTopics(cluster, topics))
  const present = new Set((await partitionsOfTopics(cluster, committed)).map(partitionName))
  return committed.filter((one) => present.has(partitionName(one)))
}

/** The groups must have no members, and must not belong to a queue. */
export async function deleteGroups(cluster: Cluster, groupIds: readonly string[]): Promise<void> {
  const remove = async (groupId: string): Promise<ItemResult<string>> => {
    const response = await cluster.requestCoordinator(groupId, DeleteGroups, { groupsNames: [groupId] })
    return itemResult(groupId, response.results[0], `group ${groupId}`)
  }
  await retryFailedItems(
    cluster,
    'deletion of groups',
    groupIds,
    (left) => Promise.all(left.map(remove)),
    ({ code }) => code === 'GROUP_ID_NOT_FOUND',
  )
}

/**
 * A consumer group must not be subscribed to these topics. A share group must have no members, and can only forget
 * whole topics.
 */
export async function deleteOffsets(
  cluster: Cluster,
  groupId: string,
  partitions: readonly TopicPartition[],
): Promise<void> {
  try {
    return await deleteCommittedOffsets(cluster, groupId, partitions)
  } catch (error) {
    if (asKafkaError(error).code !== 'GROUP_ID_NOT_FOUND') throw error
    if ((await unless('GROUP_ID_NOT_FOUND', describeGroup(cluster, groupId)))?.type !== 'share') throw error
  }
  const topics = [...groupByTopic(partitions).keys()]
  const named = new Set(partitions.map(partitionName))
  const missing = partitionsOf(await describeTopics(cluster, topics)).find(
    (one) => !named.has(partitionName(one)),
  )
  if (missing !== undefined)
    throw new InvalidArgument(
      `a share group deletes the offsets of whole topics: name ${partitionName(missing)} too`,
    )
  await deleteStartOffsets(cluster, groupId, topics)
}

async function deleteCommittedOffsets(
  cluster: Cluster,
  groupId: string,
  partitions: readonly TopicPartition[],
): Promise<void> {
  const failures: KafkaError[] = []
  await cluster.retry(`offsets of group ${groupId}`, async () => {
    const response = await cluster.requestCoordinator(groupId, OffsetDelete, {
      groupId,
      topics: [...groupByTopic(distinctPartitions(partitions))].map(([name, list]) => ({
        name,
        partitions: list.map(({ partition }) => ({ partitionIndex: partition })),
      })),
    })
    expectNoError(response.errorCode, `group ${groupId}`)
    for (const { name, partitions } of response.topics) {
      for (const { partitionIndex, errorCode } of partitions) {
        if (errorCode !== 0) failures.push(refused(errorCode, `partition ${name}-${partitionIndex}`))
      }
    }
  })
  throwErrors(failures)
}
