/**
 * Carries out a rebalance with Kafka's admin requests. It keeps no state of its own: after an interruption, a new plan
 * starts from where the replicas are (docs/internals/replicas.md#the-balancer).
 */

import { type Admin, type Client, KafkaError } from '../../../../client/client.ts'
import {
  availableLogDirs,
  failuresOf,
  MoveExecutor,
  partitionName,
  partitionNames,
  readDisks,
  readLayout,
  replicasAfter,
} from '../../../../client/internal.ts'
import { messageOf } from '../../../base/errors.ts'
import { TaskScope } from '../../../io/task-scope.ts'
import type { Clock } from '../../../io/world.ts'
import { addedBy, isSameOrder } from '../../../planner/plan.ts'
import { CommandError } from '../errors.ts'
import { duration } from '../format.ts'
import { describeAfterGrowth } from './await-growth.ts'
import { MoveQueue } from './move-queue.ts'
import { MoveThrottle } from './move-throttle.ts'
import { bytesToCopy, type Proposal, propose, type RebalanceRequest, type SizedMove } from './proposal.ts'

export interface ClusterRebalanceOptions extends RebalanceRequest {
  readonly dryRun?: boolean
  /** Bytes per second. */
  readonly throttle?: number
  readonly concurrentMoves: number
  /** Seconds. */
  readonly stallTimeout: number
}

export interface RebalanceProgress {
  readonly movesDone: number
  readonly movesRunning: number
  readonly movesTotal: number
  readonly bytesCopied: number
  /** The bytes to copy, by the sizes of the partitions when the plan was made. */
  readonly bytesTotal: number
}

export interface RebalanceObserver {
  planned(proposal: Proposal): Promise<void>
  progressed(progress: RebalanceProgress): Promise<void>
  warn(message: string): void
}

export interface RebalanceContext {
  readonly client: Client
  readonly clock: Pick<Clock, 'monotonic' | 'setTimer'>
  readonly signal: AbortSignal
  readonly observer: RebalanceObserver
}

export interface RebalanceResult {
  readonly moved: number
  readonly bytesCopied: number
  readonly removedThrottle: boolean
}

/** The bounds of the interval between polls. It is short while moves complete, as empty partitions do at once. */
const pollMs = { min: 50, max: 1000 }
const electionsPerRequest = 200
/** How long to wait for elections and cancellations, which copy nothing. */
const settleMs = 30_000

/** Resolves with null after a dry run. @throws CommandError, KafkaError */
export async function rebalance(
  context: RebalanceContext,
  options: ClusterRebalanceOptions,
): Promise<RebalanceResult | null> {
  const { client, signal, observer } = context
  const reader = client.admin({ signal })
  const balancer = await describeAfterGrowth(reader, context.clock, options, (text) => observer.warn(text))
  const layout = await reader.withCluster(readLayout)
  const brokers = [...layout.brokers.keys()]
  const proposal = propose(layout, await reader.withCluster(readDisks), options, balancer?.brokers)
  const throttle = new MoveThrottle(client.admin(), options.throttle)
  await throttle.inspect([...new Set([...layout.partitions.values()].map(({ topic }) => topic))], brokers)
  for (const warning of proposal.warnings) observer.warn(warning)
  await observer.planned(proposal)
  if (options.dryRun === true) return null
  return await client.admin().withCluster((cluster) => {
    const executor = new MoveExecutor(cluster, options.concurrentMoves, layout)
    return new Run(context, options, proposal, throttle, executor).complete()
  })
}

class Run {
  readonly #context: RebalanceContext
  readonly #options: ClusterRebalanceOptions
  readonly #proposal: Proposal
  readonly #throttle: MoveThrottle
  readonly #queue: MoveQueue
  /** An admin client that the signal does not abort, as an abandoned move could start after it has been cancelled. */
  readonly #admin: Admin
  readonly #scope: TaskScope
  readonly #executor: MoveExecutor
  /** What the new replicas of running moves hold, by partition. */
  #partial = { atMs: -Infinity, bytes: new Map<string, number>() }

  constructor(
    context: RebalanceContext,
    options: ClusterRebalanceOptions,
    proposal: Proposal,
    throttle: MoveThrottle,
    executor: MoveExecutor,
  ) {
    this.#context = context
    this.#options = options
    this.#proposal = proposal
    this.#throttle = throttle
    this.#executor = executor
    this.#queue = new MoveQueue(proposal.moves, executor)
    this.#admin = context.client.admin()
    this.#scope = new TaskScope(context.clock)
  }

  async complete(): Promise<RebalanceResult> {
    const { signal, observer } = this.#context
    const wake = (): void => this.#scope.cancel()
    signal.addEventListener('abort', wake)
    try {
      if (this.#options.throttle === undefined) await this.#throttle.remove()
      await this.#moveAll()
    } catch (error) {
      await this.#cleanUp()
      throw error
    } finally {
      signal.removeEventListener('abort', wake)
    }
    if (!(await this.#removeThrottle()))
      throw new CommandError('all replicas have moved, but the rebalance is incomplete')
    await this.#electLeaders()
    const { done, dropped } = this.#queue
    if (dropped.length > 0) observer.warn(`skipped partitions of deleted topics: ${partitionNames(dropped)}`)
    return { moved: done.length, bytesCopied: bytesToCopy(done), removedThrottle: this.#throttle.wasRemoved }
  }

  async #moveAll(): Promise<void> {
    const { clock, observer } = this.#context
    const queue = this.#queue
    let last = { atMs: clock.monotonic(), movesDone: -1, bytesCopied: 0 }
    for (let delayMs = pollMs.min; !queue.isEmpty;) {
      this.#throwIfInterrupted()
      const failure = await transientFailureOf(queue.advance((running) => this.#throttle.cover(running)))
      const progress = await this.#progress()
      await observer.progressed(progress)
      const atMs = clock.monotonic()
      const hasCompleted = progress.movesDone !== last.movesDone
      delayMs = hasCompleted ? pollMs.min : Math.min(delayMs * 1.5, pollMs.max)
      if (hasCompleted || progress.bytesCopied !== last.bytesCopied) last = { ...progress, atMs }
      if (atMs - last.atMs >= this.#options.stallTimeout * 1000) {
        throw new CommandError(
          `no progress for ${duration(atMs - last.atMs)} (${failure?.message ?? queue.describeRest(this.#executor.layout)}): ` +
            'check the brokers with lograft cluster status, and run this command again',
        )
      }
      if (!queue.isEmpty) await this.#scope.sleep(delayMs)
    }
  }

  async #progress(): Promise<RebalanceProgress> {
    const { done, dropped, running } = this.#queue
    const { moves } = this.#proposal
    if (this.#context.clock.monotonic() - this.#partial.atMs >= pollMs.max) await this.#measure(running)
    const partial = running.reduce(
      (sum, move) => sum + (this.#partial.bytes.get(partitionName(move)) ?? 0),
      0,
    )
    return {
      movesDone: done.length + dropped.length,
      movesRunning: running.length,
      movesTotal: moves.length,
      bytesCopied: bytesToCopy(done) + partial,
      bytesTotal: bytesToCopy(moves) - bytesToCopy(dropped),
    }
  }

  async #measure(moves: readonly SizedMove[]): Promise<void> {
    const { cluster, layout } = this.#executor
    const added = new Map(moves.map((move) => [partitionName(move), addedBy(move)]))
    const targets = [...added.values()].flat().filter((id) => layout.brokers.has(id))
    const bytes = new Map<string, number>()
    for (const { nodeId, partitions } of await availableLogDirs(cluster, targets)) {
      for (const replica of partitions) {
        const name = partitionName(replica)
        if (added.get(name)?.includes(nodeId)) bytes.set(name, (bytes.get(name) ?? 0) + replica.bytes)
      }
    }
    this.#partial = { atMs: this.#context.clock.monotonic(), bytes }
  }

  /** Elects the preferred leaders now. Brokers would do so only every leader.imbalance.check.interval.seconds. */
  async #electLeaders(): Promise<void> {
    const { clock, observer } = this.#context
    let best = { atMs: clock.monotonic(), left: Infinity }
    for (;;) {
      this.#throwIfInterrupted()
      const { partitions, brokers } = await this.#executor.refresh()
      const misled = [...partitions.values()].filter(
        ({ topic, leader, replicas }) => this.#proposal.topics.has(topic) && leader !== replicas[0],
      )
      const electable = misled.filter(({ replicas }) => brokers.has(replicas[0] ?? -1))
      if (electable.length === 0) {
        if (misled.length > 0) observer.warn(`the preferred leader is down for ${partitionNames(misled)}`)
        return
      }
      if (electable.length < best.left) best = { atMs: clock.monotonic(), left: electable.length }
      if (clock.monotonic() - best.atMs > settleMs) {
        throw new CommandError(
          `all replicas have moved, but the preferred leader has not taken over ${partitionNames(electable)}: ` +
            'run this command again when lograft cluster status shows it in sync',
        )
      }
      const inSync = electable.filter(({ replicas, inSync }) => inSync.includes(replicas[0] ?? -1))
      const next = inSync.slice(0, electionsPerRequest).map(({ topic, partition }) => ({ topic, partition }))
      await transientFailureOf(this.#admin.electLeaders(next))
      await this.#scope.sleep(next.length === 0 ? pollMs.max / 4 : pollMs.min)
    }
  }

  /** Cancels this run's moves and then removes the throttle, in that order, so that none continues at full speed. */
  async #cleanUp(): Promise<void> {
    try {
      const { partitions } = await this.#executor.refresh()
      const ongoing = this.#queue.running.filter((move) => {
        const now = partitions.get(partitionName(move))
        return now?.reassignment !== undefined && (move.isResumed || isSameOrder(replicasAfter(now), move.to))
      })
      const resumed = ongoing.filter(({ isResumed }) => isResumed)
      if (resumed.length > 0)
        this.#context.observer.warn(
          `moves that were in progress before this command continue: ${partitionNames(resumed)}`,
        )
      await this.#cancel(ongoing.filter(({ isResumed }) => !isResumed))
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      this.#context.observer.warn(
        `moves may continue (${error.message}): lograft cluster reassign --list shows them`,
      )
    }
    await this.#removeThrottle()
  }

  async #cancel(moves: readonly SizedMove[]): Promise<void> {
    const cancellations = moves.map(({ topic, partition }) => ({ topic, partition, replicas: null }))
    await this.#admin.alterPartitionReassignments(cancellations).catch((error: unknown) => {
      if (!failuresOf(error).every(({ code }) => code === 'NO_REASSIGNMENT_IN_PROGRESS')) throw error
    })
    await this.#admin.awaitReassignments(cancellations, { timeoutMs: settleMs })
  }

  async #removeThrottle(): Promise<boolean> {
    try {
      // Retry once after a transient failure, such as an election, because the outcome is then unknown.
      if ((await transientFailureOf(this.#throttle.remove())) !== null) await this.#throttle.remove()
      return true
    } catch (error) {
      this.#context.observer.warn(
        `the throttle may still be set (${messageOf(error)}): run this command again to remove it`,
      )
      return false
    }
  }

  #throwIfInterrupted(): void {
    if (!this.#context.signal.aborted) return
    const done = `${this.#queue.done.length} of ${this.#proposal.moves.length}`
    throw new CommandError(`interrupted after ${done} moves: run the same command to continue`)
  }
}

/** Resolves with an error that an election or a deleted topic may have caused. @throws any other */
async function transientFailureOf(call: Promise<unknown>): Promise<KafkaError | null> {
  try {
    await call
    return null
  } catch (error) {
    const failures = failuresOf(error)
    if (failures.every(({ retriable }) => retriable)) return failures[0] ?? null
    throw error
  }
}
