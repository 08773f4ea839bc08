/**
 * Spreads one role, replica or leader, evenly over brokers: first within each topic, then over all topics without
 * making a topic less even. Pure.
 *
 * Most of the work is done by direct moves from the fullest broker to the emptiest. Where hosts, racks or the replicas of
 * a partition forbid those, a chain of moves through other brokers may still help. It is an augmenting path of a flow
 * network, so no more even result exists when none is left.
 */
import type { Steps } from '../base/steps.ts'

export interface BalancedRole<Item> {
  holders(item: Item): readonly number[]
  /** Whether a broker takes nothing at all, so that no search for a way to it is needed. */
  isClosed?(broker: number): boolean
  canMove(item: Item, from: number, to: number): boolean
  move(item: Item, from: number, to: number): void
  /** Whether moving it from this broker only changes a move that is planned anyway. */
  isPlanned(item: Item, broker: number): boolean
}

interface OfTopic {
  readonly topic: string
}

export function* evenOut<Item extends OfTopic>(
  topics: ReadonlyMap<string, readonly Item[]>,
  brokers: readonly number[],
  role: BalancedRole<Item>,
): Steps<void> {
  const spread = new Spread(brokers, role)
  for (const [topic, items] of topics) yield* spread.addTopic(topic, items)
  for (const topic of spread.topics.values()) yield* spread.level(topic)
  yield* spread.level(spread.all)
}

/** What each broker holds, of one topic or of all. */
class Holdings<Item> {
  readonly #held = new Map<number, Set<Item>>()
  readonly #planned = new Map<number, Set<Item>>()

  count(broker: number): number {
    return this.#held.get(broker)?.size ?? 0
  }

  /** Yields a broker's items: first the planned ones, which are cheaper to move, then all. It sees later changes. */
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
   * Set while the chain leaves a topic less even: it took an item from a broker that holds `count` of that topic, and
   * must stay in the topic until it reaches a broker with fewer. null: all topics are as even as before.
   */
  readonly open: { readonly topic: string; readonly count: number } | null
}

/** Identifies a visit. That of a broker with no open topic is its id. */
type Key = number | string
type Cursor<Item> = Generator<Item, undefined>

class Spread<Item extends OfTopic> {
  readonly all = new Holdings<Item>()
  readonly topics = new Map<string, Holdings<Item>>()
  readonly #brokers: readonly number[]
  readonly #role: BalancedRole<Item>

  constructor(brokers: readonly number[], role: BalancedRole<Item>) {
    this.#brokers = brokers
    this.#role = role
  }

  *addTopic(topic: string, items: readonly Item[]): Steps<void> {
    this.topics.set(topic, new Holdings())
    for (const item of items) {
      for (const broker of this.#role.holders(item)) this.#add(item, broker)
      yield
    }
  }

  *level(scope: Holdings<Item>): Steps<void> {
    yield
    const counts = this.#brokers.map((broker) => scope.count(broker))
    if (Math.max(...counts) - Math.min(...counts) <= 1) return
    yield* this.#moveDirectly(scope)
    // Later searches skip what a failed one has reached: no other move can open a way out of that set.
    const exhausted = new Set<Key>()
    for (let left = this.#fullestFirst(scope); left[0] !== undefined;) {
      const chain = yield* this.#findChain(scope, left[0], exhausted)
      if (!this.#follow(chain)) exhausted.add(left[0])
      left = this.#fullestFirst(scope).filter((broker) => !exhausted.has(broker))
      yield
    }
  }

  *#moveDirectly(scope: Holdings<Item>): Steps<void> {
    // Each pair of brokers continues its scan where it stopped, which keeps the pass linear in the items.
    const cursors = new Map<string, Cursor<Item>>()
    const stuck = new Set<number>()
    for (;;) {
      const order = this.#fullestFirst(scope)
      const from = order.find((broker) => !stuck.has(broker))
      if (from === undefined) return
      stuck.add(from)
      for (const to of order.reverse().filter((to) => this.#isEmptier(scope, to, from))) {
        const cursor = cursors.get(`${from} ${to}`) ?? scope.of(from)
        cursors.set(`${from} ${to}`, cursor)
        if (!(yield* this.#moveNext(scope, cursor, from, to))) continue
        stuck.delete(from)
        break
      }
      yield
    }
  }

  /** Moves the next item of `cursor` that may move. Returns whether there was one. */
  *#moveNext(scope: Holdings<Item>, cursor: Cursor<Item>, from: number, to: number): Steps<boolean> {
    for (let item = cursor.next().value; item !== undefined; item = cursor.next().value) {
      const keepsTopicEven = scope !== this.all || this.#inTopic(item, from) > this.#inTopic(item, to)
      if (keepsTopicEven && this.#role.canMove(item, from, to)) {
        this.#move(item, from, to)
        return true
      }
      yield
    }
    return false
  }

  /** Makes the moves of a chain, and returns whether all were possible: two of them may need the same disk space. */
  #follow(chain: Step<Item> | null): boolean {
    for (let step = chain; step !== null; step = step.before) {
      if (!this.#role.canMove(step.item, step.from, step.to)) return false
      this.#move(step.item, step.from, step.to)
    }
    return chain !== null
  }

  /** Finds a chain of moves from `source` to an emptier broker. Breadth first, as a shortest chain has no conflicts. */
  *#findChain(scope: Holdings<Item>, source: number, exhausted: Set<Key>): Steps<Step<Item> | null> {
    const isEnd = (broker: number): boolean => this.#isEmptier(scope, broker, source)
    if (!this.#brokers.some(isEnd)) return null
    const queue: Visit<Item>[] = [{ broker: source, step: null, open: null }]
    const seen = new Set<Key>([source])
    const isNew = (key: Key): boolean => !seen.has(key) && !exhausted.has(key)
    for (const visit of queue) {
      const holdings = visit.open === null ? scope : this.topics.get(visit.open.topic)
      const reached = new Map<string, Set<number>>()
      for (const item of holdings?.of(visit.broker) ?? []) {
        const found = this.#neighbors(scope, visit, item, reached, isNew)
        const end = found.find(({ broker, open }) => open === null && isEnd(broker))
        if (end !== undefined) return end.step
        for (const next of found) seen.add(keyOf(next))
        queue.push(...found)
        yield
      }
    }
    for (const key of seen) {
      exhausted.add(key)
      yield
    }
    return null
  }

  /**
   * The new visits that a move of `item` leads to.
   * @param reached by topic, the brokers that an earlier item of this visit has reached
   */
  #neighbors(
    scope: Holdings<Item>,
    { broker: from, step: before, open }: Visit<Item>,
    item: Item,
    reached: Map<string, Set<number>>,
    isNew: (key: Key) => boolean,
  ): Visit<Item>[] {
    const { topic } = item
    const inTopic = this.topics.get(topic)
    const count = open?.count ?? this.#inTopic(item, from)
    const done = reached.get(topic) ?? new Set()
    reached.set(topic, done)
    const visits: Visit<Item>[] = []
    for (const to of this.#brokers) {
      if (done.has(to)) continue
      const held = scope === this.all ? (inTopic?.count(to) ?? 0) : 0
      const closes = held < count && isNew(to)
      // A chain can stay in the topic only at a broker that holds some of it.
      if ((!closes && held === 0) || !this.#role.canMove(item, from, to)) continue
      done.add(to)
      const step = { item, from, to, before }
      const opened = { broker: to, step, open: { topic, count } }
      if (closes) visits.push({ broker: to, step, open: null })
      if (held > 0 && isNew(keyOf(opened))) visits.push(opened)
    }
    return visits
  }

  /** Whether one item fewer on `than`, and one more on `broker`, would be more even. */
  #isEmptier(scope: Holdings<Item>, broker: number, than: number): boolean {
    return scope.count(broker) <= scope.count(than) - 2 && this.#role.isClosed?.(broker) !== true
  }

  /** Sorts the brokers, fullest first. Ties go by the count over all topics, which saves moves in the second phase. */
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

function keyOf({ broker, open }: Visit<unknown>): Key {
  return open === null ? broker : `${broker} ${open.count} ${open.topic}`
}
