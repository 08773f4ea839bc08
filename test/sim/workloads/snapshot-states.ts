/** The states that event-sourced applications have built, and the rules that hold between them. */
import type { Outcome } from '../checker/history.ts'
import type { Context } from '../context.ts'

/** All events below an offset, in order. In a topic that is created again, an event ends in '@' and its topic id. */
export interface State {
  offset: number
  events: string[]
}

const topicIdOf = (event = ''): string => event.split('@')[1] ?? ''

export class SnapshotStates {
  /** The state with the largest offset that any application has had. */
  newest: Readonly<State> = { offset: 0, events: [] }
  /** By event. */
  readonly outcomes = new Map<string, Outcome>()
  readonly #context: Context
  /** By topic id and offset: what the first application has found. It must be the same for all others. */
  readonly #states = new Map<string, string>()

  constructor(context: Context) {
    this.#context = context
  }

  check(process: string, { offset, events }: State): void {
    const { recorder } = this.#context
    const topicId = topicIdOf(events[0])
    if (events.some((event) => topicIdOf(event) !== topicId))
      recorder.violate(`${process}: the state mixes two topics: [${events.join(' ')}]`)
    const [key, found] = [`${topicId} ${offset}`, events.join(' ')]
    const before = this.#states.get(key) ?? found
    this.#states.set(key, before)
    if (before !== found)
      recorder.violate(`${process}: the state at offset ${offset} was [${before}] and is [${found}]`)
    if (offset > this.newest.offset) this.newest = { offset, events: [...events] }
  }

  /** The last state has every acknowledged event of its topic once, and no other topic's or aborted one. */
  checkFinal({ events }: State, topicId: string): void {
    const { recorder, plan } = this.#context
    const isOfTopic = (event: string): boolean => ['', topicId].includes(topicIdOf(event))
    const found = new Set(events)
    const missing = [...this.outcomes]
      .filter(([event, outcome]) => outcome === 'ok' && isOfTopic(event) && !found.has(event))
      .map(([event]) => event)
    if (missing.length > 0) recorder.violate(`the state lacks ${missing.join(' ')}`)
    if (!events.every(isOfTopic)) recorder.violate('the state mixes two topics: it is that of a deleted one')
    const aborted = events.filter((event) => this.outcomes.get(event) === 'fail')
    if (aborted.length > 0) recorder.violate(`the state contains the aborted ${aborted.join(' ')}`)
    const remembersProducers = plan.expiry.producerMs === null
    if (remembersProducers && found.size < events.length)
      recorder.violate('the state contains an event twice')
  }
}
