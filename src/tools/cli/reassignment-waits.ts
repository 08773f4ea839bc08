/** Tells an operator what holds reassignments back. */
import {
  Aborted,
  type Admin,
  KafkaError,
  type OngoingReassignment,
  type TopicMetadata,
  type TopicPartition,
} from '../../../client/client.ts'
import { type BrokerMetadata, partitionName, partitionNames, partitionsOf } from '../../../client/internal.ts'
import { CommandError } from './errors.ts'
import { brokerNames } from './format.ts'
import { print, printMessage, printTable, startProgressBar } from './terminal.ts'

export interface ExplainedReassignment extends OngoingReassignment {
  /** null when nothing is known to hold it back. */
  readonly waitsFor: string | null
}

export interface ClusterConditions {
  readonly brokers: readonly Pick<BrokerMetadata, 'nodeId'>[]
  readonly topics: readonly TopicMetadata[]
}

export function explainReassignments(
  moves: readonly OngoingReassignment[],
  { brokers, topics }: ClusterConditions,
): ExplainedReassignment[] {
  const leaderless = new Set(
    partitionsOf(topics)
      .filter(({ leader }) => leader < 0)
      .map(partitionName),
  )
  const waitsFor = (move: OngoingReassignment): string | null => {
    if (leaderless.has(partitionName(move))) return 'a leader'
    const down = move.adding.filter((id) => brokers.every(({ nodeId }) => nodeId !== id))
    return down.length > 0 ? brokerNames(down) : null
  }
  return moves.map((move) => ({ ...move, waitsFor: waitsFor(move) }))
}

export function partitionsOn(nodeId: number, topics: readonly TopicMetadata[]) {
  return partitionsOf(topics).filter(({ replicas }) => replicas.includes(nodeId))
}

export async function readConditions(admin: Admin): Promise<ClusterConditions> {
  const [{ brokers }, topics] = await Promise.all([
    admin.describeCluster(),
    admin.listTopics({ internal: true }),
  ])
  return { brokers, topics }
}

export async function printReassignments(moves: readonly ExplainedReassignment[]): Promise<void> {
  await print(['', 'reassignments in progress'])
  await printTable(
    ['TOPIC', 'PARTITION', 'REPLICAS', 'ADDING', 'REMOVING', 'WAITS FOR'],
    moves.map(({ topic, partition, replicas, adding, removing, waitsFor }) => [
      topic,
      partition,
      replicas.join(','),
      adding.join(',') || '-',
      removing.join(',') || '-',
      waitsFor ?? '-',
    ]),
  )
}

export interface FollowedMoves {
  readonly total: number
  readonly includes: (move: OngoingReassignment) => boolean
  /** The broker that is being emptied. Its leaderless partitions hold that back, although no move is started for them. */
  readonly leaving?: number
  /** What the operator can do after an interruption. */
  readonly advice: string
}

/** How often obstacles are looked for: longer than an election. */
const explainEveryMs = 5_000

/** Shows the progress of `wait`, and names each obstacle once. @throws CommandError when it is interrupted */
export async function followMoves(
  admin: Admin,
  followed: FollowedMoves,
  wait: (onProgress: (left: number) => void) => Promise<void>,
): Promise<void> {
  const { total, advice } = followed
  const bar = await startProgressBar('moving', total)
  const told = new Set<string | null>([null])
  let timer: NodeJS.Timeout | null = null
  const explain = async (): Promise<void> => {
    const groups = await obstaclesOf(admin, followed)
    if (timer === null) return
    for (const [obstacle, moves] of groups) {
      if (!told.has(obstacle)) printMessage(`lograft: waiting for ${obstacle}: ${partitionNames(moves)}`)
      told.add(obstacle)
    }
    timer.refresh()
  }
  timer = setTimeout(() => void explain(), explainEveryMs)
  try {
    await wait((left) => bar.update(Math.max(0, total - left)))
  } catch (error) {
    if (!(error instanceof Aborted)) throw error
    throw new CommandError(`interrupted: the moves in progress continue; ${advice}`)
  } finally {
    clearTimeout(timer)
    timer = null
    bar.stop()
  }
}

/** Groups the moves by what they wait for. It is empty when the cluster cannot be asked, which the wait reports. */
async function obstaclesOf(
  admin: Admin,
  { includes, leaving = -1 }: FollowedMoves,
): Promise<Map<string | null, TopicPartition[]>> {
  try {
    const moves = (await admin.listPartitionReassignments()).filter(includes)
    const conditions = await readConditions(admin)
    const moving = new Set(moves.map(partitionName))
    const unstarted = partitionsOn(leaving, conditions.topics)
      .filter((one) => one.leader < 0 && !moving.has(partitionName(one)))
      .map((one) => ({ ...one, waitsFor: 'a leader' }))
    return Map.groupBy([...explainReassignments(moves, conditions), ...unstarted], ({ waitsFor }) => waitsFor)
  } catch (error) {
    if (error instanceof KafkaError) return new Map()
    throw error
  }
}
