/** Decides, without reading records, what a Fetch request would get from one partition now. */
import { type ErrorName, errorName } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import type { PartitionToFetch, SessionEntry, TopicToFetch } from '../../broker/fetch/fetch-session.ts'
import { leaderToReturnTo, noReadReplica, preferredReadReplica } from '../../broker/fetch/replica-selector.ts'
import { hasMachine } from '../../broker/partitions/internal-topics.ts'
import { type EpochEnd, isolationOf, type Partition } from '../../broker/partitions/partition.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import type { Fetch } from '../../protocol/apis/fetch.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { denialOf } from '../access.ts'
import { findPartitionOf, findTopic } from '../find-partition.ts'
import type { RequestContext } from '../handler.ts'
import { fetchRequirement } from './access.ts'
import { warnOfForeignFormat } from './foreign-format.ts'

/** The first version whose clients can read from a follower (KIP-392). */
const followerReadsSince = 11
const topicIdsSince = 13

export interface FetchStatus {
  /** The topic; null when it is unknown or access is denied. */
  readonly topic: Topic | null
  /** The partition; null when this broker does not serve it. */
  readonly partition: Partition | null
  readonly error: ErrorName | null
  /** Where the client's log differs from this one (KIP-595). */
  readonly diverging: EpochEnd | null
  /** The replica that the client is to fetch from instead (KIP-392). */
  readonly readReplica: number
  /** Whether the client must act on `error`, `diverging` or `readReplica`. It then gets no records. */
  readonly isUrgent: boolean
  /** The bytes available to read, capped at the request's limit for this partition. */
  readonly availableBytes: number
  /** Whether the records are on their way from the object store. They do not count as available yet. */
  readonly isDownloading: boolean
}

/** Returns a topic of a fetch if the sender may read it. The error does not reveal whether the topic exists. */
export function findReadableTopic(
  { replicaId, replicaState }: RequestOf<typeof Fetch>,
  context: RequestContext,
  requested: TopicToFetch,
): Topic | ErrorName {
  const { broker, permissions, version } = context
  // Refuse a client that claims to be a replica, and would read uncommitted records (CVE-2018-1288). Replicas use a
  // different protocol.
  if (Math.max(replicaId, replicaState.replicaId) >= 0) return 'TOPIC_AUTHORIZATION_FAILED'
  const denial =
    permissions === null ? null : denialOf(fetchRequirement(requested, context), { ...context, permissions })
  if (denial !== null) return errorName(denial.errorCode)
  const topic = findTopic(
    broker,
    { name: requested.topic, topicId: requested.topicId },
    version >= topicIdsSince,
  )
  if (typeof topic !== 'string' && hasMachine(topic.name)) warnOfForeignFormat(topic.name, context)
  return topic
}

export function fetchStatus(
  request: RequestOf<typeof Fetch>,
  context: RequestContext,
  topic: Topic | ErrorName,
  entry: SessionEntry,
): FetchStatus {
  const status = localStatus(request, context, topic, entry)
  const isElsewhere = status.error === 'NOT_LEADER_OR_FOLLOWER' || status.error === 'KAFKA_STORAGE_ERROR'
  if (!isElsewhere || request.rackId === '' || status.topic === null) return status
  const readReplica = leaderToReturnTo(context.broker, status.topic.id, entry.requested)
  return readReplica === noReadReplica ? status : { ...status, error: null, readReplica }
}

function localStatus(
  request: RequestOf<typeof Fetch>,
  { broker, listener, version }: RequestContext,
  topic: Topic | ErrorName,
  { requested, bytesMax }: SessionEntry,
): FetchStatus {
  if (typeof topic === 'string') return failed(null, topic)
  const partition = findPartitionOf(broker, topic, requested.partition)
  if (typeof partition === 'string') return failed(topic, partition)
  const { fetchOffset, lastFetchedEpoch } = requested
  const { rackId } = request
  const error = refusalOf(partition, requested, rackId, version)
  if (error !== null) return failed(topic, error)
  let diverging: EpochEnd | null = null
  try {
    if (lastFetchedEpoch >= 0) diverging = partition.divergence(fetchOffset, lastFetchedEpoch)
  } catch (cause) {
    if (!(cause instanceof Refused)) throw cause
    return failed(topic, cause.code)
  }
  const readReplica =
    rackId === '' || diverging !== null
      ? noReadReplica
      : preferredReadReplica(broker, partition, { rackId, listener, fetchOffset })
  const isUrgent = diverging !== null || readReplica !== noReadReplica
  const bytes = isUrgent ? 0 : Math.min(partition.bytesFrom(fetchOffset, isolationOf(request)), bytesMax)
  const isDownloading = bytes > 0 && !partition.prepareRead(fetchOffset, bytes)
  const availableBytes = isDownloading ? 0 : bytes
  return { topic, partition, error, diverging, readReplica, isUrgent, availableBytes, isDownloading }
}

function refusalOf(
  partition: Partition,
  { currentLeaderEpoch, fetchOffset }: PartitionToFetch,
  rackId: string,
  version: number,
): ErrorName | null {
  const { replica } = partition
  const refusal = partition.refusal(currentLeaderEpoch)
  if (refusal === null) return partition.isOutOfRange(fetchOffset) ? 'OFFSET_OUT_OF_RANGE' : null
  const isFollowerRead = version >= followerReadsSince && replica.role !== 'leader' && replica.fault === null
  if (!isFollowerRead) return refusal
  // Tell a client without a rack that this is not the leader. On OFFSET_OUT_OF_RANGE it would reset its position.
  if (rackId === '' && (!partition.isReadableFollower || partition.isOutOfRange(fetchOffset))) return refusal
  // Avoid UNKNOWN_LEADER_EPOCH here, because clients retry it on the same broker.
  if (!partition.isReadableFollower) return 'NOT_LEADER_OR_FOLLOWER'
  if (refusal !== 'NOT_LEADER_OR_FOLLOWER') return refusal
  if (!partition.isOutOfRange(fetchOffset)) return null
  const mayBeCommitted = fetchOffset > replica.log.end && replica.followerSync === 'behind'
  return mayBeCommitted ? 'OFFSET_NOT_AVAILABLE' : 'OFFSET_OUT_OF_RANGE'
}

function failed(topic: Topic | null, error: ErrorName): FetchStatus {
  return {
    topic,
    partition: null,
    error,
    diverging: null,
    readReplica: noReadReplica,
    isUrgent: true,
    availableBytes: 0,
    isDownloading: false,
  }
}
