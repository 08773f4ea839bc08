/** Fetched records as the messages and batches of kafkajs. */

import * as header from '../../src/records/batch.ts'
import type { RecordHeader, RecordView } from '../../src/records/record.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { TakenBatch } from '../consumer/partition-reader.ts'
import type * as api from './types.ts'

/** The records of one record batch, and its header. */
export interface RecordGroup {
  readonly records: readonly RecordView[]
  readonly context: object
  readonly isLast: boolean
}

/**
 * What one fetch has returned for a partition, or the rest of it. It decodes one record batch at a time: the records
 * of a whole response would outlive several garbage collections, which copy them.
 */
export class Fetched {
  readonly start: number
  /** The offset after the records, and after the markers and aborted records that follow them. */
  readonly end: number
  readonly #batches: TakenBatch[]
  /** The records of the first batch from `start` on. */
  readonly #head: readonly RecordView[] = []
  /** The number of batches whose records were passed on. Their keys and values are slices of these batches. */
  #exposed = 0

  /** @throws KafkaError CORRUPT_MESSAGE */
  constructor(batches: readonly TakenBatch[], start: number, end: number) {
    this.start = start
    this.end = end
    let passed = 0
    for (const batch of batches) {
      if (header.nextOffset(batch.bytes, batch.at) > start)
        this.#head = batch.decode().filter(({ offset }) => offset >= start)
      if (this.#head.length > 0) break
      passed++
    }
    this.#batches = batches.slice(passed)
  }

  get firstOffset(): number {
    return this.#head[0]?.offset ?? this.start
  }

  get recordCount(): number {
    return this.#batches.reduce(
      (sum, { bytes, at }, i) => sum + (i === 0 ? this.#head.length : header.recordCount(bytes, at)),
      0,
    )
  }

  from(start: number): Fetched {
    return new Fetched(this.#batches, start, this.end)
  }

  /**
   * Replaces the batches that a handler has seen by copies, which it cannot change later. Returns false
   * if it has changed one already.
   */
  protect(): boolean {
    for (const [i, batch] of this.#batches.slice(0, this.#exposed).entries()) {
      const copy = batch.copy()
      if (copy === null) return false
      this.#batches[i] = copy
    }
    return true
  }

  /** @throws KafkaError CORRUPT_MESSAGE */
  *groups(): Generator<RecordGroup> {
    for (const [i, batch] of this.#batches.entries()) {
      this.#exposed = i + 1
      yield {
        records: i === 0 ? this.#head : batch.decode(),
        context: contextOf(batch),
        isLast: i === this.#batches.length - 1,
      }
    }
  }
}

function contextOf({ bytes, at }: TakenBatch): object {
  return {
    firstOffset: String(header.baseOffset(bytes, at)),
    firstTimestamp: String(header.baseTimestamp(bytes, at)),
    partitionLeaderEpoch: header.leaderEpoch(bytes, at),
    inTransaction: header.isTransactional(bytes, at),
    isControlBatch: false,
    lastOffsetDelta: header.lastOffsetDelta(bytes, at),
    producerId: String(header.producerId(bytes, at)),
    producerEpoch: header.producerEpoch(bytes, at),
    firstSequence: header.baseSequence(bytes, at),
    maxTimestamp: String(header.maxTimestamp(bytes, at)),
    timestampType: header.timestampType(bytes, at) === 'LogAppendTime' ? 1 : 0,
    magicByte: header.currentMagic,
  }
}

/**
 * Caches the last formatted timestamp. Most records have that of their predecessor, and formatting a large number is
 * slow.
 */
const lastTimestamp = { number: 0, text: '0' }

/** Each delivery gets a new object, because handlers often change it. */
export function toMessage(record: RecordView, batchContext: object): api.KafkaMessage {
  if (record.timestamp !== lastTimestamp.number) {
    lastTimestamp.number = record.timestamp
    lastTimestamp.text = String(record.timestamp)
  }
  return {
    magicByte: header.currentMagic,
    attributes: 0,
    timestamp: lastTimestamp.text,
    offset: String(record.offset),
    key: record.key,
    value: record.value,
    headers: toHeaders(record.headers),
    isControlRecord: false,
    batchContext,
  } as api.KafkaMessage
}

/** A name that repeats has a list of values. */
function toHeaders(list: readonly RecordHeader[]): api.IHeaders {
  const headers: { [name: string]: unknown } = {}
  for (const { key, value } of list) {
    if (Object.hasOwn(headers, key)) headers[key] = [headers[key], value].flat()
    else if (key !== '__proto__') headers[key] = value
    else Object.defineProperty(headers, key, { value, enumerable: true, writable: true, configurable: true })
  }
  return headers as api.IHeaders
}

/** These symbols replace private fields, which throw when a batch is accessed through a Proxy. */
const first = Symbol('first')
const last = Symbol('last')

export class Batch implements api.Batch {
  readonly topic: string
  readonly partition: number
  readonly highWatermark: string
  readonly fetchedOffset: string
  /** Filled only for `eachBatch`. */
  messages: api.KafkaMessage[] = []
  readonly [first]: number
  readonly [last]: number

  constructor(
    { topic, partition, highWatermark }: TopicPartition & { highWatermark: number },
    fetched: Fetched,
  ) {
    this.topic = topic
    this.partition = partition
    this.highWatermark = String(highWatermark)
    this.fetchedOffset = String(fetched.start)
    this[first] = fetched.firstOffset
    this[last] = fetched.end - 1
  }

  isEmpty(): boolean {
    return this.messages.length === 0
  }

  firstOffset(): string {
    return String(this[first])
  }

  lastOffset(): string {
    return String(this[last])
  }

  offsetLag(): string {
    return String(Number(this.highWatermark) - 1 - this[last])
  }

  offsetLagLow(): string {
    return String(Number(this.highWatermark) - 1 - this[first])
  }
}
