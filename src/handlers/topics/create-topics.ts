/** CreateTopics. The response is sent when every partition of the new topics has a leader that serves. */

import { Refused } from '../../base/errors.ts'
import { zeroUuid } from '../../base/uuid.ts'
import type { Broker } from '../../broker/broker.ts'
import type { TopicToCreate } from '../../broker/controller/controller.ts'
import { defaultTopic, reservedNameRefusal } from '../../broker/controller/new-topic.ts'
import { hasMachine } from '../../broker/partitions/internal-topics.ts'
import { entriesPerConfigList } from '../../config/request-entries.ts'
import { topicConfigOf } from '../../config/topic-settings.ts'
import { CreateTopics } from '../../protocol/apis/create-topics.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { describeTopic } from '../configs/config-entries.ts'
import { withoutInherited, withSnapshotPolicyOf } from '../configs/write-back.ts'
import { handler, type RequestContext } from '../handler.ts'
import { rejectSince } from '../request-context.ts'
import { catchRefused, distinct, noError, refuseRepeated } from '../request-parts.ts'
import { createTopicsAccess } from './access.ts'
import { rememberRefusedTopic } from './refused-topics.ts'

type Request = RequestOf<typeof CreateTopics>
type RequestedTopic = Request['topics'][number]
type TopicResult = ResponseInput<typeof CreateTopics>['topics'][number]

export const createTopicsHandler = handler(CreateTopics, createTopicsAccess, async (request, context) => {
  context.chargeEntries(entriesPerConfigList * request.topics.length)
  const topics = distinct(request.topics, ({ name }) => name).map(({ part: topic, isRepeated }) =>
    catchRefused(
      () => {
        refuseRepeated(isRepeated, `topic '${topic.name}'`)
        return create(topic, request.validateOnly, context)
      },
      (error): TopicResult => {
        rememberRefusedTopic(context, topic.name)
        return { ...error, name: topic.name, topicId: zeroUuid, configs: [] }
      },
    ),
  )
  return { topics: await Promise.all(topics) }
})

async function create(
  topic: RequestedTopic,
  validateOnly: boolean,
  { broker, quota, version }: RequestContext,
): Promise<TopicResult> {
  const exists = broker.image.topics.byName(topic.name) !== undefined
  const reserved = exists ? null : reservedNameRefusal(topic.name)
  if (reserved !== null) throw reserved
  const hasAssignment = topic.assignments.length > 0
  if (hasAssignment && (topic.numPartitions !== -1 || topic.replicationFactor !== -1)) {
    throw new Refused(
      'INVALID_REQUEST',
      'numPartitions and replicationFactor must be -1 when replicas are assigned',
    )
  }
  const defaults = defaultTopic(broker, topic.name)
  const command = {
    name: topic.name,
    partitions: topic.numPartitions === -1 ? defaults.partitions : topic.numPartitions,
    replicationFactor: topic.replicationFactor === -1 ? defaults.replicationFactor : topic.replicationFactor,
    isDefaultFactor: defaults.isDefaultFactor === true && topic.replicationFactor === -1 && !hasAssignment,
    assignment: hasAssignment ? assignmentOf(topic) : null,
    configs: configsOf(broker, topic, defaults),
    validateOnly,
  }
  const partitions = hasAssignment ? topic.assignments.length : (command.partitions ?? 0)
  const mutations = validateOnly || exists ? 0 : partitions
  const created = await quota.mutate(mutations, rejectSince(6, version), () =>
    broker.controller.createTopic(command),
  )
  const entries = describeNewTopic(broker, command.configs)
  return {
    ...noError,
    name: created.name,
    topicId: validateOnly ? zeroUuid : created.id,
    numPartitions: created.partitions,
    replicationFactor: created.replicationFactor,
    configs: entries.map(({ name, value, readOnly, configSource, isSensitive }) => ({
      name,
      value,
      readOnly,
      configSource,
      isSensitive,
    })),
  }
}

function assignmentOf(topic: RequestedTopic): number[][] {
  const assignment: number[][] = []
  for (const { partitionIndex, brokerIds } of topic.assignments) assignment[partitionIndex] = brokerIds
  const count = topic.assignments.length
  for (let index = 0; index < count; index++) {
    if (assignment[index] === undefined || assignment.length !== count) {
      throw new Refused(
        'INVALID_REPLICA_ASSIGNMENT',
        `the assigned partitions must be 0 to ${count - 1}, each of them once`,
      )
    }
  }
  return assignment
}

/** Returns the new topic's configs. A coordinator's topic has fixed ones, so the requested ones are only validated. */
function configsOf(broker: Broker, topic: RequestedTopic, defaults: TopicToCreate): TopicToCreate['configs'] {
  const configs = new Map<string, string>()
  for (const { name, value } of topic.configs) {
    if (value === null) throw new Refused('INVALID_CONFIG', `setting '${name}' needs a value`)
    configs.set(name, value)
  }
  if (hasMachine(topic.name)) {
    for (const [name, value] of configs) topicConfigOf(name, value)
    return defaults.configs
  }
  const described = describeNewTopic(broker, withSnapshotPolicyOf(new Map(), configs))
  return withoutInherited('topic', described, configs, broker.image.finalizedLevel).set
}

function describeNewTopic({ settings }: Broker, configs: TopicToCreate['configs']) {
  return describeTopic(settings, { configs, hasPromptDefault: true }, null)
}
