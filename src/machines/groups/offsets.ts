/** OffsetCommit, OffsetFetch and OffsetDelete. */
import { Refused } from '../../base/errors.ts'
import type { Now, Token } from '../machine.ts'
import type {
  CommitOffsetsCommand,
  FetchedOffsets,
  FetchOffsetsCommand,
  GroupReplies,
  PartitionErrors,
  TopicPartitions,
} from './commands.ts'
import type { GroupDecision } from './draft.ts'
import { consumerProtocolType, type Group, isSubscribedTo, requireMember } from './group.ts'
import { renewal } from './heartbeat.ts'
import type { GroupSettings } from './settings.ts'
import type { GroupRecord, Offsets } from './state.ts'
import { checkStorable, isStorable } from './storable.ts'
import { distinctTopics } from './topics.ts'

/**
 * Commits offsets. A member is fenced by its id and generation; a client without them may commit only
 * while the group is empty.
 * @param group an empty group when there is none
 * @throws Refused UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID,
 * ILLEGAL_GENERATION, REBALANCE_IN_PROGRESS, INVALID_REQUEST
 */
export function commitOffsets(
  group: Readonly<Group>,
  command: CommitOffsetsCommand,
  now: Now,
  token: Token,
  settings: GroupSettings,
): GroupDecision {
  checkCommit(group, command)
  const { reply, topics } = checkTopics(group, command, settings)
  const { retentionMs } = command
  const committed = {
    type: 'offsetsCommitted',
    groupId: group.id,
    committedMs: now.wallMs,
    // Cap the expiry time, because clients may send any int64 as the retention.
    expireMs: retentionMs === null ? -1 : Math.min(now.wallMs + retentionMs, Number.MAX_SAFE_INTEGER),
    topics,
  } as const
  const member = group.members.get(command.memberId)
  // A commit counts as a heartbeat, unless its sender may have given up. (In CompletingRebalance commits are refused.)
  const volatile = member === undefined || now.isBacklog === true ? [] : [renewal(group, member, now)]
  return { changes: topics.length > 0 ? [committed] : [], volatile, replies: [{ to: token, reply }] }
}

/** The offsets that can be stored, and the errors of the others. */
export function checkTopics(
  group: Readonly<Group>,
  command: Pick<CommitOffsetsCommand, 'topics'>,
  settings: GroupSettings,
): { reply: PartitionErrors; topics: CommitOffsetsCommand['topics'] } {
  checkStorable(group.id, ...command.topics.map(({ name }) => name))
  const isFine = ({ metadata }: { metadata: string }) =>
    metadata.length <= settings.offsetMetadataMaxBytes && isStorable(metadata)
  const reply: PartitionErrors = {
    topics: command.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map((partition) => ({
        index: partition.index,
        error: isFine(partition) ? 'NONE' : 'OFFSET_METADATA_TOO_LARGE',
      })),
    })),
  }
  const topics = command.topics
    .map((topic) => ({ ...topic, partitions: topic.partitions.filter(isFine) }))
    .filter(({ partitions }) => partitions.length > 0)
  return { reply, topics }
}

function checkCommit(group: Readonly<Group>, command: CommitOffsetsCommand): void {
  const { generation, memberId, instanceId } = command
  if (generation < 0 && group.phase === 'Empty') return
  if (generation < 0 && memberId === '' && instanceId === null) {
    throw new Refused('UNKNOWN_MEMBER_ID', `group '${group.id}' has members: only they may commit`)
  }
  checkMember(group, command)
  // Refuse commits until the assignment arrives: the member does not know yet whether it still owns the partition.
  if (group.phase === 'CompletingRebalance') {
    throw new Refused('REBALANCE_IN_PROGRESS', `group '${group.id}' is completing a rebalance`)
  }
}

export function checkMember(
  group: Readonly<Group>,
  { generation, memberId, instanceId }: Pick<CommitOffsetsCommand, 'generation' | 'memberId' | 'instanceId'>,
): void {
  requireMember(group, memberId, instanceId)
  if (generation !== group.generation) {
    throw new Refused('ILLEGAL_GENERATION', `group '${group.id}' is in generation ${group.generation}`)
  }
}

/** Returns -1 for partitions without a committed offset. */
export function fetchOffsets(
  record: GroupRecord | undefined,
  { topics, requireStable }: Pick<FetchOffsetsCommand, 'topics' | 'requireStable'>,
): GroupReplies['fetchOffsets'] {
  const offsets: Offsets = record?.offsets ?? new Map()
  const isUnstable = (name: string, index: number) =>
    requireStable && record?.pending.get(name)?.has(index) === true
  const asked = topics ?? [...offsets].map(([name, all]) => ({ name, partitions: [...all.keys()] }))
  return {
    hasForgottenCommits: record !== undefined && record.forgottenCommitMs >= 0,
    forgottenTopics: record?.forgottenTopics ?? [],
    committedFor: asked.flatMap(({ name, partitions }) =>
      distinctTopics(
        name,
        partitions.flatMap((index) => offsets.get(name)?.get(index) ?? []),
      ),
    ),
    topics: asked.map(({ name, partitions }) => {
      const ofTopic = offsets.get(name)
      return {
        name,
        partitions: partitions.map((index) =>
          isUnstable(name, index)
            ? { ...fetched(index, undefined), error: 'UNSTABLE_OFFSET_COMMIT' }
            : fetched(index, ofTopic?.get(index)),
        ),
      }
    }),
  }
}

function fetched(
  index: number,
  committed: { offset: number; leaderEpoch: number; metadata: string } | undefined,
): FetchedOffsets['topics'][number]['partitions'][number] {
  if (committed === undefined) return { index, offset: -1, leaderEpoch: -1, metadata: '', error: 'NONE' }
  const { offset, leaderEpoch, metadata } = committed
  return { index, offset, leaderEpoch, metadata, error: 'NONE' }
}

/**
 * Deletes offsets of topics that no member subscribes to (KIP-496). Offsets that do
 * not exist count as deleted.
 * @throws Refused NON_EMPTY_GROUP when what its members subscribe to cannot be known
 */
export function deleteOffsets(
  group: Readonly<Group>,
  record: GroupRecord | undefined,
  topics: TopicPartitions,
  token: Token,
): GroupDecision {
  if (group.phase !== 'Empty' && group.protocolType !== consumerProtocolType) {
    throw new Refused('NON_EMPTY_GROUP', `group '${group.id}' has members`)
  }
  const reply: PartitionErrors = {
    topics: topics.map(({ name, partitions }) => {
      const error = isSubscribedTo(group, name) ? 'GROUP_SUBSCRIBED_TO_TOPIC' : 'NONE'
      return { name, partitions: partitions.map((index) => ({ index, error })) }
    }),
  }
  const deleted = topics
    .filter(({ name }) => !isSubscribedTo(group, name))
    .map(({ name, partitions }) => ({
      name,
      partitions: partitions.filter(
        (index) => record?.offsets.get(name)?.has(index) || record?.pending.get(name)?.has(index),
      ),
    }))
    .filter(({ partitions }) => partitions.length > 0)
  const change = { type: 'offsetsDeleted', groupId: group.id, topics: deleted } as const
  return { changes: deleted.length > 0 ? [change] : [], volatile: [], replies: [{ to: token, reply }] }
}
