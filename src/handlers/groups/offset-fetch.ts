/**
 * OffsetFetch: the offsets of one group, of several since version 8. A partition without a committed offset
 * has -1 and no error, whether or not it exists.
 */

import { errorCode } from '../../base/error-codes.ts'
import type { FetchedOffsets, FetchOffsetsCommand } from '../../machines/groups/commands.ts'
import { OffsetFetch } from '../../protocol/apis/offset-fetch.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { handler, type RequestContext } from '../handler.ts'
import { describeParts } from '../repeated-parts.ts'
import { checkRepeatedPartitions } from '../request-parts.ts'
import { askCoordinator } from './group-coordinator.ts'
import { failedTopic, offsetFetchAccess } from './offset-fetch-access.ts'

type Response = ResponseInput<typeof OffsetFetch>
type RequestedTopics = RequestOf<typeof OffsetFetch>['topics']
type GroupTopics = RequestOf<typeof OffsetFetch>['groups'][number]['topics']
type GroupResponse = NonNullable<Response['groups']>[number]

interface Requested {
  readonly groupId: string
  readonly requireStable: boolean
  readonly wantsForgottenCommits: boolean
  readonly member?: FetchOffsetsCommand['member']
}

/** The offsets of a group, by the names of the topics. */
interface Group {
  readonly groupId: string
  readonly errorCode: number
  readonly hasForgottenCommits?: boolean
  readonly forgottenTopics?: readonly string[]
  readonly topics: NonNullable<Response['topics']>
}

const topicIdsSince = 10

export const offsetFetchHandler = handler(
  OffsetFetch,
  offsetFetchAccess,
  async (request, context): Promise<Response> => {
    const { requireStable, wantsForgottenCommits } = request
    if (context.version >= 8) {
      const fetchGroup = context.version >= topicIdsSince ? fetchById : fetch
      const groups = await describeParts(
        request.groups,
        ({ groupId }) => groupId,
        context,
        (group): Promise<GroupResponse> => {
          const { groupId, topics, memberId, memberEpoch } = group
          const isMember = (memberId ?? '') !== '' || memberEpoch >= 0
          const member = isMember ? { id: memberId ?? '', epoch: memberEpoch } : undefined
          return fetchGroup({ groupId, topics, requireStable, wantsForgottenCommits, member }, context)
        },
      )
      return { groups }
    }
    const { topics, errorCode } = await fetch(request, context)
    if (context.version >= 2 || errorCode === 0) return { topics, errorCode }
    return { topics: failed(request.topics, errorCode) }
  },
  {
    isWide: (request, { version }) =>
      (version >= 8 ? request.groups : [request]).some(({ topics }) => topics === null),
  },
)

/** Fetches the offsets of topics that have ids instead of names. */
async function fetchById(
  { topics: requested, ...query }: Requested & { readonly topics: GroupTopics },
  context: RequestContext,
): Promise<GroupResponse> {
  const { topics } = context.broker.image
  const isKnown = ({ topicId }: { topicId: string }) => topics.byId(topicId) !== undefined
  const known = requested
    ?.filter(isKnown)
    .map((topic) => ({ ...topic, name: topics.byId(topic.topicId)?.name ?? '' }))
  const unknown = requested?.filter((topic) => !isKnown(topic)) ?? []
  const group = await fetch({ ...query, topics: known ?? null }, context)
  if (group.errorCode !== 0) return group
  return {
    ...group,
    topics: [
      // Skip the offsets of a topic that was just deleted, because it no longer has an id.
      ...group.topics.flatMap((topic) => {
        const topicId = topics.byName(topic.name)?.id
        return topicId === undefined ? [] : [{ ...topic, topicId }]
      }),
      ...unknown.map((topic) => failedTopic(topic, errorCode('UNKNOWN_TOPIC_ID'))),
    ],
  }
}

async function fetch(
  {
    groupId,
    topics,
    requireStable,
    wantsForgottenCommits,
    member,
  }: Requested & { readonly topics: RequestedTopics },
  context: RequestContext,
): Promise<Group> {
  return await askCoordinator(
    context,
    groupId,
    async () => {
      const requested = topics?.map(({ name, partitionIndexes }) => ({ name, partitions: partitionIndexes }))
      checkRepeatedPartitions((requested ?? []).map(({ name, partitions }) => [name, partitions]))
      const found = await context.broker.coordinators.fetchOffsets({
        groupId,
        requireStable,
        member,
        topics: requested ?? null,
      })
      const group: Group = { groupId, topics: found.topics.map(topicOffsets), errorCode: 0 }
      const { hasForgottenCommits, forgottenTopics } = found
      return wantsForgottenCommits ? { ...group, hasForgottenCommits, forgottenTopics } : group
    },
    (errorCode) => ({ groupId, topics: [], errorCode }),
  )
}

function topicOffsets({ name, partitions }: FetchedOffsets['topics'][number]): Group['topics'][number] {
  return {
    name,
    partitions: partitions.map(({ index, offset, leaderEpoch, metadata, error }) => ({
      partitionIndex: index,
      committedOffset: offset,
      committedLeaderEpoch: leaderEpoch,
      metadata,
      errorCode: errorCode(error),
    })),
  }
}

/** Puts a group's error on every partition, because a response has no field for it before version 2. */
function failed(topics: RequestedTopics, errorCode: number): Group['topics'] {
  return (topics ?? []).map((topic) => failedTopic(topic, errorCode))
}
