/**
 * ElectLeaders: the current leader transfers its leadership to the preferred leader. An "unclean" election,
 * which may lose records, is not possible: without a majority of the replicas it is unknown what was
 * committed. @source KIP-460
 */
import { errorCode } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import { ElectLeaders } from '../../protocol/apis/elect-leaders.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { handler, type RequestContext } from '../handler.ts'
import { leaderOf } from '../partition-state.ts'
import {
  catchRefused,
  type ErrorFields,
  errorFields,
  groupByTopic,
  mapBounded,
  noError,
} from '../request-parts.ts'
import { electLeadersAccess } from './access.ts'

const preferred = 0
const unclean = 1
/**
 * The longest wait for one transfer, so that a slow partition does not delay the others in the request. A transfer
 * normally takes milliseconds, and at worst an election or two.
 */
const transferMaxMs = 5_000
/** The share of the client's timeout that is used, so that the response arrives in time. */
const timeShare = 0.9

interface RequestedPartition {
  readonly topic: string
  readonly index: number
}

export const electLeadersHandler = handler(
  ElectLeaders,
  electLeadersAccess,
  async (request, context) => {
    const { electionType: type, timeoutMs, topicPartitions } = request
    const { clock } = context.broker.world
    const endMs = clock.monotonic() + timeoutMs * timeShare
    const isForAll = topicPartitions === null
    const partitions = isForAll ? allPartitions(context) : requestedPartitions(topicPartitions)
    if (type !== preferred && type !== unclean) {
      const unknown = new Refused('INVALID_REQUEST', `${type} is not an election type`)
      const rows = isForAll ? [] : partitions
      return response(
        unknown,
        rows.map((partition) => ({ ...partition, error: errorFields(unknown) })),
      )
    }
    const rows = await mapBounded(partitions, async (partition) => ({
      ...partition,
      error: await catchRefused(
        () => elect(partition, type, context, Math.min(transferMaxMs, endMs - clock.monotonic())),
        (error): ErrorFields => error,
      ),
    }))
    // In response to a request for all partitions, omit those that needed no election.
    const needless = errorCode('ELECTION_NOT_NEEDED')
    return response(null, isForAll ? rows.filter(({ error }) => error.errorCode !== needless) : rows)
  },
  { isWide: ({ topicPartitions }) => topicPartitions === null },
)

function requestedPartitions(
  topics: NonNullable<RequestOf<typeof ElectLeaders>['topicPartitions']>,
): RequestedPartition[] {
  return topics.flatMap(({ topic, partitions }) => partitions.map((index) => ({ topic, index })))
}

function allPartitions({ broker }: RequestContext): RequestedPartition[] {
  return [...broker.image.topics.all()].flatMap(({ name: topic, placements }) =>
    placements.map((_, index) => ({ topic, index })),
  )
}

async function elect(
  { topic: name, index }: RequestedPartition,
  electionType: number,
  { broker }: RequestContext,
  timeoutMs: number,
): Promise<ErrorFields> {
  const topic = broker.image.topics.byName(name)
  const first = topic?.placements[index]?.[0]
  if (topic === undefined || first === undefined) {
    throw new Refused('UNKNOWN_TOPIC_OR_PARTITION', `there is no partition ${name}-${index}`)
  }
  const { leaderId } = leaderOf(broker, topic.id, index)
  if (electionType === unclean) {
    if (leaderId >= 0) throw new Refused('ELECTION_NOT_NEEDED', `broker ${leaderId} leads the partition`)
    throw new Refused(
      'ELIGIBLE_LEADERS_NOT_AVAILABLE',
      'too few replicas are alive to elect a leader: start the others again, because unclean elections are not supported',
    )
  }
  if (leaderId === first)
    throw new Refused('ELECTION_NOT_NEEDED', `broker ${first}, the preferred leader, leads the partition`)
  if (timeoutMs <= 0)
    throw new Refused('REQUEST_TIMED_OUT', 'the request timed out while other partitions were processed')
  try {
    await broker.controller.transferLeadership(topic.id, index, first, timeoutMs)
    return noError
  } catch (error) {
    if (!(error instanceof Refused && isUnavailable(error))) throw error
    throw new Refused('PREFERRED_LEADER_NOT_AVAILABLE', error.detail)
  }
}

/** Whether the refusal means that the preferred leader cannot lead now. */
function isUnavailable({ code }: Refused): boolean {
  return code === 'ELIGIBLE_LEADERS_NOT_AVAILABLE' || code === 'LEADER_NOT_AVAILABLE'
}

function response(
  refused: Refused | null,
  rows: readonly (RequestedPartition & { readonly error: ErrorFields })[],
) {
  return {
    errorCode: refused === null ? 0 : errorCode(refused.code),
    replicaElectionResults: [...groupByTopic(rows)].map(([topic, ofTopic]) => ({
      topic,
      partitionResult: ofTopic.map(({ index, error }) => ({ partitionId: index, ...error })),
    })),
  }
}
