/** `lograft topic ...` */
import { setTimeout } from 'node:timers/promises'
import type { Admin } from '../../../client/admin/admin.ts'
import type { CreatedTopic, NewTopic } from '../../../client/admin/admin-topics.ts'
import { KafkaError } from '../../../client/base/errors.ts'
import type { PartitionMetadata, TopicMetadata } from '../../../client/connection/metadata.ts'
import { deleteEach } from '../delete-each.ts'
import { UsageError } from '../errors.ts'
import { count, nullIfUnknown } from '../format.ts'
import { print, printJson, printTable } from '../terminal.ts'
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
    // The metadata also counts the replicas of a move that has begun since.
    if (created !== undefined && created.replicationFactor > 0)
      row.replicationFactor = created.replicationFactor
    if (flags.json === true) return printJson({ ...row, created: isNew })
    const state = isNew ? 'created' : 'already exists'
    return print(
      `topic ${name} ${state}: ${count(row.partitions, 'partition')}, replication factor ${row.replicationFactor}\n`,
    )
  })
}

/** The time in which the other brokers of a cluster that is just starting should have joined. */
const joinMs = 8_000

/** Waits for missing brokers if there are fewer than controllers. */
async function createTopic(admin: Admin, topic: NewTopic): Promise<CreatedTopic[]> {
  const deadline = performance.now() + joinMs
  for (;;) {
    try {
      return await admin.createTopics([topic])
    } catch (error) {
      const isShort = error instanceof KafkaError && error.code === 'INVALID_REPLICATION_FACTOR'
      if (!isShort || performance.now() > deadline || !(await isStarting(admin))) throw error
      await setTimeout(200)
    }
  }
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
    if (topics.length === 0) return print('no topics\n')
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

type Description = Awaited<ReturnType<typeof describe>>

async function describe(admin: Admin, topic: TopicMetadata) {
  const withLeader = topic.partitions.filter(({ leader }) => leader >= 0)
  const list = async (at: 'beginning' | 'end') => {
    const offsets = await admin.listOffsets(
      withLeader.map(({ index: partition }) => ({ topic: topic.name, partition, at })),
    )
    return new Map(offsets.map(({ partition, offset }) => [partition, offset]))
  }
  const [starts, ends, configs] = await Promise.all([
    list('beginning'),
    list('end'),
    admin.describeConfigs({ type: 'topic', name: topic.name }),
  ])
  return {
    ...summarize(topic),
    configs: Object.fromEntries(
      configs.filter(({ source }) => source === 'topic').map(({ name, value }) => [name, value]),
    ),
    // Only the leader of a partition knows its offsets.
    details: topic.partitions.map((partition) => ({
      ...toJson(partition),
      start: starts.get(partition.index) ?? null,
      end: ends.get(partition.index) ?? null,
    })),
  }
}

function toJson({ index, leader, leaderEpoch, replicas, inSync }: PartitionMetadata) {
  return { partition: index, leader: nullIfUnknown(leader), leaderEpoch, replicas, inSync }
}

async function printDescription({ topic, topicId, configs, details }: Description): Promise<void> {
  const settings = Object.entries(configs).map(([name, value]) => `${name}=${value}`)
  await print(`topic ${topic}  id ${topicId}${settings.length > 0 ? `\n  ${settings.join(' ')}` : ''}\n`)
  await printTable(
    ['  PARTITION', 'LEADER', 'EPOCH', 'REPLICAS', 'IN SYNC', 'START', 'END'],
    details.map((row) => [
      `  ${row.partition}`,
      row.leader ?? 'none',
      row.leaderEpoch,
      row.replicas.join(','),
      row.inSync.join(','),
      row.start ?? '?',
      row.end ?? '?',
    ]),
  )
}

interface AlterFlags extends ClientFlags {
  readonly partitions?: number
  readonly config?: Readonly<Record<string, string>>
  readonly deleteConfig?: readonly string[]
}

export function runTopicAlter(name: string, flags: AlterFlags): Promise<void> {
  const changes: Record<string, string | null> = { ...flags.config }
  for (const config of flags.deleteConfig ?? []) changes[config] = null
  const hasChanges = Object.keys(changes).length > 0
  if (flags.partitions === undefined && !hasChanges) {
    throw new UsageError('topic alter needs --partitions, --config or --delete-config')
  }
  return withClient(flags, async (client) => {
    const admin = client.admin()
    // Configs first: the broker checks them as a whole, and added partitions cannot be removed.
    if (flags.deleteConfig !== undefined) await checkConfigNames(admin, name, flags.deleteConfig)
    if (hasChanges) await admin.alterConfigs({ type: 'topic', name }, changes)
    if (flags.partitions !== undefined) await admin.createPartitions(name, flags.partitions)
    if (flags.json === true)
      return printJson({ topic: name, partitions: flags.partitions ?? null, configs: changes })
    return print(`topic ${name} altered\n`)
  })
}

/**
 * Refuses names that are no topic configs. A broker accepts the deletion of a misspelt name, and the config that was
 * meant would keep its value.
 */
async function checkConfigNames(admin: Admin, topic: string, names: readonly string[]): Promise<void> {
  const known = await admin.describeConfigs({ type: 'topic', name: topic }, names)
  const unknown = names.find((name) => !known.some((config) => config.name === name))
  if (unknown !== undefined) throw new UsageError(`--delete-config: topics have no config '${unknown}'`)
}

export function runTopicDelete(names: readonly string[], flags: ClientFlags): Promise<void> {
  return withClient(flags, (client) => {
    const admin = client.admin()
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
