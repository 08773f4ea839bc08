/**
 * Plans where replicas move, for the balancer, `rebalance` and `decommission`. Pure. No move puts two replicas of a
 * partition on one host, or leaves it with fewer replicas. docs/internals/replicas.md#the-balancer has the reasons.
 */

import type { Steps } from '../base/steps.ts'
import { evenOut } from './even-out.ts'
import { lowest, type PartitionDraft, type PlanBroker, PlannedLayout, type PlanPartition } from './layout.ts'
import { evenOutTraffic, preferLeader } from './leader-traffic.ts'

/**
 * What a plan improves, in this order. A replica moves only if that serves one of its aims.
 *
 *     evacuate   replaces the replicas on leaving brokers, and no others
 *     growth     adds the replicas of a higher factor, all or none, and moves no others
 *     disks      moves the largest replicas off the brokers that have an excess
 *     replicas   evacuates too; spreads each partition over hosts and racks, each topic over brokers, and all replicas
 *     leaders    spreads the preferred leaders of each topic, and of all topics, which copies nothing
 *     successors does so only for the partitions whose preferred leader is leaving
 *     traffic    spreads the preferred leaders by what producers write
 */
export type Aim = 'evacuate' | 'growth' | 'disks' | 'replicas' | 'leaders' | 'successors' | 'traffic'

export interface Goal {
  readonly brokers: readonly PlanBroker[]
  readonly aims: readonly Aim[]
  /** With the aims 'growth' and 'replicas', partitions with fewer replicas get this many. */
  readonly replicationFactor?: number | undefined
}

export interface Move {
  readonly topic: string
  readonly partition: number
  readonly from: readonly number[]
  readonly to: readonly number[]
}

export interface Plan {
  readonly moves: readonly Move[]
  /** The partitions that lack a host with disk space for one of their replicas. */
  readonly unplaced: readonly Move[]
}

export function* planMoves(partitions: readonly PlanPartition[], goal: Goal): Steps<Plan> {
  const { aims, replicationFactor = 1 } = goal
  const layout = new PlannedLayout(goal.brokers)
  const unplaced = new Set<PartitionDraft>()
  yield* layout.add(partitions)
  if (aims.includes('evacuate')) yield* placeEach(layout, unplaced, (draft) => evacuate(layout, draft))
  if (aims.includes('growth'))
    yield* placeEach(layout, unplaced, (draft) => grow(layout, draft, replicationFactor))
  if (aims.includes('disks')) yield* relieveDisks(layout)
  if (aims.includes('replicas')) {
    yield* placeEach(layout, unplaced, (draft) => spreadOverDomains(layout, draft, replicationFactor))
    yield* evenOutReplicas(layout, unplaced)
  }
  if (aims.includes('leaders')) yield* evenOutLeaders(layout, () => true)
  if (aims.includes('successors'))
    yield* evenOutLeaders(layout, ({ from }) => !layout.isStaying(from[0] ?? -1))
  if (aims.includes('traffic')) yield* evenOutTraffic(layout)
  const plan = { moves: [] as Move[], unplaced: [] as Move[] }
  for (const draft of layout.drafts) {
    const { topic, partition, from, to } = draft
    if (!isSameOrder(from, to)) plan.moves.push({ topic, partition, from, to })
    if (unplaced.has(draft)) plan.unplaced.push({ topic, partition, from, to })
    yield
  }
  return plan
}

export function isSameOrder(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((id, at) => id === b[at])
}

/** The brokers to which a move copies the partition. */
export function addedBy({ from, to }: Pick<Move, 'from' | 'to'>): number[] {
  return to.filter((id) => !from.includes(id))
}

/** Calls `place` for each partition that is not pinned, and collects those for which it fails. */
function* placeEach(
  layout: PlannedLayout,
  unplaced: Set<PartitionDraft>,
  place: (draft: PartitionDraft) => boolean,
): Steps<void> {
  for (const ofTopic of layout.topics.values()) {
    for (const draft of ofTopic) {
      if (!draft.isPinned && !place(draft)) unplaced.add(draft)
      yield
    }
  }
}

/** Replaces as many of the replicas on leaving brokers as it can. Returns whether that was all of them. */
function evacuate(layout: PlannedLayout, draft: PartitionDraft): boolean {
  for (const leaving of layout.leaving(draft.to)) {
    const others = draft.to.filter((id) => id !== leaving)
    const isAvoided = (id: number): number => Number(draft.avoided.includes(id))
    const target = lowest(
      layout.brokers.filter((id) => layout.onHost(others, id) === 0 && layout.fits(draft, id, 'hardLimit')),
      (a, b) =>
        isAvoided(a) - isAvoided(b) ||
        layout.inRack(others, a) - layout.inRack(others, b) ||
        layout.compareLoad(draft, a, b),
    )
    if (target !== undefined) layout.move(draft, leaving, target)
  }
  return draft.to.every((id) => layout.isStaying(id))
}

/** Returns false, and changes nothing, when too few hosts have disk space. */
function grow(layout: PlannedLayout, draft: PartitionDraft, factor: number): boolean {
  const chosen = [...draft.to]
  while (chosen.length < factor) {
    const next = lowest(
      layout.brokers.filter((id) => layout.onHost(chosen, id) === 0 && layout.fits(draft, id, 'hardLimit')),
      (a, b) => layout.inRack(chosen, a) - layout.inRack(chosen, b) || layout.compareLoad(draft, a, b),
    )
    if (next === undefined) return false
    chosen.push(next)
  }
  layout.place(draft, chosen)
  return true
}

/** Moves the largest replicas first, because that takes the fewest moves. */
function* relieveDisks(layout: PlannedLayout): Steps<void> {
  for (const from of layout.brokers) {
    if (layout.excessOf(from) <= 0) continue
    const held: PartitionDraft[] = []
    for (const draft of layout.drafts) {
      if (draft.bytes > 0 && draft.to.includes(from)) held.push(draft)
      yield
    }
    for (const draft of held.sort((a, b) => b.bytes - a.bytes)) {
      if (layout.excessOf(from) <= 0) break
      const target = lowest(
        layout.brokers.filter((to) => layout.canMove(draft, from, to)),
        (a, b) => layout.compareLoad(draft, a, b),
      )
      if (target !== undefined) layout.move(draft, from, target)
      yield
    }
  }
}

/**
 * Replaces replicas that are on leaving brokers, on a shared host or in a crowded rack, and adds those of a higher
 * factor. Returns false, and changes nothing, when too few hosts have disk space.
 */
function spreadOverDomains(layout: PlannedLayout, draft: PartitionDraft, factor: number): boolean {
  const before = draft.to
  const mustMove =
    before.length < factor || before.some((id) => !layout.isStaying(id) || layout.onHost(before, id) > 1)
  if (!mustMove && before.every((id) => layout.inRack(before, id) <= 1)) return true
  const limit = mustMove ? 'hardLimit' : 'softLimit'
  const chosen: number[] = []
  const isNew = (id: number): number => Number(!before.includes(id))
  layout.place(draft, [])
  while (chosen.length < Math.max(factor, before.length)) {
    const next = lowest(
      layout.brokers.filter((id) => layout.onHost(chosen, id) === 0 && layout.fits(draft, id, limit)),
      (a, b) =>
        layout.inRack(chosen, a) - layout.inRack(chosen, b) ||
        isNew(a) - isNew(b) ||
        layout.compareLoad(draft, a, b),
    )
    if (next === undefined) {
      layout.place(draft, before)
      return false
    }
    chosen.push(next)
  }
  layout.place(draft, chosen)
  return true
}

function* evenOutReplicas(layout: PlannedLayout, unplaced: ReadonlySet<PartitionDraft>): Steps<void> {
  yield* evenOut(layout.topics, layout.brokers, {
    holders: ({ to }) => to,
    isClosed: (broker) => layout.isClosed(broker),
    canMove: (draft, from, to) => !unplaced.has(draft) && layout.canMove(draft, from, to),
    move: (draft, from, to) => layout.move(draft, from, to),
    isPlanned: (draft, broker) => !draft.from.includes(broker),
  })
  for (const draft of layout.drafts) {
    // Replicas that stay keep their positions, and new ones take the positions of those that leave.
    const added = addedBy(draft)
    const inPlace = draft.from.flatMap((id) => (draft.to.includes(id) ? [id] : added.splice(0, 1)))
    draft.to = [...inPlace, ...added]
    yield
  }
}

function evenOutLeaders(layout: PlannedLayout, mayChange: (draft: PartitionDraft) => boolean): Steps<void> {
  return evenOut(layout.topics, layout.brokers, {
    holders: ({ to }) => to.slice(0, 1),
    canMove: (draft, from, to) => !draft.isPinned && mayChange(draft) && to !== from && draft.to.includes(to),
    move: (draft, _from, to) => preferLeader(draft, to),
    isPlanned: (draft) => !isSameOrder(draft.from, draft.to),
  })
}
