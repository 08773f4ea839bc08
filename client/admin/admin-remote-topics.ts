/** Topics that can be restored from the object store. Brokers of lograft support this, others do not. */
import { ListRemoteTopics } from '../../src/protocol/apis/list-remote-topics.ts'
import { RestorePartitions, restoreSourceConfig } from '../../src/protocol/apis/restore-partitions.ts'
import { BrokerRefused, expectNoError, InvalidArgument, KafkaError } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import { checkTopic } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { alterConfigs, describeConfigs, plainConfigs, type WithConfigValues } from './admin-configs.ts'
import { describeRetention, type PartitionRetention } from './admin-retention.ts'
import { createTopics, describeTopics } from './admin-topics.ts'
import {
  checkHistoryChoice,
  chooseHistory,
  type HistoryChoice,
  type RemoteHistory,
} from './history-choice.ts'
import { retryFailedPartitions } from './item-results.ts'
import { expiryOf, type RestoreExpiry } from './restore-expiry.ts'

/** What the object store holds of a partition. */
export interface RemotePartition {
  readonly partition: number
  readonly logStart: number
  /** The offset after the last uploaded record, or that of a later snapshot; 0 if nothing was uploaded. */
  readonly endOffset: number
  readonly bytes: number
  /** Why the partition cannot be restored; null if it can. */
  readonly damage: string | null
  /** Oldest first. Present if there are several; the other members then describe the longest, or the restored one. */
  readonly histories?: readonly RemoteHistory[]
  /** The id of the history that the other members describe. Present with `histories`. */
  readonly history?: number
}

export interface RemoteTopic {
  /** null when all its manifests are damaged. */
  readonly name: string | null
  readonly topicId: string
  /** The cluster that has uploaded it. */
  readonly clusterId: string
  readonly configs: { readonly [name: string]: string }
  readonly partitions: readonly RemotePartition[]
}

export interface RestoreTopicOptions {
  /** This and `topicId` choose among several topics with the same name. */
  readonly clusterId?: string | undefined
  readonly topicId?: string | undefined
  /**
   * Chooses among the histories of a partition. Defaults to the longest, but the call is refused if a different one
   * has more bytes.
   */
  readonly history?: HistoryChoice | undefined
  /** The name of the new topic. Defaults to the old one. */
  readonly as?: string | undefined
  /** Defaults to the cluster's default.replication.factor. */
  readonly replicationFactor?: number | undefined
  /** Configs that replace those of the old topic. */
  readonly configs?: { readonly [name: string]: string } | undefined
  /** Leaves partitions with a damaged manifest empty. Otherwise the topic is not restored. */
  readonly skipDamaged?: boolean | undefined
  /**
   * Called just before the restore finishes, if retention will delete restored records within an hour. Restored records
   * keep their original age, so they may already be close to expiry. If the callback throws, the restore stays
   * unfinished and no record is deleted. Defaults to logging a warning.
   */
  readonly onExpiry?: ((expiry: RestoreExpiry) => void) | undefined
}

export interface RestoredTopic {
  readonly name: string
  readonly topicId: string
  readonly source: RemoteTopic
  /** They differ from those of `source` if its cluster is still uploading. */
  readonly partitions: readonly RemotePartition[]
}

/** Each partition takes a few requests to the store, so one round stays well below the timeout of a call. */
const partitionsPerRound = 100

export async function listRemoteTopics(
  cluster: Cluster,
  options: { readonly name?: string | undefined },
): Promise<RemoteTopic[]> {
  checkOptions('listRemoteTopics', options, ['name'])
  const found = (await listedTopics(cluster, options.name ?? null)).map(toRemoteTopic)
  return found.sort((a, b) => (a.name === b.name ? 0 : (a.name ?? '') < (b.name ?? '') ? -1 : 1))
}

/** The topics of all pages, as the broker describes them. */
export async function listedTopics(cluster: Cluster, name: string | null): Promise<Page['topics']> {
  const what = 'the topics in the object store'
  const found: Page['topics'][number][] = []
  let cursor: string | null = null
  do {
    const request = { name, cursor }
    const page: Page = await cluster.retry(what, async () => {
      const response = await cluster.request('any', ListRemoteTopics, request)
      expectNoError(response.errorCode, what, response.errorMessage)
      return response
    })
    found.push(...page.topics)
    cursor = page.next
  } while (cursor !== null)
  return found
}

type Page = ReturnType<typeof ListRemoteTopics.decodeResponse>
type ListedRow = Page['topics'][number]['partitions'][number]

function toRemoteTopic({
  name,
  topicId,
  clusterId,
  configs,
  partitions,
}: Page['topics'][number]): RemoteTopic {
  return {
    ...{ name, topicId, clusterId },
    configs: Object.fromEntries(configs.map((config) => [config.name, config.value])),
    partitions: partitions.map(toRemotePartition),
  }
}

function toRemotePartition(row: ListedRow, partition: number): RemotePartition {
  const listed = { partition, ...extentOf(row), damage: row.damage }
  if (row.histories.length < 2) return listed
  return withHistory({ ...listed, histories: row.histories.map(toRemoteHistory) }, 'longest')
}

export function toRemoteHistory({
  id,
  writtenAtMs,
  damage,
  ...extent
}: ListedRow['histories'][number]): RemoteHistory {
  return { id, ...extentOf(extent), writtenAt: writtenAtMs < 0 ? null : writtenAtMs, damage }
}

function extentOf(row: Pick<ListedRow, 'startOffset' | 'endOffset' | 'sizeBytes'>) {
  return { logStart: row.startOffset, endOffset: row.endOffset, bytes: row.sizeBytes }
}

function withHistory(listed: RemotePartition, choice: HistoryChoice | undefined): RemotePartition {
  const chosen = chooseHistory(listed.partition, listed.histories ?? [], choice)
  if (chosen === undefined) return listed
  const { id: history, logStart, endOffset, bytes, damage } = chosen
  return { ...listed, logStart, endOffset, bytes, damage, history }
}

/**
 * Creates the topic with `lograft.restore.source`, which keeps clients out, restores each partition, and then deletes
 * that config. Every step may be repeated, so a second call completes an interrupted one.
 */
export async function restoreTopic(
  cluster: Cluster,
  name: string,
  options: WithConfigValues<RestoreTopicOptions, 'configs'>,
): Promise<RestoredTopic> {
  const known = [
    'clusterId',
    'topicId',
    'history',
    'as',
    'replicationFactor',
    'configs',
    'skipDamaged',
    'onExpiry',
  ]
  checkOptions('restoreTopic', options, known)
  const { as: topic = name, configs: given = {}, onExpiry = logExpiry(cluster, topic) } = options
  if (typeof onExpiry !== 'function') throw new InvalidArgument('onExpiry must be a function')
  checkTopic(name)
  checkTopic(topic)
  const configs = plainConfigs(given)
  for (const config of [restoreSourceConfig, 'remote.storage.enable'])
    if (config in configs) throw new InvalidArgument(`config ${config} is set by the restore itself`)
  const source = chooseTopic(await listRemoteTopics(cluster, { name }), name, options)
  checkHistoryChoice(options.history, source.partitions.length)
  const chosen = source.partitions.map((listed) => withHistory(listed, options.history))
  const damaged = chosen.find(({ damage }) => damage !== null)
  if (damaged !== undefined && options.skipDamaged !== true) {
    const remedy = 'Put an intact copy in its place, or skip the damaged partitions, which then start empty'
    throw new BrokerRefused(
      'INVALID_RECORD',
      `partition ${name}-${damaged.partition}`,
      `${damaged.damage}. ${remedy}`,
    )
  }
  const { topicId, partitions: count } = await createTarget(cluster, topic, source, options)
  const partitions: RemotePartition[] = []
  for (let from = 0; from < count; from += partitionsPerRound) {
    const round = chosen.slice(from, Math.min(count, from + partitionsPerRound))
    partitions.push(...(await restorePartitions(cluster, topic, sourceOf(source), round)))
  }
  await openTopic(cluster, topic, partitions, configs, onExpiry)
  return { name: topic, topicId, source, partitions }
}

/** Ends the restore, which enables retention. First reports the records that retention is about to delete. */
async function openTopic(
  cluster: Cluster,
  topic: string,
  restored: readonly RemotePartition[],
  configs: Readonly<Record<string, string>>,
  onExpiry: (expiry: RestoreExpiry) => void,
): Promise<void> {
  const partitions = restored.map(({ partition }) => ({ topic, partition }))
  const settings = { ...configs, [restoreSourceConfig]: '' }
  const report = (described: readonly PartitionRetention[]): void => {
    const expiry = expiryOf(restored, described)
    if (expiry !== null) onExpiry(expiry)
  }
  const preview = await describeRetention(cluster, partitions, { settings }).catch(nullIfUndescribed)
  if (preview !== null) report(preview)
  await alterConfigs(cluster, { type: 'topic', name: topic }, { ...configs, [restoreSourceConfig]: null }, {})
}

/** Turns a Kafka error into null, so that a restore succeeds even if the topic's retention cannot be described. */
function nullIfUndescribed(error: unknown): null {
  if (error instanceof KafkaError) return null
  throw error
}

function logExpiry(cluster: Cluster, topic: string): (expiry: RestoreExpiry) => void {
  return ({ records, inMs, configs }) =>
    cluster.settings.logger.warn(
      { topic, records, inMs },
      `the records of the restored topic ${topic} keep their age, so retention deletes ${records} of them within an hour. ` +
        `To keep them, delete the topic and restore it with -1 for ${configs.join(' and ')}`,
    )
}

const sourceOf = ({ clusterId, topicId }: RemoteTopic): string => `${clusterId}/${topicId}`

export function chooseTopic<Topic extends Pick<RemoteTopic, 'clusterId' | 'topicId'>>(
  named: readonly Topic[],
  name: string,
  wanted: Pick<RestoreTopicOptions, 'clusterId' | 'topicId'>,
): Topic {
  const matching = named.filter(
    ({ clusterId, topicId }) =>
      clusterId === (wanted.clusterId ?? clusterId) && topicId === (wanted.topicId ?? topicId),
  )
  const [only] = matching
  if (only !== undefined && matching.length === 1) return only
  const list = (topics: readonly Topic[]): string =>
    topics.map(({ clusterId, topicId }) => `id ${topicId} of cluster ${clusterId}`).join('; ')
  if (only !== undefined) {
    throw new InvalidArgument(
      `the object store holds ${matching.length} topics named ${name}, so choose one by its topic id or cluster id: ${list(matching)}`,
    )
  }
  throw new BrokerRefused(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `topic ${name}`,
    named.length === 0
      ? 'no other cluster has uploaded a topic with this name to the object store and this one has lost no history of it, or you may not read it'
      : `the object store holds it only with ${list(named)}`,
    'list the topics in the store, and check the name and the ids',
  )
}

/** Creates the new topic, or finds the one of an interrupted restore of the same source. */
async function createTarget(
  cluster: Cluster,
  name: string,
  source: RemoteTopic,
  { replicationFactor, configs }: WithConfigValues<RestoreTopicOptions, 'configs'>,
): Promise<{ topicId: string; partitions: number }> {
  const all = { ...source.configs, ...configs, [restoreSourceConfig]: sourceOf(source) }
  try {
    const topic = { name, partitions: source.partitions.length, replicationFactor, configs: all }
    await createTopics(cluster, [topic], {})
  } catch (error) {
    if (!(error instanceof KafkaError && error.code === 'TOPIC_ALREADY_EXISTS')) throw error
    const [present] = await describeConfigs(cluster, { type: 'topic', name }, [restoreSourceConfig])
    const detail = obstacleToResuming(present?.value ?? '', source)
    if (detail !== null) {
      // Only an incomplete restore is safe to delete: any other topic may hold records that are not in the store.
      const remedy = present?.value
        ? 'delete it, or restore under a different name'
        : 'restore under a different name, because deleting it would lose its records'
      throw new BrokerRefused(error.code, `topic ${name}`, `${detail}: ${remedy}`, '')
    }
  }
  const [{ topicId = '', partitions = [] } = {}] = await describeTopics(cluster, [name])
  const replicas = partitions[0]?.replicas.length
  if (replicas !== (replicationFactor ?? replicas)) {
    throw new InvalidArgument(
      `the interrupted restore of ${name} has replication factor ${replicas}: continue with that, or delete the topic`,
    )
  }
  return { topicId, partitions: Math.min(partitions.length, source.partitions.length) }
}

/** @param restoringFrom the `lograft.restore.source` of the topic that exists */
function obstacleToResuming(restoringFrom: string, source: RemoteTopic): string | null {
  if (restoringFrom === '') return 'it exists'
  if (restoringFrom !== sourceOf(source)) return `it is being restored from ${restoringFrom}`
  // The config does not record the choice, and a partition must not get one history's snapshot and another's records.
  return hasHistories(source) ? 'its interrupted restore may have chosen different histories' : null
}

export function hasHistories({ partitions }: RemoteTopic): boolean {
  return partitions.some(({ histories }) => histories !== undefined)
}

async function restorePartitions(
  cluster: Cluster,
  topic: string,
  source: string,
  round: readonly RemotePartition[],
): Promise<RemotePartition[]> {
  const what = `the restore of topic ${topic}`
  const intact = round.filter(({ damage }) => damage === null).map(({ partition }) => ({ topic, partition }))
  const rows = await retryFailedPartitions(cluster, what, intact, async (leader, items) => {
    const partitions = items.map(({ partition }) => partition)
    const histories = round.flatMap(({ partition, history: id }) =>
      id !== undefined && partitions.includes(partition) ? { partition, id } : [],
    )
    const response = await cluster.request(leader, RestorePartitions, {
      topic,
      source,
      partitions,
      histories,
    })
    expectNoError(response.errorCode, what, response.errorMessage)
    return response.partitions
  })
  const extents = new Map(rows.map(([{ partition }, row]) => [partition, extentOf(row)]))
  return round.map((listed) => ({ ...listed, ...extents.get(listed.partition) }))
}
