/** Chooses the brokers that hold a partition, and checks assignments that users choose. */
import { Refused } from '../../base/errors.ts'
import { countHosts, hostOf } from '../../base/hosts.ts'
import { type ClusterState, openBrokers, type RegisteredBroker } from './state.ts'

/** The replicas of each partition, the preferred leader first. */
export type ReplicaAssignment = readonly (readonly number[])[]

/**
 * Places `count` partitions, numbered from `first`, on the brokers in rotation, so that leaders and replicas
 * are spread evenly. The replicas of one partition lie on different hosts, and in as many racks as possible. `start`
 * shifts the rotation, so that topics with few partitions do not all begin on the same broker. Brokers in `unreachable`
 * get replicas only when the others are too few.
 * @throws Refused INVALID_REPLICATION_FACTOR when there are fewer hosts than replicas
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
  const all = openBrokers(state)
  if (replicationFactor > countHosts(all)) throw tooFewHosts(state, replicationFactor)
  const reachable = all.filter(({ id }) => !unreachable.includes(id))
  const liveHosts = new Set(reachable.map(hostOf))
  const brokers = inTurn(
    liveHosts.size < replicationFactor
      ? all.filter((broker) => reachable.includes(broker) || !liveHosts.has(hostOf(broker)))
      : reachable,
  )
  const placements: number[][] = []
  for (let index = first; index < first + count; index++) {
    const shift = (start + index) % brokers.length
    placements.push(spread([...brokers.slice(shift), ...brokers.slice(0, shift)], replicationFactor))
  }
  checkNotOnLostBrokers(state, placements)
  return placements
}

function tooFewHosts(state: Readonly<ClusterState>, factor: number): Refused {
  const brokers = openBrokers(state)
  const draining = [...state.brokers.values()].flatMap(({ id, isDraining }) =>
    isDraining === true ? id : [],
  )
  const note =
    draining.length === 0
      ? ''
      : '; draining brokers do not count, so add a broker, or cancel the drain of ' +
        `broker${draining.length === 1 ? '' : 's'} ${draining.join(', ')}`
  const hosts = countHosts(brokers)
  const plural = hosts === 1 ? '' : 's'
  const limit =
    hosts === brokers.length
      ? `broker${plural} of this cluster`
      : `host${plural} of this cluster: its ${brokers.length} brokers share hosts (lograft.host), and each replica needs a host of its own`
  return new Refused(
    'INVALID_REPLICATION_FACTOR',
    `replication factor ${factor} is more than the ${hosts} ${limit}${note}`,
  )
}

interface Placed extends Pick<RegisteredBroker, 'id' | 'rack'> {
  readonly host: string | number
  /** How many of the new partitions it follows so far. */
  followed: number
}

/**
 * Orders the brokers by rack: one of each rack, then the next of each. Within a rack the hosts take turns in the same
 * way. Racks count only when every broker has one, as in Kafka.
 */
function inTurn(brokers: readonly RegisteredBroker[]): Placed[] {
  const isRacked = brokers.every(({ rack }) => rack !== null)
  const placed = brokers
    .map((one) => ({ id: one.id, rack: isRacked ? one.rack : null, host: hostOf(one), followed: 0 }))
    .sort((a, b) => a.id - b.id)
  const racks = [...Map.groupBy(placed, ({ rack }) => rack).values()]
  return interleave(racks.map((rack) => interleave([...Map.groupBy(rack, ({ host }) => host).values()])))
}

function interleave<T>(lists: readonly (readonly T[])[]): T[] {
  const turns = Math.max(0, ...lists.map((list) => list.length))
  return Array.from({ length: turns }, (_, turn) =>
    lists.flatMap((list) => list.slice(turn, turn + 1)),
  ).flat()
}

/**
 * Chooses the first `count` of `brokers`, but no host twice, and no rack twice before every rack was chosen once. The
 * brokers of a host take turns as followers, because the rotation favours some of them when hosts differ in size.
 */
function spread(brokers: readonly Placed[], count: number): number[] {
  const chosen: Placed[] = []
  let left = brokers
  while (chosen.length < count) {
    const used = new Set(
      chosen.slice(chosen.length - (chosen.length % racksOf(brokers))).map(({ rack }) => rack),
    )
    let next = left.find(({ rack }) => rack === null || !used.has(rack)) ?? left[0]
    if (next === undefined) break
    const { host, rack } = next
    if (chosen.length > 0) {
      next = left
        .filter((broker) => broker.host === host && broker.rack === rack)
        .reduce((least, broker) => (broker.followed < least.followed ? broker : least))
      next.followed++
    }
    chosen.push(next)
    left = left.filter((broker) => broker.host !== host)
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
    checkReplicas(state, replicas, { where: `partition ${index}: ` })
    if (replicas.length === width) continue
    throw new Refused(
      'INVALID_REPLICA_ASSIGNMENT',
      `partition ${index}: all partitions must have the same number of replicas`,
    )
  }
  checkNotOnLostBrokers(state, assignment)
}

/** The placeholder disk id that a cluster recovery gives to lost brokers, until they return with an empty disk. */
export const lostDiskId = 'ffffffff-ffff-ffff-ffff-ffffffffffff'

/**
 * A broker counts as lost from a cluster recovery until it registers again. Admission is not enough: if the broker does
 * not store the response, it is admitted a second time and loses the replicas that were assigned to it in between.
 */
export function isLost(broker: RegisteredBroker | undefined): boolean {
  return broker?.diskId === lostDiskId || broker?.isReturning === true
}

/**
 * Rejects a new partition that needs a lost broker for its majority. That broker returns with an empty disk, and its
 * replicas count as lost, so the partition would never elect a leader.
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

/** @param holders the brokers that have a replica already @throws Refused INVALID_REPLICA_ASSIGNMENT */
export function checkReplicas(
  state: Readonly<ClusterState>,
  replicas: readonly number[],
  { where = '', holders = [] }: { where?: string; holders?: readonly number[] },
): void {
  const wrong = (what: string) => new Refused('INVALID_REPLICA_ASSIGNMENT', `${where}${what}`)
  if (replicas.length === 0) throw wrong('no replica is named')
  if (new Set(replicas).size !== replicas.length) throw wrong('a broker is named twice')
  for (const id of replicas) if (!state.brokers.has(id)) throw wrong(`there is no broker ${id}`)
  const draining = replicas.find((id) => state.brokers.get(id)?.isDraining === true && !holders.includes(id))
  if (draining !== undefined)
    throw wrong(
      `broker ${draining} is draining: choose another one, or run \`lograft cluster drain ${draining} --cancel\``,
    )
}
