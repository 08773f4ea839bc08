/** Prepares the topic of the option `deadLetter`, so that it accepts every record and keeps the pending ones. */
import { keepPendingConfig, keepPendingSinceLevel } from '../../src/protocol/queues.ts'
import { alterConfigs, configOfEach, describeConfigs } from '../admin/admin-configs.ts'
import { featureLevelOf } from '../admin/admin-features.ts'
import { createTopics } from '../admin/admin-topics.ts'
import { type Configs, deadLetterBytesMax, unless } from '../admin/queue-parts.ts'
import { asKafkaError, KafkaError } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'

const keeping = { [keepPendingConfig]: 'true' }
const sizeLimit = { 'max.message.bytes': String(deadLetterBytesMax) }

/** @throws KafkaError when the topic is compacted, or is missing and cannot be created */
export async function prepareDeadLetterTopic(cluster: Cluster, topic: string): Promise<void> {
  const [level, { errors }] = await Promise.all([
    featureLevelOf(cluster, 'any'),
    cluster.retry(`topic ${topic}`, () => cluster.metadata.refresh([topic])),
  ])
  const canKeep = level >= keepPendingSinceLevel
  const isMissing = errors.get(topic) === 'UNKNOWN_TOPIC_OR_PARTITION'
  const isCreated =
    isMissing &&
    (await create(cluster, topic, canKeep ? keeping : { 'retention.ms': '-1', 'retention.bytes': '-1' }))
  await cluster.topic(topic)
  if (isCreated) return
  await refuseCompacted(cluster, topic)
  if (canKeep) await adopt(cluster, topic)
}

/** A failure to find out, as without DescribeConfigs, refuses nothing. */
async function refuseCompacted(cluster: Cluster, topic: string): Promise<void> {
  const policies = await cluster.bestEffort((brief) =>
    configOfEach(brief, 'topic', [topic], 'cleanup.policy'),
  )
  if (policies?.get(topic)?.includes('compact') !== true) return
  const what = `the dead-letter topic ${topic} is compacted, so it would lose dead letters that share a key`
  throw new KafkaError('INVALID_CONFIG', what, {
    advice: 'name a different topic, or set its cleanup.policy=delete',
  })
}

/** Returns false if the topic exists by now. */
async function create(cluster: Cluster, name: string, retention: Configs): Promise<boolean> {
  const configs = { 'cleanup.policy': 'delete', ...sizeLimit, ...retention }
  return (await unless('TOPIC_ALREADY_EXISTS', createTopics(cluster, [{ name, configs }], {}))) !== null
}

/** Sets the configs that an existing topic lacks. Its owner's choices stay. */
async function adopt(cluster: Cluster, name: string): Promise<void> {
  const topic = { type: 'topic', name } as const
  try {
    const entries = await describeConfigs(cluster, topic, null)
    const own = new Map(
      entries.filter(({ source }) => source === 'topic').map((one) => [one.name, one.value]),
    )
    if (own.has(keepPendingConfig) || own.get('errors.deadletterqueue.group.enable') === 'true') return
    const configs = { ...keeping, ...(!own.has('max.message.bytes') && sizeLimit) }
    await alterConfigs(cluster, topic, configs, {}, Object.keys(configs))
  } catch (cause) {
    cluster.scope.throwIfCancelled()
    const { code, message, retriable } = asKafkaError(cause)
    if (retriable) throw cause
    cluster.settings.logger.warn(
      { code, topic: name },
      `consumer: dead letters in topic ${name} expire unless it has ${keepPendingConfig}=true, which this client could ` +
        `not ensure: set that config, and allow DescribeConfigs on the topic: ${message}`,
    )
  }
}
