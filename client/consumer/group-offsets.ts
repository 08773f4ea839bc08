/** The committed offsets of a group. Its coordinator stores them. */
import { errorName } from '../../src/base/error-codes.ts'
import { OffsetCommit } from '../../src/protocol/apis/offset-commit.ts'
import { OffsetFetch } from '../../src/protocol/apis/offset-fetch.ts'
import type { TxnOffsetCommit } from '../../src/protocol/apis/txn-offset-commit.ts'
import { type ResponseOf, zeroUuid } from '../../src/protocol/notation.ts'
import { asKafkaError, BrokerRefused, expectNoError, type KafkaError } from '../base/errors.ts'
import type { CommittedOffset, OffsetToCommit } from '../base/offsets.ts'
import { distinctPartitions, groupByTopic, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'

/** Identifies the member that commits. Coordinators reject commits of an earlier generation. */
export interface GroupMembership {
  readonly groupId: string
  /** Empty before the member has joined, and for commits from outside the group. */
  memberId: string
  /** The generation, or the member epoch of the consumer protocol. -1 whenever `memberId` is empty. */
  generationId: number
  readonly groupInstanceId: string | null
  /** With the consumer protocol: resolves when a heartbeat has brought `generationId` up to date. */
  refreshEpoch?: () => Promise<void>
}

/** The right to commit certain partitions. */
export interface CommitClaim {
  /** A copy, because a commit must not carry over to a later generation, in which others may own the partitions. */
  readonly membership: Readonly<GroupMembership>
  /** Resolves with the present membership if the member has owned the partitions all along, else with null. */
  readonly renew?: () => Promise<Readonly<GroupMembership> | null>
}

/**
 * With the consumer protocol, a member's epoch also advances while it keeps its partitions. A commit that was rejected
 * for that reason is repeated with the new epoch. TxnOffsetCommit reports it as ILLEGAL_GENERATION.
 */
export async function commitWithClaim(
  claim: CommitClaim,
  commit: (membership: Readonly<GroupMembership>) => Promise<void>,
): Promise<void> {
  for (let { membership } = claim; ;) {
    try {
      return await commit(membership)
    } catch (error) {
      const { code } = asKafkaError(error)
      const isStale = code === 'STALE_MEMBER_EPOCH' || code === 'ILLEGAL_GENERATION'
      const renewed = isStale ? await claim.renew?.() : null
      if (renewed == null || renewed.generationId <= membership.generationId) throw error
      membership = renewed
    }
  }
}

/** Returns the membership of a client that commits from outside the group, which must have no members. */
export function outsideGroup(groupId: string): GroupMembership {
  return { groupId, memberId: '', generationId: -1, groupInstanceId: null }
}

/**
 * Leaves out partitions without a committed offset.
 * @param partitions null for all partitions
 * @param requireStable waits while a transaction that commits offsets is open (KIP-447)
 * @throws KafkaError
 */
export async function committedOffsets(
  cluster: Cluster,
  groupId: string,
  partitions: readonly TopicPartition[] | null,
  requireStable = true,
): Promise<CommittedOffset[]> {
  const { offsets } = await fetchOffsets(cluster, groupId, partitions, requireStable)
  return offsets.filter(({ offset }) => offset >= 0)
}

/** Like `committedOffsets`, but includes the -2 that kafkajs stores for the beginning of a partition. */
export async function storedOffsets(...args: Parameters<typeof fetchOffsets>): Promise<CommittedOffset[]> {
  return (await fetchOffsets(...args)).offsets.filter(({ offset }) => offset !== -1)
}

/**
 * A partition without an offset has -1. Without `partitions`, it is listed only if that value was stored, as kafkajs does
 * to clear an offset. Only lograft reports that offsets were removed with their topic, and only without `partitions`.
 * @throws KafkaError
 */
export function fetchOffsets(
  cluster: Cluster,
  groupId: string,
  partitions: readonly TopicPartition[] | null,
  requireStable: boolean,
): Promise<{ offsets: CommittedOffset[]; hasForgottenCommits: boolean; forgottenTopics: readonly string[] }> {
  return cluster.retry(`offsets of group ${groupId}`, async () => {
    const topics =
      partitions === null
        ? null
        : [...groupByTopic(partitions)].map(([name, list]) => ({
            name,
            partitionIndexes: list.map(({ partition }) => partition),
          }))
    const response = await cluster.requestCoordinator(groupId, OffsetFetch, (version) => ({
      ...(version >= 8 ? { groups: [{ groupId, topics }] } : { groupId, topics }),
      ...(version >= 7 && { requireStable }),
      wantsForgottenCommits: partitions === null,
    }))
    const group = response.groups[0] ?? response
    expectNoError(group.errorCode, `group ${groupId}`)
    const offsets = group.topics.flatMap(({ name, partitions: rows }) =>
      rows.map((row) => {
        expectNoError(row.errorCode, `partition ${name}-${row.partitionIndex}`)
        const { partitionIndex: partition, committedOffset: offset, committedLeaderEpoch: leaderEpoch } = row
        return { topic: name, partition, offset, leaderEpoch, metadata: row.metadata }
      }),
    )
    const { hasForgottenCommits = false, forgottenTopics = [] } = response.groups[0] ?? {}
    return { offsets, hasForgottenCommits, forgottenTopics }
  })
}

/** By name: the ids of the topics to which offsets belong. A topic that was created again is a different log. */
export type TopicIds = ReadonlyMap<string, string>

/** Leaves out topics whose id is unknown. */
export function topicIdsOf(
  items: readonly { readonly topic: string; readonly topicId: string | null }[],
): TopicIds {
  return new Map(
    items.flatMap(({ topic, topicId }) =>
      topicId === null || topicId === zeroUuid ? [] : [[topic, topicId]],
    ),
  )
}

const topicIdsSince = 10
/** Only a caller that knows the ids of all its topics can use that version. */
const OffsetCommitWithIds = { ...OffsetCommit, clientMax: topicIdsSince }

/**
 * Makes one attempt to commit. A coordinator before Kafka 4.2 accepts only names, so the ids are then compared just
 * before.
 * @param offsetsToSend has the last word on the offsets of these partitions, when the request takes its place on the connection
 * @throws KafkaError the first error of a partition; UNKNOWN_TOPIC_OR_PARTITION for a topic that was created again
 */
export async function commitOffsets(
  cluster: Cluster,
  membership: Readonly<GroupMembership>,
  offsets: readonly OffsetToCommit[],
  topicIds: TopicIds = new Map(),
  offsetsToSend = (): readonly OffsetToCommit[] => offsets,
): Promise<void> {
  const { groupId, memberId, generationId, groupInstanceId } = membership
  const coordinator = await cluster.coordinator(groupId)
  const usesIds =
    offsets.every(({ topic }) => topicIds.has(topic)) &&
    (await cluster.connection(coordinator, 'main')).versionOf(OffsetCommitWithIds) >= topicIdsSince
  if (!usesIds) await checkTopicIds(cluster, topicIds)
  const response = await cluster.request(
    coordinator,
    usesIds ? OffsetCommitWithIds : OffsetCommit,
    (version) => ({
      groupId,
      memberId,
      generationIdOrMemberEpoch: generationId,
      ...(version >= 7 && { groupInstanceId }),
      topics: offsetsByTopic(offsetsToSend()).map((topic) => ({
        ...topic,
        topicId: topicIds.get(topic.name) ?? zeroUuid,
      })),
    }),
  )
  const names = new Map([...topicIds].map(([name, topicId]) => [topicId, name]))
  const topics = response.topics.map((topic) => ({ ...topic, name: names.get(topic.topicId) ?? topic.name }))
  expectCommitted(groupId, { topics })
}

/** @throws KafkaError UNKNOWN_TOPIC_OR_PARTITION when a topic has a different id now */
async function checkTopicIds(cluster: Cluster, topicIds: TopicIds): Promise<void> {
  if (topicIds.size === 0) return
  const { topics } = await cluster.metadata.refresh(topicIds.keys())
  for (const [name, topicId] of topicIds) {
    if ((topics.get(name)?.topicId ?? topicId) === topicId) continue
    const why = 'it was deleted and created again, and the offsets belong to the deleted topic'
    throw new BrokerRefused('UNKNOWN_TOPIC_OR_PARTITION', `commit of topic ${name}`, why)
  }
}

export const isOfMissingTopic = ({ code }: KafkaError): boolean => code === 'UNKNOWN_TOPIC_OR_PARTITION'

/** Like `checkTopicIds`, with retries. */
export function confirmTopicIds(cluster: Cluster, topicIds: TopicIds): Promise<void> {
  return cluster.retry('topics of the offsets', () => checkTopicIds(cluster, topicIds), {
    isFinal: isOfMissingTopic,
  })
}

/** The offsets as OffsetCommit and TxnOffsetCommit have them. */
export function offsetsByTopic(offsets: readonly OffsetToCommit[]) {
  return [...groupByTopic(distinctPartitions(offsets))].map(([name, list]) => ({
    name,
    partitions: list.map((item) => ({
      partitionIndex: item.partition,
      committedOffset: item.offset,
      committedLeaderEpoch: item.leaderEpoch ?? -1,
      committedMetadata: item.metadata ?? null,
    })),
  }))
}

/** @throws KafkaError the first error of a partition */
export function expectCommitted(
  groupId: string,
  response: Pick<ResponseOf<typeof OffsetCommit>, 'topics'> | ResponseOf<typeof TxnOffsetCommit>,
): void {
  for (const { name, partitions } of response.topics) {
    for (const { partitionIndex, errorCode } of partitions) {
      if (errorCode === 0) continue
      const what = `commit of ${name}-${partitionIndex} for group ${groupId}`
      const code = errorName(errorCode)
      // Applications get the same error for a deleted topic, whichever version the broker has.
      throw new BrokerRefused(code === 'UNKNOWN_TOPIC_ID' ? 'UNKNOWN_TOPIC_OR_PARTITION' : code, what)
    }
  }
}
