/** Chooses the brokers that hold a partition, and checks assignments that users choose. */
import { Refused } from '../../base/errors.ts'
import type { ClusterState, RegisteredBroker } from './state.ts'

/** The replicas of each partition, the preferred leader first. */
export type ReplicaAssignment = readonly (readonly number[])[]

/**
 * Places `count` partitions, numbered from `first`, on the brokers in rotation, so that leaders and replicas
 * are spread evenly. The replicas of one partition lie in as many racks as possible. `start` shifts the
 * rotation, so that topics with few partitions do not all begin on the same broker. Brokers in `unreachable`
 * get replicas only when the others are too few.
 * @throws Refused INVALID_REPLICATION_FACTOR when there are fewer brokers than replicas
 */
export function place(
  state: Readonly<ClusterState>,
  partitions: {
    first: number
    count: number
    replicationFactor: number
    start: number
    unreachable: readonly number[]
  },
): ReplicaAssignment {
  const { first, count, replicationFactor, start, unreachable } = partitions
  const all = [...state.brokers.values()]
  const reachable = all.filter(({ id }) => !unreachable.includes(id))
  const brokers = inTurn(reachable.length < replicationFactor ? all : reachable)
  if (replicationFactor > brokers.length) {
    throw new Refused(
      'INVALID_REPLICATION_FACTOR',
      `replication factor ${replicationFactor} is more than the ${brokers.length} broker${brokers.length === 1 ? '' : 's'} of this cluster`,
    )
  }
  const placements: number[][] = []
  for (let index = first; index < first + count; index++) {
    const shift = (start + index) % brokers.length
    placements.push(spread([...brokers.slice(shift), ...brokers.slice(0, shift)], replicationFactor))
  }
  checkNotOnLostBrokers(state, placements)
  return placements
}

type Placed = Pick<RegisteredBroker, 'id' | 'rack'>

/**
 * Orders the brokers by rack: one of each rack, then the next of each. Racks count only when every
 * broker has one, as in Kafka.
 */
function inTurn(brokers: readonly RegisteredBroker[]): Placed[] {
  const sorted = [...brokers].sort((a, b) => a.id - b.id)
  if (sorted.some(({ rack }) => rack === null)) return sorted.map(({ id }) => ({ id, rack: null }))
  const racks = new Map<string | null, RegisteredBroker[]>()
  for (const broker of sorted) racks.set(broker.rack, [...(racks.get(broker.rack) ?? []), broker])
  const turns = Math.max(0, ...[...racks.values()].map((rack) => rack.length))
  return Array.from({ length: turns }, (_, turn) =>
    [...racks.values()].flatMap((rack) => rack[turn] ?? []),
  ).flat()
}

/** Chooses the first `count` of `brokers`, but no rack twice before every rack was chosen once. */
function spread(brokers: readonly Placed[], count: number): number[] {
  const chosen: Placed[] = []
  let left = brokers
  while (chosen.length < count) {
    const used = new Set(
      chosen.slice(chosen.length - (chosen.length % racksOf(brokers))).map(({ rack }) => rack),
    )
    const next = left.find(({ rack }) => rack === null || !used.has(rack)) ?? left[0]
    if (next === undefined) break
    chosen.push(next)
    left = left.filter((broker) => broker !== next)
  }
  return chosen.map(({ id }) => id)
}

function racksOf(brokers: readonly Placed[]): number {
  return new Set(brokers.map(({ rack }) => rack)).size
}

/** @throws Refused INVALID_REPLICA_ASSIGNMENT */
export function checkAssignment(state: Readonly<ClusterState>, assignment: ReplicaAssignment): void {
  if (assignment.length === 0) throw new Refused('INVALID_REPLICA_ASSIGNMENT', 'no partition is named')
  const width = assignment[0]?.length ?? 0
  for (const [index, replicas] of assignment.entries()) {
    checkReplicas(state, replicas, `partition ${index}: `)
    if (replicas.length === width) continue
    throw new Refused(
      'INVALID_REPLICA_ASSIGNMENT',
      `partition ${index}: all partitions must have the same number of replicas`,
    )
  }
  checkNotOnLostBrokers(state, assignment)
}

/** A recovery registers the lost brokers with this disk, until they return with an empty one. */
export const lostDiskId = 'ffffffff-ffff-ffff-ffff-ffffffffffff'

/**
 * A broker counts as lost from a cluster recovery until it registers again. Admission is not enough: if the broker does
 * not store the response, it is admitted a second time and loses the replicas that were assigned to it in between.
 */
export function isLost(broker: RegisteredBroker | undefined): boolean {
  return broker?.diskId === lostDiskId || broker?.isReturning === true
}

/**
 * A broker that returns with an empty disk has lost every replica that is placed on it, so a new partition that needs it
 * for a majority would never elect a leader.
 * @throws Refused INVALID_REPLICATION_FACTOR
 */
function checkNotOnLostBrokers({ brokers }: Readonly<ClusterState>, assignment: ReplicaAssignment): void {
  for (const replicas of assignment) {
    const lost = replicas.filter((id) => isLost(brokers.get(id)))
    if (2 * lost.length < replicas.length) continue
    throw new Refused(
      'INVALID_REPLICATION_FACTOR',
      `a partition on brokers ${replicas.join(', ')} would have no majority, because the cluster was recovered without ` +
        `${lost.join(', ')}: start the lost brokers with empty data directories first, or use fewer replicas`,
    )
  }
}

/** @throws Refused INVALID_REPLICA_ASSIGNMENT */
export function checkReplicas(state: Readonly<ClusterState>, replicas: readonly number[], where = ''): void {
  const wrong = (what: string) => new Refused('INVALID_REPLICA_ASSIGNMENT', `${where}${what}`)
  if (replicas.length === 0) throw wrong('no replica is named')
  if (new Set(replicas).size !== replicas.length) throw wrong('a broker is named twice')
  for (const id of replicas) if (!state.brokers.has(id)) throw wrong(`there is no broker ${id}`)
}
