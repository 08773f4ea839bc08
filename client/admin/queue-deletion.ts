/**
 * Deletes a queue: its topic, its group and its dead letters. The topic is deleted first, because finished jobs would
 * run again if the topic outlived the group. The group's configs are deleted last, because a repeated call reads them
 * to complete an interrupted deletion.
 */
import { defaultDeadLetterTopic, queueConfig } from '../../src/protocol/queues.ts'
import { describeValue } from '../base/describe-value.ts'
import { asKafkaError, InvalidArgument, KafkaError } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import type { Cluster } from '../connection/cluster.ts'
import { alterConfigs, configOfEach } from './admin-configs.ts'
import { deleteGroups } from './admin-groups.ts'
import { deleteTopics } from './admin-topics.ts'
import { describeGroup, listGroups } from './group-descriptions.ts'
import { listQueues } from './queue-descriptions.ts'
import {
  type Configs,
  checkQueueName,
  deadLetterConfig,
  noSuchQueue,
  ownConfigs,
  queueGroupConfigs,
  unless,
} from './queue-parts.ts'
import { startOffsets } from './share-group-offsets.ts'

export interface DeleteQueueOptions {
  /** Keeps the dead-letter topic. */
  readonly keepDeadLetters?: boolean | undefined
}

export interface DeletedQueue {
  readonly name: string
  /**
   * The name of the dead-letter topic if it was kept; otherwise null. The topic is kept if `keepDeadLetters` is set, if
   * it is not named `dlq.NAME`, or if a different group or queue uses it.
   */
  readonly keptDeadLetterTopic: string | null
}

export async function deleteQueue(
  cluster: Cluster,
  name: string,
  options: DeleteQueueOptions,
): Promise<DeletedQueue> {
  checkQueueName('deleteQueue', name)
  checkOptions('deleteQueue', options, ['keepDeadLetters'])
  const { keepDeadLetters = false } = options
  if (typeof keepDeadLetters !== 'boolean')
    throw new InvalidArgument(`keepDeadLetters must be a boolean, not ${describeValue(keepDeadLetters)}`)
  const group = { type: 'group', name } as const
  const topic = await topicConfigs(cluster, name)
  if (topic !== null && topic[queueConfig] !== 'true') throw noSuchQueue(name, true)
  const configs = await ownConfigs(cluster, group)
  if (topic === null && !isOfQueue(configs)) throw noSuchQueue(name, false)

  const hasGroup = await checkGroupIsUnused(cluster, name)
  const removals = Object.fromEntries(Object.keys(configs).map((config) => [config, null]))
  await alterConfigs(cluster, group, removals, { validateOnly: true })
  const letters = configs[deadLetterConfig] || null
  const fate = letters === null ? 'missing' : await fateOfDeadLetters(cluster, name, letters, keepDeadLetters)

  if (topic !== null) await unless('UNKNOWN_TOPIC_OR_PARTITION', deleteTopics(cluster, [name]))
  try {
    if (hasGroup) await unless('GROUP_ID_NOT_FOUND', deleteGroups(cluster, [name]))
    if (letters !== null && fate === 'deleted')
      await unless('UNKNOWN_TOPIC_OR_PARTITION', deleteTopics(cluster, [letters]))
    await alterConfigs(cluster, group, removals, {})
  } catch (cause) {
    cluster.scope.throwIfCancelled()
    const { code, message, retriable } = asKafkaError(cause)
    throw new KafkaError(code, `queue ${name} has lost its jobs, but is not deleted completely: ${message}`, {
      advice: 'remove the cause, and delete the queue again',
      retriable,
      cause,
    })
  }
  return { name, keptDeadLetterTopic: fate === 'kept' ? letters : null }
}

function isOfQueue(groupConfigs: Configs): boolean {
  return [deadLetterConfig, ...Object.keys(queueGroupConfigs)].every(
    (name) => groupConfigs[name] !== undefined,
  )
}

/**
 * Checks that the share group may be deleted. Returns whether the group exists.
 * @throws KafkaError NON_EMPTY_GROUP if the group has members, or has offsets in a topic other than the queue's
 */
async function checkGroupIsUnused(cluster: Cluster, name: string): Promise<boolean> {
  const group = await unless('GROUP_ID_NOT_FOUND', describeGroup(cluster, name))
  if (group?.type !== 'share') return false
  const { length } = group.members
  if (length > 0)
    throw new KafkaError('NON_EMPTY_GROUP', `queue ${name} has ${length} worker${length === 1 ? '' : 's'}`, {
      advice: 'stop its workers first',
    })
  const other = (await unless('GROUP_ID_NOT_FOUND', startOffsets(cluster, name)))?.find(
    ({ topic }) => topic !== name,
  )
  if (other !== undefined)
    throw new KafkaError(
      'NON_EMPTY_GROUP',
      `the group of queue ${name} would lose its progress in topic ${other.topic}`,
      {
        advice: `delete those offsets first: lograft group delete-offsets ${name} ${other.topic}`,
      },
    )
  return true
}

/**
 * Decides whether the dead-letter topic is deleted with its queue. A topic with a custom name is always kept, because
 * it may be older than the queue or serve groups that this user cannot see.
 */
async function fateOfDeadLetters(
  cluster: Cluster,
  queue: string,
  letters: string,
  isKept: boolean,
): Promise<'missing' | 'kept' | 'deleted'> {
  if (isKept || letters !== defaultDeadLetterTopic(queue)) return 'kept'
  const configs = await topicConfigs(cluster, letters)
  if (configs === null) return 'missing'
  if (configs[queueConfig] === 'true') return 'kept'
  // Keep the dead-letter topic if a different group's configs name it. A queue's group may have been deleted while the
  // group's configs remain. Such a group is not listed, so check the names of all queues too.
  const [groups, queues] = await Promise.all([listGroups(cluster, { types: ['share'] }), listQueues(cluster)])
  const names = new Set([...groups.map(({ groupId }) => groupId), ...queues.map(({ name }) => name)])
  const others = [...names].filter((name) => name !== queue)
  const targets = await configOfEach(cluster, 'group', others, deadLetterConfig)
  return [...targets.values()].includes(letters) ? 'kept' : 'deleted'
}

function topicConfigs(cluster: Cluster, name: string): Promise<Configs | null> {
  return unless('UNKNOWN_TOPIC_OR_PARTITION', ownConfigs(cluster, { type: 'topic', name }))
}
