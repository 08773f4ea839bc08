/** The instrumentation events of a producer, a consumer or an admin client. */
import { messageOf } from '../../src/base/errors.ts'
import { check, fieldsOf } from './error-mapping.ts'
import type {
  AdminEvents,
  CommonEvents,
  ConsumerEvents,
  InstrumentationEvent,
  Logger,
  ProducerEvents,
} from './types.ts'

function commonEvents<Role extends string>(role: Role): CommonEvents<Role> {
  return {
    CONNECT: `${role}.connect`,
    DISCONNECT: `${role}.disconnect`,
    REQUEST: `${role}.network.request`,
    REQUEST_TIMEOUT: `${role}.network.request_timeout`,
    REQUEST_QUEUE_SIZE: `${role}.network.request_queue_size`,
  }
}

export const producerEvents: ProducerEvents = commonEvents('producer')
export const adminEvents: AdminEvents = commonEvents('admin')
export const consumerEvents: ConsumerEvents = {
  HEARTBEAT: 'consumer.heartbeat',
  COMMIT_OFFSETS: 'consumer.commit_offsets',
  GROUP_JOIN: 'consumer.group_join',
  FETCH: 'consumer.fetch',
  FETCH_START: 'consumer.fetch_start',
  START_BATCH_PROCESS: 'consumer.start_batch_process',
  END_BATCH_PROCESS: 'consumer.end_batch_process',
  STOP: 'consumer.stop',
  CRASH: 'consumer.crash',
  REBALANCING: 'consumer.rebalancing',
  RECEIVED_UNSUBSCRIBED_TOPICS: 'consumer.received_unsubscribed_topics',
  ...commonEvents('consumer'),
}

type EventKey = keyof ConsumerEvents
export type EventNames = { readonly [Key in EventKey]?: string }
type Listener = (event: InstrumentationEvent<never>) => unknown

let nextId = 0

export class Events {
  readonly #names: EventNames
  readonly #logger: Logger
  readonly #now: () => number
  /** The listeners, by event name. A list is replaced instead of modified, so a listener may remove itself. */
  readonly #listeners = new Map<string | undefined, readonly { listener: Listener }[]>()

  constructor(names: EventNames, logger: Logger, now: () => number) {
    this.#names = names
    this.#logger = logger
    this.#now = now
  }

  /** Returns a function that removes the listener. */
  readonly on = (name: string, listener: Listener): (() => void) => {
    const names = Object.values(this.#names)
    check(names.includes(name), `Event name should be one of ${names.join(', ')}`)
    const entry = { listener }
    const others = () => (this.#listeners.get(name) ?? []).filter((other) => other !== entry)
    this.#listeners.set(name, [...others(), entry])
    return () => void this.#listeners.set(name, others())
  }

  has(key: EventKey): boolean {
    return (this.#listeners.get(this.#names[key])?.length ?? 0) > 0
  }

  /** Calls the event's listeners. If one throws, its error is logged and does not reach the caller. */
  emit(key: EventKey, payload?: object): void {
    if (!this.has(key)) return
    const type = this.#names[key]
    // kafkajs declares the id as a string and sends a number.
    const event = {
      id: nextId++,
      type,
      timestamp: this.#now(),
      payload,
    } as unknown as InstrumentationEvent<never>
    const report = (error: unknown): void =>
      this.#logger.error(`Failed to execute listener: ${messageOf(error)}`, {
        eventName: type,
        stack: fieldsOf(error).stack,
      })
    for (const { listener } of this.#listeners.get(type) ?? []) (async () => listener(event))().catch(report)
  }
}
