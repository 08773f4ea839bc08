/** Decommissions a broker: moves its replicas to other brokers, a few at a time, and then unregisters it. */
import { KafkaError, PartialFailure } from '../base/errors.ts'
import { partitionName } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { partitionsOf } from '../connection/metadata.ts'
import { unregisterBroker } from './admin-quorum.ts'
import {
  alterPartitionReassignments,
  listPartitionReassignments,
  type Reassignment,
} from './admin-reassignments.ts'
import { type PlacedPartition, planDecommission } from './decommission-plan.ts'
import { partitionNames, pollUntilNone, type WaitOptions } from './polling.ts'

export interface DecommissionOptions extends WaitOptions {
  /**
   * The number of partitions that move at the same time. Moves compete with clients for bandwidth. Defaults
   * to 20.
   */
  readonly concurrentMoves?: number
  /** @deprecated Use `concurrentMoves`. */
  readonly waveSize?: number
}

/**
 * Resolves when the broker has no replicas and is unregistered. A call after an interruption continues the
 * work.
 * @throws KafkaError BROKER_ID_NOT_REGISTERED; INVALID_REPLICATION_FACTOR before anything has moved, when too
 * few other brokers are left; LEADER_NOT_AVAILABLE when partitions without a leader are left;
 * REQUEST_TIMED_OUT when the moves make no progress
 */
export async function decommission(
  cluster: Cluster,
  nodeId: number,
  options: DecommissionOptions,
): Promise<void> {
  const concurrentMoves = options.concurrentMoves ?? options.waveSize ?? 20
  const what = `decommission of broker ${nodeId}`
  let isUnregistered = false
  while (!isUnregistered) {
    const started = new StartedMoves()
    const leaderless = new LeaderlessCheck(cluster, what)
    await pollUntilNone(cluster, what, options, async () => {
      const held = await moveReplicas(cluster, nodeId, concurrentMoves, started)
      leaderless.check(held)
      return held
    })
    isUnregistered = await tryUnregister(cluster, nodeId)
  }
}

interface HeldPartition extends PlacedPartition {
  /** -1 when the partition has no leader. */
  readonly leader: number
}

/**
 * Starts as many moves as `concurrentMoves` permits. Returns the partitions of which the broker still has a
 * replica.
 */
async function moveReplicas(
  cluster: Cluster,
  nodeId: number,
  concurrentMoves: number,
  started: StartedMoves,
): Promise<HeldPartition[]> {
  const ongoing = new Map(
    (await listPartitionReassignments(cluster, null)).map((move) => [partitionName(move), move]),
  )
  const brokers = await cluster.liveBrokers()
  const { topics } = await cluster.retry('topics', () => cluster.metadata.fetch(null, false))
  const partitions = partitionsOf(topics.values())
  const held = partitions.filter(({ replicas }) => replicas.includes(nodeId))
  // Without the replicas that are being removed already. A move to the broker is reversed by the plan.
  const placed = partitions.map((partition) => {
    const removing = ongoing.get(partitionName(partition))?.removing ?? []
    return { ...partition, replicas: partition.replicas.filter((id) => !removing.includes(id)) }
  })
  const moves = planDecommission(
    nodeId,
    brokers,
    placed.filter((partition) => !started.mayBeStale(partitionName(partition), ongoing)),
  )
  const ongoingCount = held.length - moves.length
  const next = moves.slice(0, Math.max(0, concurrentMoves - ongoingCount))
  await startMoves(
    cluster,
    next.map(({ topic, partition, to }) => ({ topic, partition, replicas: to })),
  )
  for (const move of next) started.add(partitionName(move))
  return held
}

/** The number of polls for which a broker's metadata may lag behind the controller. */
const stalePollsMax = 20

/**
 * Remembers the moves that were started. When the controller has completed a move, other brokers may still
 * report the old replicas for a while, and the plan must not use these.
 */
class StartedMoves {
  readonly #pollsSince = new Map<string, number>()

  add(name: string): void {
    this.#pollsSince.set(name, 0)
  }

  mayBeStale(name: string, ongoing: ReadonlyMap<string, unknown>): boolean {
    const polls = this.#pollsSince.get(name)
    if (polls === undefined || ongoing.has(name)) return false
    this.#pollsSince.set(name, polls + 1)
    return polls < stalePollsMax
  }
}

/** A partition without a leader cannot move, because there is no replica to copy it from. */
class LeaderlessCheck {
  readonly #cluster: Cluster
  readonly #what: string
  #since = Infinity

  constructor(cluster: Cluster, what: string) {
    this.#cluster = cluster
    this.#what = what
  }

  /**
   * @throws KafkaError LEADER_NOT_AVAILABLE when only leaderless partitions have been left for half of
   * `callTimeoutMs`
   */
  check(held: readonly HeldPartition[]): void {
    const { clock, settings } = this.#cluster
    const now = clock.monotonic()
    if (held.length === 0 || held.some(({ leader }) => leader >= 0)) this.#since = Infinity
    else this.#since = Math.min(this.#since, now)
    if (now - this.#since < settings.callTimeoutMs / 2) return
    throw new KafkaError(
      'LEADER_NOT_AVAILABLE',
      `${this.#what}: the remaining partitions have no leader (${partitionNames(held)})`,
      {
        retriable: true,
        advice:
          'start the other brokers that have replicas of these partitions, or delete their topics. A partition ' +
          'that has permanently lost a majority of its replicas cannot be reassigned',
      },
    )
  }
}

/** Ignores topics that were deleted in the meantime. */
async function startMoves(cluster: Cluster, moves: readonly Reassignment[]): Promise<void> {
  if (moves.length === 0) return
  try {
    await alterPartitionReassignments(cluster, moves)
  } catch (cause) {
    const errors = cause instanceof PartialFailure ? cause.errors : [cause]
    const isDeleted = (error: unknown): boolean =>
      error instanceof KafkaError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
    if (!errors.every(isDeleted)) throw cause
  }
}

/** @returns false when the broker has got a replica of a new topic in the meantime */
async function tryUnregister(cluster: Cluster, nodeId: number): Promise<boolean> {
  try {
    await unregisterBroker(cluster, nodeId)
    return true
  } catch (cause) {
    const { topics } = await cluster.retry('topics', () => cluster.metadata.fetch(null, false))
    if (!partitionsOf(topics.values()).some(({ replicas }) => replicas.includes(nodeId))) throw cause
    return false
  }
}
