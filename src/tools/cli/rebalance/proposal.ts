/** Checks what an operator asks for against the cluster, plans it, and describes the outcome. Pure. */
import type { LogDir } from '../../../../client/admin/admin.ts'
import type { BalancedBroker } from '../../../../client/admin/admin-balancer.ts'
import type { PlannedMove } from '../../../../client/admin/decommission-plan.ts'
import { partitionNames } from '../../../../client/admin/polling.ts'
import { partitionName } from '../../../../client/base/partition.ts'
import { countHosts } from '../../../base/hosts.ts'
import { runSteps } from '../../../base/steps.ts'
import type { PlanBroker } from '../../../planner/layout.ts'
import { addedBy, type Move, planMoves } from '../../../planner/plan.ts'
import { snapshotsTopicOf } from '../../../protocol/snapshot-format.ts'
import { CommandError } from '../errors.ts'
import { brokerNames, byteSize, count } from '../format.ts'
import { type ClusterLayout, type LaidOutPartition, replicasAfter, replicasBefore } from './layout.ts'

export interface RebalanceRequest {
  readonly topic?: readonly string[]
  readonly exclude?: readonly number[]
  readonly replicationFactor?: number
}

export interface SizedMove extends PlannedMove {
  readonly topicId: string
  /** The size of one replica. */
  readonly bytes: number
  /** The partition was being reassigned already. */
  readonly isResumed: boolean
}

export interface BrokerLoad {
  readonly nodeId: number
  readonly rack: string | null
  readonly replicas: { readonly before: number; readonly after: number }
  readonly leaders: { readonly before: number; readonly after: number }
  readonly bytesIn: number
  readonly bytesOut: number
}

export interface Proposal {
  /** The topics that may change. */
  readonly topics: ReadonlySet<string>
  readonly moves: readonly SizedMove[]
  /** The number of partitions that get a different leader. */
  readonly elections: number
  readonly brokers: readonly BrokerLoad[]
  readonly warnings: readonly string[]
}

/** @param registered the hosts and drains of the brokers, if the cluster knows them @throws CommandError */
export function propose(
  layout: ClusterLayout,
  logDirs: readonly LogDir[],
  request: RebalanceRequest,
  registered: readonly BalancedBroker[] = [],
): Proposal {
  const { replicationFactor } = request
  const draining = registered.filter(({ isDraining }) => isDraining).map(({ nodeId }) => nodeId)
  const exclude = [...(request.exclude ?? []), ...draining]
  const partitions = [...layout.partitions.values()]
  const topics = selectTopics(partitions, request.topic)
  const selected = partitions.filter(({ topic }) => topics.has(topic))
  const down = new Set(
    selected.flatMap(replicasAfter).filter((id) => !layout.brokers.has(id) && !exclude.includes(id)),
  )
  if (down.size > 0) throw brokersDown([...down].sort((a, b) => a - b))
  const brokers = [...layout.brokers.values()]
    .filter(({ nodeId }) => !exclude.includes(nodeId))
    .map((broker) => ({
      ...broker,
      hostName: registered.find(({ nodeId }) => nodeId === broker.nodeId)?.hostName ?? '',
    }))
  const placed = partitions.map((one) => ({
    ...one,
    replicas: replicasAfter(one),
    isPinned: !topics.has(one.topic),
  }))
  const plan = runSteps(planMoves(placed, { brokers, replicationFactor, aims: ['replicas', 'leaders'] }))
  checkPlaced(plan.unplaced, brokers, replicationFactor ?? 1)
  const targets = new Map(plan.moves.map((move) => [partitionName(move), move.to]))
  const sizes = sizesOf(logDirs)
  const outcomes = partitions.map((one): Outcome => {
    const name = partitionName(one)
    const to = targets.get(name) ?? replicasAfter(one)
    const leaderAfter = topics.has(one.topic) ? (to[0] ?? -1) : one.leader
    return { ...one, from: replicasBefore(one), to, leaderAfter, bytes: sizes.get(name) ?? 0 }
  })
  const loads = loadsOf(layout, outcomes)
  checkDiskSpace(loads, logDirs)
  const unknown = (request.exclude ?? []).filter((id) => !loads.some(({ nodeId }) => nodeId === id))
  const unracked = brokers.filter(({ rack }) => rack === null).map(({ nodeId }) => nodeId)
  const warnings = unknown.map(
    (id) => `--exclude ${id} has no effect: no such broker is up or holds a replica`,
  )
  if (unracked.length > 0 && unracked.length < brokers.length)
    warnings.push(`racks are ignored, because broker.rack is not set on ${brokerNames(unracked)}`)
  if (plan.unplaced.length > 0)
    warnings.push(`there are too few hosts to give each replica its own: ${partitionNames(plan.unplaced)}`)
  return {
    topics,
    moves: outcomes
      .filter(
        (one) => targets.has(partitionName(one)) || (one.reassignment !== undefined && topics.has(one.topic)),
      )
      .map(({ topic, topicId, partition, from, to, bytes, reassignment }) => ({
        topic,
        topicId,
        partition,
        from,
        to,
        bytes,
        isResumed: reassignment !== undefined,
      })),
    elections: outcomes.filter(({ leader, leaderAfter }) => leader !== leaderAfter).length,
    brokers: loads,
    warnings,
  }
}

export function bytesToCopy(moves: readonly SizedMove[]): number {
  return moves.reduce((sum, move) => sum + move.bytes * addedBy(move).length, 0)
}

interface Outcome extends LaidOutPartition, PlannedMove {
  readonly leaderAfter: number
  readonly bytes: number
}

/** Returns the named topics, or all. The topics that hold their snapshots are included, so that they move together. */
function selectTopics(
  partitions: readonly LaidOutPartition[],
  named: readonly string[] | undefined,
): Set<string> {
  const all = new Set(partitions.map(({ topic }) => topic))
  const missing = named?.find((topic) => !all.has(topic))
  if (missing !== undefined) throw new CommandError(`there is no topic '${missing}'. Nothing was moved`)
  return named === undefined
    ? all
    : new Set([...named, ...named.map(snapshotsTopicOf).filter((name) => all.has(name))])
}

/** Accepts only partitions that an operator has put on a shared host, and that need no other change. */
function checkPlaced(unplaced: readonly Move[], brokers: readonly PlanBroker[], factor: number): void {
  const staying = new Set(brokers.map(({ nodeId }) => nodeId))
  const short = unplaced.find(({ from }) => from.length < factor || from.some((id) => !staying.has(id)))
  if (short === undefined) return
  const hosts = countHosts(brokers.map(({ nodeId: id, hostName }) => ({ id, hostName })))
  const unit = hosts === brokers.length ? 'broker' : 'host'
  throw new CommandError(
    `topic ${short.topic} needs ${count(Math.max(factor, short.from.length), 'replica')} of each partition, but only ` +
      `${count(hosts, unit)} can hold them: start more ${unit}s first. Nothing was moved`,
  )
}

function sizesOf(logDirs: readonly LogDir[]): Map<string, number> {
  const sizes = new Map<string, number>()
  for (const replica of logDirs.flatMap(({ partitions }) => partitions)) {
    const name = partitionName(replica)
    sizes.set(name, Math.max(replica.bytes, sizes.get(name) ?? 0))
  }
  return sizes
}

function loadsOf({ brokers }: ClusterLayout, outcomes: readonly Outcome[]): BrokerLoad[] {
  const ids = new Set([...brokers.keys(), ...outcomes.flatMap(({ replicas }) => replicas)])
  const bytesOf = (some: readonly Outcome[]): number => some.reduce((sum, { bytes }) => sum + bytes, 0)
  return [...ids]
    .sort((a, b) => a - b)
    .map((nodeId) => {
      const before = outcomes.filter(({ from }) => from.includes(nodeId))
      const after = outcomes.filter(({ to }) => to.includes(nodeId))
      return {
        nodeId,
        rack: brokers.get(nodeId)?.rack ?? null,
        replicas: { before: before.length, after: after.length },
        leaders: {
          before: outcomes.filter(({ leader }) => leader === nodeId).length,
          after: outcomes.filter(({ leaderAfter }) => leaderAfter === nodeId).length,
        },
        bytesIn: bytesOf(after.filter(({ from }) => !from.includes(nodeId))),
        bytesOut: bytesOf(before.filter(({ to }) => !to.includes(nodeId))),
      }
    })
}

function checkDiskSpace(loads: readonly BrokerLoad[], logDirs: readonly LogDir[]): void {
  for (const { nodeId, bytesIn, bytesOut } of loads) {
    const own = logDirs.filter((dir) => dir.nodeId === nodeId)
    if (own.length === 0 || own.some(({ usableBytes }) => usableBytes < 0)) continue
    const free = own.reduce((sum, { usableBytes }) => sum + usableBytes, 0)
    if (bytesIn - bytesOut <= free) continue
    throw new CommandError(
      `broker ${nodeId} would grow by ${byteSize(bytesIn - bytesOut)}, but has ${byteSize(free)} of free disk space: ` +
        'enlarge its disk, or move fewer topics with --topic. Nothing was moved',
    )
  }
}

/**
 * The error for brokers that are down. Most are only restarting, and copying all their data would be a costly surprise.
 */
function brokersDown(ids: readonly number[]): CommandError {
  const [is, it] = ids.length === 1 ? ['is', 'it'] : ['are', 'them']
  return new CommandError(
    `${brokerNames(ids)} ${is} down: start ${it}, or move the replicas off ${it} with --exclude ${ids.join(',')}. ` +
      'Nothing was moved',
  )
}
