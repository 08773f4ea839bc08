/**
 * Metadata: brokers, topics and the leaders of partitions. A missing topic that the request names may be
 * created (auto.create.topics.enable).
 */

import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import { sumOf } from '../../base/sum.ts'
import { zeroUuid } from '../../base/uuid.ts'
import type { Broker } from '../../broker/broker.ts'
import { defaultTopic, reservedNameRefusal } from '../../broker/controller/new-topic.ts'
import { isInternalTopic } from '../../broker/partitions/internal-topics.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { onTopicOrCluster } from '../../protocol/acl.ts'
import { Metadata } from '../../protocol/apis/metadata.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { topicNameFault } from '../../protocol/topic-name.ts'
import { handler, type RequestContext } from '../handler.ts'
import { brokersOf, lacksListener, listedController } from '../listed-brokers.ts'
import { partitionState } from '../partition-state.ts'
import { distinct, mapBounded } from '../request-parts.ts'
import { clusterOperations, operationsOmitted, topicOperations } from '../security/authorized-operations.ts'
import { isRequestedById, metadataAccess } from './access.ts'
import { isRefusedTopic } from './refused-topics.ts'
import { admitDescription, whenTopicsReady } from './topic-readiness.ts'

type Request = RequestOf<typeof Metadata>
type Response = ResponseInput<typeof Metadata>
type TopicResponse = Response['topics'][number]
type RequestedTopic = NonNullable<Request['topics']>[number]
type OperationsOf = (topic: string) => number

export const metadataHandler = handler(
  Metadata,
  metadataAccess,
  async (request, context): Promise<Response> => {
    const { broker } = context
    const operations: OperationsOf = (name) =>
      request.includeTopicAuthorizedOperations ? topicOperations(context, name) : operationsOmitted
    const isForAll = isForAllTopics(request, context)
    const requested = distinct(request.topics ?? [], ({ name, topicId }) => `${topicId} ${name}`)
    const named = requested.map(({ part }) => part)
    await whenTopicsReady(broker, isForAll ? null : namesOf(broker, named))
    const fallbacks = await mapBounded(named, async (topic) => ({
      topic,
      row: await maybeCreate(topic, request, context),
    }))
    const partitions = isForAll
      ? broker.image.topics.partitions
      : sumOf(named, (topic) => find(topic, context)?.placements.length ?? 0)
    await admitDescription(broker, partitions)
    const topics = isForAll
      ? [...broker.image.topics.all()].map((topic) => describe(context, topic, operations))
      : fallbacks.map(({ topic, row }) => {
          // Look the topic up even after a refusal, because another request may have created it first.
          const found = find(topic, context)
          return found === undefined ? row : describe(context, found, operations)
        })
    return {
      brokers: brokersOf(context, isForAll ? 'all topics' : named.length > 0 ? 'named topics' : 'no topics'),
      clusterId: broker.clusterId,
      controllerId: listedController(context),
      topics,
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? clusterOperations(context)
        : operationsOmitted,
    }
  },
  { ordering: 'deferrable' },
)

function namesOf(broker: Broker, requested: readonly RequestedTopic[]): string[] {
  return requested.map(({ name, topicId }) => name ?? broker.image.topics.byId(topicId)?.name ?? '')
}

/** Whether all topics are requested: by null, or by an empty list in version 0, which has no null. */
function isForAllTopics(request: Request, context: RequestContext): boolean {
  return request.topics === null || (context.version === 0 && request.topics.length === 0)
}

function find(requested: RequestedTopic, context: RequestContext): Topic | undefined {
  const { topics } = context.broker.image
  if (isRequestedById(requested, context)) return topics.byId(requested.topicId)
  return requested.name === null ? undefined : topics.byName(requested.name)
}

/** Creates a missing topic if that is allowed, and returns the row that applies if the topic is still missing then. */
async function maybeCreate(
  requested: RequestedTopic,
  request: Request,
  context: RequestContext,
): Promise<TopicResponse> {
  const { broker, version } = context
  const { name, topicId } = requested
  if (isRequestedById(requested, context)) return missing(null, topicId, 'UNKNOWN_TOPIC_ID')
  if (name === null) return missing(version >= 12 ? null : '', topicId, 'INVALID_REQUEST')
  const unknown = missing(name, zeroUuid, 'UNKNOWN_TOPIC_OR_PARTITION')
  if (broker.image.topics.byName(name) !== undefined) return unknown
  if (topicNameFault(name) !== null) return missing(name, zeroUuid, 'INVALID_TOPIC_EXCEPTION')
  const mayCreate = request.allowAutoTopicCreation && broker.settings.get('auto.create.topics.enable')
  if (!mayCreate || reservedNameRefusal(name) !== null || isRefusedTopic(context, name)) return unknown
  if (context.permissions?.check(onTopicOrCluster('Create', name)) === false)
    return missing(name, zeroUuid, 'TOPIC_AUTHORIZATION_FAILED')
  const refused = await create(context, name)
  return refused === null ? unknown : missing(name, zeroUuid, refused.code)
}

/**
 * Auto-creates a topic, and returns the refusal or null. Kafka responds UNKNOWN_TOPIC_OR_PARTITION and lets the client
 * ask again. Here the topic is ready when the response is sent, which also serves clients that do not retry.
 */
async function create({ broker, quota }: RequestContext, name: string): Promise<Refused | null> {
  try {
    const topic = { ...defaultTopic(broker, name), isAutoCreated: true }
    await quota.mutate(topic.partitions ?? 0, 'reject', () => broker.controller.createTopic(topic))
    return null
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    // Report a throttled creation as an unknown topic, which clients retry. They do not expect the quota error from
    // Metadata.
    return error.code === 'THROTTLING_QUOTA_EXCEEDED' ? null : error
  }
}

function missing(name: string | null, topicId: string, error: ErrorName): TopicResponse {
  const isInternal = name !== null && isInternalTopic(name)
  return { errorCode: errorCode(error), name, topicId, isInternal, partitions: [] }
}

function describe(context: RequestContext, topic: Topic, operations: OperationsOf): TopicResponse {
  return {
    errorCode: 0,
    name: topic.name,
    topicId: topic.id,
    isInternal: isInternalTopic(topic.name),
    partitions: topic.placements.map((_, index) => describePartition(context, topic, index)),
    topicAuthorizedOperations: operations(topic.name),
  }
}

function describePartition(context: RequestContext, topic: Topic, index: number) {
  const { leaderId, epoch, replicas, isr, offline } = partitionState(context.broker, topic, index)
  const unreachable = replicas.filter((id) => lacksListener(context, id) && !offline.includes(id))
  const isHidden = lacksListener(context, leaderId)
  // Clients of earlier versions do not retry LISTENER_NOT_FOUND.
  const error = isHidden && context.version >= 6 ? 'LISTENER_NOT_FOUND' : 'LEADER_NOT_AVAILABLE'
  return {
    errorCode: leaderId < 0 || isHidden ? errorCode(error) : 0,
    partitionIndex: index,
    leaderId: isHidden ? -1 : leaderId,
    leaderEpoch: epoch,
    replicaNodes: replicas,
    isrNodes: isr,
    offlineReplicas: unreachable.length === 0 ? offline : [...offline, ...unreachable],
  }
}
