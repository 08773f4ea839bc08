/**
 * Spreads one role, replica or leader, evenly over brokers: first within each topic, then over all topics without
 * making a topic less even. Pure.
 *
 * Most of the work is done by direct moves from the fullest broker to the emptiest. Where racks or the replicas of a
 * partition forbid those, a chain of moves through other brokers may still help. It is an augmenting path of a flow
 * network, so no more even result exists when none is left.
 */
import { groupBy } from '../../base/group-by.ts'

export interface BalancedRole<Item> {
  holders(item: Item): readonly number[]
  canMove(item: Item, from: number, to: number): boolean
  move(item: Item, from: number, to: number): void
  /** Whether moving it from this broker only changes a move that is planned anyway. */
  isPlanned(item: Item, broker: number): boolean
}

interface OfTopic {
  readonly topic: string
}

export function evenOut<Item extends OfTopic>(
  items: readonly Item[],
  brokers: readonly number[],
  role: BalancedRole<Item>,
): void {
  const spread = new Spread(items, brokers, role)
  for (const topic of spread.topics.values()) spread.level(topic)
  spread.level(spread.all)
}

/** What each broker holds, of one topic or of all. */
class Holdings<Item> {
  readonly #held = new Map<number, Set<Item>>()
  readonly #planned = new Map<number, Set<Item>>()

  count(broker: number): number {
    return this.#held.get(broker)?.size ?? 0
  }

  /** Those that are cheaper to move come first, and again later. The iterator sees later changes. */
  *of(broker: number): Generator<Item, undefined> {
    yield* this.#planned.get(broker) ?? []
    yield* this.#held.get(broker) ?? []
  }

  add(item: Item, broker: number, isPlanned: boolean): void {
    for (const sets of isPlanned ? [this.#held, this.#planned] : [this.#held])
      sets.set(broker, (sets.get(broker) ?? new Set<Item>()).add(item))
  }

  delete(item: Item, broker: number): void {
    this.#held.get(broker)?.delete(item)
    this.#planned.get(broker)?.delete(item)
  }
}

/** The last move of a chain. */
interface Step<Item> {
  readonly item: Item
  readonly from: number
  readonly to: number
  readonly before: Step<Item> | null
}

/** A broker that the search has reached. */
interface Visit<Item> {
  readonly broker: number
  readonly step: Step<Item> | null
  /**
   * The chain has taken an item of this topic from a broker that holds `count` of them, and must go on in the topic
   * until it reaches a broker with fewer. null: the topics are as even as before.
   */
  readonly open: { readonly topic: string; readonly count: number } | null
}

class Spread<Item extends OfTopic> {
  readonly all = new Holdings<Item>()
  readonly topics = new Map<string, Holdings<Item>>()
  readonly #brokers: readonly number[]
  readonly #role: BalancedRole<Item>

  constructor(items: readonly Item[], brokers: readonly number[], role: BalancedRole<Item>) {
    this.#brokers = brokers
    this.#role = role
    for (const [topic, ofTopic] of groupBy(items, (item) => item.topic)) {
      this.topics.set(topic, new Holdings())
      for (const item of ofTopic) for (const broker of role.holders(item)) this.#add(item, broker)
    }
  }

  level(scope: Holdings<Item>): void {
    const counts = this.#brokers.map((broker) => scope.count(broker))
    if (Math.max(...counts) - Math.min(...counts) <= 1) return
    this.#moveDirectly(scope)
    // Nothing that a failed search has reached can pass an item to the rest, whatever moves there.
    const exhausted = new Set<string>()
    for (let left = this.#fullestFirst(scope); left[0] !== undefined; ) {
      const chain = this.#findChain(scope, left[0], exhausted)
      for (let step = chain; step !== null; step = step.before) this.#move(step.item, step.from, step.to)
      left = this.#fullestFirst(scope).filter((broker) => !exhausted.has(keyOf({ broker, open: null })))
    }
  }

  #moveDirectly(scope: Holdings<Item>): void {
    // Each pair of brokers continues its scan where it stopped, which keeps the pass linear in the items.
    const cursors = new Map<string, Generator<Item, undefined>>()
    const moveOne = (from: number, to: number): boolean => {
      const cursor = cursors.get(`${from} ${to}`) ?? scope.of(from)
      cursors.set(`${from} ${to}`, cursor)
      for (let item = cursor.next().value; item !== undefined; item = cursor.next().value) {
        if (!this.#role.canMove(item, from, to)) continue
        if (scope === this.all && this.#inTopic(item, from) <= this.#inTopic(item, to)) continue
        this.#move(item, from, to)
        return true
      }
      return false
    }
    const stuck = new Set<number>()
    for (;;) {
      const order = this.#fullestFirst(scope)
      const from = order.find((broker) => !stuck.has(broker))
      if (from === undefined) return
      const targets = order.reverse().filter((to) => scope.count(to) <= scope.count(from) - 2)
      if (!targets.some((to) => moveOne(from, to))) stuck.add(from)
    }
  }

  /** Searches breadth first: the moves of a shortest chain cannot contradict each other. */
  #findChain(scope: Holdings<Item>, source: number, exhausted: Set<string>): Step<Item> | null {
    const queue: Visit<Item>[] = [{ broker: source, step: null, open: null }]
    const seen = new Set(queue.map(keyOf))
    const isEnd = (broker: number): boolean => scope.count(broker) <= scope.count(source) - 2
    for (const visit of this.#brokers.some(isEnd) ? queue : []) {
      for (const next of this.#neighbors(scope, visit)) {
        const key = keyOf(next)
        if (seen.has(key) || exhausted.has(key)) continue
        if (next.open === null && isEnd(next.broker)) return next.step
        seen.add(key)
        queue.push(next)
      }
    }
    for (const key of seen) exhausted.add(key)
    return null
  }

  *#neighbors(
    scope: Holdings<Item>,
    { broker: from, step: before, open }: Visit<Item>,
  ): Generator<Visit<Item>> {
    const holdings = open === null ? scope : this.topics.get(open.topic)
    /** By topic: the brokers that no item has reached yet. */
    const unreached = new Map<string, Set<number>>()
    for (const item of holdings?.of(from) ?? []) {
      const { topic } = item
      const targets = unreached.get(topic) ?? new Set(this.#brokers)
      unreached.set(topic, targets)
      const count = open?.count ?? this.#inTopic(item, from)
      for (const to of targets) {
        if (!this.#role.canMove(item, from, to)) continue
        targets.delete(to)
        const step = { item, from, to, before }
        if (scope !== this.all || this.#inTopic(item, to) < count) yield { broker: to, step, open: null }
        if (scope === this.all) yield { broker: to, step, open: { topic, count } }
      }
    }
  }

  /** Ties go by all topics, so that fewer moves are left for the second phase. */
  #fullestFirst(scope: Holdings<Item>): number[] {
    const { all } = this
    return this.#brokers.toSorted(
      (a, b) => scope.count(b) - scope.count(a) || all.count(b) - all.count(a) || b - a,
    )
  }

  #inTopic({ topic }: Item, broker: number): number {
    return this.topics.get(topic)?.count(broker) ?? 0
  }

  #move(item: Item, from: number, to: number): void {
    this.all.delete(item, from)
    this.topics.get(item.topic)?.delete(item, from)
    this.#role.move(item, from, to)
    this.#add(item, to)
  }

  #add(item: Item, broker: number): void {
    const isPlanned = this.#role.isPlanned(item, broker)
    this.all.add(item, broker, isPlanned)
    this.topics.get(item.topic)?.add(item, broker, isPlanned)
  }
}

function keyOf({ broker, open }: Pick<Visit<unknown>, 'broker' | 'open'>): string {
  return open === null ? `${broker}` : `${broker} ${open.count} ${open.topic}`
}
