/** Starts planned moves a few at a time and watches the cluster, for `decommission` and `lograft cluster rebalance`. */
import { addedBy, isSameOrder, type Move } from '../../src/planner/plan.ts'
import { KafkaError, PartialFailure } from '../base/errors.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { alterPartitionReassignments } from './admin-reassignments.ts'
import { type ClusterLayout, type LaidOutPartition, readLayout, replicasAfter } from './cluster-layout.ts'

/** The limit on moves that only change the preferred leader. They complete at once, so it only bounds a request. */
const reordersMax = 200
/** The longest time by which a broker's metadata is taken to lag behind the controller. */
const lagMaxMs = 20_000

export class MoveExecutor {
  readonly cluster: Cluster
  readonly concurrentMoves: number
  layout: ClusterLayout
  #previous: ClusterLayout | null = null
  /** Each partition's last move, and when it was requested or last seen in progress. */
  readonly #started = new Map<string, { readonly move: Move; activeAtMs: number }>()

  constructor(
    cluster: Cluster,
    concurrentMoves: number,
    layout: ClusterLayout = { brokers: new Map(), recentBrokers: new Map(), partitions: new Map() },
  ) {
    this.cluster = cluster
    this.concurrentMoves = concurrentMoves
    this.layout = layout
  }

  async refresh(): Promise<ClusterLayout> {
    this.#previous = this.layout
    this.layout = await readLayout(this.cluster)
    for (const [name, started] of this.#started)
      if (this.layout.partitions.get(name)?.reassignment) started.activeAtMs = this.cluster.clock.monotonic()
    return this.layout
  }

  /**
   * The metadata may show a move that the controller does not list, because it has just begun or ended. A plan from
   * those replicas would raise the replication factor, so they must be the same in two polls.
   * @param lagMs how long to distrust the metadata after a move, if it has the expected number of replicas
   */
  mayBeStale(partition: LaidOutPartition, lagMs: number): boolean {
    if (partition.reassignment !== undefined) return false
    const name = partitionName(partition)
    const [before, started] = [this.#previous?.partitions.get(name), this.#started.get(name)]
    if (before === undefined || !isSameOrder(replicasAfter(before), partition.replicas)) return true
    const elapsedMs = this.cluster.clock.monotonic() - (started?.activeAtMs ?? -Infinity)
    return elapsedMs < (partition.replicas.length === started?.move.to.length ? lagMs : lagMaxMs)
  }

  /** Without a leader, a move could be neither completed nor cancelled, and would block `log repair`. */
  hasLeader(partition: TopicPartition): boolean {
    return this.layout.brokers.has(this.layout.partitions.get(partitionName(partition))?.leader ?? -1)
  }

  /** Returns the waiting moves that may start next to the running ones. */
  choose<M extends Move>(waiting: readonly M[], running: readonly Move[]): M[] {
    const free = { copies: this.concurrentMoves, reorders: reordersMax }
    const takeSlot = (move: Move): boolean => free[addedBy(move).length > 0 ? 'copies' : 'reorders']-- > 0
    for (const move of running) takeSlot(move)
    return waiting.filter((move) => this.hasLeader(move) && takeSlot(move))
  }

  async start(moves: readonly Move[]): Promise<void> {
    const requests = moves.map(({ topic, partition, to }) => ({ topic, partition, replicas: to }))
    const keepsFactor = moves.every(({ from, to }) => from.length === to.length)
    try {
      if (moves.length > 0) await alterPartitionReassignments(this.cluster, requests, { keepsFactor })
    } finally {
      // A request that has failed may have started some of its moves.
      const activeAtMs = this.cluster.clock.monotonic()
      for (const move of moves) this.#started.set(partitionName(move), { move, activeAtMs })
    }
  }
}

/** Returns the errors of a call's items. @throws `error` unless it is a KafkaError */
export function failuresOf(error: unknown): readonly KafkaError[] {
  if (!(error instanceof KafkaError)) throw error
  return error instanceof PartialFailure ? error.errors : [error]
}
