/** A log with keys, and a model of what compaction leaves of it. */
import type { CompactionOptions, CompactionResult } from '../../../src/log/compaction/options.ts'
import type { Log } from '../../../src/log/log.ts'
import * as batch from '../../../src/records/batch.ts'
import {
  buildEndTransactionMarker,
  readEndTransactionMarker,
} from '../../../src/records/end-transaction-marker.ts'
import { BatchBuilder, type BatchOptions, readRecords } from '../../../src/records/records.ts'
import { type Bench, flush, startEpoch } from '../fixture.ts'

export interface KeyedRecord {
  readonly offset: number
  readonly key: string | null
  readonly value: string | null
  readonly timestamp: number
}

interface ModelBatch {
  readonly baseOffset: number
  readonly nextOffset: number
  records: readonly KeyedRecord[]
  /** When its tombstones may go; null before the first cleaning. */
  horizonMs: number | null
  readonly transaction: Transaction | null
}

export interface Transaction {
  isAborted: boolean
}

export const compactionOptions: CompactionOptions = {
  boundOffset: Infinity,
  minLagMs: 0,
  deleteRetentionMs: 1000,
  keyMapBytesMax: 1 << 20,
  budget: { yieldIfSpent: async () => {} },
}

export type NewRecord = readonly [key: string | null, value: string | null]

export class KeyedLog {
  readonly bench: Bench
  log!: Log
  batches: ModelBatch[] = []
  /** The offset up to which the model is clean. */
  cleanOffset = 0

  constructor(bench: Bench) {
    this.bench = bench
  }

  static async open(bench: Bench): Promise<KeyedLog> {
    const keyed = new KeyedLog(bench)
    keyed.log = await bench.open()
    startEpoch(keyed.log)
    return keyed
  }

  append(
    records: readonly NewRecord[],
    options: Partial<BatchOptions> = {},
    transaction: Transaction | null = null,
  ): Buffer {
    const builder = new BatchBuilder({ codec: 'none', isTransactional: transaction !== null, ...options })
    const { end } = this.log
    const added = records.map(([key, value], index) => {
      const timestamp = 1000 + (((end + index) * 7) % 97)
      builder.append({ key: bufferOf(key), value: bufferOf(value), timestamp })
      return { offset: end + index, key, value, timestamp }
    })
    const bytes = builder.build()
    batch.stamp(bytes, 0, { baseOffset: end, leaderEpoch: this.log.lastEpoch })
    this.log.append(bytes)
    this.batches.push({
      baseOffset: end,
      nextOffset: this.log.end,
      records: added,
      horizonMs: null,
      transaction,
    })
    return bytes
  }

  /** Appends the marker that ends a transaction. */
  endTransaction(transaction: Transaction, producerId: number, producerEpoch: number): void {
    const marker = { producerId, producerEpoch, coordinatorEpoch: 1, isCommit: !transaction.isAborted }
    const bytes = buildEndTransactionMarker(marker, this.bench.clock.now())
    batch.stamp(bytes, 0, { baseOffset: this.log.end, leaderEpoch: this.log.lastEpoch })
    this.log.append(bytes)
  }

  /** Closes the active segment, so that everything may be cleaned. */
  async roll(): Promise<void> {
    await flush(this.log)
    await this.bench.clock.advance(this.bench.settings.segmentMs + 1)
    this.log.maybeRoll()
    await flush(this.log)
  }

  async compact(options: Partial<CompactionOptions> = {}): Promise<CompactionResult> {
    const boundOffset = this.log.producers.lastStableOffset(this.log.end)
    const all = { ...compactionOptions, boundOffset, ...options }
    const nowMs = this.bench.clock.now()
    const result = await this.log.compact(all)
    const isInterrupted =
      !result.isComplete && result.cleanOffset <= Math.max(this.cleanOffset, this.log.start)
    if (isInterrupted) await this.adopt()
    else if (result.bytesBefore > 0) this.clean(result.cleanOffset, nowMs, all.deleteRetentionMs)
    return result
  }

  /** What Kafka's cleaner does, with all keys in memory. */
  clean(cleanOffset: number, nowMs: number, deleteRetentionMs: number): void {
    const last = new Map<string, number>()
    const valid = this.batches.filter(({ transaction }) => transaction?.isAborted !== true)
    for (const { offset, key } of valid.flatMap(({ records }) => records)) {
      if (key !== null && offset >= this.cleanOffset && offset < cleanOffset) last.set(key, offset)
    }
    for (const one of this.batches) {
      if (one.baseOffset >= cleanOffset) break
      if (one.transaction?.isAborted === true) one.records = []
      const keepsTombstones = one.horizonMs === null || nowMs < one.horizonMs
      one.records = one.records.filter(({ offset, key, value }) => {
        if (offset >= cleanOffset || key === null) return true
        return offset >= (last.get(key) ?? 0) && (value !== null || keepsTombstones)
      })
      if (one.records.some(({ key, value }) => key !== null && value === null))
        one.horizonMs ??= nowMs + deleteRetentionMs
    }
    this.cleanOffset = cleanOffset
  }

  /**
   * A crash or a change of the log has ended a round early: some segments are clean and others are not. Whoever
   * reads the log must not notice.
   */
  async adopt(): Promise<void> {
    const found = await keyedRecordsOf(this.log)
    const expected = this.expected()
    const texts = new Set(expected.map((record) => JSON.stringify(record)))
    const strange = found.find((record) => !texts.has(JSON.stringify(record)))
    if (strange !== undefined) throw new Error(`nobody has appended ${JSON.stringify(strange)}`)
    const [table, wanted] = [tableOf(found), tableOf(expected)].map((one) => JSON.stringify(one))
    if (table !== wanted) throw new Error(`the log says\n${table}\nwhere\n${wanted}\nshould be`)
    const kept = new Set(found.map(({ offset }) => offset))
    const horizons = await deleteHorizonsOf(this.log)
    for (const one of this.batches) {
      one.records = one.records.filter(({ offset }) => kept.has(offset))
      one.horizonMs = horizons.get(one.baseOffset) ?? one.horizonMs
    }
  }

  /** The records that the log should have. */
  expected(): KeyedRecord[] {
    const { start } = this.log
    return this.batches.flatMap(({ records }) => records).filter(({ offset }) => offset >= start)
  }

  /** Those that a read_committed consumer should get from `from` on, once all transactions have ended. */
  expectedCommitted(from: number): KeyedRecord[] {
    const valid = this.batches.filter(({ transaction }) => transaction?.isAborted !== true)
    return valid.flatMap(({ records }) => records).filter(({ offset }) => offset >= from)
  }
}

/** Reads all records, and checks that no offset is missing between the batches. */
export async function keyedRecordsOf(log: Log, maxBytes = 700, end = log.end): Promise<KeyedRecord[]> {
  const records: KeyedRecord[] = []
  for await (const { bytes, at, from } of batchesOf(log, log.start, maxBytes, end)) {
    if (batch.isControl(bytes, at)) continue
    for (const { offset, key, value, timestamp } of readRecords(bytes, at, { maxExpandedBytes: 1 << 20 })) {
      if (offset >= from) records.push({ offset, key: textOf(key), value: textOf(value), timestamp })
    }
  }
  return records
}

/** When the tombstones of each batch may go, by its base offset. */
async function deleteHorizonsOf(log: Log): Promise<Map<number, number>> {
  const horizons = new Map<number, number>()
  for await (const { bytes, at } of batchesOf(log)) {
    const hasHorizon = (batch.attributes(bytes, at) & batch.attributeBits.deleteHorizon) !== 0
    if (hasHorizon) horizons.set(batch.baseOffset(bytes, at), batch.baseTimestamp(bytes, at))
  }
  return horizons
}

/**
 * Reads the records from `from` on as a consumer with read_committed does: it skips an aborted transaction from
 * its first offset to its marker.
 * @source org.apache.kafka.clients.consumer.internals.CompletedFetch#nextFetchedRecord
 */
export async function committedRecordsOf(log: Log, from: number): Promise<KeyedRecord[]> {
  const found = await log.abortedTransactions(from, log.end)
  const listed = found.toSorted((a, b) => a.firstOffset - b.firstOffset)
  const aborted = new Set<number>()
  const records: KeyedRecord[] = []
  for await (const { bytes, at } of batchesOf(log, from)) {
    const producerId = batch.producerId(bytes, at)
    while ((listed[0]?.firstOffset ?? Infinity) <= batch.lastOffset(bytes, at))
      aborted.add(listed.shift()?.producerId ?? -1)
    const marker = batch.isControl(bytes, at) ? readEndTransactionMarker(bytes, at) : null
    if (marker?.isCommit === false) aborted.delete(producerId)
    if (batch.isControl(bytes, at) || (batch.isTransactional(bytes, at) && aborted.has(producerId))) continue
    for (const { offset, key, value, timestamp } of readRecords(bytes, at, { maxExpandedBytes: 1 << 20 })) {
      if (offset >= from) records.push({ offset, key: textOf(key), value: textOf(value), timestamp })
    }
  }
  return records
}

export async function* batchesOf(
  log: Log,
  start = log.start,
  maxBytes = 700,
  end = log.end,
): AsyncGenerator<{ bytes: Buffer; at: number; from: number }, void> {
  for (let next = start; next < end;) {
    const read = await log.read(next, { boundOffset: end, maxBytes, minOne: true })
    if (read.bytes === 0) throw new Error(`nothing to read at ${next} of ${end}`)
    for (const bytes of read.batches) {
      for (let at = 0; at < bytes.length; at += batch.batchSize(bytes, at)) {
        const baseOffset = batch.baseOffset(bytes, at)
        if (baseOffset > next) throw new Error(`a batch at ${baseOffset} where ${next} comes next`)
        if (!batch.verifyCrc(bytes, at)) throw new Error(`the batch at ${baseOffset} fails its checksum`)
        yield { bytes, at, from: next }
        next = batch.nextOffset(bytes, at)
      }
    }
  }
}

/** The last value of each key, as a consumer that reads everything sees it. */
export function tableOf(records: readonly KeyedRecord[]): Record<string, string> {
  const table = new Map<string, string>()
  for (const { key, value } of records) {
    if (key === null) continue
    if (value === null) table.delete(key)
    else table.set(key, value)
  }
  return Object.fromEntries([...table].sort(([a], [b]) => (a < b ? -1 : 1)))
}

function bufferOf(text: string | null): Buffer | null {
  return text === null ? null : Buffer.from(text)
}

function textOf(bytes: Buffer | null): string | null {
  return bytes === null ? null : bytes.toString()
}
