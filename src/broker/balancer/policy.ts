/** Decides what the balancer does next, and why it does nothing. Pure. docs/internals/replicas.md#the-balancer has the reasons. */

import { countHosts, hostOf, sharingHost } from '../../base/hosts.ts'
import type { Steps } from '../../base/steps.ts'
import { fullFactor, type MoveReason } from '../../machines/cluster/state.ts'
import { type DiskBudget, type DiskUsage, diskBudget, noSpace } from '../../planner/disk-budget.ts'
import { type PlanBroker, type PlanPartition, Tally } from '../../planner/layout.ts'
import { type Aim, addedBy, type Move, planMoves } from '../../planner/plan.ts'
import { type BrokerPresence, isConnected } from './presence.ts'

export interface BrokerView {
  readonly id: number
  readonly rack: string | null
  readonly hostName: string
  readonly presence: BrokerPresence
  readonly isDraining: boolean
  readonly isOutOfSpace?: boolean
  /** null when the broker has not reported it. */
  readonly disk: DiskUsage | null
}

export interface PartitionView extends Required<Omit<PlanPartition, 'isPinned' | 'avoided'>> {
  /** The reassignment in progress. `replicas` is its target. */
  readonly reassignment: {
    readonly by: 'operator' | 'balancer' | 'repair'
    readonly from: readonly number[]
  } | null
  readonly health: 'inSync' | 'degraded' | 'leaderless'
  /** Nobody has chosen its replication factor, and the cluster has the hosts for a higher one. */
  readonly shouldGrow?: boolean
}

export interface BalancerView {
  /** When false, only drains and growth are carried out. */
  readonly isEnabled: boolean
  readonly diskPercent: number
  /** An operator has reassigned a partition recently. */
  readonly isOperatorActive: boolean
  /** The partitions' traffic was measured over a whole period in which nothing moved. */
  readonly hasTraffic: boolean
  readonly brokers: readonly BrokerView[]
  readonly partitions: readonly PartitionView[]
}

export interface ReasonedMove extends Move {
  readonly reason: MoveReason
}

export interface BalancerDecision {
  /** In the order in which they should start. */
  readonly moves: readonly ReasonedMove[]
  /** Why the balancer waits although there may be something to do; null if it does not. */
  readonly pause: string | null
  /** What it should do and cannot. */
  readonly obstacles: readonly string[]
  /** So many hosts are down that their replicas and controllers are not replaced. */
  readonly isMassOutage: boolean
  /** An outage or a lack of disk space keeps partitions from growing. */
  readonly isGrowthBlocked: boolean
}

/** Plans for the most urgent aim that has something to do. */
export function* decide(view: BalancerView): Steps<BalancerDecision> {
  const census = yield* takeCensus(view)
  const involved = view.brokers.filter(({ id, presence }) => presence !== 'absent' || census.holders.has(id))
  const missing = involved.filter(({ id, presence }) => !isConnected(presence) && census.holders.has(id))
  const [missingHosts, hosts] = [countHosts(missing), countHosts(involved)]
  const isMassOutage = missingHosts > Math.max(1, Math.floor(hosts / 4))
  const leaving = view.brokers.filter(({ presence, isDraining }) =>
    // In a mass outage, only an operator can say that a broker will not return.
    isMassOutage
      ? isDraining && !isConnected(presence)
      : isDraining || (view.isEnabled && presence === 'absent'),
  )
  const planner = new Planner(view, census, leaving)
  const { moves: urgent, obstacles } = yield* planner.evacuate()
  let isGrowthBlocked = isMassOutage
  const decided = (moves: readonly ReasonedMove[], pause: string | null = null): BalancerDecision => ({
    moves,
    pause,
    obstacles,
    isMassOutage,
    isGrowthBlocked,
  })
  if (isMassOutage) {
    const cause = `${missingHosts} of ${hosts} hosts are down at once (${brokerNames(missing)})`
    return decided(urgent, `${cause}: start their brokers, or drain those that will not return`)
  }
  if (urgent.length > 0) return decided(urgent)
  const growth = yield* planner.grow()
  obstacles.push(...growth.obstacles)
  isGrowthBlocked = growth.obstacles.length > 0
  if (growth.moves.length > 0 || !view.isEnabled) return decided(growth.moves)
  if (view.isOperatorActive || census.hasOperatorMove)
    return decided(
      [],
      'an operator is reassigning partitions, or has done so within lograft.balancer.absence.ms',
    )

  const relief = yield* planner.improve('disks', 'disk')
  if (relief.length > 0) return decided(relief)
  if (planner.overfull.length > 0) {
    const full = `the disk is more than ${view.diskPercent} % full on ${brokerNames(planner.overfull)}`
    obstacles.push(`${full}, and no replica there can move to a broker with space`)
  }

  const outOfSpace = view.brokers.filter(({ isOutOfSpace }) => isOutOfSpace === true)
  if (outOfSpace.length > 0) return decided([], `the disk is full on ${brokerNames(outOfSpace)}`)
  const unsteady = involved.find(
    (broker) => broker.presence !== 'up' && census.holders.has(broker.id) && !leaving.includes(broker),
  )
  if (unsteady !== undefined) return decided([], describeUnsteady(unsteady))
  const spread = yield* planner.improve('replicas', 'balance')
  return decided(
    spread.length > 0 || !view.hasTraffic ? spread : yield* planner.improve('traffic', 'leaders'),
  )
}

interface Census {
  /** The brokers that hold a replica. */
  readonly holders: ReadonlySet<number>
  /** The bytes that the reassignments in progress add to and remove from each host. */
  readonly incoming: Tally<string | number>
  readonly outgoing: Tally<string | number>
  readonly hasOperatorMove: boolean
}

function* takeCensus({ brokers, partitions }: BalancerView): Steps<Census> {
  const hosts = new Map(brokers.map((broker) => [broker.id, hostOf(broker)]))
  const holders = new Set<number>()
  const [incoming, outgoing] = [new Tally<string | number>(), new Tally<string | number>()]
  let hasOperatorMove = false
  for (const { replicas, bytes, reassignment } of partitions) {
    const from = reassignment?.from ?? replicas
    for (const id of [...from, ...replicas]) holders.add(id)
    for (const id of addedBy({ from, to: replicas })) incoming.add(hosts.get(id) ?? id, bytes)
    for (const id of addedBy({ from: replicas, to: from })) outgoing.add(hosts.get(id) ?? id, bytes)
    hasOperatorMove ||= reassignment?.by === 'operator'
    yield
  }
  return { holders, incoming, outgoing, hasOperatorMove }
}

/** Calls the planner with the partitions that each aim may touch. */
class Planner {
  /** The brokers whose disks stay above the threshold after the reassignments in progress. */
  readonly overfull: readonly BrokerView[]
  readonly #view: BalancerView
  readonly #leaving: ReadonlyMap<number, BrokerView>
  readonly #brokers: readonly PlanBroker[]

  constructor(view: BalancerView, census: Census, leaving: readonly BrokerView[]) {
    this.#view = view
    this.#leaving = new Map(leaving.map((broker) => [broker.id, broker]))
    this.#brokers = view.brokers.map((broker) => ({
      nodeId: broker.id,
      rack: broker.rack,
      hostName: broker.hostName,
      isLeaving: this.#leaving.has(broker.id),
      isDown: !isConnected(broker.presence),
      space: budgetOf(broker, view.diskPercent, census),
    }))
    this.overfull = view.brokers.filter(
      ({ id }, at) => census.holders.has(id) && (this.#brokers[at]?.space?.excess ?? 0) > 0,
    )
  }

  /** Replaces the replicas on leaving brokers: first on those that are down, because that restores redundancy. */
  *evacuate(): Steps<{ moves: ReasonedMove[]; obstacles: string[] }> {
    if (this.#leaving.size === 0) return { moves: [], obstacles: [] }
    const stuck = { leaderless: 0, reassigned: 0 }
    const plan = yield* this.#plan('evacuate', ({ replicas, health, reassignment }) => {
      if (!replicas.some((id) => this.#leaving.has(id))) return false
      if (health === 'leaderless') stuck.leaderless++
      else if (reassignment?.by === 'operator') stuck.reassigned++
      else return true
      return false
    })
    const [first, second]: [ReasonedMove[], ReasonedMove[]] = [[], []]
    for (const move of plan.moves) {
      const left = move.from.flatMap((id) => (move.to.includes(id) ? [] : (this.#leaving.get(id) ?? [])))
      const queue = left.every(({ presence }) => isConnected(presence)) ? second : first
      queue.push({ ...move, reason: left.every(({ isDraining }) => isDraining) ? 'drain' : 'absence' })
      yield
    }
    const cannotMove = (count: number, why: string): string[] =>
      count === 0
        ? []
        : [`${count} partition${count === 1 ? '' : 's'} cannot leave an absent or draining broker ${why}`]
    const obstacles = [
      ...cannotMove(plan.unplaced.length, 'until another host is up and has disk space'),
      ...cannotMove(stuck.leaderless, 'without a leader to copy from'),
      ...cannotMove(stuck.reassigned, "until an operator's reassignment is finished or cancelled"),
    ]
    return { moves: first.concat(second), obstacles }
  }

  /** Raises the replication factors that nobody has chosen. */
  *grow(): Steps<{ moves: ReasonedMove[]; obstacles: string[] }> {
    const { partitions, brokers } = this.#view
    if (!partitions.some(({ shouldGrow }) => shouldGrow)) return { moves: [], obstacles: [] }
    const plan = yield* this.#plan(
      'growth',
      ({ shouldGrow = false, health, reassignment }) =>
        shouldGrow && health !== 'leaderless' && reassignment === null,
    )
    const moves = plan.moves.map((move): ReasonedMove => ({ ...move, reason: 'growth' }))
    // Report no obstacle before every connected broker has reported its disk, because one of them may have space.
    const isMeasured = brokers.every(({ presence, disk }) => disk !== null || !isConnected(presence))
    const { length } = plan.unplaced
    const obstacle = `${length} partition${length === 1 ? '' : 's'} cannot grow to ${fullFactor} replicas until enough hosts have disk space`
    return { moves, obstacles: length > 0 && isMeasured ? [obstacle] : [] }
  }

  /** Plans moves that nothing forces. They touch only healthy partitions, and none that an operator has put on one host. */
  *improve(aim: Aim, reason: MoveReason): Steps<ReasonedMove[]> {
    if (aim === 'disks' && this.overfull.length === 0) return []
    const brokers = new Map(this.#view.brokers.map((broker) => [broker.id, broker]))
    const plan = yield* this.#plan(
      aim,
      ({ replicas, health, reassignment }) =>
        health === 'inSync' &&
        reassignment === null &&
        !replicas.some((id) => this.#leaving.has(id)) &&
        sharingHost(brokers, replicas).length === 0,
    )
    const moves: ReasonedMove[] = []
    for (const move of plan.moves) {
      moves.push({ ...move, reason })
      yield
    }
    return moves
  }

  *#plan(aim: Aim, mayMove: (partition: PartitionView) => boolean) {
    const partitions: PlanPartition[] = []
    for (const partition of this.#view.partitions) {
      partitions.push({ ...partition, isPinned: !mayMove(partition) })
      yield
    }
    const replicationFactor = aim === 'growth' ? fullFactor : undefined
    return yield* planMoves(partitions, { brokers: this.#brokers, aims: [aim], replicationFactor })
  }
}

function budgetOf(broker: BrokerView, percent: number, { incoming, outgoing }: Census): DiskBudget {
  const { disk, presence, isDraining } = broker
  if (disk === null || !isConnected(presence) || isDraining) return noSpace
  const budget = diskBudget(disk, percent, incoming.of(hostOf(broker)), outgoing.of(hostOf(broker)))
  if (broker.isOutOfSpace === true) return { ...noSpace, excess: budget.excess }
  // A broker that may be flapping gets only what no other can take.
  return presence === 'up' ? budget : { ...budget, softLimit: -1 }
}

function describeUnsteady({ id, presence }: BrokerView): string {
  return presence === 'returning'
    ? `broker ${id} has only just returned`
    : `broker ${id} is down; its replicas are replaced after lograft.balancer.absence.ms`
}

function brokerNames(brokers: readonly BrokerView[]): string {
  return `broker${brokers.length === 1 ? '' : 's'} ${brokers.map(({ id }) => id).join(', ')}`
}
