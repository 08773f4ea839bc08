/** Helpers for the parts of a queue: a topic, the share group of the same name, and a dead-letter topic. */
import { describeValue } from '../base/describe-value.ts'
import {
  asKafkaError,
  BrokerRefused,
  type ErrorCode,
  InvalidArgument,
  type KafkaError,
} from '../base/errors.ts'
import { checkTopic } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type ConfigResource, describeConfigs } from './admin-configs.ts'
import { describeTopics } from './admin-topics.ts'

export type Configs = { readonly [name: string]: string }

export const deadLetterConfig = 'errors.deadletterqueue.topic.name'

/** The size limit of a new dead-letter topic. A copy has more headers than its original, and may compress worse. */
export const deadLetterBytesMax = 64 * 1024 * 1024

/** The configs that every new queue's group gets, whatever its options. */
export const queueGroupConfigs: Configs = {
  'share.auto.offset.reset': 'earliest',
  'share.isolation.level': 'read_committed',
  'errors.deadletterqueue.copy.record.enable': 'true',
}

/** @throws InvalidArgument if `name` is not a valid topic name */
export function checkQueueName(call: string, name: string): void {
  if (typeof name !== 'string')
    throw new InvalidArgument(`${call} needs the name of a queue, not ${describeValue(name)}`)
  checkTopic(name)
}

export function noSuchQueue(name: string, hasTopic: boolean): KafkaError {
  const why = hasTopic ? 'the topic of that name is not a queue' : 'there is no such queue'
  const advice = 'check its name with lograft queue ls, or declare the queue'
  return new BrokerRefused('UNKNOWN_TOPIC_OR_PARTITION', `queue ${name}`, why, advice)
}

export async function sizeOf(cluster: Cluster, name: string) {
  const partitions = (await describeTopics(cluster, [name]))[0]?.partitions ?? []
  return { partitions: partitions.length, replicationFactor: partitions[0]?.replicas.length ?? 0 }
}

/** Returns the configs that are set explicitly on the topic or group, without inherited defaults. */
export async function ownConfigs(cluster: Cluster, resource: ConfigResource): Promise<Configs> {
  const entries = await describeConfigs(cluster, resource, null)
  return Object.fromEntries(
    entries.filter(({ source }) => source === resource.type).map(({ name, value }) => [name, value ?? '']),
  )
}

/** Resolves with null if the call fails with this code. */
export function unless<T>(code: ErrorCode, call: Promise<T>): Promise<T | null> {
  return call.catch((cause: unknown) => {
    if (asKafkaError(cause).code === code) return null
    throw cause
  })
}
