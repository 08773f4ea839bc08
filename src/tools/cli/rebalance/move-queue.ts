/** Decides which moves of a plan start next, from the layout of the cluster. Pure. */
import { partitionNames } from '../../../../client/admin/polling.ts'
import { partitionName } from '../../../../client/base/partition.ts'
import { addedBy, isSameOrder } from '../../../planner/plan.ts'
import { CommandError } from '../errors.ts'
import { brokerNames } from '../format.ts'
import type { ClusterLayout, LaidOutPartition } from './layout.ts'
import type { SizedMove } from './proposal.ts'

/** The limit on moves that only change the preferred leader. They complete at once, so it only bounds a request. */
const reordersMax = 200
/** A broker's metadata may lag behind the controller for this long. */
const laggingMs = 10_000

export class MoveQueue {
  readonly done: SizedMove[] = []
  /** The moves that were dropped because their topics were deleted. */
  readonly dropped: SizedMove[] = []
  readonly #concurrentMoves: number
  #waiting: readonly SizedMove[]
  /** The running moves, each with the deadline by which the metadata must show it; Infinity until it is accepted. */
  readonly #running = new Map<SizedMove, number>()
  /** The partitions that nobody should have moved so far, as they were when the plan was made. */
  readonly #untouched: Map<string, LaidOutPartition>

  constructor(moves: readonly SizedMove[], concurrentMoves: number, layout: ClusterLayout) {
    this.#concurrentMoves = concurrentMoves
    this.#waiting = moves.filter(({ isResumed }) => !isResumed)
    for (const move of moves) if (move.isResumed) this.#running.set(move, Infinity)
    this.#untouched = new Map([...layout.partitions].filter(([, one]) => one.reassignment === undefined))
  }

  get running(): SizedMove[] {
    return [...this.#running.keys()]
  }

  get isEmpty(): boolean {
    return this.#waiting.length + this.#running.size === 0
  }

  /**
   * Returns the moves to request now. They are returned again until `accepted` is called.
   * @throws CommandError when something else moves partitions, which invalidates the plan
   */
  advance(layout: ClusterLayout, nowMs: number): SizedMove[] {
    for (const [name, before] of this.#untouched) {
      const now = layout.partitions.get(name)
      if (now?.topicId !== before.topicId) continue
      if (now.reassignment !== undefined || !isSameOrder(now.replicas, before.replicas))
        throw interference(now)
    }
    for (const [move, dueMs] of this.#running) {
      const now = this.#find(move, layout)
      if (now === undefined) this.#running.delete(move)
      else if (now.reassignment !== undefined) this.#running.set(move, Math.max(dueMs, nowMs + laggingMs))
      else if (isSameOrder(now.replicas, move.to)) {
        this.#running.delete(move)
        this.done.push(move)
      } else if (nowMs > dueMs) throw interference(move)
    }
    // Start nothing while resumed moves run. They may belong to a decommission, whose next moves then reveal it.
    if (!this.running.some(({ isResumed }) => isResumed)) this.#startWaiting(layout)
    return this.running.filter((move) => this.#running.get(move) === Infinity)
  }

  accepted(moves: readonly SizedMove[], nowMs: number): void {
    for (const move of moves) this.#running.set(move, nowMs + laggingMs)
  }

  /** Names what is left, and what it may wait for. */
  describeRest(layout: ClusterLayout): string {
    const rest = this.#running.size > 0 ? this.running : this.#waiting
    const down = new Set(
      rest.flatMap(({ from, to }) => [...from, ...to]).filter((id) => !layout.brokers.has(id)),
    )
    const leaderless = rest.filter((move) => layout.partitions.get(partitionName(move))?.leader === -1)
    return [
      `waiting for ${partitionNames(rest)}`,
      ...(down.size > 0 ? [`down: ${brokerNames([...down])}`] : []),
      ...(leaderless.length > 0 ? [`without a leader: ${partitionNames(leaderless)}`] : []),
    ].join('; ')
  }

  #startWaiting(layout: ClusterLayout): void {
    const copying = this.running.filter((move) => addedBy(move).length > 0).length
    const free = {
      copies: this.#concurrentMoves - copying,
      reorders: reordersMax - (this.#running.size - copying),
    }
    this.#waiting = this.#waiting.filter((move) => {
      const now = this.#find(move, layout)
      if (now === undefined) return false
      const kind = addedBy(move).length > 0 ? 'copies' : 'reorders'
      const needed = kind === 'copies' ? move.to : []
      if (free[kind] <= 0 || now.leader < 0 || !needed.every((id) => layout.brokers.has(id))) return true
      free[kind]--
      this.#running.set(move, Infinity)
      this.#untouched.delete(partitionName(move))
      return false
    })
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
