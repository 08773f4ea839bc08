/** Prepares the topic of the option `deadLetter`, so that it accepts every record and keeps the pending ones. */
import { keepPendingConfig, letterStorageConfigs, queueConfig } from '../../src/protocol/queues.ts'
import { alterConfigs, type ConfigEntry, describeConfigs, ownConfigsOf } from '../admin/admin-configs.ts'
import { isLograft } from '../admin/admin-features.ts'
import { createTopics } from '../admin/admin-topics.ts'
import { type Configs, deadLetterBytesMax, unless } from '../admin/queue-parts.ts'
import { asKafkaError, BrokerRefused, KafkaError } from '../base/errors.ts'
import type { Cluster, RequestTarget } from '../connection/cluster.ts'

const keeping = { [keepPendingConfig]: 'true' }
const unlimited = { 'retention.ms': '-1', 'retention.bytes': '-1' }
const sizeLimit = { 'max.message.bytes': String(deadLetterBytesMax) }

type Verdict = { readonly state: 'ready' | 'compacted' } | Unprotected

interface Unprotected {
  readonly state: 'unprotected'
  /** The configs that keep pending dead letters. */
  readonly protection: Configs
  /** False if the topic has no limit at present, so that nothing is lost without them. */
  readonly expires: boolean
  readonly own: Configs
}

/**
 * Resolves with the id of the prepared topic.
 * @throws KafkaError INVALID_CONFIG if the topic would lose dead letters; another if its configs cannot be read, or if it
 * is missing and cannot be created
 */
export async function prepareDeadLetterTopic(cluster: Cluster, topic: string): Promise<string> {
  const [canKeep, { errors }] = await Promise.all([
    isLograft(cluster, 'any'),
    cluster.retry(`topic ${topic}`, () => cluster.metadata.refresh([topic])),
  ])
  if (errors.get(topic) === 'UNKNOWN_TOPIC_OR_PARTITION') await create(cluster, topic, canKeep)
  const { topicId } = await cluster.topic(topic)
  // A new topic is inspected too, so that a missing right shows at the first start and not at a restart.
  let verdict = await inspect(cluster, topic, canKeep, 'any')
  // Any other broker may not have seen the last change of the configs yet.
  if (verdict.state !== 'ready') verdict = await inspect(cluster, topic, canKeep, 'controller')
  if (verdict.state === 'compacted')
    throw new KafkaError(
      'INVALID_CONFIG',
      `the dead-letter topic ${topic} is compacted, so it would lose dead letters that share a key`,
      { advice: `name a different topic, or run ${commandFor(topic, { 'cleanup.policy': 'delete' })}` },
    )
  if (verdict.state === 'unprotected') await protect(cluster, topic, verdict)
  return topicId
}

async function create(cluster: Cluster, name: string, canKeep: boolean): Promise<void> {
  const retention = canKeep ? keeping : unlimited
  const configs = { 'cleanup.policy': 'delete', ...sizeLimit, ...retention }
  await unless('TOPIC_ALREADY_EXISTS', createTopics(cluster, [{ name, configs }], {}))
}

async function inspect(
  cluster: Cluster,
  name: string,
  canKeep: boolean,
  from: RequestTarget,
): Promise<Verdict> {
  try {
    return verdictOf(
      await describeConfigs(cluster, { type: 'topic', name }, letterStorageConfigs, from),
      canKeep,
    )
  } catch (error) {
    if (asKafkaError(error).code !== 'TOPIC_AUTHORIZATION_FAILED') throw error
    throw new BrokerRefused(
      'TOPIC_AUTHORIZATION_FAILED',
      `topic ${name}`,
      'this user may not read its configs, so it is unknown whether it keeps dead letters',
      'allow this user Write on the topic, and on Apache Kafka also DescribeConfigs',
    )
  }
}

/** @param canKeep whether the brokers have the config that keeps pending dead letters */
function verdictOf(entries: readonly ConfigEntry[], canKeep: boolean): Verdict {
  const values = new Map(entries.map(({ name, value }) => [name, value ?? '']))
  const own = ownConfigsOf(entries)
  const policy = values.get('cleanup.policy') ?? ''
  if (policy.includes('compact')) return { state: 'compacted' }
  // A broker that does not list this config keeps no pending dead letters, whatever the others say.
  const keep = values.get(keepPendingConfig)
  const isDecided =
    keep === 'auto' ? own['errors.deadletterqueue.group.enable'] === 'true' : keep !== undefined
  if (isDecided || own[queueConfig] === 'true') return { state: 'ready' }
  const limits = Object.entries(unlimited).filter(
    ([name]) => policy.includes('delete') && Number(values.get(name)) >= 0,
  )
  if (canKeep) return { state: 'unprotected', protection: keeping, expires: limits.length > 0, own }
  // On Apache Kafka, a limit on the topic itself is the only way to choose that dead letters expire.
  const inherited = limits.filter(([name]) => own[name] === undefined)
  if (inherited.length === 0) return { state: 'ready' }
  return { state: 'unprotected', protection: Object.fromEntries(inherited), expires: true, own }
}

async function protect(cluster: Cluster, name: string, { protection, expires, own }: Unprotected) {
  const configs = { ...protection, ...(own['max.message.bytes'] === undefined && sizeLimit) }
  const ifAbsent = Object.keys(configs).filter((config) => own[config] === undefined)
  try {
    await alterConfigs(cluster, { type: 'topic', name }, configs, {}, ifAbsent)
  } catch (error) {
    cluster.scope.throwIfCancelled()
    const cause = asKafkaError(error)
    if (cause.retriable) throw cause
    if (!expires) return
    const choice =
      keepPendingConfig in protection ? `${keepPendingConfig}=false` : 'a limit on the topic itself'
    throw new KafkaError(
      'INVALID_CONFIG',
      `pending dead letters would expire in topic ${name} unless its owner runs ${commandFor(name, protection)}, ` +
        `which this client could not do: ${cause.message}`,
      { cause, advice: `run that command, or let them expire by setting ${choice}` },
    )
  }
}

function commandFor(topic: string, configs: Configs): string {
  const flags = Object.entries(configs).map(([name, value]) => `--config ${name}=${value}`)
  return `\`lograft topic alter ${topic} ${flags.join(' ')}\``
}
