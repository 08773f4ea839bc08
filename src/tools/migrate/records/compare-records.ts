/** Compares the records of a partition in the source and the target, up to the target's end offset. */
import { crc32c } from '../../../base/crc32c.ts'
import * as batch from '../../../records/batch.ts'
import { type RecordView, readRecords } from '../../../records/records.ts'
import { decompressedBytesMax } from './committed-batches.ts'
import { hashOf, heldBy, KeyHistory } from './key-history.ts'
import type { OpenedLog } from './log-client.ts'
import { CopyProblem, copyAgainAdvice } from './reports.ts'

export interface LogPair {
  readonly source: OpenedLog
  readonly target: OpenedLog
}

/** The source's and the target's record at one offset. At least one of them exists. */
interface RecordPair {
  readonly offset: number
  readonly source: RecordView | undefined
  readonly target: RecordView | undefined
}

const fetchBytesMax = 1024 * 1024
/** Limits the memory of `compareLastValues`. */
const doubtfulKeysMax = 50_000

/**
 * Checks that every record is in both clusters. A record may be missing from a compacted log if its key has the same
 * last value in both clusters.
 * @throws CopyProblem, KafkaError
 */
export async function compareContents(logs: LogPair): Promise<void> {
  const from = Math.max(logs.source.start, logs.target.start)
  for await (const pairs of recordPairs(logs, from, fetchBytesMax)) {
    await checkPairs(logs, pairs)
    if (pairs.some(({ source, target }) => !source || !target)) return compareByKey(logs, from)
  }
}

/** Compares logs that were compacted differently. Reads each of them once, unless a key seems to differ. */
async function compareByKey(logs: LogPair, from: number): Promise<void> {
  const history = new KeyHistory(logs.source.end - from)
  try {
    for await (const pairs of recordPairs(logs, from, fetchBytesMax, true)) {
      await checkPairs(logs, pairs)
      for (const { source, target } of pairs) {
        const record = source ?? target
        const holders = source && target ? heldBy.both : source ? heldBy.source : heldBy.target
        if (record?.key != null) history.add(hashOf(record.key), holders, record.value === null)
      }
      await history.spill()
    }
    // A record that is too new to have been copied explains why the earlier records of its key are gone.
    for await (const bytes of logs.source.client.batches(
      logs.source,
      logs.target.end,
      Infinity,
      fetchBytesMax,
    )) {
      for (const { key } of recordsOf(bytes)) if (key !== null) history.forget(hashOf(key))
      await history.spill()
    }
    // A second read finds the offsets, and clears a key that was removed with its tombstone during the first read.
    for await (const keys of history.differingKeys(doubtfulKeysMax)) await compareLastValues(logs, from, keys)
  } finally {
    await history.close()
  }
}

async function checkPairs(logs: LogPair, pairs: readonly RecordPair[]): Promise<void> {
  const difference = await findDifference(logs, pairs)
  if (difference !== null) throw new CopyProblem('different-records', difference)
}

/**
 * Returns a message about a difference among `pairs`, or null if there is none. Either two records at the same offset
 * differ, or one log lacks a record. A missing record does not count if that log is compacted.
 */
export async function findDifference(logs: LogPair, pairs: readonly RecordPair[]): Promise<string | null> {
  for (const side of ['source', 'target'] as const) {
    const lacking = pairs.find((pair) => pair[side] === undefined)
    if (lacking !== undefined && !(await logs[side].client.cleanup(logs[side].topic)).isCompacted)
      return `the ${side} lacks the record at offset ${lacking.offset}`
  }
  const different = pairs.find(({ source, target }) => source && target && !isSameRecord(source, target))
  return different === undefined ? null : `the records at offset ${different.offset} differ`
}

/**
 * Reads both logs from offset `from` to the target's end offset, and pairs the records that have the same offset.
 * Yields the pairs of about one batch at a time. Batches that are equal in both logs are skipped without being
 * decompressed, unless `wantsEqual` is set.
 */
export async function* recordPairs(
  logs: LogPair,
  from: number,
  bytesMax: number,
  wantsEqual = false,
): AsyncGenerator<RecordPair[], void> {
  const source = new RecordQueue(logs.source, from, logs.target.end, bytesMax)
  const target = new RecordQueue(logs.target, from, logs.target.end, bytesMax)
  while (!source.isAtEnd || !target.isAtEnd) {
    const [sourceBatch, targetBatch] = await Promise.all([source.nextBatch(), target.nextBatch()])
    if (sourceBatch && targetBatch && isSameBatch(sourceBatch, targetBatch)) {
      if (wantsEqual)
        yield recordsOf(targetBatch).map((one) => ({ offset: one.offset, source: one, target: one }))
      continue
    }
    source.open(sourceBatch)
    target.open(targetBatch)
    const pairs: RecordPair[] = []
    for (let offset = Math.min(source.offset, target.offset); Number.isFinite(offset);) {
      pairs.push({ offset, source: source.take(offset), target: target.take(offset) })
      offset = Math.min(source.offset, target.offset)
    }
    yield pairs
  }
}

/** Iterates over the records of a log in [from, end), decoding one batch at a time. */
class RecordQueue {
  isAtEnd = false
  readonly #batches: AsyncGenerator<Buffer, void>
  readonly #end: number
  /** The remaining records of the current batch, in reverse order. */
  #records: RecordView[] = []

  constructor(log: OpenedLog, from: number, end: number, bytesMax: number) {
    this.#batches = log.client.batches(log, from, end, bytesMax)
    this.#end = end
  }

  /** The offset of the next record: Infinity at the end, and -Infinity if the next batch has to be opened first. */
  get offset(): number {
    return this.#records.at(-1)?.offset ?? (this.isAtEnd ? Infinity : -Infinity)
  }

  /** Returns the next batch. Returns null if the current batch still has records, or if the log has ended. */
  async nextBatch(): Promise<Buffer | null> {
    if (this.#records.length > 0) return null
    const { done, value } = await this.#batches.next()
    this.isAtEnd = done === true
    return value ?? null
  }

  open(bytes: Buffer | null): void {
    if (bytes === null) return
    this.#records = recordsOf(bytes)
      .filter(({ offset }) => offset < this.#end)
      .reverse()
  }

  take(offset: number): RecordView | undefined {
    return this.offset === offset ? this.#records.pop() : undefined
  }
}

/**
 * Checks that each of `keys` has the same last value in both clusters. A key also passes if its last record in the
 * source is too new to have been copied.
 */
async function compareLastValues({ source, target }: LogPair, from: number, keys: ReadonlySet<number>) {
  const inTarget = await lastOffsets(target, from, target.end, keys)
  const inSource = await lastOffsets(source, from, Infinity, keys)
  for (const key of new Set([...inSource.keys(), ...inTarget.keys()])) {
    const [sourceLast, targetLast] = [inSource.get(key) ?? -1, inTarget.get(key) ?? -1]
    const isSuperseded = (sourceLast < 0 ? -2 - sourceLast : sourceLast) >= target.end
    if (isSuperseded || Math.max(sourceLast, -1) === Math.max(targetLast, -1)) continue
    if (sourceLast >= 0)
      throw new CopyProblem('different-records', `the target lacks the record at offset ${sourceLast}`)
    throw new CopyProblem(
      'missed-tombstone',
      `the source has deleted the key of the record at offset ${targetLast}, and has removed the tombstone before it ` +
        `was copied. Raise the source's delete.retention.ms. ${copyAgainAdvice}`,
    )
  }
}

/**
 * Maps each key whose hash is in `keys` to the offset of its last record, or to `-2 - offset` for a tombstone. The map
 * uses a longer hash, because two keys that are taken for one could appear to differ.
 */
async function lastOffsets(log: OpenedLog, from: number, end: number, keys: ReadonlySet<number>) {
  const offsets = new Map<string, number>()
  for await (const bytes of log.client.batches(log, from, end, fetchBytesMax)) {
    for (const { key, value, offset } of recordsOf(bytes)) {
      if (key === null || offset >= end || !keys.has(hashOf(key))) continue
      offsets.set(`${hashOf(key)} ${crc32c(key)}`, value === null ? -2 - offset : offset)
    }
  }
  return offsets
}

const recordsOf = (bytes: Buffer): RecordView[] =>
  readRecords(bytes, 0, { maxExpandedBytes: decompressedBytesMax })

/** Compares two batches, ignoring the leader epoch, the producer fields, and the fields that depend on them. */
function isSameBatch(one: Buffer, other: Buffer): boolean {
  const { codec, logAppendTime } = batch.attributeBits
  return (
    batch.baseOffset(one, 0) === batch.baseOffset(other, 0) &&
    ((batch.attributes(one, 0) ^ batch.attributes(other, 0)) & (codec | logAppendTime)) === 0 &&
    one.compare(other, 23, 43, 23, 43) === 0 &&
    one.compare(other, 57, other.length, 57) === 0
  )
}

function isSameRecord(one: RecordView, other: RecordView): boolean {
  if (one === other) return true
  return (
    one.timestamp === other.timestamp &&
    isSameBytes(one.key, other.key) &&
    isSameBytes(one.value, other.value) &&
    one.headers.length === other.headers.length &&
    one.headers.every(({ key, value }, at) => {
      const header = other.headers[at]
      return key === header?.key && isSameBytes(value, header.value)
    })
  )
}

const isSameBytes = (one: Buffer | null, other: Buffer | null): boolean =>
  one === null || other === null ? one === other : one.equals(other)
