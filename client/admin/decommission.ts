/** Decommissions a broker: moves its replicas to other brokers, a few at a time, and then unregisters it. */
import { addedBy, type Move } from '../../src/planner/plan.ts'
import { KafkaError } from '../base/errors.ts'
import { partitionName } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { describeBalancer, nullWithoutBalancer } from './admin-balancer.ts'
import { unregisterBroker } from './admin-quorum.ts'
import {
  type ClusterLayout,
  type LaidOutPartition,
  readLayout,
  replicasAfter,
  replicasBefore,
} from './cluster-layout.ts'
import { planDecommission } from './decommission-plan.ts'
import { failuresOf, MoveExecutor } from './move-executor.ts'
import { planBrokers, readDisks, unknownDisks } from './move-planning.ts'
import { partitionNames, pollUntilNone, type WaitOptions } from './polling.ts'

export interface DecommissionOptions extends WaitOptions {
  /**
   * The number of partitions that move at the same time. Moves compete with clients for bandwidth. Defaults
   * to 20.
   */
  readonly concurrentMoves?: number
}

/**
 * Resolves when the broker has no replicas and is unregistered. A call after an interruption continues the
 * work.
 * @throws KafkaError BROKER_ID_NOT_REGISTERED; INVALID_REPLICATION_FACTOR before anything has moved, when too
 * few other brokers are left or have disk space; LEADER_NOT_AVAILABLE when partitions without a leader are left;
 * REASSIGNMENT_IN_PROGRESS when something else keeps moving a partition back; REQUEST_TIMED_OUT when the moves make no
 * progress
 */
export async function decommission(
  cluster: Cluster,
  nodeId: number,
  options: DecommissionOptions,
): Promise<void> {
  const drain = new Drain(cluster, nodeId, options.concurrentMoves ?? 20)
  do await pollUntilNone(cluster, drain.what, options, () => drain.moveReplicas())
  while (!(await drain.tryUnregister()))
}

/** How long a broker's metadata may usually lag behind the controller. */
const lagMs = 2_000
const disksMaxAgeMs = 30_000
/** The number of requests that may be refused because another command has changed the cluster in the meantime. */
const conflictsMax = 5

/** Empties one broker. Other commands may place replicas on it meanwhile, so every poll makes a new plan. */
class Drain {
  readonly what: string
  readonly #cluster: Cluster
  readonly #nodeId: number
  readonly #executor: MoveExecutor
  /** The targets of each partition's earlier moves. If it has returned, they are probably being decommissioned too. */
  readonly #tried = new Map<string, number[]>()
  #disks = { ...unknownDisks, atMs: -Infinity }
  #leaderlessSince = Infinity
  #conflicts = 0

  constructor(cluster: Cluster, nodeId: number, concurrentMoves: number) {
    this.what = `decommission of broker ${nodeId}`
    this.#cluster = cluster
    this.#nodeId = nodeId
    this.#executor = new MoveExecutor(cluster, concurrentMoves)
  }

  /** Starts as many moves as it may. Returns the partitions of which the broker still has a replica. */
  async moveReplicas(): Promise<LaidOutPartition[]> {
    const [cluster, executor] = [this.#cluster, this.#executor]
    if (cluster.clock.monotonic() - this.#disks.atMs >= disksMaxAgeMs)
      this.#disks = { ...(await readDisks(cluster)), atMs: cluster.clock.monotonic() }
    const balancer = await nullWithoutBalancer(describeBalancer(cluster))
    const layout = await executor.refresh()
    // The plan starts from the replicas that each partition will have, and so reverses a move to the broker.
    const partitions = [...layout.partitions].map(([name, one]) => ({
      ...one,
      replicas: replicasAfter(one),
      bytes: this.#disks.sizes.get(name) ?? 0,
      isPinned: executor.mayBeStale(one, lagMs),
      avoided: this.#tried.get(name) ?? [],
    }))
    const brokers = planBrokers(layout, balancer?.brokers ?? [], this.#disks)
    const held = this.#heldIn(layout)
    const running = held
      .map((one) => ({ ...one, from: replicasBefore(one), to: replicasAfter(one) }))
      .filter((move) => executor.hasLeader(move) && !move.to.includes(this.#nodeId))
    await this.#start(executor.choose(planDecommission(this.#nodeId, brokers, partitions), running))
    this.#checkLeaders(held)
    return held
  }

  /** @returns false when the broker has received a replica in the meantime */
  async tryUnregister(): Promise<boolean> {
    try {
      await unregisterBroker(this.#cluster, this.#nodeId)
      return true
    } catch (cause) {
      if (this.#heldIn(await readLayout(this.#cluster)).length > 0) return false
      if (this.#toleratesConflict(failuresOf(cause), 'INVALID_REQUEST')) return false
      throw cause
    }
  }

  #heldIn({ partitions }: ClusterLayout): LaidOutPartition[] {
    return [...partitions.values()].filter(
      (one) => one.replicas.includes(this.#nodeId) || one.reassignment?.replicas.includes(this.#nodeId),
    )
  }

  /** Ignores topics that were deleted in the meantime. After a target was removed or a topic has grown, a later poll plans again. */
  async #start(moves: readonly Move[]): Promise<void> {
    for (const move of moves) {
      const tried = [...(this.#tried.get(partitionName(move)) ?? []), ...addedBy(move)]
      this.#tried.set(partitionName(move), tried)
      if (tried.length <= this.#executor.layout.brokers.size) continue
      throw new KafkaError(
        'REASSIGNMENT_IN_PROGRESS',
        `${this.what}: another command keeps moving ${partitionName(move)} back to it`,
        { advice: 'let that command finish; if it is a decommission too, check that enough brokers remain' },
      )
    }
    await this.#executor.start(moves).catch((cause: unknown) => {
      const errors = failuresOf(cause).filter(({ code }) => code !== 'UNKNOWN_TOPIC_OR_PARTITION')
      if (
        errors.length > 0 &&
        !this.#toleratesConflict(errors, 'INVALID_REPLICA_ASSIGNMENT', 'INVALID_REPLICATION_FACTOR')
      )
        throw cause
    })
  }

  #toleratesConflict(errors: readonly KafkaError[], ...conflictCodes: string[]): boolean {
    return errors.every(({ code }) => conflictCodes.includes(code)) && ++this.#conflicts <= conflictsMax
  }

  /** @throws KafkaError when only partitions without a leader to copy from have been left for half of `callTimeoutMs` */
  #checkLeaders(held: readonly LaidOutPartition[]): void {
    const now = this.#cluster.clock.monotonic()
    const isStuck = held.length > 0 && !held.some((one) => this.#executor.hasLeader(one))
    this.#leaderlessSince = isStuck ? Math.min(this.#leaderlessSince, now) : Infinity
    if (now - this.#leaderlessSince < this.#cluster.settings.callTimeoutMs / 2) return
    const message = `${this.what}: the remaining partitions have no leader (${partitionNames(held)})`
    throw new KafkaError('LEADER_NOT_AVAILABLE', message, {
      retriable: true,
      advice:
        'start the brokers that have replicas of these partitions, or delete their topics. If the replicas are ' +
        'lost, restore the partitions first (docs/recovery.md)',
    })
  }
}
