/**
 * Sends records as fast as the producer accepts them, or on a fixed schedule.
 *
 * On a schedule, record n is due at start + n / rate, and its latency counts from then, however late it is sent.
 * Counting from the actual send would omit the time that records wait while a broker stalls (coordinated omission).
 */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import type { Client, KafkaError, Producer, ProducerOptions } from '../../../../client/client.ts'
import { Latencies, Meter } from './meter.ts'
import { Payloads, type ValueKind } from './payloads.ts'
import { PreciseTimer } from './precise-timer.ts'

/** Times are in seconds. */
export interface LoadOptions {
  readonly topic: string
  readonly records?: number | undefined
  readonly duration?: number | undefined
  readonly warmup: number
  readonly timeout: number
  /** Records per second. */
  readonly rate?: number | undefined
  readonly recordSize: number
  readonly values: ValueKind
  readonly keys?: number | undefined
  readonly acks: '0' | '1' | 'all'
  readonly compression: NonNullable<ProducerOptions['compression']>
  readonly lingerMs?: number | undefined
  readonly batchSize?: number | undefined
}

export interface SentRecord {
  readonly number: number
  readonly dueMs: number
  readonly bytes: number
}

/** Decides when a record is done, where that is later than its acknowledgement. */
export interface Receiver {
  /** Records that were sent and have neither arrived nor failed. */
  readonly pending: number
  /** Returns the value to send in place of this one. */
  expect(record: SentRecord, value: Buffer): Buffer
  /** Returns false if the record is counted already, as arrived or as an error. */
  forget(record: SentRecord): boolean
}

/** The limit on records in flight. The producer limits only bytes, but each record also costs a callback. */
const inFlightMax = 100_000
/** The longest time to send without yielding, because responses are read only between turns of the event loop. */
const turnMsMax = 1
/** Bounds the time until an interruption is noticed. */
const sleepMsMax = 100

export class Load {
  readonly meter: Meter
  readonly acknowledgements = new Latencies()
  /** How long after its due time a record was passed to the producer. */
  readonly sendDelays = new Latencies()
  readonly #options: LoadOptions
  readonly #producer: Producer
  readonly #payloads: Payloads
  readonly #timer: PreciseTimer | null
  readonly #startMs = performance.now()
  #inFlight = 0
  #hasFailed = false

  /** The schedule starts when this resolves. */
  static async prepare(client: Client, options: LoadOptions): Promise<Load> {
    const { acks, compression, lingerMs, batchSize, recordSize } = options
    const timeoutMs = options.timeout * 1000
    const producer = client.producer({
      acks: acks === 'all' ? acks : acks === '0' ? 0 : 1,
      compression,
      createTopics: false,
      waitTimeoutMs: timeoutMs,
      deliveryTimeoutMs: timeoutMs + (lingerMs ?? 0),
      requestTimeoutMs: Math.min(timeoutMs, 30_000),
      requestBytesMax: Math.max(1024 * 1024, Math.max(recordSize, batchSize ?? 0) + 1024),
      ...(lingerMs !== undefined && { lingerMs }),
      ...(batchSize !== undefined && { batchBytesMax: batchSize }),
    })
    await producer.refreshTopic(options.topic)
    const payloads = new Payloads(options.values, recordSize)
    const timer = options.rate === undefined ? null : new PreciseTimer()
    await timer?.sleep(0)
    return new Load(options, producer, payloads, timer)
  }

  private constructor(
    options: LoadOptions,
    producer: Producer,
    payloads: Payloads,
    timer: PreciseTimer | null,
  ) {
    this.#options = options
    this.#producer = producer
    this.#payloads = payloads
    this.#timer = timer
    this.meter = new Meter(this.#startMs + options.warmup * 1000)
  }

  /** Resolves when every record that was sent is acknowledged or has failed. */
  async run(signal: AbortSignal, receiver: Receiver | null): Promise<void> {
    try {
      await this.#sendAll(signal, receiver)
      await this.#producer.close()
    } finally {
      this.#timer?.close()
    }
  }

  async #sendAll(signal: AbortSignal, receiver: Receiver | null): Promise<void> {
    const { rate, records = Infinity, duration = Infinity, warmup, timeout } = this.#options
    const endMs = this.#startMs + (warmup + duration) * 1000
    let turnMs = this.#startMs
    for (let number = 0, measured = 0; measured < records && !signal.aborted && !this.#hasFailed;) {
      const nowMs = performance.now()
      const dueMs = rate === undefined ? nowMs : this.#startMs + (number * 1000) / rate
      if (dueMs >= endMs) return
      if (nowMs - dueMs > timeout * 1000) {
        const message = `the producer fell more than ${timeout} s behind the schedule, so the run was ended: lower --rate`
        const unsent = Math.min(records - measured, ((Math.min(nowMs, endMs) - dueMs) * (rate ?? 0)) / 1000)
        return this.meter.failed({ code: 'NOT_SENT', message }, Math.ceil(unsent))
      }
      if (dueMs > nowMs) await this.#timer?.sleep(Math.min(dueMs - nowMs, sleepMsMax))
      else if (Math.max(this.#inFlight, receiver?.pending ?? 0) >= inFlightMax) await sleep(1)
      else if (nowMs - turnMs > turnMsMax) await nextTurn()
      else {
        if (this.meter.isMeasured(dueMs)) {
          measured++
          if (rate !== undefined) this.sendDelays.record(nowMs - dueMs)
        }
        const backPressure = this.#send(number++, dueMs, receiver)
        if (backPressure === undefined) continue
        await backPressure
      }
      turnMs = performance.now()
    }
  }

  #send(number: number, dueMs: number, receiver: Receiver | null): Promise<void> | undefined {
    const { topic, keys, recordSize } = this.#options
    const key = keys === undefined ? null : String(number % keys)
    const sent = { number, dueMs, bytes: recordSize + (key?.length ?? 0) }
    const payload = this.#payloads.next()
    this.#inFlight++
    return this.#producer.enqueue(
      { topic, key, value: receiver?.expect(sent, payload) ?? payload },
      (error) => {
        this.#inFlight--
        if (error !== null) this.#failed(error, sent, receiver)
        else if (receiver === null) this.meter.completed(1, sent.bytes, dueMs)
        else if (this.meter.isMeasured(dueMs)) this.acknowledgements.record(performance.now() - dueMs)
      },
    )
  }

  /** Counts a failure. An error that is not retriable ends the run, because all further records would fail too. */
  #failed(error: KafkaError, sent: SentRecord, receiver: Receiver | null): void {
    this.#hasFailed ||= !error.retriable
    if (receiver?.forget(sent) ?? true) this.meter.failed(error)
  }
}
