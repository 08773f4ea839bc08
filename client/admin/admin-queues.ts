/**
 * Declared queues: a topic, the share group of the same name, and a topic for its dead letters. Each step does only what
 * is missing, so a call can be repeated, run in several processes at once, and complete one that was interrupted.
 */

import { queueConfig, queuesSinceLevel } from '../../src/protocol/queues.ts'
import { describeValue } from '../base/describe-value.ts'
import { asKafkaError, type ErrorCode, InvalidArgument, KafkaError } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import { checkTopic } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { checkInteger } from '../handlers/handler-settings.ts'
import { alterConfigs, type ConfigResource, describeConfigs, plainConfigs } from './admin-configs.ts'
import { featureLevelOf } from './admin-features.ts'
import { resetOffsets } from './admin-groups.ts'
import { listPartitionReassignments } from './admin-reassignments.ts'
import { createPartitions, createTopics, describeTopics, type NewTopic } from './admin-topics.ts'
import { describeGroup } from './group-descriptions.ts'
import { startOffsets } from './share-group-offsets.ts'

export interface QueueOptions {
  /** Defaults to the cluster's num.partitions. Any number of workers can share one partition. */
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

type Configs = { readonly [name: string]: string }

const optionNames = [
  'partitions',
  'replicationFactor',
  'attempts',
  'backoffMs',
  'bytesMax',
  'deadLetterTopic',
]
const deadLetterConfig = 'errors.deadletterqueue.topic.name'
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
})
const groupDefaults = plainConfigs({
  'share.auto.offset.reset': 'earliest',
  'share.isolation.level': 'read_committed',
  'lograft.share.backoff.ms': '5s',
  'lograft.share.backoff.jitter': 0.2,
  'errors.deadletterqueue.copy.record.enable': true,
})

export async function createQueue(
  cluster: Cluster,
  name: string,
  options: QueueOptions,
): Promise<CreatedQueue> {
  const given = configsOf(name, options)
  const { partitions, replicationFactor } = options
  const topic = { name, partitions, replicationFactor, configs: { ...topicDefaults, ...given.topic } }
  const group = { type: 'group', name } as const
  await checkSupported(cluster, name)

  // Check everything first, so that a refused call leaves nothing behind.
  const exists = await checkTopicIsQueue(cluster, topic)
  const stored = await ownConfigs(cluster, group)
  const deadLetterTopic = options.deadLetterTopic ?? (stored[deadLetterConfig] || `dlq.${name}`)
  const groupConfigs = { ...groupDefaults, ...stored, ...given.group, [deadLetterConfig]: deadLetterTopic }
  await setConfigs(cluster, group, stored, groupConfigs, { validateOnly: true })

  // The topic comes last, so that no job can run without the group's configs.
  await ensureTopic(
    cluster,
    { name: deadLetterTopic, partitions: 1, replicationFactor, configs: deadLetterDefaults },
    consent,
  )
  await setConfigs(cluster, group, stored, groupConfigs)
  const isNew = !exists && (await createIfMissing(cluster, topic))
  if (!isNew) await updateTopic(cluster, topic, given.topic)
  const size = await sizeOf(cluster, name)
  await ensureGroup(cluster, name, size.partitions)
  return { name, isNew, ...size, deadLetterTopic }
}

/** The configs that the options stand for. @throws InvalidArgument */
function configsOf(name: string, options: QueueOptions): { topic: Configs; group: Configs } {
  if (typeof name !== 'string')
    throw new InvalidArgument(`createQueue needs the name of a queue, not ${describeValue(name)}`)
  checkTopic(name)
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
    group: givenConfigs({ 'share.delivery.count.limit': attempts, 'lograft.share.backoff.ms': backoffMs }),
  }
}

function givenConfigs(configs: { readonly [name: string]: number | string | undefined }): Configs {
  const given = Object.entries(configs).flatMap(([name, value]) =>
    value == null ? [] : [[name, value] as const],
  )
  return plainConfigs(Object.fromEntries(given))
}

async function checkSupported(cluster: Cluster, name: string): Promise<void> {
  if ((await featureLevelOf(cluster)) < queuesSinceLevel)
    throw new KafkaError('UNSUPPORTED_VERSION', `queue ${name}: this cluster has no declared queues`, {
      advice: `they need lograft at feature level ${queuesSinceLevel}; elsewhere, use a topic and a share group`,
    })
  const group = await unless('GROUP_ID_NOT_FOUND', describeGroup(cluster, name))
  if (group !== null && group.type !== 'share')
    throw new InvalidArgument(
      `queue ${name} needs a share group of that name, but group ${name} is a ${group.type} group`,
    )
}

/** Returns whether the topic exists. @throws KafkaError if it cannot be created, or differs in what cannot change */
async function checkTopicIsQueue(cluster: Cluster, topic: NewTopic): Promise<boolean> {
  const { name, partitions, replicationFactor } = topic
  const configs = await unless('UNKNOWN_TOPIC_OR_PARTITION', ownConfigs(cluster, { type: 'topic', name }))
  if (configs === null) {
    await unless('TOPIC_ALREADY_EXISTS', createTopics(cluster, [topic], { validateOnly: true }))
    return false
  }
  if (configs[queueConfig] !== 'true')
    throw new KafkaError('TOPIC_ALREADY_EXISTS', `topic ${name} exists, and is not a queue`, {
      advice: `to make its records jobs, set its config ${queueConfig}=true, and create the queue again`,
    })
  const size = await sizeOf(cluster, name)
  if (partitions !== undefined && partitions < size.partitions)
    throw new InvalidArgument(
      `queue ${name} has ${size.partitions} partitions, which cannot be reduced to ${partitions}`,
    )
  if (
    replicationFactor !== undefined &&
    replicationFactor !== size.replicationFactor &&
    !(await isMoving(cluster, name))
  )
    throw new InvalidArgument(
      `queue ${name} has replication factor ${size.replicationFactor}; reassign its partitions to get ${replicationFactor}`,
    )
  return true
}

/** A reassignment adds replicas for a while. */
async function isMoving(cluster: Cluster, topic: string): Promise<boolean> {
  return (await listPartitionReassignments(cluster, [{ topic, partition: 0 }])).length > 0
}

async function updateTopic(cluster: Cluster, topic: NewTopic, configs: Configs): Promise<void> {
  const { name, partitions = 1 } = topic
  // Another call or a producer may have created the topic since the first check, and some brokers may not know it yet.
  await cluster.topic(name)
  await checkTopicIsQueue(cluster, topic)
  await ensureConfigs(cluster, name, configs)
  if (partitions <= (await sizeOf(cluster, name)).partitions) return
  // A concurrent call may have added them.
  await unless('INVALID_PARTITIONS', createPartitions(cluster, name, partitions, {}))
}

/** @param required the configs that an existing topic gets too */
async function ensureTopic(cluster: Cluster, topic: NewTopic, required: Configs): Promise<void> {
  const resource = { type: 'topic', name: topic.name } as const
  const stored = await unless('UNKNOWN_TOPIC_OR_PARTITION', ownConfigs(cluster, resource))
  if (stored === null) await createIfMissing(cluster, topic)
  else await setConfigs(cluster, resource, stored, required)
}

async function createIfMissing(cluster: Cluster, topic: NewTopic): Promise<boolean> {
  return (await unless('TOPIC_ALREADY_EXISTS', createTopics(cluster, [topic], {}))) !== null
}

async function ensureConfigs(cluster: Cluster, name: string, wanted: Configs): Promise<void> {
  const resource = { type: 'topic', name } as const
  await setConfigs(cluster, resource, await ownConfigs(cluster, resource), wanted)
}

/** Creates the group, so that its jobs are counted before the first worker runs. Existing progress stays. */
async function ensureGroup(cluster: Cluster, name: string, count: number): Promise<void> {
  const stored = (await unless('GROUP_ID_NOT_FOUND', startOffsets(cluster, name))) ?? []
  if (stored.some(({ topic }) => topic === name)) return
  const partitions = Array.from({ length: count }, (_, partition) => ({ topic: name, partition }))
  // A group with members has subscribed by itself.
  await unless('NON_EMPTY_GROUP', resetOffsets(cluster, name, { type: 'share', partitions, to: 'beginning' }))
}

async function sizeOf(cluster: Cluster, name: string) {
  const partitions = (await describeTopics(cluster, [name]))[0]?.partitions ?? []
  return { partitions: partitions.length, replicationFactor: partitions[0]?.replicas.length ?? 0 }
}

/** The configs that are set on the topic or group itself. */
async function ownConfigs(cluster: Cluster, resource: ConfigResource): Promise<Configs> {
  const entries = await describeConfigs(cluster, resource, null)
  return Object.fromEntries(
    entries.filter(({ source }) => source === resource.type).map(({ name, value }) => [name, value ?? '']),
  )
}

/** Sends only what differs, so that a repeated call needs no right to alter anything. */
async function setConfigs(
  cluster: Cluster,
  resource: ConfigResource,
  stored: Configs,
  wanted: Configs,
  options: { validateOnly?: boolean } = {},
): Promise<void> {
  const changes = Object.entries(wanted).filter(([name, value]) => stored[name] !== value)
  if (changes.length > 0) await alterConfigs(cluster, resource, Object.fromEntries(changes), options)
}

/** Resolves with null if the call fails with this code. */
function unless<T>(code: ErrorCode, call: Promise<T>): Promise<T | null> {
  return call.catch((cause: unknown) => {
    if (asKafkaError(cause).code === code) return null
    throw cause
  })
}
