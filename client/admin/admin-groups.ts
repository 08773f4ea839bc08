/** Consumer groups and their committed offsets. */

import { Malformed } from '../../src/base/bytes.ts'
import { errorName } from '../../src/base/error-codes.ts'
import { ConsumerGroupDescribe } from '../../src/protocol/apis/consumer-group-describe.ts'
import { DeleteGroups } from '../../src/protocol/apis/delete-groups.ts'
import { DescribeGroups } from '../../src/protocol/apis/describe-groups.ts'
import { ListGroups } from '../../src/protocol/apis/list-groups.ts'
import { OffsetDelete } from '../../src/protocol/apis/offset-delete.ts'
import {
  BrokerRefused,
  expectNoError,
  InvalidArgument,
  type KafkaError,
  refused,
  throwErrors,
  UnsupportedVersion,
} from '../base/errors.ts'
import type { CommittedOffset, Position } from '../base/offsets.ts'
import { checkOptions } from '../base/options.ts'
import { distinctPartitions, groupByTopic, partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type PartitionMetadata, partitionsOf } from '../connection/metadata.ts'
import { commitOffsets, committedOffsets, outsideGroup } from '../consumer/group-offsets.ts'
import { listOffsets } from '../consumer/list-offsets.ts'
import { decodeAssignedPartitions } from '../consumer/subscription.ts'
import { describeTopics } from './admin-topics.ts'
import { type ItemResult, itemResult, retryFailedItems } from './item-results.ts'

export interface GroupListing {
  readonly groupId: string
  readonly protocolType: string
  /** Empty when the broker does not send it. */
  readonly state: string
}

export interface GroupDescription {
  readonly groupId: string
  /** As Kafka names it: Stable, Empty, PreparingRebalance, or Reconciling, for example. */
  readonly state: string
  readonly protocolType: string
  /** The name of the assignor on which the members agreed. */
  readonly protocol: string
  readonly coordinator: number
  readonly members: readonly MemberDescription[]
}

export interface MemberDescription {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly host: string
  /** Empty when the group does not use the consumer protocol. */
  readonly assignment: readonly TopicPartition[]
}

/** The progress of a group in one partition. */
export interface GroupOffset extends TopicPartition {
  /** -1 when the group has committed no offset. */
  readonly committed: number
  readonly end: number
  /** -1 when the group has committed no offset. */
  readonly lag: number
  /** The member that owns the partition at present. */
  readonly member: MemberDescription | null
}

export async function listGroups(cluster: Cluster): Promise<GroupListing[]> {
  const brokers = await cluster.liveBrokers()
  const lists = await Promise.all(
    brokers.map(({ nodeId }) =>
      cluster.retry(`groups of broker ${nodeId}`, async () => {
        const response = await cluster.request(nodeId, ListGroups, {})
        expectNoError(response.errorCode, `groups of broker ${nodeId}`)
        return response.groups.map(({ groupId, protocolType, groupState: state }) => ({
          groupId,
          protocolType,
          state,
        }))
      }),
    ),
  )
  return lists.flat().sort((a, b) => (a.groupId < b.groupId ? -1 : 1))
}

/** @throws KafkaError GROUP_ID_NOT_FOUND */
export async function describeGroup(cluster: Cluster, groupId: string): Promise<GroupDescription> {
  return cluster.retry(`group ${groupId}`, async () => {
    const coordinator = await cluster.coordinator(groupId)
    const group =
      (await describeClassicGroup(cluster, coordinator, groupId)) ??
      (await describeConsumerGroup(cluster, coordinator, groupId))
    if (group === null) throw new BrokerRefused('GROUP_ID_NOT_FOUND', `group ${groupId}`)
    return group
  })
}

/** Returns null when there is no such group, or when it uses the consumer protocol of KIP-848. */
async function describeClassicGroup(
  cluster: Cluster,
  coordinator: number,
  groupId: string,
): Promise<GroupDescription | null> {
  const response = await cluster.request(coordinator, DescribeGroups, { groups: [groupId] })
  const [group] = response.groups
  if (group === undefined) throw refused(-1, `group ${groupId}`)
  if (errorName(group.errorCode) === 'GROUP_ID_NOT_FOUND' || group.groupState === 'Dead') return null
  expectNoError(group.errorCode, `group ${groupId}`)
  return {
    groupId,
    state: group.groupState,
    protocolType: group.protocolType,
    protocol: group.protocolData,
    coordinator,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      clientId: member.clientId,
      host: member.clientHost,
      assignment: decodeMemberAssignment(member.memberAssignment),
    })),
  }
}

/** Returns null when there is no such group, or when the broker does not support KIP-848. */
async function describeConsumerGroup(
  cluster: Cluster,
  coordinator: number,
  groupId: string,
): Promise<GroupDescription | null> {
  const response = await cluster
    .request(coordinator, ConsumerGroupDescribe, { groupIds: [groupId], includeAuthorizedOperations: false })
    .catch((cause: unknown) => {
      if (cause instanceof UnsupportedVersion) return null
      throw cause
    })
  const group = response?.groups[0]
  if (group === undefined || errorName(group.errorCode) === 'GROUP_ID_NOT_FOUND') return null
  expectNoError(group.errorCode, `group ${groupId}`, group.errorMessage)
  return {
    groupId,
    state: group.groupState,
    protocolType: 'consumer',
    protocol: group.assignorName,
    coordinator,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.instanceId,
      clientId: member.clientId,
      host: member.clientHost,
      assignment: member.assignment.topicPartitions.flatMap(({ topicName: topic, partitions }) =>
        partitions.map((partition) => ({ topic, partition })),
      ),
    })),
  }
}

function decodeMemberAssignment(bytes: Buffer): TopicPartition[] {
  try {
    return decodeAssignedPartitions(bytes)
  } catch (cause) {
    // Groups of other protocol types use their own format.
    if (cause instanceof Malformed) return []
    throw cause
  }
}

/** Returns the lag of every partition that has a committed offset or an owner. */
export async function groupOffsets(
  cluster: Cluster,
  group: Pick<GroupDescription, 'groupId' | 'members'>,
): Promise<GroupOffset[]> {
  const rows = new Map<string, Pick<GroupOffset, 'topic' | 'partition' | 'committed' | 'member'>>()
  for (const { topic, partition, offset } of await committedOffsets(cluster, group.groupId, null)) {
    rows.set(partitionName({ topic, partition }), { topic, partition, committed: offset, member: null })
  }
  for (const member of group.members) {
    for (const partition of member.assignment) {
      const name = partitionName(partition)
      rows.set(name, { ...(rows.get(name) ?? { ...partition, committed: -1 }), member })
    }
  }
  // One without a leader would hold up the others until the time is over.
  const led = await existing(cluster, [...rows.values()], ({ leader }) => leader >= 0)
  const ends = await listOffsets(
    cluster,
    led.map(({ topic, partition }) => ({ topic, partition, at: 'end' })),
  )
  const endOf = new Map(ends.map((end) => [partitionName(end), end.offset]))
  return [...rows.values()]
    .map((row) => {
      const end = endOf.get(partitionName(row)) ?? -1
      const lag = row.committed < 0 || end < 0 ? -1 : Math.max(0, end - row.committed)
      return { ...row, end, lag }
    })
    .sort((a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1))
}

/** Drops partitions whose topic was deleted, and those that do not meet the condition. */
async function existing(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  condition: (partition: PartitionMetadata) => boolean = () => true,
): Promise<TopicPartition[]> {
  if (partitions.length === 0) return []
  const names = [...groupByTopic(partitions).keys()]
  const { topics } = await cluster.retry('topics of the group', () => cluster.metadata.fetch(names, false))
  return partitions.filter(({ topic, partition }) => {
    const found = topics.get(topic)?.partitions[partition]
    return found !== undefined && condition(found)
  })
}

export interface OffsetReset extends TopicPartition {
  /** -1 when the group had committed no offset. */
  readonly from: number
  readonly to: number
}

/**
 * Changes the committed offsets of `partitions`, of all partitions of `topics`, or by default of all
 * partitions with a committed offset. The group must have no members. An offset outside the log is replaced
 * by the nearest one inside it.
 * @throws KafkaError NON_EMPTY_GROUP
 */
export async function resetOffsets(
  cluster: Cluster,
  groupId: string,
  options: {
    to: Position | { readonly shiftBy: number }
    topics?: readonly string[]
    partitions?: readonly TopicPartition[]
    dryRun?: boolean
  },
): Promise<OffsetReset[]> {
  checkOptions('resetOffsets', options, ['to', 'topics', 'partitions', 'dryRun'])
  await expectEmpty(cluster, groupId)
  const committed = await committedOffsets(cluster, groupId, null)
  const partitions = distinctPartitions(
    options.partitions ?? (await partitionsToReset(cluster, committed, options.topics)),
  )
  const find = (at: Position) =>
    listOffsets(
      cluster,
      partitions.map(({ topic, partition }) => ({ topic, partition, at })),
    )
  const { to } = options
  const wanted =
    typeof to === 'object' && to !== null && 'shiftBy' in to
      ? shifted(partitions, committed, to.shiftBy)
      : find(to)
  const [targets, beginnings, ends] = await Promise.all([wanted, find('beginning'), find('end')])
  const resets = targets.map(({ topic, partition, offset }, i) => ({
    topic,
    partition,
    from: committed.find((row) => row.topic === topic && row.partition === partition)?.offset ?? -1,
    to: Math.min(Math.max(offset, beginnings[i]?.offset ?? 0), ends[i]?.offset ?? offset),
  }))
  if (options.dryRun !== true && resets.length > 0) {
    await cluster.retry(`offsets of group ${groupId}`, () =>
      commitOffsets(
        cluster,
        outsideGroup(groupId),
        resets.map(({ topic, partition, to: offset }) => ({ topic, partition, offset })),
      ),
    )
  }
  return resets
}

function shifted(partitions: readonly TopicPartition[], committed: readonly CommittedOffset[], by: number) {
  if (!Number.isSafeInteger(by)) throw new InvalidArgument(`shiftBy must be a whole number, not ${by}`)
  const offsets = new Map(committed.map((row) => [partitionName(row), row.offset]))
  return partitions.map((partition) => {
    const offset = offsets.get(partitionName(partition)) ?? -1
    if (offset < 0)
      throw new InvalidArgument(`the group has no offset in ${partitionName(partition)} to shift`)
    return { ...partition, offset: offset + by }
  })
}

async function expectEmpty(cluster: Cluster, groupId: string): Promise<void> {
  try {
    const { state, members } = await describeGroup(cluster, groupId)
    if (state === 'Empty') return
    const detail = `the group is in state ${state} with ${members.length} members`
    throw new BrokerRefused('NON_EMPTY_GROUP', `group ${groupId}`, detail)
  } catch (cause) {
    // A group that does not exist yet can get its first offsets this way.
    if (!(cause instanceof BrokerRefused && cause.code === 'GROUP_ID_NOT_FOUND')) throw cause
  }
}

async function partitionsToReset(
  cluster: Cluster,
  committed: readonly TopicPartition[],
  topics: readonly string[] | undefined,
): Promise<readonly TopicPartition[]> {
  if (topics === undefined) return existing(cluster, committed)
  return partitionsOf(await describeTopics(cluster, topics))
}

/** The groups must have no members. */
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

/** Deletes committed offsets. The group must not be subscribed to these topics. */
export async function deleteOffsets(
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
