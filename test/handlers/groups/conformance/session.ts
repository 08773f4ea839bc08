/** Sends requests for one group and its topic, and notes what matters in each response. */
import { errorName } from '../../../../src/base/error-codes.ts'
import { ConsumerGroupDescribe } from '../../../../src/protocol/apis/consumer-group-describe.ts'
import { ConsumerGroupHeartbeat } from '../../../../src/protocol/apis/consumer-group-heartbeat.ts'
import { DeleteGroups } from '../../../../src/protocol/apis/delete-groups.ts'
import { DescribeGroups } from '../../../../src/protocol/apis/describe-groups.ts'
import { Heartbeat } from '../../../../src/protocol/apis/heartbeat.ts'
import { JoinGroup } from '../../../../src/protocol/apis/join-group.ts'
import { LeaveGroup } from '../../../../src/protocol/apis/leave-group.ts'
import { ListGroups } from '../../../../src/protocol/apis/list-groups.ts'
import { OffsetCommit } from '../../../../src/protocol/apis/offset-commit.ts'
import { OffsetDelete } from '../../../../src/protocol/apis/offset-delete.ts'
import { OffsetFetch } from '../../../../src/protocol/apis/offset-fetch.ts'
import { ShareGroupDescribe } from '../../../../src/protocol/apis/share-group-describe.ts'
import { ShareGroupHeartbeat } from '../../../../src/protocol/apis/share-group-heartbeat.ts'
import { SyncGroup } from '../../../../src/protocol/apis/sync-group.ts'
import {
  decodeAssignment,
  encodeAssignment,
  encodeSubscription,
} from '../../../../src/protocol/consumer-protocol.ts'
import type { RequestInput } from '../../../../src/protocol/notation.ts'
import type { NodeClient } from '../../../support/node.ts'

type HeartbeatFields = Partial<RequestInput<typeof ConsumerGroupHeartbeat>>
type Listed = { readonly topicPartitions: readonly { readonly partitions: readonly number[] }[] } | null

export interface ClassicMember {
  readonly name: string
  memberId: string
  generationId: number
  groupInstanceId?: string
}

const listed = (assignment: Listed) =>
  assignment === null
    ? 'unchanged'
    : `[${assignment.topicPartitions.flatMap(({ partitions }) => partitions).sort()}]`

/** The group and the topic have the same name. The topic has four partitions. */
export class Session {
  readonly client: NodeClient
  readonly groupId: string
  readonly topicId: string
  readonly transcript: string[] = []

  constructor(client: NodeClient, groupId: string, topicId: string) {
    this.client = client
    this.groupId = groupId
    this.topicId = topicId
  }

  owning(...partitions: number[]): HeartbeatFields {
    return { topicPartitions: [{ topicId: this.topicId, partitions }] }
  }

  /** Resolves with the member's epoch. */
  async heartbeat(
    memberId: string,
    memberEpoch: number,
    fields: HeartbeatFields = {},
    version = 1,
  ): Promise<number> {
    const { groupId } = this
    const joining = {
      subscribedTopicNames: [groupId],
      topicPartitions: [],
      rebalanceTimeoutMs: 60_000,
      serverAssignor: 'range',
    }
    const request = { groupId, memberId, memberEpoch, ...(memberEpoch === 0 ? joining : {}), ...fields }
    const response = await this.client.ask(ConsumerGroupHeartbeat, request, version)
    const sent = JSON.stringify(fields, (key, value: unknown) => (key === 'topicId' ? undefined : value))
    this.#note(
      `heartbeat ${memberId}@${memberEpoch} ${sent}`,
      response,
      `epoch ${response.memberEpoch} ${listed(response.assignment)}`,
    )
    return response.memberEpoch
  }

  /** Kafka assigns partitions some heartbeats later, at epochs that depend on timing. */
  async shareHeartbeat(
    memberId: string,
    memberEpoch: number,
    fields: Partial<RequestInput<typeof ShareGroupHeartbeat>> = {},
  ): Promise<void> {
    const subscribedTopicNames = memberEpoch === 0 ? [this.groupId] : null
    const response = await this.client.ask(ShareGroupHeartbeat, {
      groupId: this.groupId,
      memberId,
      memberEpoch,
      subscribedTopicNames,
      ...fields,
    })
    this.#note(
      `share heartbeat ${memberId}@${memberEpoch} ${JSON.stringify(fields)}`,
      response,
      `interval ${response.heartbeatIntervalMs}`,
    )
  }

  /** Asks all four APIs that describe or list groups. */
  async describe(groupId = this.groupId): Promise<void> {
    const { client } = this
    const request = { groupIds: [groupId], includeAuthorizedOperations: false }
    for (const group of (await client.ask(ConsumerGroupDescribe, request)).groups) {
      const members = group.members.map(
        (one) =>
          `type ${one.memberType} ${one.instanceId} ${one.rackId} /${one.subscribedTopicRegex}/ @${one.memberEpoch} ${listed(one.assignment)} of ${listed(one.targetAssignment)}`,
      )
      const { groupState, groupEpoch, assignmentEpoch, assignorName } = group
      this.#note(
        'describe consumer',
        group,
        `${groupState} ${groupEpoch} ${assignmentEpoch} ${assignorName} {${members.sort().join('; ')}}`,
      )
    }
    for (const group of (await client.ask(ShareGroupDescribe, request)).groups) {
      this.#note(
        'describe share',
        group,
        `${group.groupState} ${group.assignorName} ${group.members.map(({ memberId }) => memberId).sort()}`,
      )
    }
    for (const group of (await client.ask(DescribeGroups, { groups: [groupId] })).groups) {
      this.#note(
        'describe classic',
        group,
        `${group.groupState} ${group.protocolData} ${group.members.length}`,
      )
    }
    const list = await client.ask(ListGroups, {})
    const row = list.groups.find((group) => group.groupId === groupId)
    this.#note(
      'list',
      list,
      row === undefined ? 'absent' : `${row.groupType} ${row.protocolType} ${row.groupState}`,
    )
  }

  async commit(memberId: string, epoch: number, partitionIndex: number, version = 9): Promise<void> {
    const { groupId } = this
    const topics = [
      { name: groupId, partitions: [{ partitionIndex, committedOffset: 7, committedMetadata: null }] },
    ]
    const response = await this.client.ask(
      OffsetCommit,
      { groupId, memberId, generationIdOrMemberEpoch: epoch, topics },
      version,
    )
    this.#note(
      `commit v${version} ${memberId.slice(0, 1)}@${epoch} ${partitionIndex}`,
      response.topics[0]?.partitions[0],
    )
  }

  async fetch(memberId: string | null, memberEpoch: number): Promise<void> {
    const { groupId } = this
    const { groups } = await this.client.ask(OffsetFetch, {
      groups: [{ groupId, memberId, memberEpoch, topics: [{ name: groupId, partitionIndexes: [0] }] }],
    })
    this.#note(
      `fetch ${memberId}@${memberEpoch}`,
      groups[0],
      `${groups[0]?.topics[0]?.partitions[0]?.committedOffset}`,
    )
  }

  async deleteOffset(): Promise<void> {
    const { groupId } = this
    const response = await this.client.ask(OffsetDelete, {
      groupId,
      topics: [{ name: groupId, partitions: [{ partitionIndex: 0 }] }],
    })
    this.#note('delete offset', response.errorCode === 0 ? response.topics[0]?.partitions[0] : response)
  }

  async deleteGroup(): Promise<void> {
    this.#note(
      'delete group',
      (await this.client.ask(DeleteGroups, { groupsNames: [this.groupId] })).results[0],
    )
  }

  async join(
    member: ClassicMember,
    { owned = [] as number[], protocolType = 'consumer', name = 'range' } = {},
  ): Promise<void> {
    const { groupId } = this
    const metadata = encodeSubscription(
      { topics: [groupId], ownedPartitions: [{ topic: groupId, partitions: owned }] },
      1,
    )
    const request = {
      groupId,
      ...member,
      sessionTimeoutMs: 60_000,
      rebalanceTimeoutMs: 60_000,
      protocolType,
      protocols: [{ name, metadata }],
    }
    let response = await this.client.ask(JoinGroup, request)
    if (errorName(response.errorCode) === 'MEMBER_ID_REQUIRED')
      response = await this.client.ask(JoinGroup, { ...request, memberId: response.memberId })
    const { memberId, generationId, leader, protocolName } = response
    if (response.errorCode === 0) Object.assign(member, { memberId, generationId })
    this.#note(
      `join ${member.name} [${owned}]`,
      response,
      `generation ${generationId} ${protocolName} ${leader === memberId ? 'leader' : 'follower'}`,
    )
  }

  /** A group leader assigns `partitions` to itself. */
  async sync(
    member: ClassicMember,
    partitions: number[] = [],
    userData: Buffer | null = null,
  ): Promise<void> {
    const { groupId } = this
    const own = encodeAssignment({ assignedPartitions: [{ topic: groupId, partitions }], userData }, 1)
    const assignments = [{ memberId: member.memberId, assignment: own }]
    const response = await this.client.ask(SyncGroup, { groupId, ...member, assignments }, 4)
    const topicPartitions =
      response.assignment.length === 0 ? [] : decodeAssignment(response.assignment).assignedPartitions
    this.#note(`sync ${member.name}`, response, listed({ topicPartitions }))
  }

  async classicHeartbeat(member: ClassicMember): Promise<void> {
    this.#note(
      `classic heartbeat ${member.name}@${member.generationId}`,
      await this.client.ask(Heartbeat, { groupId: this.groupId, ...member }),
    )
  }

  async leave(memberId: string, groupInstanceId: string | null = null): Promise<void> {
    const response = await this.client.ask(LeaveGroup, {
      groupId: this.groupId,
      members: [{ memberId, groupInstanceId }],
    })
    this.#note(`leave ${groupInstanceId}`, response.errorCode === 0 ? response.members[0] : response)
  }

  #note(request: string, response: { readonly errorCode: number } | undefined, result = 'ok'): void {
    const code = response?.errorCode ?? -1
    this.transcript.push(`${request} -> ${code === 0 ? result : errorName(code)}`)
  }
}
