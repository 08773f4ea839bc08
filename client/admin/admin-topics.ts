/** Topics, their partitions and their records. */

import { refusalOfLimits } from '../../src/base/cleanup-policy.ts'
import { errorCode } from '../../src/base/error-codes.ts'
import { CreatePartitions } from '../../src/protocol/apis/create-partitions.ts'
import { CreateTopics } from '../../src/protocol/apis/create-topics.ts'
import { DeleteRecords } from '../../src/protocol/apis/delete-records.ts'
import { DeleteTopics } from '../../src/protocol/apis/delete-topics.ts'
import { zeroUuid } from '../../src/protocol/notation.ts'
import { asKafkaError, BrokerRefused, KafkaError, throwErrors } from '../base/errors.ts'
import { checkList, checkOptions, checkWholeNumber } from '../base/options.ts'
import { checkTopic, distinctPartitions, partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { TopicMetadata } from '../connection/metadata.ts'
import { type Router, withRoutes } from '../partitions/leader-queue.ts'
import { byTopic, rowFinder } from '../partitions/topic-lists.ts'
import {
  checkLimits,
  describeConfigs,
  plainConfigs,
  type WithConfigValues,
  warnOfLimits,
} from './admin-configs.ts'
import { type ItemResult, itemResult, retryFailedItems, retryFailedPartitions } from './item-results.ts'

export interface NewTopic {
  readonly name: string
  /** Defaults to the cluster's num.partitions, `replicationFactor` to its default.replication.factor. */
  readonly partitions?: number | undefined
  readonly replicationFactor?: number | undefined
  readonly configs?: { readonly [name: string]: string } | undefined
}

export interface CreatedTopic {
  readonly name: string
  /** All zeros when the broker sends none. */
  readonly topicId: string
  /** -1 when the broker does not send it. */
  readonly partitions: number
  readonly replicationFactor: number
}

/** Like `createTopics`, but applies `checkLimits` to the topics that do not exist yet. */
export async function createTopicsChecked(
  cluster: Cluster,
  wanted: readonly WithConfigValues<NewTopic, 'configs'>[],
  options: { validateOnly?: boolean; ifNotExists?: boolean },
): Promise<CreatedTopic[]> {
  for (const { name, configs = {} } of checkedTopics(wanted)) {
    if (refusalOfLimits({}, configs) === null) continue
    const { topics } = await cluster.retry(`topic ${name}`, () => cluster.metadata.fetch([name], false))
    if (!topics.has(name)) checkLimits(name, {}, configs)
  }
  return await createTopics(cluster, wanted, options)
}

function checkedTopics(wanted: readonly WithConfigValues<NewTopic, 'configs'>[]): NewTopic[] {
  checkList('createTopics', wanted)
  return wanted.map((topic) => {
    checkOptions('createTopics', topic, ['name', 'partitions', 'replicationFactor', 'configs'])
    const { name, partitions, replicationFactor, configs } = topic
    return { name, partitions, replicationFactor, configs: plainConfigs(configs ?? {}) }
  })
}

export async function createTopics(
  cluster: Cluster,
  wanted: readonly WithConfigValues<NewTopic, 'configs'>[],
  options: { validateOnly?: boolean; ifNotExists?: boolean },
): Promise<CreatedTopic[]> {
  const topics = checkedTopics(wanted)
  checkOptions('createTopics', options, ['validateOnly', 'ifNotExists'])
  const timeoutMs = cluster.settings.requestTimeoutMs
  const created = new Map<string, CreatedTopic>()
  const existing = new Set<string>()
  const seen = new Set(topics.map(({ name }) => name).filter((name) => cluster.metadata.hasSeen(name)))
  const isCreated = async ({ code }: KafkaError, topic: NewTopic): Promise<boolean> =>
    code === 'TOPIC_ALREADY_EXISTS' &&
    options.validateOnly !== true &&
    !seen.has(topic.name) &&
    (await existsAsRequested(cluster, topic))
  const create = async (left: readonly NewTopic[]): Promise<ItemResult<NewTopic>[]> => {
    const defaults = await defaultsFor(cluster, left)
    const response = await cluster.request('controller', CreateTopics, (version) => ({
      topics: left.map((topic) => ({
        name: topic.name,
        numPartitions: topic.partitions ?? defaults.partitions,
        replicationFactor: topic.replicationFactor ?? defaults.replicationFactor,
        assignments: [],
        configs: Object.entries(topic.configs ?? {}).map(([name, value]) => ({ name, value })),
      })),
      timeoutMs,
      ...(version >= 1 && { validateOnly: options.validateOnly ?? false }),
    }))
    return left.map((topic) => {
      const row = response.topics.find(({ name }) => name === topic.name)
      const outcome = itemResult(topic, row, `topic ${topic.name}`)
      if (row !== undefined && outcome.error === null) {
        const { name, topicId, numPartitions: partitions, replicationFactor } = row
        created.set(name, { name, topicId, partitions, replicationFactor })
      }
      if (options.ifNotExists !== true || outcome.error?.code !== 'TOPIC_ALREADY_EXISTS') return outcome
      existing.add(topic.name)
      return { item: topic, error: null }
    })
  }
  await retryFailedItems(cluster, 'creation of topics', topics, create, isCreated)
  cluster.metadata.invalidate()
  if (options.validateOnly !== true) {
    const names = [...new Set(topics.map(({ name }) => name))]
    for (const { name, configs = {} } of topics) if (!existing.has(name)) warnOfLimits(cluster, name, configs)
    await awaitLeaders(cluster, names)
    await describeMissing(cluster, names, created)
  } else await describeMissing(cluster, [...existing], created)
  return topics.flatMap(({ name }) => created.get(name) ?? [])
}

/** The first version in which -1 stands for the broker's default (KIP-464, Kafka 2.4). */
const defaultsSince = 4

/**
 * Asks an older broker for its defaults. If it does not report them, it gets -1, and its error names what is missing.
 */
async function defaultsFor(cluster: Cluster, topics: readonly NewTopic[]) {
  const isNeeded = topics.some(
    ({ partitions, replicationFactor }) => partitions === undefined || replicationFactor === undefined,
  )
  if (!isNeeded || (await cluster.supports('controller', CreateTopics, defaultsSince)))
    return { partitions: -1, replicationFactor: -1 }
  return await describeDefaults(cluster)
}

/** Returns -1 for what the broker does not report to this user. */
async function describeDefaults(cluster: Cluster) {
  const names = ['num.partitions', 'default.replication.factor']
  const broker = { type: 'broker', name: `${cluster.metadata.controllerId}` } as const
  const configs = await describeConfigs(cluster, broker, names).catch((cause: unknown) => {
    if (asKafkaError(cause).retriable) throw cause
    return []
  })
  const [partitions = -1, replicationFactor = -1] = names.map((wanted) =>
    Number(configs.find(({ name }) => name === wanted)?.value ?? -1),
  )
  return { partitions, replicationFactor }
}

/**
 * Whether a topic is what the request would have created. A request has no id, so nothing else tells its own earlier
 * attempt from the creation by someone else. It is false for a user who may not look.
 */
async function existsAsRequested(cluster: Cluster, topic: NewTopic): Promise<boolean> {
  const { name, configs = {} } = topic
  const entries = await describeConfigs(cluster, { type: 'topic', name }, null).catch((cause: unknown) => {
    if (asKafkaError(cause).retriable) throw cause
    return null
  })
  const partitions = (await cluster.metadata.fetch([name], false)).topics.get(name)?.partitions
  if (entries === null || partitions === undefined) return false
  const defaults = await describeDefaults(cluster)
  const countOf = (what: keyof typeof defaults) => ((topic[what] ?? -1) === -1 ? defaults[what] : topic[what])
  return (
    partitions.length === countOf('partitions') &&
    partitions[0]?.replicas.length === countOf('replicationFactor') &&
    entries.every(({ name, value, source }) =>
      name in configs ? isSameValue(value ?? '', configs[name] ?? '') : source !== 'topic',
    )
  )
}

/** Brokers describe a config in their own spelling of its number, boolean or list. */
function isSameValue(described: string, requested: string): boolean {
  const plain = (text: string): string => {
    const trimmed = text.trim()
    if (/^(true|false)$/i.test(trimmed)) return trimmed.toLowerCase()
    return trimmed !== '' && Number.isFinite(Number(trimmed))
      ? `${Number(trimmed)}`
      : trimmed.replace(/\s*,\s*/g, ',')
  }
  return plain(described) === plain(requested)
}

/** Adds the topics that existed already, or whose response was lost. */
async function describeMissing(
  cluster: Cluster,
  names: readonly string[],
  created: Map<string, CreatedTopic>,
): Promise<void> {
  const missing = names.filter((name) => !created.has(name))
  if (missing.length === 0) return
  const { topics, errors } = await cluster.retry('topics', () => cluster.metadata.fetch(missing, false))
  for (const name of missing) {
    const { topicId = zeroUuid, partitions } = topics.get(name) ?? {}
    const code = errors.get(name) ?? 'UNKNOWN_TOPIC_OR_PARTITION'
    // Create does not imply Describe, and the topic exists even if this user may not see it.
    if (partitions === undefined && code !== 'TOPIC_AUTHORIZATION_FAILED')
      throw new BrokerRefused(code, `topic ${name}`)
    const replicationFactor = partitions?.[0]?.replicas.length ?? -1
    created.set(name, { name, topicId, partitions: partitions?.length ?? -1, replicationFactor })
  }
}

/**
 * Kafka responds before all brokers know the new topic. Without this, the application's next request could
 * fail because the topic does not exist.
 */
export async function awaitLeaders(cluster: Cluster, names: readonly string[]): Promise<void> {
  const { topicTimeoutMs, logger } = cluster.settings
  const checkLeaders = async (): Promise<void> => {
    const { topics, errors } = await cluster.metadata.fetch(names, false)
    for (const name of names) {
      // A user without Describe never sees a leader.
      if (errors.get(name) === 'TOPIC_AUTHORIZATION_FAILED') continue
      if (topics.get(name)?.partitions.every(({ leader }) => leader >= 0) === true) continue
      throw new BrokerRefused('LEADER_NOT_AVAILABLE', `topic ${name}`)
    }
  }
  try {
    await cluster.retry('leaders of the new topics', checkLeaders, { timeoutMs: topicTimeoutMs })
  } catch (cause) {
    cluster.scope.throwIfCancelled()
    // The call has succeeded nevertheless, because the topics exist.
    logger.warn(
      { topics: names },
      `topics were created, but not all partitions have a leader yet: ${asKafkaError(cause).message}`,
    )
  }
}

export async function deleteTopics(cluster: Cluster, names: readonly string[]): Promise<void> {
  const timeoutMs = cluster.settings.requestTimeoutMs
  let found: ReadonlyMap<string, TopicMetadata> | undefined
  const isDeleted = ({ code }: KafkaError, name: string): boolean =>
    code === 'UNKNOWN_TOPIC_OR_PARTITION' && found?.has(name) === true
  const remove = async (left: readonly string[]): Promise<ItemResult<string>[]> => {
    // A retry names the id, so that it spares a topic that has been created since the first attempt took effect.
    const known = found
    found ??= (await cluster.metadata.fetch(left, false)).topics
    const idOf = (name: string): string => known?.get(name)?.topicId ?? zeroUuid
    const topics = left.map((name) => ({ name: idOf(name) === zeroUuid ? name : null, topicId: idOf(name) }))
    const response = await cluster.request('controller', DeleteTopics, (version) =>
      version >= 6 ? { topics, timeoutMs } : { topicNames: left, timeoutMs },
    )
    return left.map((name) => {
      const id = idOf(name)
      const row = response.responses.find(
        (one) => one.name === name || (id !== zeroUuid && one.topicId === id),
      )
      const isGone = row?.errorCode === errorCode('UNKNOWN_TOPIC_ID')
      return itemResult(
        name,
        isGone ? { errorCode: errorCode('UNKNOWN_TOPIC_OR_PARTITION') } : row,
        `topic ${name}`,
      )
    })
  }
  await retryFailedItems(cluster, 'deletion of topics', names, remove, isDeleted)
  cluster.metadata.invalidate()
}

export async function listTopics(
  cluster: Cluster,
  options: { internal?: boolean },
): Promise<TopicMetadata[]> {
  checkOptions('listTopics', options, ['internal'])
  const { topics } = await cluster.retry('list of topics', () => cluster.metadata.fetch(null, false))
  return [...topics.values()]
    .filter((topic) => options.internal === true || !topic.isInternal)
    .sort((a, b) => (a.name < b.name ? -1 : 1))
}

export async function describeTopics(cluster: Cluster, names: readonly string[]): Promise<TopicMetadata[]> {
  checkList('describeTopics', names)
  const { topics, errors } = await cluster.retry('topics', () => cluster.metadata.fetch(names, false))
  const failures: KafkaError[] = []
  const found: TopicMetadata[] = []
  for (const name of names) {
    const topic = topics.get(name)
    if (topic !== undefined) found.push(topic)
    else failures.push(new BrokerRefused(errors.get(name) ?? 'UNKNOWN_TOPIC_OR_PARTITION', `topic ${name}`))
  }
  throwErrors(failures)
  return found
}

/** @param count the new total */
export async function createPartitions(
  cluster: Cluster,
  topic: string,
  count: number,
  options: { validateOnly?: boolean },
): Promise<void> {
  checkTopic(topic)
  checkWholeNumber('count', count)
  checkOptions('createPartitions', options, ['validateOnly'])
  let attempts = 0
  await retryFailedItems(cluster, `partitions of topic ${topic}`, [topic], async () => {
    attempts++
    const response = await cluster.request('controller', CreatePartitions, {
      topics: [{ name: topic, count, assignments: null }],
      timeoutMs: cluster.settings.requestTimeoutMs,
      validateOnly: options.validateOnly ?? false,
    })
    const result = itemResult(topic, response.results[0], `topic ${topic}`)
    // An earlier attempt may have succeeded although its response was lost.
    if (attempts > 1 && result.error?.code === 'INVALID_PARTITIONS') {
      const { topics } = await cluster.metadata.fetch([topic], false)
      if (topics.get(topic)?.partitions.length === count) return [{ item: topic, error: null }]
    }
    return [result]
  })
  cluster.metadata.invalidate()
}

export interface RecordsToDelete extends TopicPartition {
  /** The offset below which all records are deleted. 'end' deletes all, and may include those sent during the call. */
  readonly before: number | 'end'
}

export interface DeletedRecords extends TopicPartition {
  /** The first remaining offset. */
  readonly lowWatermark: number
}

export async function deleteRecords(
  cluster: Cluster,
  wanted: readonly RecordsToDelete[],
): Promise<DeletedRecords[]> {
  checkList('deleteRecords', wanted)
  for (const item of wanted) {
    checkOptions('deleteRecords', item, ['topic', 'partition', 'before'])
    // In the protocol -1 means the end, but a caller may be passing on an offset that was unknown.
    if (item.before !== 'end') checkWholeNumber('before', item.before)
  }
  // Of several bounds for a partition the largest includes the others.
  const bound = ({ before }: RecordsToDelete): number => (before === 'end' ? Infinity : before)
  const largest = distinctPartitions([...wanted].sort((a, b) => bound(a) - bound(b)))
  const rows = await retryFailedPartitions(
    cluster,
    'deletion of records',
    largest,
    async (leader, items) => {
      const topics = byTopic(items, ({ partition, before }) => ({
        partitionIndex: partition,
        offset: before === 'end' ? -1 : before,
      }))
      const timeoutMs = cluster.settings.requestTimeoutMs
      const rowOf = rowFinder((await cluster.request(leader, DeleteRecords, { topics, timeoutMs })).topics)
      return items.map(({ route }) => rowOf(route))
    },
    { router: routerToSameTopics() },
  )
  const starts = new Map(rows.map(([item, row]) => [partitionName(item), row.lowWatermark]))
  return wanted.map(({ topic, partition }) => ({
    topic,
    partition,
    lowWatermark: starts.get(partitionName({ topic, partition })) as number,
  }))
}

/** DeleteRecords has no topic ids, so the client must keep a retry away from a topic that has been created since. */
function routerToSameTopics(): Router<RecordsToDelete> {
  const firstIds = new Map<string, string>()
  return async (cluster, items) => {
    // Another call may have filled the cache long before this attempt.
    const { topics } = await cluster.metadata.refresh(new Set(items.map(({ topic }) => topic)))
    // The ids are noted before the routing, which fails for as long as any partition has no leader.
    for (const { name, topicId } of topics.values()) firstIds.getOrInsert(name, topicId)
    const queries = await withRoutes(cluster, items)
    for (const { topic, route } of queries) {
      if (firstIds.getOrInsert(topic, route.topicId) === route.topicId) continue
      throw new KafkaError(
        'INCONSISTENT_TOPIC_ID',
        `topic ${topic} was deleted and created again during the deletion of its records`,
      )
    }
    return queries
  }
}
