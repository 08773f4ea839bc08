/** Checks what an operator asks for against the cluster, plans it, and describes the outcome. Pure. */

import type { BalancedBroker } from '../../../../client/client.ts'
import {
  type ClusterLayout,
  countTargets,
  type Disks,
  type LaidOutPartition,
  partitionName,
  partitionNames,
  planBrokers,
  replicasAfter,
  replicasBefore,
} from '../../../../client/internal.ts'
import { runSteps } from '../../../base/steps.ts'
import type { PlanBroker, PlanPartition } from '../../../planner/layout.ts'
import { addedBy, type Move, planMoves } from '../../../planner/plan.ts'
import { snapshotsTopicOf } from '../../../protocol/snapshot-format.ts'
import { CommandError } from '../errors.ts'
import { brokerNames, count } from '../format.ts'

export interface RebalanceRequest {
  readonly topic?: readonly string[]
  readonly exclude?: readonly number[]
  readonly replicationFactor?: number
}

export interface SizedMove extends Move {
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
  disks: Disks,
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
  const isStaying = ({ nodeId }: PlanBroker) => layout.brokers.has(nodeId) && !exclude.includes(nodeId)
  const brokers = planBrokers(layout, registered, disks).filter(isStaying)
  const placed = partitions.map((one) => ({
    ...one,
    replicas: replicasAfter(one),
    bytes: disks.sizes.get(partitionName(one)) ?? 0,
    isPinned: !topics.has(one.topic),
  }))
  const plan = runSteps(planMoves(placed, { brokers, replicationFactor, aims: ['replicas', 'leaders'] }))
  checkPlaced(plan.unplaced, brokers, replicationFactor ?? 1)
  const targets = new Map(plan.moves.map((move) => [partitionName(move), move.to]))
  const outcomes = partitions.map((one): Outcome => {
    const name = partitionName(one)
    const to = targets.get(name) ?? replicasAfter(one)
    const leaderAfter = topics.has(one.topic) ? (to[0] ?? -1) : one.leader
    return { ...one, from: replicasBefore(one), to, leaderAfter, bytes: disks.sizes.get(name) ?? 0 }
  })
  const loads = loadsOf(layout, outcomes)
  const unknown = (request.exclude ?? []).filter((id) => !loads.some(({ nodeId }) => nodeId === id))
  const unracked = brokers.filter(({ rack }) => rack === null).map(({ nodeId }) => nodeId)
  const warnings = unknown.map(
    (id) => `--exclude ${id} has no effect: no such broker is up or holds a replica`,
  )
  if (unracked.length > 0 && unracked.length < brokers.length)
    warnings.push(`racks are ignored, because broker.rack is not set on ${brokerNames(unracked)}`)
  if (plan.unplaced.length > 0)
    warnings.push(`there are too few hosts to give each replica its own: ${partitionNames(plan.unplaced)}`)
  const planned = placed.map((one) => ({ ...one, replicas: targets.get(partitionName(one)) ?? one.replicas }))
  const full = shortOfSpace(planned, brokers)
  if (full.length > 0)
    warnings.push(`the replicas stay uneven, because disk space is short or unknown on ${brokerNames(full)}`)
  return {
    topics,
    moves: outcomes
      .filter(
        (one) => targets.has(partitionName(one)) || (one.reassignment !== undefined && topics.has(one.topic)),
      )
      .map((one) => ({ ...one, isResumed: one.reassignment !== undefined })),
    elections: outcomes.filter(({ leader, leaderAfter }) => leader !== leaderAfter).length,
    brokers: loads,
    warnings,
  }
}

export function bytesToCopy(moves: readonly SizedMove[]): number {
  return moves.reduce((sum, move) => sum + move.bytes * addedBy(move).length, 0)
}

interface Outcome extends LaidOutPartition, Move {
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

/** Returns the brokers that would receive further replicas after a plan, if disk space did not count. */
function shortOfSpace(planned: readonly PlanPartition[], limited: readonly PlanBroker[]): number[] {
  const brokers = limited.map(({ nodeId, rack, hostName }) => ({ nodeId, rack, hostName }))
  return [...new Set(runSteps(planMoves(planned, { brokers, aims: ['replicas'] })).moves.flatMap(addedBy))]
}

/** Accepts only partitions that an operator has put on a shared host, and that need no other change. */
function checkPlaced(unplaced: readonly Move[], brokers: readonly PlanBroker[], factor: number): void {
  const staying = new Set(brokers.map(({ nodeId }) => nodeId))
  const short = unplaced.find(({ from }) => from.length < factor || from.some((id) => !staying.has(id)))
  if (short === undefined) return
  const { hosts, unit } = countTargets(brokers)
  const needed = Math.max(factor, short.from.length)
  throw new CommandError(
    hosts < needed
      ? `topic ${short.topic} needs ${count(needed, 'replica')} of each partition, but only ` +
          `${count(hosts, unit)} can hold them: start more ${unit}s first. Nothing was moved`
      : `too few ${unit}s have free disk space for ${partitionName(short)}: enlarge their disks, or move fewer topics ` +
          'with --topic. Nothing was moved',
  )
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
