/** `lograft topic trim` and `empty`: delete records, and keep the topic with its configs and offsets. */
import { KafkaError, type Position, type TopicPartition } from '../../../../client/client.ts'
import { Admin, Cluster, listOffsets, settingsOf } from '../../../../client/internal.ts'
import { schemasTopicName } from '../../../protocol/schemas-topic.ts'
import { emptyingObstacle } from '../../../services/http/operations/emptying-obstacle.ts'
import { type ConfirmFlags, confirmOnCluster, willAsk } from '../confirm.ts'
import { CommandError, UsageError } from '../errors.ts'
import { findIncompleteEnds } from '../incomplete-ends.ts'
import type { TrimPosition } from '../option-values.ts'
import { print, printJson, printTable, printWarning } from '../terminal.ts'
import { type ClientFlags, withClientOptions } from '../with-client.ts'
import { fullBrokersOf, warnIfStillFull, warnOfFutileTrims } from './topic-trim-space.ts'

interface TrimFlags extends ClientFlags, ConfirmFlags {
  readonly partition?: readonly number[]
  readonly dryRun?: boolean
}

/** The log start offset of a partition moves `from` one offset `to` another. */
interface Trim extends TopicPartition {
  readonly from: number
  readonly to: number
  readonly end: number
}

/** The warnings about full disks are optional, so a missing controller must not hold up the deletion. */
const adviceTimeoutMs = 1500

export function runTopicTrim(topic: string, before: TrimPosition, flags: TrimFlags): Promise<void> {
  return withClientOptions(flags, async (options) => {
    const cluster = new Cluster(settingsOf(options))
    try {
      await trimTopic(cluster, topic, before, flags)
    } finally {
      cluster.close()
    }
  })
}

async function trimTopic(
  cluster: Cluster,
  topic: string,
  before: TrimPosition,
  flags: TrimFlags,
): Promise<void> {
  const admin = new Admin(cluster)
  const [described] = await admin.describeTopics([topic])
  const obstacle =
    described?.isInternal || topic === schemasTopicName
      ? 'the brokers or the schema registry maintain it'
      : await policyObstacle(admin, topic)
  if (obstacle !== null) throw new CommandError(`no records of topic ${topic} were deleted: ${obstacle}`)
  const all = described?.partitions.map(({ index }) => index) ?? []
  const missing = flags.partition?.find((partition) => !all.includes(partition))
  if (missing !== undefined) throw new UsageError(`topic ${topic} has no partition ${missing}`)
  const partitions = [...new Set(flags.partition ?? all)].map((partition) => ({ topic, partition }))
  const trims = await planTrims(cluster, partitions, before)
  const moved = trims.filter(({ from, to }) => to > from)
  const replicasOf = new Map(described?.partitions.map(({ index, replicas }) => [index, replicas]))
  const placed = moved.map((trim) => ({ ...trim, replicas: replicasOf.get(trim.partition) ?? [] }))
  const adviser = new Admin(cluster, { timeoutMs: adviceTimeoutMs })
  const full = await fullBrokersOf(adviser, placed)
  for (const nodeId of full) await warnOfFutileTrims(adviser, nodeId, placed)
  if (flags.dryRun === true) return printTrims(trims, flags)
  if (moved.length > 0 && willAsk(flags)) {
    await printTrims(moved, {})
    await confirmOnCluster(`delete the records of topic ${topic} before the new start?`, flags)
    if ((await admin.describeTopics([topic]))[0]?.topicId !== described?.topicId)
      throw new CommandError(`nothing was changed: topic ${topic} has been deleted and created again`)
  }
  const carryOut = async (some: readonly Trim[]): Promise<void> => {
    if (some.length > 0)
      await admin.deleteRecords(some.map(({ partition, to }) => ({ topic, partition, before: to })))
  }
  await carryOut(moved)
  await carryOut(await withSparedRecords(adviser, trims))
  await printTrims(trims, flags)
  if (full.length > 0) await warnIfStillFull(adviser, placed)
}

/**
 * Finds the trims that seem to have nothing to do, because ListOffsets leaves out the expired records that retention
 * still spares. A broker that does not describe its retention spares none, or deletes them within a minute.
 */
async function withSparedRecords(admin: Admin, trims: readonly Trim[]): Promise<Trim[]> {
  const idle = trims.filter(({ from, to }) => to === from && from > 0)
  const described = await admin
    .describeRetention(idle.map(({ topic, partition }) => ({ topic, partition })))
    .catch((error: unknown) => {
      if (error instanceof KafkaError) return []
      throw error
    })
  const starts = new Map(described.map(({ partition, logStart }) => [partition, logStart]))
  return idle.filter(({ partition, to }) => (starts.get(partition) ?? to) < to)
}

/** The policy must be known, because a broker lets DeleteRecords remove records that no snapshot covers. */
async function policyObstacle(admin: Admin, name: string): Promise<string | null> {
  try {
    const [policy] = await admin.describeConfigs({ type: 'topic', name }, ['cleanup.policy'])
    return emptyingObstacle(policy?.value?.match(/\w+/g) ?? [])
  } catch (error) {
    if (!(error instanceof KafkaError) || error.code !== 'TOPIC_AUTHORIZATION_FAILED') throw error
    return 'its cleanup policy may forbid that, and you may not read it. Ask for DescribeConfigs on the topic'
  }
}

/** Stops at the last stable offset: beyond it, an open transaction would lose its first records and commit the rest. */
export async function planTrims(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  before: TrimPosition,
): Promise<Trim[]> {
  const list = async (
    some: readonly TopicPartition[],
    at: Position,
    isolation: 'read_committed' | 'read_uncommitted' = 'read_uncommitted',
  ) => {
    const found = await listOffsets(
      cluster,
      some.map((one) => ({ ...one, at })),
      { isolation },
    )
    return new Map(found.map(({ partition, offset }) => [partition, offset]))
  }
  const starts = await list(partitions, 'beginning')
  const incomplete = await findIncompleteEnds(
    cluster,
    partitions.map((one) => ({ ...one, offset: starts.get(one.partition) ?? 0 })),
  )
  const complete = partitions.filter(({ partition }) => !incomplete.has(partition))
  const isShare = typeof before === 'object' && 'percent' in before
  // In this order, records that arrive meanwhile cannot put the wanted offset above the later two.
  const wanteds = isShare ? null : await list(before === 'end' ? complete : partitions, before)
  const ends = await list(complete, 'end')
  const stables = await list(complete, 'end', 'read_committed')
  return partitions.map(({ topic, partition }) => {
    const known = incomplete.get(partition)
    const from = starts.get(partition) ?? 0
    const end = known?.highWatermark ?? ends.get(partition) ?? 0
    const stable = known?.lastStableOffset ?? stables.get(partition) ?? 0
    const asked = isShare
      ? from + Math.floor(((end - from) * before.percent) / 100)
      : (wanteds?.get(partition) ?? Infinity)
    if (known !== undefined && asked > end)
      printWarning(
        `partition ${partition} keeps its records from offset ${end}, because its leader does not know yet whether ` +
          'they are committed. Run this command again to delete them',
      )
    const wanted = known === undefined ? asked : Math.min(asked, end)
    if (wanted > end)
      throw new UsageError(
        `nothing was changed: partition ${partition} ends at offset ${end}, before ${wanted}`,
      )
    if (wanted > stable)
      printWarning(
        `partition ${partition} keeps its records from offset ${stable}, where a transaction is open`,
      )
    return { topic, partition, from, to: Math.max(from, Math.min(wanted, stable)), end }
  })
}

async function printTrims(trims: readonly Trim[], { json, dryRun = false }: TrimFlags): Promise<void> {
  if (json === true) {
    for (const trim of trims) await printJson({ ...trim, dryRun })
    return
  }
  if (dryRun) await print('dry run: nothing was changed')
  await printTable(
    ['PARTITION', 'OLD START', 'NEW START', 'END'],
    trims.map(({ partition, from, to, end }) => [partition, from, to, end]),
  )
}
