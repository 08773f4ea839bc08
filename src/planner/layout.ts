/** The planner's working copy of a cluster: where each replica will be, and where one may go. Pure. */

import { hostOf } from '../base/hosts.ts'
import type { Steps } from '../base/steps.ts'
import type { DiskBudget } from './disk-budget.ts'

export interface PlanBroker {
  readonly nodeId: number
  /** undefined when it is not known, as a client does not know it of a broker that is down. */
  readonly rack: string | null | undefined
  readonly hostName?: string | undefined
  /** Whether the plan moves all replicas off this broker. A broker that the layout does not list counts as leaving. */
  readonly isLeaving?: boolean
  /** When a partition has too few targets for its leaving replicas, one on such a broker goes first. */
  readonly isDown?: boolean
  /** Absent: it has space for everything. */
  readonly space?: DiskBudget
}

export interface PlanPartition {
  readonly topic: string
  readonly partition: number
  /** The preferred leader first. */
  readonly replicas: readonly number[]
  /** The size of one replica. */
  readonly bytes?: number
  /** Bytes per second that producers write. */
  readonly traffic?: number
  /** It stays as it is, and counts for the load of its brokers. */
  readonly isPinned?: boolean
  /** An evacuation chooses these brokers last. */
  readonly avoided?: readonly number[]
}

export interface PartitionDraft extends Required<Omit<PlanPartition, 'replicas'>> {
  readonly from: readonly number[]
  to: readonly number[]
}

export type Limit = 'softLimit' | 'hardLimit'

interface Site {
  readonly host: string | number
  readonly rack: string | null
  readonly space: DiskBudget | undefined
}

export class PlannedLayout {
  /** The brokers that are not leaving, by ascending id. */
  readonly brokers: readonly number[]
  readonly drafts: PartitionDraft[] = []
  readonly topics = new Map<string, PartitionDraft[]>()
  readonly #staying: ReadonlySet<number>
  readonly #down: ReadonlySet<number>
  readonly #sites = new Map<number, Site>()
  /** The bytes that the plan adds to and removes from each host, whose brokers may share a disk. */
  readonly #added = new Tally<string | number>()
  readonly #removed = new Tally<string | number>()
  readonly #overall = new Tally<number>()
  readonly #inTopic = new Map<string, Tally<number>>()

  constructor(brokers: readonly PlanBroker[]) {
    const staying = brokers.filter(({ isLeaving }) => isLeaving !== true)
    // As for new topics, racks count only when every broker has one.
    const isRacked = staying.every(({ rack }) => rack !== null)
    this.brokers = staying.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
    this.#staying = new Set(this.brokers)
    this.#down = new Set(brokers.filter(({ isDown }) => isDown === true).map(({ nodeId }) => nodeId))
    for (const { nodeId: id, rack = null, hostName, space } of brokers)
      this.#sites.set(id, { host: hostOf({ id, hostName }), rack: isRacked ? rack : null, space })
  }

  *add(partitions: readonly PlanPartition[]): Steps<void> {
    for (const one of partitions) {
      const { topic, partition, replicas, bytes = 0, traffic = 0, isPinned = false, avoided = [] } = one
      const draft = { topic, partition, from: replicas, to: replicas, bytes, traffic, isPinned, avoided }
      this.topics.getOrInsert(topic, []).push(draft)
      this.drafts.push(draft)
      this.#count(draft, 1)
      yield
    }
  }

  isStaying(broker: number): boolean {
    return this.#staying.has(broker)
  }

  /** Those of `replicas` that are on leaving brokers, with the ones that are down first. */
  leaving(replicas: readonly number[]): number[] {
    const isUp = (id: number): number => Number(!this.#down.has(id))
    return replicas.filter((id) => !this.isStaying(id)).sort((a, b) => isUp(a) - isUp(b))
  }

  /** How many of `replicas` are on the host of `broker`. */
  onHost(replicas: readonly number[], broker: number): number {
    const host = this.#hostOf(broker)
    return replicas.reduce((sum, id) => sum + Number(this.#hostOf(id) === host), 0)
  }

  /** How many of `replicas` are in the rack of `broker`; 0 without racks. */
  inRack(replicas: readonly number[], broker: number): number {
    const rack = this.#sites.get(broker)?.rack ?? null
    return rack === null
      ? 0
      : replicas.reduce((sum, id) => sum + Number(this.#sites.get(id)?.rack === rack), 0)
  }

  fits({ from, bytes }: PartitionDraft, broker: number, limit: Limit): boolean {
    const space = this.#sites.get(broker)?.space
    if (space === undefined || from.includes(broker)) return true
    return this.#added.of(this.#hostOf(broker)) + bytes <= space[limit]
  }

  /** Whether a broker takes only replicas that have to move. */
  isClosed(broker: number): boolean {
    return (this.#sites.get(broker)?.space?.softLimit ?? 0) < 0
  }

  /** The bytes that a broker has yet to give away. */
  excessOf(broker: number): number {
    return (this.#sites.get(broker)?.space?.excess ?? 0) - this.#removed.of(this.#hostOf(broker))
  }

  /** Whether a replica may move without need: the partition is then spread over hosts and racks as well as before. */
  canMove(draft: PartitionDraft, from: number, to: number): boolean {
    if (draft.isPinned || draft.to.includes(to)) return false
    const others = draft.to.filter((id) => id !== from)
    return (
      this.onHost(others, to) === 0 &&
      this.inRack(others, to) <= this.inRack(others, from) &&
      this.fits(draft, to, 'softLimit')
    )
  }

  /** Orders two brokers as holders of a replica: by disk space, then by the replicas of its topic, then of all topics. */
  compareLoad(draft: PartitionDraft, a: number, b: number): number {
    const inTopic = this.#inTopic.get(draft.topic)
    return (
      Number(this.fits(draft, b, 'softLimit')) - Number(this.fits(draft, a, 'softLimit')) ||
      (inTopic?.of(a) ?? 0) - (inTopic?.of(b) ?? 0) ||
      this.#overall.of(a) - this.#overall.of(b)
    )
  }

  move(draft: PartitionDraft, from: number, to: number): void {
    this.place(
      draft,
      draft.to.map((id) => (id === from ? to : id)),
    )
  }

  place(draft: PartitionDraft, replicas: readonly number[]): void {
    this.#count(draft, -1)
    draft.to = replicas
    this.#count(draft, 1)
  }

  #count({ topic, from, to, bytes }: PartitionDraft, sign: 1 | -1): void {
    const inTopic = this.#inTopic.get(topic) ?? new Tally()
    this.#inTopic.set(topic, inTopic)
    for (const id of to) {
      inTopic.add(id, sign)
      this.#overall.add(id, sign)
      if (!from.includes(id)) this.#added.add(this.#hostOf(id), sign * bytes)
    }
    for (const id of from) if (!to.includes(id)) this.#removed.add(this.#hostOf(id), sign * bytes)
  }

  #hostOf(broker: number): string | number {
    return this.#sites.get(broker)?.host ?? broker
  }
}

export class Tally<Key> {
  readonly #sums = new Map<Key, number>()

  of(key: Key): number {
    return this.#sums.get(key) ?? 0
  }

  add(key: Key, amount: number): void {
    this.#sums.set(key, this.of(key) + amount)
  }
}

/** The first of the brokers that `compare` orders lowest. */
export function lowest(
  brokers: readonly number[],
  compare: (a: number, b: number) => number,
): number | undefined {
  return brokers.length === 0 ? undefined : brokers.reduce((best, id) => (compare(id, best) < 0 ? id : best))
}
