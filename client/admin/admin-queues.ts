/**
 * Creates a queue. Each step does only the work that is still missing. A call can therefore be repeated, run in several
 * processes at once, or complete an interrupted call.
 */

import { lograftLevelMin } from '../../src/protocol/apis/update-features.ts'
import { defaultDeadLetterTopic, queueConfig } from '../../src/protocol/queues.ts'
import { InvalidArgument, KafkaError } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import { checkTopic } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { checkInteger } from '../handlers/handler-settings.ts'
import { alterConfigs, type ConfigResource, plainConfigs } from './admin-configs.ts'
import { isLograft } from './admin-features.ts'
import { resetOffsets } from './admin-groups.ts'
import { listPartitionReassignments } from './admin-reassignments.ts'
import { createPartitions, createTopics, type NewTopic } from './admin-topics.ts'
import { describeGroup } from './group-descriptions.ts'
import { isAutoCreated, otherUseOf } from './queue-adoption.ts'
import {
  type Configs,
  checkQueueName,
  deadLetterBytesMax,
  deadLetterConfig,
  ownConfigs,
  queueGroupConfigs,
  sizeOf,
  unless,
} from './queue-parts.ts'
import { startOffsets } from './share-group-offsets.ts'

export interface QueueOptions {
  /** Defaults to the cluster's num.partitions. Several workers can share one partition. */
  readonly partitions?: number | undefined
  /** Defaults to the cluster's default.replication.factor. */
  readonly replicationFactor?: number | undefined
  /** share.delivery.count.limit: how often a job is tried before it becomes a dead letter. 5 by default. */
  readonly attempts?: number | undefined
  /** lograft.share.backoff.ms: the wait after a job's first failure, which doubles after each further one. '5s' by default. */
  readonly backoffMs?: number | string | undefined
  /** retention.bytes: the size of a partition, from its oldest unfinished job on, at which it refuses producers. '10GiB' by default. */
  readonly bytesMax?: number | string | undefined
  /** Defaults to the queue's name after 'dlq.'. */
  readonly deadLetterTopic?: string | undefined
}

export interface CreatedQueue {
  /** The name of its topic and of its group. */
  readonly name: string
  /** false if the queue existed already. */
  readonly isNew: boolean
  readonly partitions: number
  readonly replicationFactor: number
  readonly deadLetterTopic: string
}

/** A config in `given` replaces a stored value. A config in `defaults` is set only if no value is stored. */
interface WantedConfigs {
  readonly defaults?: Configs
  readonly given: Configs
}

const optionNames = [
  'partitions',
  'replicationFactor',
  'attempts',
  'backoffMs',
  'bytesMax',
  'deadLetterTopic',
]
const consent = { 'errors.deadletterqueue.group.enable': 'true' }

const topicDefaults = plainConfigs({
  [queueConfig]: true,
  'cleanup.policy': 'delete',
  'retention.bytes': '10GiB',
})
const deadLetterDefaults = plainConfigs({
  ...consent,
  'cleanup.policy': 'delete',
  'retention.ms': '30d',
  'retention.bytes': -1,
  'max.message.bytes': deadLetterBytesMax,
})

/** Returns the configs that the group of a new queue gets without options. */
export function queueGroupDefaults(queue: string): Configs {
  return plainConfigs({
    ...queueGroupConfigs,
    'lograft.share.backoff.ms': '5s',
    'lograft.share.backoff.jitter': 0.2,
    [deadLetterConfig]: defaultDeadLetterTopic(queue),
  })
}

export async function createQueue(
  cluster: Cluster,
  name: string,
  options: QueueOptions,
): Promise<CreatedQueue> {
  const given = configsOf(name, options)
  const { partitions, replicationFactor } = options
  const topic = { name, partitions, replicationFactor, configs: { ...topicDefaults, ...given.topic } }
  const group = { type: 'group', name } as const
  await checkQueueSupported(cluster, name)

  // Check everything first, so that a refused call leaves nothing behind.
  const exists = (await checkTopicCanBeQueue(cluster, topic)) !== 'missing'
  // The topic comes last, so that no job can run without the group's configs.
  const letters = await setUpQueueGroup(cluster, name, options)
  const isNew =
    (!exists && (await createIfMissing(cluster, topic))) || (await updateTopic(cluster, topic, given.topic))
  const size = await sizeOf(cluster, name)
  await ensureGroup(cluster, name, size.partitions)
  // Read the dead-letter topic's name again, because a concurrent call may have configured a different topic.
  const deadLetterTopic =
    options.deadLetterTopic ?? ((await ownConfigs(cluster, group))[deadLetterConfig] || letters)
  return { name, isNew, ...size, deadLetterTopic }
}

/**
 * Gives a queue's group its configs and its dead-letter topic, and returns that topic's name. The configs are validated
 * before the first change. The queue's own topic need not exist yet.
 */
export async function setUpQueueGroup(
  cluster: Cluster,
  name: string,
  options: QueueOptions,
  mode: { validateOnly?: boolean } = {},
): Promise<string> {
  const given = configsOf(name, options)
  const group = { type: 'group', name } as const
  const stored = await ownConfigs(cluster, group)
  const letters = options.deadLetterTopic ?? (stored[deadLetterConfig] || defaultDeadLetterTopic(name))
  const groupConfigs = {
    defaults: { ...queueGroupDefaults(name), [deadLetterConfig]: letters },
    given: { ...(stored[deadLetterConfig] === '' && { [deadLetterConfig]: letters }), ...given.group },
  }
  await setConfigs(cluster, group, stored, groupConfigs, { validateOnly: true })
  const { replicationFactor } = options
  await ensureDeadLetterTopic(
    cluster,
    { name: letters, partitions: 1, replicationFactor, configs: deadLetterDefaults },
    mode,
  )
  if (mode.validateOnly !== true) await setConfigs(cluster, group, stored, groupConfigs)
  return letters
}

/** The configs that the options stand for. @throws InvalidArgument */
function configsOf(name: string, options: QueueOptions): { topic: Configs; group: Configs } {
  checkQueueName('createQueue', name)
  checkOptions('createQueue', options, optionNames)
  const { attempts, backoffMs, bytesMax, deadLetterTopic } = options
  for (const option of ['partitions', 'replicationFactor', 'attempts'] as const) {
    const value = options[option]
    if (value !== undefined) checkInteger(option, value, 1, 2 ** 31 - 1)
  }
  if (deadLetterTopic !== undefined) checkTopic(deadLetterTopic)
  if (deadLetterTopic === name) throw new InvalidArgument('deadLetterTopic must not be the queue itself')
  return {
    topic: givenConfigs({ 'retention.bytes': bytesMax }),
    group: givenConfigs({
      'share.delivery.count.limit': attempts,
      'lograft.share.backoff.ms': backoffMs,
      [deadLetterConfig]: deadLetterTopic,
    }),
  }
}

function givenConfigs(configs: { readonly [name: string]: number | string | undefined }): Configs {
  const given = Object.entries(configs).flatMap(([name, value]) =>
    value == null ? [] : [[name, value] as const],
  )
  return plainConfigs(Object.fromEntries(given))
}

/** @throws KafkaError if the cluster has no queues, or the name belongs to a group of a different type */
export async function checkQueueSupported(cluster: Cluster, name: string): Promise<void> {
  if (!(await isLograft(cluster)))
    throw new KafkaError('UNSUPPORTED_VERSION', `queue ${name}: this cluster has no declared queues`, {
      advice: `they need lograft at feature level ${lograftLevelMin} or above; elsewhere, use a topic and a share group`,
    })
  const group = await unless('GROUP_ID_NOT_FOUND', describeGroup(cluster, name))
  if (group !== null && group.type !== 'share')
    throw new InvalidArgument(
      `queue ${name} needs a share group of that name, but group ${name} is a ${group.type} group`,
    )
}

/**
 * Checks that the queue's topic can be created, or that the existing topic can serve as the queue.
 * @throws KafkaError if the topic cannot be created, is used for something else, or differs in an unchangeable option
 */
async function checkTopicCanBeQueue(
  cluster: Cluster,
  topic: NewTopic,
): Promise<'missing' | 'queue' | 'undeclared'> {
  const { name } = topic
  const configs = await unless('UNKNOWN_TOPIC_OR_PARTITION', ownConfigs(cluster, { type: 'topic', name }))
  if (configs === null) {
    await unless('TOPIC_ALREADY_EXISTS', createTopics(cluster, [topic], { validateOnly: true }))
    return 'missing'
  }
  const isQueue = configs[queueConfig] === 'true'
  const use = isQueue ? null : await otherUseOf(cluster, name, configs)
  if (use !== null)
    throw new KafkaError('TOPIC_ALREADY_EXISTS', `topic ${name} exists, and is not a queue: ${use}`, {
      advice:
        `to make its records jobs, set its config ${queueConfig}=true, and create the queue again; ` +
        `records from before a worker's first start run only after you reset share group ${name} to the beginning`,
    })
  const fault = await sizeFaultOf(cluster, topic)
  // If sending a job auto-created the topic, it has the cluster's defaults and may not match the options. Only warn in
  // that case, so that the application can still start.
  if (fault !== null && !(await isAutoCreated(cluster, name))) throw new InvalidArgument(fault)
  if (fault !== null)
    cluster.delays.warn({ queue: name }, `${fault}; it was created by a job that came before createQueue`)
  return isQueue ? 'queue' : 'undeclared'
}

async function sizeFaultOf(
  cluster: Cluster,
  { name, partitions, replicationFactor }: NewTopic,
): Promise<string | null> {
  const size = await sizeOf(cluster, name)
  if (partitions !== undefined && partitions < size.partitions)
    return `queue ${name} has ${size.partitions} partitions, which cannot be reduced to ${partitions}`
  if (
    replicationFactor === undefined ||
    replicationFactor === size.replicationFactor ||
    (await isMoving(cluster, name))
  )
    return null
  return `queue ${name} has replication factor ${size.replicationFactor}; reassign its partitions to get ${replicationFactor}`
}

/** A reassignment adds replicas for a while. */
async function isMoving(cluster: Cluster, topic: string): Promise<boolean> {
  return (await listPartitionReassignments(cluster, [{ topic, partition: 0 }])).length > 0
}

/** Applies a queue's options to an existing topic. Returns true if the topic was not a queue before. */
async function updateTopic(cluster: Cluster, topic: NewTopic, given: Configs): Promise<boolean> {
  const { name, partitions = 1 } = topic
  const resource = { type: 'topic', name } as const
  // Another call or a producer may have created the topic since the first check, and some brokers may not know it yet.
  await cluster.topic(name)
  const isNew = (await checkTopicCanBeQueue(cluster, topic)) === 'undeclared'
  await setConfigs(cluster, resource, await ownConfigs(cluster, resource), {
    defaults: isNew ? topicDefaults : {},
    given,
  })
  // A concurrent call may have added the partitions.
  if (partitions > (await sizeOf(cluster, name)).partitions)
    await unless('INVALID_PARTITIONS', createPartitions(cluster, name, partitions, {}))
  return isNew
}

async function ensureDeadLetterTopic(
  cluster: Cluster,
  topic: NewTopic,
  options: { validateOnly?: boolean } = {},
): Promise<void> {
  const resource = { type: 'topic', name: topic.name } as const
  const stored = await unless('UNKNOWN_TOPIC_OR_PARTITION', ownConfigs(cluster, resource))
  if (stored === null) await createIfMissing(cluster, topic, options)
  else await setConfigs(cluster, resource, stored, { given: consent }, options)
}

async function createIfMissing(
  cluster: Cluster,
  topic: NewTopic,
  options: { validateOnly?: boolean } = {},
): Promise<boolean> {
  return (await unless('TOPIC_ALREADY_EXISTS', createTopics(cluster, [topic], options))) !== null
}

/** Creates the group, so that its jobs are counted before the first worker runs. Existing progress stays. */
async function ensureGroup(cluster: Cluster, name: string, count: number): Promise<void> {
  const stored = (await unless('GROUP_ID_NOT_FOUND', startOffsets(cluster, name))) ?? []
  if (stored.some(({ topic }) => topic === name)) return
  const partitions = Array.from({ length: count }, (_, partition) => ({ topic: name, partition }))
  // A group with members has subscribed by itself.
  await unless('NON_EMPTY_GROUP', resetOffsets(cluster, name, { type: 'share', partitions, to: 'beginning' }))
}

/**
 * Sets configs. Sends only those that differ from `stored`, so that a repeated call needs no AlterConfigs permission.
 * Defaults are sent as "set if absent", because a concurrent call may have set them since `stored` was read.
 */
async function setConfigs(
  cluster: Cluster,
  resource: ConfigResource,
  stored: Configs,
  { defaults = {}, given }: WantedConfigs,
  options: { validateOnly?: boolean } = {},
): Promise<void> {
  const absent = Object.entries(defaults).filter(
    ([name]) => stored[name] === undefined && given[name] === undefined,
  )
  const changes = [...absent, ...Object.entries(given).filter(([name, value]) => stored[name] !== value)]
  const ifAbsent = absent.map(([name]) => name)
  if (changes.length > 0)
    await alterConfigs(cluster, resource, Object.fromEntries(changes), options, ifAbsent)
}
