/** `lograft cluster reassign` */
import {
  type Admin,
  KafkaError,
  type OngoingReassignment,
  type Reassignment,
  type TopicPartition,
} from '../../../../client/client.ts'
import { partitionName, partitionNames, partitionsOf } from '../../../../client/internal.ts'
import { CommandError, UsageError } from '../errors.ts'
import { count } from '../format.ts'
import { type PlannedReassignment, readReassignments } from '../reassignment-file.ts'
import {
  explainReassignments,
  followMoves,
  printReassignments,
  readConditions,
} from '../reassignment-waits.ts'
import { printThrottledTopics, replicationConfigsOf, throttledTopicsOf } from '../replication-configs.ts'
import { interruptSignal, print, printJson, printMessage, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

export interface ReassignFlags extends ClientFlags {
  readonly topic?: string
  readonly partition?: number
  readonly replicas?: readonly number[]
  readonly file?: string
  readonly list?: boolean
  readonly cancel?: boolean
  readonly wait?: boolean
}

export function runClusterReassign(flags: ReassignFlags): Promise<void> {
  checkFlags(flags)
  if (flags.list === true) return withClient(flags, (client) => list(client.admin(), flags))
  if (flags.cancel === true) return withClient(flags, (client) => cancel(client.admin(), flags))
  return withClient(flags, (client) => reassign(client.admin({ signal: interruptSignal() }), flags))
}

/** @throws UsageError */
function checkFlags(flags: ReassignFlags): void {
  const { topic, partition, replicas, file, wait } = flags
  const [isList, isCancel] = [flags.list === true, flags.cancel === true]
  if (partition !== undefined && topic === undefined) throw new UsageError('--partition needs --topic')
  if (file !== undefined && topic !== undefined) throw exclusive('--file', '--topic')
  if (isList && isCancel) throw exclusive('--list', '--cancel')
  if (isList && wait === true) throw exclusive('--wait', '--list')
  if (replicas !== undefined) {
    if (isList) throw exclusive('--replicas', '--list')
    if (isCancel) throw exclusive('--replicas', '--cancel')
    if (file !== undefined) throw exclusive('--replicas', '--file')
  }
  if (!isList && !isCancel && file === undefined && (topic === undefined || replicas === undefined)) {
    throw new UsageError('cluster reassign needs --topic and --replicas, or --file, or --list, or --cancel')
  }
}

function exclusive(flag: string, other: string): UsageError {
  return new UsageError(`${flag} cannot be used with ${other}`)
}

async function list(admin: Admin, flags: ReassignFlags): Promise<void> {
  const moves = await ongoing(admin, flags)
  if (moves.length === 0) return print(flags.json === true ? [] : 'no reassignments in progress')
  const reassignments = explainReassignments(moves, await readConditions(admin))
  if (flags.json === true) {
    for (const reassignment of reassignments) await printJson(reassignment)
    return
  }
  await printReassignments(reassignments)
  await printThrottledTopics(
    throttledTopicsOf(
      await replicationConfigsOf(
        admin,
        moves.map(({ topic }) => topic),
      ),
    ),
  )
}

/** Returns the reassignments in progress, only of those partitions that the flags name. */
async function ongoing(admin: Admin, flags: ReassignFlags): Promise<OngoingReassignment[]> {
  const reassignments = await admin.listPartitionReassignments()
  if (flags.file !== undefined) {
    const names = new Set((await readReassignments(flags.file)).map(partitionName))
    return reassignments.filter((row) => names.has(partitionName(row)))
  }
  const named = reassignments.filter(
    ({ topic, partition }) =>
      (flags.topic === undefined || topic === flags.topic) &&
      (flags.partition === undefined || partition === flags.partition),
  )
  if (named.length === 0 && flags.topic !== undefined) await checkExists(admin, flags.topic)
  return named
}

/** Checks that the topic exists. The check is skipped for a user who may not describe it. */
async function checkExists(admin: Admin, topic: string): Promise<void> {
  try {
    await admin.describeTopics([topic])
  } catch (error) {
    if (!(error instanceof KafkaError && error.code === 'TOPIC_AUTHORIZATION_FAILED')) throw error
  }
}

async function cancel(admin: Admin, flags: ReassignFlags): Promise<void> {
  const reassignments = await ongoing(admin, flags)
  await admin.alterPartitionReassignments(
    reassignments.map(({ topic, partition }) => ({ topic, partition, replicas: null })),
  )
  if (flags.wait === true) await waitFor(admin, reassignments)
  if (flags.json === true) {
    for (const { topic, partition } of reassignments) await printJson({ topic, partition, cancelled: true })
    return
  }
  await print(
    reassignments.length === 0
      ? 'no reassignments in progress'
      : `cancelled the reassignment of ${count(reassignments.length, 'partition')}`,
  )
}

async function reassign(admin: Admin, flags: ReassignFlags): Promise<void> {
  const reassignments =
    flags.file === undefined ? await planForTopic(admin, flags) : await planOfFile(admin, flags.file)
  const before = await replicasBefore(admin, reassignments)
  await admin.alterPartitionReassignments(reassignments)
  await warnOfFewReplicas(admin, reassignments)
  const done = flags.wait === true
  if (done) await waitFor(admin, reassignments)
  const rows = reassignments.map(({ topic, partition, replicas }) => ({
    topic,
    partition,
    from: before.get(partitionName({ topic, partition })) ?? [],
    to: replicas ?? [],
  }))
  if (flags.json === true) {
    for (const row of rows) await printJson({ ...row, done })
    return
  }
  await printTable(
    ['TOPIC', 'PARTITION', 'FROM', 'TO'],
    rows.map(({ topic, partition, from, to }) => [topic, partition, from.join(','), to.join(',')]),
  )
  const partitions = count(reassignments.length, 'partition')
  await print(
    done
      ? `reassigned ${partitions}`
      : `started to reassign ${partitions}; lograft cluster reassign --list shows the progress`,
  )
}

async function warnOfFewReplicas(admin: Admin, reassignments: readonly Reassignment[]): Promise<void> {
  const configs = await replicationConfigsOf(
    admin,
    reassignments.map(({ topic }) => topic),
  )
  const few = reassignments.filter(
    ({ topic, replicas }) => replicas !== null && replicas.length < (configs.get(topic)?.minInSync ?? 1),
  )
  if (few.length === 0) return
  printMessage(
    'lograft: warning: with fewer replicas than min.insync.replicas, these partitions will reject writes with ' +
      `acks=all until that config is lowered: ${partitionNames(few)}`,
  )
}

async function planOfFile(admin: Admin, path: string): Promise<Reassignment[]> {
  const plan = await readReassignments(path)
  if (plan.some(({ logDirs }) => logDirs !== undefined)) await checkLogDirs(admin, plan)
  return plan.map(({ topic, partition, replicas }) => ({ topic, partition, replicas }))
}

/**
 * Rejects a plan whose `log_dirs` would choose a directory, which is not supported. Naming the one that a broker would
 * use anyway is allowed, as rollback plans do. An offline broker cannot be asked, so it passes.
 */
async function checkLogDirs(admin: Admin, plan: readonly PlannedReassignment[]): Promise<void> {
  const existing = await admin.describeLogDirs()
  const held = new Map(existing.map((dir) => [dir, new Set(dir.partitions.map(partitionName))]))
  for (const row of plan) {
    for (const [nodeId, path] of row.logDirs ?? []) {
      const own = existing.filter((dir) => dir.nodeId === nodeId)
      const current = own.filter((dir) => held.get(dir)?.has(partitionName(row)))
      const possible = (current.length > 0 ? current : own).map((dir) => dir.path)
      if (possible.every((one) => one === path)) continue
      throw new CommandError(
        `the plan for ${partitionName(row)} names the directory ${path} for broker ${nodeId}, which has ` +
          `${possible.join(' and ')}: a directory cannot be chosen, so write "any" in "log_dirs"`,
      )
    }
  }
}

/**
 * Gives all partitions of the topic the same replicas. Each partition starts with another one, to spread the
 * leaders.
 */
async function planForTopic(admin: Admin, flags: ReassignFlags): Promise<Reassignment[]> {
  const { topic: name = '', replicas = [], partition: only } = flags
  const [topic] = await admin.describeTopics([name])
  if (topic === undefined) return []
  if (only !== undefined) {
    if (topic.partitions[only] === undefined) {
      throw new CommandError(`topic ${name} has no partition ${only}: it has ${topic.partitions.length}`)
    }
    return [{ topic: name, partition: only, replicas }]
  }
  return topic.partitions.map(({ index }) => {
    const first = index % replicas.length
    return {
      topic: name,
      partition: index,
      replicas: [...replicas.slice(first), ...replicas.slice(0, first)],
    }
  })
}

async function replicasBefore(
  admin: Admin,
  reassignments: readonly TopicPartition[],
): Promise<Map<string, readonly number[]>> {
  const topics = await admin.describeTopics([...new Set(reassignments.map(({ topic }) => topic))])
  return new Map(partitionsOf(topics).map((partition) => [partitionName(partition), partition.replicas]))
}

function waitFor(admin: Admin, partitions: readonly TopicPartition[]): Promise<void> {
  const names = new Set(partitions.map(partitionName))
  const moves = {
    total: partitions.length,
    includes: (move: TopicPartition) => names.has(partitionName(move)),
    advice: 'lograft cluster reassign --list shows them, and --cancel undoes them',
  }
  return followMoves(admin, moves, (onProgress) => admin.awaitReassignments(partitions, { onProgress }))
}
