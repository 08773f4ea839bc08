/** Asks the planner where the replicas of a decommissioned broker move. Pure. */
import { hostOf } from '../../src/base/hosts.ts'
import { runSteps } from '../../src/base/steps.ts'
import type { PlanBroker, PlanPartition } from '../../src/planner/layout.ts'
import { addedBy, type Move, planMoves } from '../../src/planner/plan.ts'
import { KafkaError } from '../base/errors.ts'
import { partitionName } from '../base/partition.ts'
import { countTargets } from './move-planning.ts'

/**
 * Returns one move for each replica of the broker. Only the partitions that prefer it get a different preferred leader.
 * While replicas move within the broker's host, those that do not fit yet are left for a later plan.
 * @throws KafkaError INVALID_REPLICATION_FACTOR when a replica has no target
 */
export function planDecommission(
  leavingId: number,
  all: readonly PlanBroker[],
  partitions: readonly PlanPartition[],
): readonly Move[] {
  const brokers = all.filter(({ nodeId }) => nodeId !== leavingId)
  const { moves, unplaced } = runSteps(planMoves(partitions, { brokers, aims: ['evacuate', 'successors'] }))
  if (unplaced[0] === undefined) return moves
  const [name, replicas] = [partitionName(unplaced[0]), unplaced[0].from.length]
  const { hosts, unit } = countTargets(brokers)
  // The brokers of a host share its disk, so a move between them needs space only until it is complete.
  const targets = [...moves.flatMap(addedBy), ...partitions.flatMap(({ avoided = [] }) => avoided)]
  const hostsById = new Map(all.map(({ nodeId: id, hostName }) => [id, hostOf({ id, hostName })]))
  const movesWithinHost = targets.some((id) => hostsById.get(id) === hostsById.get(leavingId))
  if (movesWithinHost && hosts >= replicas) return moves
  const has = `${replicas} ${replicas === 1 ? 'replica' : 'replicas'}`
  const left = `${hosts} ${hosts === 1 ? `${unit} is` : `${unit}s are`}`
  const [why, remedy] =
    hosts < replicas
      ? [`${name} has ${has}, but only ${left} left`, 'reassign the topic to fewer replicas']
      : [`no other ${unit} has disk space for ${name}`, 'free disk space']
  throw new KafkaError('INVALID_REPLICATION_FACTOR', `broker ${leavingId} cannot be decommissioned: ${why}`, {
    advice: `start another ${unit} first, or ${remedy}`,
  })
}
