/**
 * Plans a rebalance. Pure. In order of priority, it spreads the replicas of each partition over racks, the replicas of
 * each topic over brokers, and all replicas over brokers; then it does the same for the preferred leaders, which
 * copies nothing. A replica moves only if that improves one of these.
 */
import type { PlacedPartition, PlannedMove } from '../../../client/admin/decommission-plan.ts'
import type { BrokerMetadata } from '../../../client/connection/metadata.ts'
import { groupBy } from '../../base/group-by.ts'
import { CommandError } from '../errors.ts'
import { count } from '../format.ts'
import { evenOut } from './even-out.ts'

export interface RebalanceGoal {
  /** The brokers that hold replicas afterwards. Replicas on any other broker move to these. */
  readonly brokers: readonly Pick<BrokerMetadata, 'nodeId' | 'rack'>[]
  /** Partitions with fewer replicas get this many. */
  readonly replicationFactor?: number | undefined
  /** Only these topics move. The others still count for the load of each broker. */
  readonly topics?: ReadonlySet<string> | undefined
}

interface Draft extends PlannedMove {
  to: readonly number[]
  readonly isMovable: boolean
}

/** Returns the partitions that change. @throws CommandError when a partition needs more brokers than there are */
export function planRebalance(partitions: readonly PlacedPartition[], goal: RebalanceGoal): PlannedMove[] {
  const racks = new Racks(goal.brokers)
  const drafts = partitions.map(
    ({ topic, partition, replicas }): Draft => ({
      topic,
      partition,
      from: replicas,
      to: replicas,
      isMovable: goal.topics?.has(topic) ?? true,
    }),
  )
  placeMissing(drafts, racks, goal.replicationFactor ?? 1)
  evenOut(drafts, racks.brokers, {
    holders: ({ to }) => to,
    canMove: (draft, from, to) =>
      draft.isMovable && !draft.to.includes(to) && racks.allow(draft.to, from, to),
    move: replace,
    isPlanned: (draft, broker) => !draft.from.includes(broker),
  })
  for (const draft of drafts) keepOrder(draft)
  evenOut(drafts, racks.brokers, {
    holders: ({ to }) => to.slice(0, 1),
    canMove: (draft, from, to) => draft.isMovable && to !== from && draft.to.includes(to),
    move: (draft, _from, to) => {
      draft.to = [to, ...draft.to.filter((id) => id !== to)]
    },
    isPlanned: (draft) => !isSameOrder(draft.from, draft.to),
  })
  return drafts
    .filter(({ from, to }) => !isSameOrder(from, to))
    .map(({ topic, partition, from, to }) => ({ topic, partition, from, to }))
}

export function isSameOrder(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((id, at) => id === b[at])
}

/** The brokers to which a move copies the partition. */
export function addedBy({ from, to }: PlannedMove): number[] {
  return to.filter((id) => !from.includes(id))
}

/** Racks count only when every broker has one, as for new topics. */
class Racks {
  readonly brokers: readonly number[]
  readonly #rackOf: ReadonlyMap<number, string | null>

  constructor(brokers: RebalanceGoal['brokers']) {
    const isRacked = brokers.every(({ rack }) => rack !== null)
    this.brokers = brokers.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
    this.#rackOf = new Map(brokers.map(({ nodeId, rack }) => [nodeId, isRacked ? rack : null]))
  }

  /** How many of `replicas` are in the rack of `broker`. */
  sharing(replicas: readonly number[], broker: number): number {
    const rack = this.#rackOf.get(broker)
    return replicas.reduce((sum, id) => sum + Number(this.#rackOf.get(id) === rack), 0)
  }

  /** Whether the replicas are spread over racks at least as well after this move. */
  allow(replicas: readonly number[], from: number, to: number): boolean {
    const isSameRack = this.#rackOf.get(from) === this.#rackOf.get(to)
    return isSameRack || this.sharing(replicas, to) < this.sharing(replicas, from)
  }
}

/** Replaces replicas on brokers that are to be emptied or in crowded racks, and adds those of a higher factor. */
function placeMissing(drafts: readonly Draft[], racks: Racks, factor: number): void {
  const overall = new Tally(drafts)
  for (const ofTopic of groupBy(drafts, ({ topic }) => topic).values()) {
    const inTopic = new Tally(ofTopic)
    for (const draft of ofTopic.filter(({ isMovable }) => isMovable)) {
      const wanted = Math.max(factor, draft.from.length)
      if (wanted > racks.brokers.length) throw tooFewBrokers(draft.topic, wanted, racks.brokers.length)
      for (const tally of [overall, inTopic]) tally.add(draft.to, -1)
      const chosen: number[] = []
      const isNew = (id: number): number => Number(!draft.from.includes(id))
      const compare = (a: number, b: number): number =>
        racks.sharing(chosen, a) - racks.sharing(chosen, b) ||
        isNew(a) - isNew(b) ||
        inTopic.of(a) - inTopic.of(b) ||
        overall.of(a) - overall.of(b)
      while (chosen.length < wanted) {
        const free = racks.brokers.filter((id) => !chosen.includes(id))
        chosen.push(free.reduce((best, id) => (compare(id, best) < 0 ? id : best)))
      }
      draft.to = chosen
      for (const tally of [overall, inTopic]) tally.add(draft.to, 1)
    }
  }
}

class Tally {
  readonly #counts = new Map<number, number>()

  constructor(drafts: readonly Draft[]) {
    for (const { to } of drafts) this.add(to, 1)
  }

  of(broker: number): number {
    return this.#counts.get(broker) ?? 0
  }

  add(brokers: readonly number[], amount: number): void {
    for (const broker of brokers) this.#counts.set(broker, this.of(broker) + amount)
  }
}

function replace(draft: Draft, from: number, to: number): void {
  draft.to = draft.to.map((id) => (id === from ? to : id))
}

/** Replicas that stay keep their positions, and new ones take the positions of those that leave. */
function keepOrder(draft: Draft): void {
  const added = addedBy(draft)
  const inPlace = draft.from.flatMap((id) => (draft.to.includes(id) ? [id] : added.splice(0, 1)))
  draft.to = [...inPlace, ...added]
}

function tooFewBrokers(topic: string, replicas: number, brokers: number): CommandError {
  return new CommandError(
    `topic ${topic} needs ${count(replicas, 'replica')} of each partition, but only ${count(brokers, 'broker')} ` +
      'can hold them: start more brokers first. Nothing was moved',
  )
}
