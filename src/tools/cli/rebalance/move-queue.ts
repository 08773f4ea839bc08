/** Follows the moves of a fixed plan, and notices when another command invalidates it. */

import {
  type ClusterLayout,
  type LaidOutPartition,
  type MoveExecutor,
  partitionName,
  partitionNames,
} from '../../../../client/internal.ts'
import { addedBy, isSameOrder } from '../../../planner/plan.ts'
import { CommandError } from '../errors.ts'
import { brokerNames } from '../format.ts'
import type { SizedMove } from './proposal.ts'

/** A broker's metadata may lag behind the controller for this long. */
const laggingMs = 10_000

export class MoveQueue {
  readonly done: SizedMove[] = []
  /** The moves that were dropped because their topics were deleted. */
  readonly dropped: SizedMove[] = []
  readonly #executor: MoveExecutor
  #waiting: readonly SizedMove[]
  readonly #running = new Map<SizedMove, 'due' | 'accepted'>()
  /** The partitions that nobody should have moved so far, as they were when the plan was made. */
  readonly #untouched: Map<string, LaidOutPartition>

  constructor(moves: readonly SizedMove[], executor: MoveExecutor) {
    this.#executor = executor
    this.#waiting = moves.filter(({ isResumed }) => !isResumed)
    for (const move of moves) if (move.isResumed) this.#running.set(move, 'due')
    this.#untouched = new Map([...executor.layout.partitions].filter(([, one]) => !one.reassignment))
  }

  get running(): SizedMove[] {
    return [...this.#running.keys()]
  }

  get isEmpty(): boolean {
    return this.#waiting.length + this.#running.size === 0
  }

  /**
   * Starts the next moves after `prepare`. If that fails, the next call requests them again.
   * @throws CommandError when something else moves partitions, which invalidates the plan
   */
  async advance(prepare: (running: readonly SizedMove[]) => Promise<void>): Promise<void> {
    const layout = await this.#executor.refresh()
    for (const [name, before] of this.#untouched) {
      const now = layout.partitions.get(name)
      if (now?.topicId !== before.topicId) continue
      if (now.reassignment !== undefined || !isSameOrder(now.replicas, before.replicas))
        throw interference(now)
    }
    for (const [move, state] of this.#running) {
      const now = this.#find(move, layout)
      if (now === undefined) this.#running.delete(move)
      else if (now.reassignment !== undefined) continue
      else if (isSameOrder(now.replicas, move.to)) {
        this.#running.delete(move)
        this.done.push(move)
      } else if (state === 'accepted' && !this.#executor.mayBeStale(now, laggingMs)) throw interference(move)
    }
    // Start nothing while resumed moves run. They may belong to a decommission, whose next moves then reveal it.
    if (!this.running.some(({ isResumed }) => isResumed)) this.#startWaiting(layout)
    const due = this.running.filter((move) => this.#running.get(move) === 'due')
    if (due.length === 0) return
    await prepare(this.running)
    await this.#executor.start(due)
    for (const move of due) this.#running.set(move, 'accepted')
  }

  /** Names what is left, and what it may wait for. */
  describeRest(layout: ClusterLayout): string {
    const rest = this.#running.size > 0 ? this.running : this.#waiting
    const down = new Set(
      rest.flatMap(({ from, to }) => [...from, ...to]).filter((id) => !layout.brokers.has(id)),
    )
    const leaderless = rest.filter((move) => !this.#executor.hasLeader(move))
    return [
      `waiting for ${partitionNames(rest)}`,
      ...(down.size > 0 ? [`down: ${brokerNames([...down])}`] : []),
      ...(leaderless.length > 0 ? [`without a leader: ${partitionNames(leaderless)}`] : []),
    ].join('; ')
  }

  #startWaiting(layout: ClusterLayout): void {
    const waiting = this.#waiting.filter((move) => this.#find(move, layout) !== undefined)
    const ready = waiting.filter(
      (move) => addedBy(move).length === 0 || move.to.every((id) => layout.brokers.has(id)),
    )
    for (const move of this.#executor.choose(ready, this.running)) {
      this.#running.set(move, 'due')
      this.#untouched.delete(partitionName(move))
    }
    this.#waiting = waiting.filter((move) => !this.#running.has(move))
  }

  /** Drops the move when its topic is gone, even if another one has its name. */
  #find(move: SizedMove, layout: ClusterLayout): LaidOutPartition | undefined {
    const now = layout.partitions.get(partitionName(move))
    if (now?.topicId === move.topicId) return now
    this.dropped.push(move)
    return undefined
  }
}

function interference(partition: SizedMove | LaidOutPartition): CommandError {
  return new CommandError(
    `another command has changed the replicas of ${partitionName(partition)}, so the plan no longer holds: ` +
      'let it finish, or name a broker that is being decommissioned in --exclude, and run this command again',
  )
}
