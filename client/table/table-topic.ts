/** A table's topic: creates it, and checks that it keeps the state and is still the same topic. */

import { tableStorageConfigs } from '../../src/protocol/table-configs.ts'
import { describeConfigs, plainConfigs } from '../admin/admin-configs.ts'
import { describeFeatures, findFeatureLevel } from '../admin/admin-features.ts'
import { createTopicsChecked } from '../admin/admin-topics.ts'
import { asKafkaError } from '../base/errors.ts'
import type { Isolation, PartitionOffset } from '../base/offsets.ts'
import { type Cluster, isMissingTopic } from '../connection/cluster.ts'
import type { TopicMetadata } from '../connection/metadata.ts'
import { listOffsets } from '../partitions/list-offsets.ts'
import { describeKeptRule, initialPartitionsConfig } from '../snapshots/key-placement.ts'
import { TableFailed } from './table-errors.ts'
import type { TableSettings } from './table-settings.ts'

type Configs = { readonly [name: string]: string }

const dayMs = 86_400_000

export class TableTopic {
  readonly name: string
  readonly topicId: string
  readonly partitions: readonly number[]
  /** Why the present configs would lose the state; null if they are safe or unknown. */
  hazard: TableFailed | null = null
  tombstoneRetentionMs = dayMs
  /** The number of partitions before the first were added; undefined if none are known to have been. */
  initialPartitions: number | undefined
  readonly #cluster: Cluster
  readonly #settings: TableSettings
  #mayDescribeConfigs = true
  #hasReadConfigs = false

  private constructor(cluster: Cluster, settings: TableSettings, found: TopicMetadata) {
    this.#cluster = cluster
    this.#settings = settings
    this.name = found.name
    this.topicId = found.topicId
    this.partitions = [...found.partitions.keys()]
  }

  static async open(cluster: Cluster, settings: TableSettings): Promise<TableTopic> {
    const { topic: name } = settings
    const { errors } = await cluster.retry(`topic ${name}`, () => cluster.metadata.refresh([name]))
    if (errors.get(name) === 'UNKNOWN_TOPIC_OR_PARTITION') await create(cluster, settings)
    const topic = new TableTopic(cluster, settings, await cluster.topic(name))
    await cluster.retryUntilTopicExists(`configs of topic ${name}`, () => topic.readConfigs())
    if (topic.hazard !== null) throw topic.hazard
    return topic
  }

  /** Whether `hazard` says anything about the topic. */
  get knowsConfigs(): boolean {
    return this.#mayDescribeConfigs
  }

  /** Why nothing may be written. Configs that were never read may be Kafka's defaults, which delete a record after a week. */
  get writeRefusal(): TableFailed | null {
    if (this.#hasReadConfigs) return this.hazard
    return new TableFailed(
      this.name,
      'without DescribeConfigs it is unknown whether its topic would keep the write',
      'allow this user DescribeConfigs on the topic, and open the table again',
    )
  }

  async readConfigs(): Promise<void> {
    if (!this.#mayDescribeConfigs) return
    const { name } = this
    try {
      const found = await describeConfigs(this.#cluster, { type: 'topic', name }, tableStorageConfigs)
      const configs: Configs = Object.fromEntries(found.map(({ name, value }) => [name, value ?? '']))
      this.#hasReadConfigs = true
      this.hazard = hazardOf(this.#settings, configs)
      this.initialPartitions = Number(configs[initialPartitionsConfig]) || undefined
      this.tombstoneRetentionMs = configs['cleanup.policy']?.includes('compact')
        ? Number(configs['delete.retention.ms'])
        : Infinity
    } catch (error) {
      if (asKafkaError(error).code !== 'TOPIC_AUTHORIZATION_FAILED') throw error
      // Apache Kafka requires DescribeConfigs. Every further attempt would add a denial to their audit log.
      this.#mayDescribeConfigs = false
      this.warn('its retention cannot be checked, because this user lacks DescribeConfigs on the topic')
    }
  }

  /** Ends the table if the topic was deleted or has more partitions. @throws TableFailed then */
  async checkUnchanged(): Promise<void> {
    const { name } = this
    const found = await this.#cluster.currentTopic(name).catch((error: unknown) => {
      if (isMissingTopic(asKafkaError(error))) return null
      throw error
    })
    if (found?.topicId !== this.topicId)
      this.#fail(`its topic was deleted${found === null ? '' : ' and created again'}`, 'open the table again')
    const { length } = this.partitions
    if (found.partitions.length > length)
      this.#fail(
        'partitions were added to its topic, which changes the partition of keys',
        `keep each key in its partition: give every producer and the partitionOf of every table ${describeKeptRule(length)}, and open the table again`,
      )
  }

  #fail(why: string, advice: string): never {
    const error = new TableFailed(this.name, why, advice)
    this.#cluster.scope.cancel(error)
    throw error
  }

  /** lograft's leaders confirm their leadership with a majority first, so these offsets are linearizable. */
  async offsets(
    at: 'beginning' | 'end',
    partitions: readonly number[],
    isolation: Isolation = 'read_uncommitted',
  ): Promise<Map<number, PartitionOffset>> {
    const positions = partitions.map((partition) => ({ topic: this.name, partition, at }))
    const found = await listOffsets(this.#cluster, positions, { isolation })
    return new Map(found.map((one) => [one.partition, one]))
  }

  warn(message: string): void {
    warnOf(this.#cluster, this.name, message)
  }
}

export function warnOf({ scope, delays }: Cluster, topic: string, message: string): void {
  if (!scope.isCancelled) delays.warn({ topic }, `table ${topic}: ${message}`)
}

async function create(cluster: Cluster, settings: TableSettings): Promise<void> {
  const { topic: name, partitions, replicationFactor, fold } = settings
  const configs = {
    'retention.ms': '-1',
    'retention.bytes': '-1',
    ...(fold === null ? valueConfigs(settings) : await eventConfigs(cluster)),
    ...plainConfigs(settings.configs ?? {}),
  }
  const hazard = hazardOf(settings, configs)
  if (hazard !== null) throw hazard
  await createTopicsChecked(cluster, [{ name, partitions, replicationFactor, configs }], {}).catch(
    (error: unknown) => {
      if (asKafkaError(error).code !== 'TOPIC_ALREADY_EXISTS') throw error
    },
  )
}

/** Without a maximum lag, a quiet partition would never be compacted, and keep its deleted values. */
function valueConfigs({ configs = {} }: TableSettings): Configs {
  const lagMs = Math.max(7 * dayMs, Number(plainConfigs(configs)['min.compaction.lag.ms']) || 0)
  return {
    'cleanup.policy': 'compact',
    ...(Number.isSafeInteger(lagMs) && { 'max.compaction.lag.ms': `${lagMs}` }),
  }
}

/** Apache Kafka has no snapshots. */
async function eventConfigs(cluster: Cluster): Promise<Configs> {
  if (findFeatureLevel(await describeFeatures(cluster)) === undefined) return { 'cleanup.policy': 'delete' }
  // A broker of 0.11 has no undo period by default, and may lead the topic during an upgrade or after a rollback.
  return { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': `${dayMs}` }
}

function hazardOf({ topic, fold, snapshot }: TableSettings, configs: Configs): TableFailed | null {
  const policy = configs['cleanup.policy'] ?? ''
  const safe = fold === null ? 'compact' : 'snapshot'
  const hazard = (why: string) =>
    new TableFailed(
      topic,
      `its topic has cleanup.policy=${policy}, ${why}`,
      `set cleanup.policy=${safe} on the topic`,
    )
  const limit = ['retention.ms', 'retention.bytes'].find((name) => Number(configs[name]) >= 0)
  if (policy.includes('delete') && limit !== undefined)
    return hazard(`so ${limit}=${configs[limit]} would delete part of the state`)
  if (policy.includes(fold === null ? 'snapshot' : 'compact'))
    return hazard(
      fold === null ? 'which is for a table with evolve' : "which would delete all but each key's last event",
    )
  return snapshot !== undefined && !policy.includes('snapshot') ? hazard('which keeps no snapshots') : null
}
