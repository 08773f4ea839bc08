/** What clients have used of their quotas on this broker, over all connections and listeners. */
import type { BrokerEvent } from '../../base/event.ts'
import { EventLimiter } from '../../io/event-limiter.ts'
import type { Clock } from '../../io/world.ts'
import { describeEntity, entityKey } from '../../machines/security/quota-entity.ts'
import {
  type AppliedQuota,
  type ClientQuotaKey,
  clientQuotaKeys,
  connectionQuotaKey,
  type QuotaKey,
  type Quotas,
} from '../../machines/security/quotas.ts'
import { BucketTable } from './bucket-table.ts'
import type { BucketShape } from './token-bucket.ts'

/** The longest mute, equal to Kafka's idle timeout. It is bounded because a muted connection may miss a disconnect. */
const longestWaitMs = 600_000
/** The 11 windows of one second over which Kafka measures. */
const kafkaBurstMs = 11_000

/**
 * `unitsPerMs` converts a configured value to the rate of its bucket. docs/internals/architecture.md#security explains the bursts.
 */
const shapes: Record<QuotaKey, { unitsPerMs: number; burstMs: number; debtMsMax: number }> = {
  producer_byte_rate: { unitsPerMs: 1 / 1000, burstMs: 1000, debtMsMax: longestWaitMs },
  consumer_byte_rate: { unitsPerMs: 1 / 1000, burstMs: 1000, debtMsMax: longestWaitMs },
  // Keep this penalty short, because a garbage collection is charged to the request that it interrupts (KIP-124).
  request_percentage: { unitsPerMs: 1 / 100, burstMs: kafkaBurstMs, debtMsMax: 1000 },
  controller_mutation_rate: { unitsPerMs: 1 / 1000, burstMs: kafkaBurstMs, debtMsMax: longestWaitMs },
  connection_creation_rate: { unitsPerMs: 1 / 1000, burstMs: kafkaBurstMs, debtMsMax: longestWaitMs },
}

interface ThrottleMetrics {
  readonly quota: QuotaKey
  count: number
  ms: number
}

export type ClientAccounts = Partial<Record<ClientQuotaKey, Account>>

export class QuotaLedger {
  readonly quotas: Quotas
  readonly clock: Clock
  muted = 0
  readonly #books: Record<QuotaKey, Book>

  constructor(quotas: Quotas, clock: Clock, onEvent: (event: BrokerEvent) => void) {
    this.quotas = quotas
    this.clock = clock
    const book = (quota: QuotaKey): [QuotaKey, Book] => {
      const flood = new EventLimiter({ clock, onEvent, countMax: 20, intervalMs: 60_000 })
      const events = new EventLimiter({
        clock,
        onEvent: (event) => flood.reportLimited('', event),
        countMax: 1,
        intervalMs: 60_000,
      })
      return [quota, { clock, buckets: new BucketTable(), metrics: { quota, count: 0, ms: 0 }, events }]
    }
    const keys = [...clientQuotaKeys, connectionQuotaKey] as const
    this.#books = Object.fromEntries(keys.map(book)) as Record<QuotaKey, Book>
  }

  get throttles(): readonly Readonly<ThrottleMetrics>[] {
    return Object.values(this.#books).map(({ metrics }) => metrics)
  }

  /** Returns a client's accounts, which are valid until `quotas.revision` changes; null if it has no quota. */
  ofClient(user: string, clientId: string): ClientAccounts | null {
    const applied = Object.entries(this.quotas.ofClient(user, clientId)) as [ClientQuotaKey, AppliedQuota][]
    if (applied.length === 0) return null
    return Object.fromEntries(applied.map(([key, quota]) => [key, accountOf(this.#books[key], quota)]))
  }

  ofAddress(address: string): Account | undefined {
    const quota = this.quotas.ofAddress(address)
    return quota === undefined ? undefined : accountOf(this.#books[connectionQuotaKey], quota)
  }

  /** Returns the account for a setting that limits the rate of new connections. All clients share it. */
  ofRateSetting(setting: string, value: number): Account {
    const message = `new connections exceed ${setting}=${value} and are throttled`
    const describe = () => ({ entity: setting, message })
    return new Account(this.#books[connectionQuotaKey], { key: setting, value, describe })
  }
}

/** What is recorded for one kind of quota. */
interface Book {
  readonly clock: Clock
  readonly buckets: BucketTable
  readonly metrics: ThrottleMetrics
  readonly events: EventLimiter<BrokerEvent>
}

interface Limit {
  /** The key of its bucket. */
  readonly key: string
  readonly value: number
  /** Describes the exceeded limit for the log. */
  describe(): { readonly entity: string; readonly message: string }
}

function accountOf(book: Book, { sharedBy, value }: AppliedQuota): Account {
  const describe = () => {
    const entity = describeEntity(sharedBy)
    const message = `${entity} exceeds ${book.metrics.quota}=${value} and is throttled; lograft quota set raises the limit`
    return { entity, message }
  }
  return new Account(book, { key: entityKey(sharedBy), value, describe })
}

/** One quota, and its usage by all clients that share it. */
export class Account {
  readonly shape: BucketShape
  readonly #book: Book
  readonly #limit: Limit

  constructor(book: Book, limit: Limit) {
    const { unitsPerMs, burstMs, debtMsMax } = shapes[book.metrics.quota]
    this.shape = { rate: limit.value * unitsPerMs, burstMs, debtMsMax }
    this.#book = book
    this.#limit = limit
  }

  get balance(): number {
    return this.#book.buckets.bucket(this.#limit.key).balance(this.shape, this.#book.clock.monotonic())
  }

  get waitMs(): number {
    return this.#book.buckets.bucket(this.#limit.key).waitMs(this.shape, this.#book.clock.monotonic())
  }

  /** See `TokenBucket.take`. */
  take(amount: number): number {
    return this.#book.buckets.bucket(this.#limit.key).take(this.shape, amount, this.#book.clock.monotonic())
  }

  /** Counts a delay, and logs who is delayed. */
  recordThrottle(ms: number): void {
    const { metrics, events } = this.#book
    metrics.count++
    metrics.ms += ms
    const { entity, message } = this.#limit.describe()
    events.reportLimited(entity, {
      level: 'info',
      event: 'quota.throttled',
      message,
      quota: metrics.quota,
      entity,
    })
  }
}
