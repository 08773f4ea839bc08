/** Lists and describes groups of all types. Each type has its own API for that. */
import { Malformed } from '../../src/base/bytes.ts'
import { errorName } from '../../src/base/error-codes.ts'
import { ConsumerGroupDescribe } from '../../src/protocol/apis/consumer-group-describe.ts'
import { DescribeGroups } from '../../src/protocol/apis/describe-groups.ts'
import { ListGroups } from '../../src/protocol/apis/list-groups.ts'
import { ShareGroupDescribe } from '../../src/protocol/apis/share-group-describe.ts'
import type { ResponseOf } from '../../src/protocol/notation.ts'
import { describeValue } from '../base/describe-value.ts'
import {
  asKafkaError,
  BrokerRefused,
  expectNoError,
  InvalidArgument,
  missingFromResponse,
} from '../base/errors.ts'
import { checkList, checkOptions } from '../base/options.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { decodeAssignedPartitions } from '../consumer/subscription.ts'

const groupTypes = ['classic', 'consumer', 'share'] as const

/** The protocol of a group: the classic one, that of KIP-848, or that of queues (KIP-932). */
export type GroupType = (typeof groupTypes)[number]

export interface ListGroupsOptions {
  /** All types by default. */
  readonly types?: readonly GroupType[]
}

export interface GroupListing {
  readonly groupId: string
  /** Apache Kafka also lists groups of Kafka Streams, which this client cannot describe. */
  readonly type: GroupType | 'streams'
  readonly protocolType: string
  /** Empty when the broker does not send it. */
  readonly state: string
}

export interface GroupDescription {
  readonly groupId: string
  readonly type: GroupType
  /** As Kafka names it: Stable, Empty, PreparingRebalance, or Reconciling, for example. */
  readonly state: string
  readonly protocolType: string
  /** The name of the assignor. */
  readonly protocol: string
  /** Both are -1 in a classic group. They differ while the coordinator computes an assignment. */
  readonly groupEpoch: number
  readonly assignmentEpoch: number
  readonly coordinator: number
  readonly members: readonly MemberDescription[]
}

export interface MemberDescription {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly host: string
  /** -1 in a classic group. */
  readonly memberEpoch: number
  /** Empty in a classic group whose members are not consumers. */
  readonly assignment: readonly TopicPartition[]
  /** Differs from `assignment` only while partitions move in a group of the type 'consumer'. */
  readonly targetAssignment: readonly TopicPartition[]
}

/** @throws InvalidArgument */
export function checkGroupType(type: GroupType): void {
  if (!groupTypes.includes(type))
    throw new InvalidArgument(
      `a group's type is 'classic', 'consumer' or 'share', not ${describeValue(type)}`,
    )
}

export async function listGroups(cluster: Cluster, options: ListGroupsOptions): Promise<GroupListing[]> {
  checkOptions('listGroups', options, ['types'])
  const { types } = options
  checkList('types', types ?? [])
  for (const type of types ?? []) checkGroupType(type)
  const groups = await cluster.retryAtAllBrokers('groups', async (nodeId) => {
    const response = await cluster.request(nodeId, ListGroups, {})
    expectNoError(response.errorCode, `groups of broker ${nodeId}`)
    return response.groups.map(({ groupId, groupType, protocolType, groupState: state }) => ({
      groupId,
      // An older broker sends no group type. All its groups are classic groups.
      type: (groupType.toLowerCase() || 'classic') as GroupListing['type'],
      protocolType,
      state,
    }))
  })
  return groups
    .filter(({ type }) => types?.some((wanted) => wanted === type) ?? true)
    .sort((a, b) => (a.groupId < b.groupId ? -1 : 1))
}

/** @throws KafkaError GROUP_ID_NOT_FOUND */
export async function describeGroup(cluster: Cluster, groupId: string): Promise<GroupDescription> {
  return cluster.retry(`group ${groupId}`, async () => {
    const coordinator = await cluster.coordinator(groupId)
    const group =
      (await describeClassicGroup(cluster, coordinator, groupId)) ??
      (await describeConsumerGroup(cluster, coordinator, groupId)) ??
      (await describeShareGroup(cluster, coordinator, groupId))
    if (group === null) throw new BrokerRefused('GROUP_ID_NOT_FOUND', `group ${groupId}`)
    return group
  })
}

/** Returns null when there is no such group, or when it has a different type. */
async function describeClassicGroup(
  cluster: Cluster,
  coordinator: number,
  groupId: string,
): Promise<GroupDescription | null> {
  const response = await cluster.request(coordinator, DescribeGroups, { groups: [groupId] })
  const [group] = response.groups
  if (group === undefined) throw missingFromResponse(`group ${groupId}`)
  if (errorName(group.errorCode) === 'GROUP_ID_NOT_FOUND' || group.groupState === 'Dead') return null
  expectNoError(group.errorCode, `group ${groupId}`)
  return {
    groupId,
    type: 'classic',
    state: group.groupState,
    protocolType: group.protocolType,
    protocol: group.protocolData,
    groupEpoch: -1,
    assignmentEpoch: -1,
    coordinator,
    members: group.members.map(
      ({ memberId, groupInstanceId, clientId, clientHost: host, memberAssignment }) => {
        const assignment = decodeMemberAssignment(memberAssignment)
        return {
          memberId,
          groupInstanceId,
          clientId,
          host,
          memberEpoch: -1,
          assignment,
          targetAssignment: assignment,
        }
      },
    ),
  }
}

async function describeConsumerGroup(
  cluster: Cluster,
  coordinator: number,
  groupId: string,
): Promise<GroupDescription | null> {
  const request = { groupIds: [groupId], includeAuthorizedOperations: false }
  const group = await groupIn(cluster.request(coordinator, ConsumerGroupDescribe, request), groupId)
  if (group === null) return null
  const members = group.members.map((member) => ({
    ...toMember(member),
    groupInstanceId: member.instanceId,
    targetAssignment: toPartitions(member.targetAssignment),
  }))
  return { ...toGroup(group, 'consumer'), coordinator, members }
}

async function describeShareGroup(
  cluster: Cluster,
  coordinator: number,
  groupId: string,
): Promise<GroupDescription | null> {
  const request = { groupIds: [groupId], includeAuthorizedOperations: false }
  const group = await groupIn(cluster.request(coordinator, ShareGroupDescribe, request), groupId)
  return group === null
    ? null
    : { ...toGroup(group, 'share'), coordinator, members: group.members.map(toMember) }
}

/** A group of ConsumerGroupDescribe has these fields as well. */
type DescribedGroup = ResponseOf<typeof ShareGroupDescribe>['groups'][number]
type DescribedMember = DescribedGroup['members'][number]

/** Returns null when there is no such group of that type, or when the broker does not support the type. */
async function groupIn<Group extends DescribedGroup>(
  response: Promise<{ readonly groups: readonly Group[] }>,
  groupId: string,
): Promise<Group | null> {
  try {
    const [group] = (await response).groups
    expectNoError(group?.errorCode ?? -1, `group ${groupId}`, group?.errorMessage)
    return group ?? null
  } catch (error) {
    const { code } = asKafkaError(error)
    if (code === 'GROUP_ID_NOT_FOUND' || code === 'UNSUPPORTED_VERSION') return null
    throw error
  }
}

function toGroup(group: DescribedGroup, type: GroupType) {
  const { groupId, groupState: state, assignorName: protocol, groupEpoch, assignmentEpoch } = group
  return { groupId, type, state, protocolType: type, protocol, groupEpoch, assignmentEpoch }
}

function toMember({
  memberId,
  clientId,
  clientHost: host,
  memberEpoch,
  ...member
}: DescribedMember): MemberDescription {
  const assignment = toPartitions(member.assignment)
  return {
    memberId,
    groupInstanceId: null,
    clientId,
    host,
    memberEpoch,
    assignment,
    targetAssignment: assignment,
  }
}

function toPartitions({ topicPartitions }: DescribedMember['assignment']): TopicPartition[] {
  return topicPartitions.flatMap(({ topicName: topic, partitions }) =>
    partitions.map((partition) => ({ topic, partition })),
  )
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
