/** `lograft topic ...` */

import { setTimeout } from 'node:timers/promises'
import {
  type Admin,
  type CreatedTopic,
  KafkaError,
  type NewTopic,
  type PartitionTiers,
  type TopicMetadata,
  type TopicPartition,
  UnsupportedVersion,
} from '../../../../client/client.ts'
import type { PartitionMetadata } from '../../../../client/internal.ts'
import { describeGrowth, growthWarning } from '../../../operations/add-partitions.ts'
import { alterConfigs } from '../../../operations/alter-configs.ts'
import { restoreSourceConfig } from '../../../protocol/apis/restore-partitions.ts'
import { type ConfigChangeFlags, configChangesOf } from '../config-changes.ts'
import { type ConfirmFlags, confirm, confirmOnCluster } from '../confirm.ts'
import { chooseCluster, describeChoice } from '../contexts/cluster-choice.ts'
import { deleteEach } from '../delete-each.ts'
import { UsageError } from '../errors.ts'
import { byteSize, count, named, nullIfUnknown } from '../format.ts'
import { warnOfQueues } from '../queue-warnings.ts'
import { print, printJson, printTable, printWarning } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface CreateFlags extends ClientFlags {
  readonly partitions?: number
  readonly replicationFactor?: number
  readonly config?: Readonly<Record<string, string>>
  readonly ifNotExists?: boolean
}

export function runTopicCreate(name: string, flags: CreateFlags): Promise<void> {
  const { partitions, replicationFactor, config: configs } = flags
  return withClient(flags, async (client) => {
    const admin = client.admin()
    let created: CreatedTopic | undefined
    try {
      ;[created] = await createTopic(admin, { name, partitions, replicationFactor, configs })
    } catch (error) {
      const exists = error instanceof KafkaError && error.code === 'TOPIC_ALREADY_EXISTS'
      if (!exists || flags.ifNotExists !== true) throw error
    }
    const [topic] = await admin.describeTopics([name])
    if (topic === undefined) return
    const isNew = created !== undefined
    const row = summarize(topic)
    // Prefer the factor of the creation: the metadata also counts replicas that a reassignment has added since.
    if (created !== undefined && created.replicationFactor > 0)
      row.replicationFactor = created.replicationFactor
    if (flags.json === true) return printJson({ ...row, created: isNew })
    const state = isNew ? 'created' : 'already exists'
    return print(
      `topic ${name} ${state}: ${count(row.partitions, 'partition')}, replication factor ${row.replicationFactor}`,
    )
  })
}

/** The time in which the other brokers of a cluster that is just starting should have joined. */
const joinMs = 8_000

/**
 * Creates a topic. While there are fewer brokers than controllers, it waits for enough of them to join. It only validates
 * meanwhile, because a second creation would not recognize the topic of a first one whose outcome was unknown.
 */
async function createTopic(admin: Admin, topic: NewTopic): Promise<CreatedTopic[]> {
  const deadline = performance.now() + joinMs
  for (;;) {
    try {
      await admin.createTopics([topic], { validateOnly: true })
      break
    } catch (error) {
      const isShort = error instanceof KafkaError && error.code === 'INVALID_REPLICATION_FACTOR'
      if (!isShort || performance.now() > deadline || !(await isStarting(admin))) throw error
      await setTimeout(200)
    }
  }
  return await admin.createTopics([topic])
}

async function isStarting(admin: Admin): Promise<boolean> {
  try {
    const [{ brokers }, { voters }] = await Promise.all([admin.describeCluster(), admin.describeQuorum()])
    return brokers.length < voters.length
  } catch {
    return false
  }
}

export function runTopicList(flags: ClientFlags & { internal?: boolean }): Promise<void> {
  return withClient(flags, async (client) => {
    const topics = await client.admin().listTopics({ internal: flags.internal === true })
    if (flags.json === true) {
      for (const topic of topics) await printJson(summarize(topic))
      return
    }
    if (topics.length === 0) return print('no topics')
    const rows = topics.map(summarize).map((row) => [row.topic, row.partitions, row.replicationFactor])
    return printTable(['TOPIC', 'PARTITIONS', 'REPLICAS'], rows)
  })
}

export function runTopicDescribe(names: readonly string[], flags: ClientFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const admin = client.admin()
    const topics = names.length === 0 ? await admin.listTopics() : await admin.describeTopics(names)
    for (const topic of topics) {
      const description = await describe(admin, topic)
      if (flags.json === true) await printJson(description)
      else await printDescription(description)
    }
  })
}

/** Returns no offsets if a leader cannot commit, because an operator needs the rest of the description to help it. */
async function offsetsOf(
  admin: Admin,
  partitions: readonly TopicPartition[],
  at: 'beginning' | 'end',
): Promise<Map<number, number>> {
  try {
    const offsets = await admin.listOffsets(partitions.map((partition) => ({ ...partition, at })))
    return new Map(offsets.map(({ partition, offset }) => [partition, offset]))
  } catch (error) {
    const cause = error instanceof KafkaError ? error.cause : undefined
    if (!(cause instanceof KafkaError) || cause.code !== 'OFFSET_NOT_AVAILABLE') throw error
    printWarning(`the ${at} offsets are unknown, because a leader cannot commit: ${cause.message}`)
    return new Map()
  }
}

type Description = Awaited<ReturnType<typeof describe>>

async function describe(admin: Admin, topic: TopicMetadata) {
  const configs = await admin.describeConfigs({ type: 'topic', name: topic.name })
  const configOf = (wanted: string) => configs.find(({ name }) => name === wanted)?.value ?? ''
  const served = topic.partitions
    .filter(({ leader }) => leader >= 0 && configOf(restoreSourceConfig) === '')
    .map(({ index: partition }) => ({ topic: topic.name, partition }))
  const [starts, ends, tiers] = await Promise.all([
    offsetsOf(admin, served, 'beginning'),
    offsetsOf(admin, served, 'end'),
    tiersOf(admin, configOf('remote.storage.enable') === 'true' ? served : []),
  ])
  return {
    ...summarize(topic),
    configs: Object.fromEntries(
      configs.filter(({ source }) => source === 'topic').map(({ name, value }) => [name, value]),
    ),
    // The offsets are null for a partition without a leader, because only the leader knows them, and during a restore.
    details: topic.partitions.map((partition) => ({
      ...toJson(partition),
      start: starts.get(partition.index) ?? null,
      end: ends.get(partition.index) ?? null,
      ...tiers.get(partition.index),
    })),
  }
}

async function tiersOf(admin: Admin, partitions: readonly TopicPartition[]) {
  const found = new Map<number, PartitionTiers | undefined>()
  try {
    for (const { partition, tiers } of await admin.describeRetention(partitions)) found.set(partition, tiers)
  } catch (error) {
    // Kafka has tiered topics too, but not this API.
    if (!(error instanceof UnsupportedVersion)) throw error
  }
  return found
}

function toJson({ index, leader, leaderEpoch, replicas, inSync }: PartitionMetadata) {
  return { partition: index, leader: nullIfUnknown(leader), leaderEpoch, replicas, inSync }
}

async function printDescription({ topic, topicId, configs, details }: Description): Promise<void> {
  const settings = Object.entries(configs).map(([name, value]) => `${name}=${value}`)
  await print([`topic ${topic}  id ${topicId}`, ...(settings.length > 0 ? [`  ${settings.join(' ')}`] : [])])
  const isTiered = details.some(({ localStart }) => localStart !== undefined)
  const size = (bytes: number | undefined): string => (bytes === undefined ? '?' : byteSize(bytes))
  await printTable(
    [
      ...['  PARTITION', 'LEADER', 'EPOCH', 'REPLICAS', 'IN SYNC', 'START', 'END'],
      ...(isTiered ? ['LOCAL START', 'LOCAL SIZE', 'REMOTE SIZE'] : []),
    ],
    details.map((row) => [
      `  ${row.partition}`,
      row.leader ?? 'none',
      row.leaderEpoch,
      row.replicas.join(','),
      row.inSync.join(','),
      row.start ?? '?',
      row.end ?? '?',
      ...(isTiered ? [row.localStart ?? '?', size(row.localBytes), size(row.remoteBytes)] : []),
    ]),
  )
}

interface AlterFlags extends ClientFlags, ConfigChangeFlags, ConfirmFlags {
  readonly partitions?: number
}

export function runTopicAlter(name: string, flags: AlterFlags): Promise<void> {
  const changes = configChangesOf(flags)
  const hasChanges = Object.keys(changes).length > 0
  if (flags.partitions === undefined && !hasChanges) {
    throw new UsageError('topic alter needs --partitions, --config or --delete-config')
  }
  return withClient(flags, async (client) => {
    const admin = client.admin()
    if (flags.partitions !== undefined) await confirmGrowth(admin, name, flags.partitions, flags)
    // Change the configs first: the broker may reject them, and added partitions could not be removed again.
    if (hasChanges) await alterConfigs(admin, { type: 'topic', name }, changes, '--delete-config')
    if (flags.partitions !== undefined) await admin.createPartitions(name, flags.partitions)
    if (flags.json === true)
      return printJson({ topic: name, partitions: flags.partitions ?? null, configs: changes })
    return print(`topic ${name} altered`)
  })
}

async function confirmGrowth(admin: Admin, name: string, total: number, flags: AlterFlags): Promise<void> {
  const growth = await describeGrowth(admin, name, total)
  const warning = growthWarning({ ...growth, newPolicy: flags.config?.['cleanup.policy'] })
  if (warning === null) return
  printWarning(warning)
  const cluster = describeChoice(chooseCluster(flags, process.env))
  await confirm(`On ${cluster}: add partitions to ${name}? They cannot be removed.`, flags, {
    awaitsPipe: false,
  })
}

export function runTopicDelete(names: readonly string[], flags: ClientFlags & ConfirmFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const admin = client.admin()
    await warnOfQueues(admin, names)
    await confirmOnCluster(`delete ${named('topic', names)} with all records?`, flags)
    return deleteEach('topic', names, flags, (name) => admin.deleteTopics([name]))
  })
}

function summarize(topic: TopicMetadata) {
  return {
    topic: topic.name,
    topicId: topic.topicId,
    internal: topic.isInternal,
    partitions: topic.partitions.length,
    replicationFactor: topic.partitions[0]?.replicas.length ?? 0,
  }
}
