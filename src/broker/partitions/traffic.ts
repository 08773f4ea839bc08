/**
 * Counts what producers have written through this broker, by topic. A batch counts once, on the leader that accepted
 * it, when it is committed. So no count changes with an election, a reassignment, retention or a producer's retry.
 */
import { Deque } from '../../base/deque.ts'
import type { Clock } from '../../io/world.ts'
import type { Proposed, Replica } from '../../replica/replica.ts'

export interface Volume {
  readonly records: number
  readonly bytes: number
}

const nothing: Volume = { records: 0, bytes: 0 }
/** A rate covers the present window and the one before it. */
const windowMs = 5000

export class TrafficMeter {
  readonly #clock: Pick<Clock, 'monotonic'>
  #records = 0
  #bytes = 0
  #window = Number.NEGATIVE_INFINITY
  /** The totals when the present window and the previous one began. */
  #atWindow = nothing
  #atPreviousWindow = nothing

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  add(records: number, bytes: number): void {
    this.#advance(this.#clock.monotonic())
    this.#records += records
    this.#bytes += bytes
  }

  get total(): Volume {
    return { records: this.#records, bytes: this.#bytes }
  }

  get perSecond(): Volume {
    const nowMs = this.#clock.monotonic()
    this.#advance(nowMs)
    const seconds = (nowMs - (this.#window - 1) * windowMs) / 1000
    const { records, bytes } = this.#atPreviousWindow
    return { records: (this.#records - records) / seconds, bytes: (this.#bytes - bytes) / seconds }
  }

  #advance(nowMs: number): void {
    const window = Math.floor(nowMs / windowMs)
    if (window === this.#window) return
    this.#atPreviousWindow = window === this.#window + 1 ? this.#atWindow : this.total
    this.#atWindow = this.total
    this.#window = window
  }
}

export class Traffic {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #topics = new Map<string, TrafficMeter>()
  #ofDeleted = nothing

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  /** Returns the topic's meter, creating it if needed. It is kept until the topic is deleted, even without replicas. */
  open(topicId: string): TrafficMeter {
    const meter = this.#topics.get(topicId) ?? new TrafficMeter(this.#clock)
    this.#topics.set(topicId, meter)
    return meter
  }

  of(topicId: string): TrafficMeter | undefined {
    return this.#topics.get(topicId)
  }

  topicDeleted(topicId: string): void {
    this.#ofDeleted = sum(this.#ofDeleted, this.of(topicId)?.total ?? nothing)
    this.#topics.delete(topicId)
  }

  /** The volume of all topics since the broker started, deleted topics included. */
  get total(): Volume {
    return [...this.#topics.values()].reduce((total, meter) => sum(total, meter.total), this.#ofDeleted)
  }
}

const sum = (a: Volume, b: Volume): Volume => ({ records: a.records + b.records, bytes: a.bytes + b.bytes })

/** The batches of one partition that wait to be counted. `ReplicaSettings.uncommittedBytesMax` bounds them. */
export class UncommittedBatches {
  /** The size of the batches that were counted. */
  countedBytes = 0
  readonly #meter: TrafficMeter
  /** The batches, in the order of their offsets. */
  readonly #batches = new Deque<{ readonly proposed: Proposed; readonly bytes: number }>()

  constructor(meter: TrafficMeter) {
    this.#meter = meter
  }

  add(proposed: Proposed, bytes: number): void {
    // Drop the batches at or above this offset: they were truncated while a different broker led.
    while ((this.#batches.last?.proposed.endOffset ?? -1) > proposed.baseOffset) this.#batches.pop()
    this.#batches.push({ proposed, bytes })
  }

  countCommitted(
    replica: Pick<Replica, 'highWatermark' | 'epoch'> & { log: Pick<Replica['log'], 'epochOf'> },
  ): void {
    while (this.#batches.first !== undefined) {
      const { proposed, bytes } = this.#batches.first
      const { baseOffset, endOffset, epoch } = proposed
      if (endOffset > replica.highWatermark) break
      this.#batches.shift()
      // Count the batch only if it survived: after an election, its offsets may hold the new leader's records.
      if (epoch !== replica.epoch && replica.log.epochOf(endOffset - 1) !== epoch) continue
      this.#meter.add(endOffset - baseOffset, bytes)
      this.countedBytes += bytes
    }
  }
}
