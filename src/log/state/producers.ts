/**
 * The states of a partition's idempotent producers: the epoch and the last five batches of each producer id.
 * With them the broker recognises a batch that is sent again and notices one that is missing. They also tell
 * which transactions are open, and which were aborted.
 *
 * The states follow from the log (and from the time of the last use, for expiry): a truncation rolls them
 * back, and a restart rebuilds them. Entries are immutable, so rolling back means to restore the previous
 * ones.
 *
 * @source org.apache.kafka.storage.internals.log: ProducerAppendInfo, ProducerStateEntry,
 * ProducerStateManager (4.3.1)
 */

import { Deque } from '../../base/deque.ts'
import type { Clock } from '../../io/world.ts'
import * as batch from '../../records/batch.ts'
import { type EndTransactionMarker, readEndTransactionMarker } from '../../records/end-transaction-marker.ts'
import type { ProducerStates, ProducerSummary, RefusedProducer } from '../log.ts'
import { noneAborted, Transactions } from './transactions.ts'

/**
 * The number of batches that a client may have in flight, and so may send again
 * (max.in.flight.requests.per.connection).
 */
const windowSize = 5
/**
 * The number of uncommitted changes that `rollBack` can undo. Few truncations need more, and they read the log
 * (producer-replay.ts).
 */
const undoMax = 128
/** The first `transaction.version` whose markers have a higher epoch than the records (KIP-890). */
const bumpedMarkerSince = 2

export interface SequencedBatch {
  readonly firstSequence: number
  readonly lastSequence: number
  readonly baseOffset: number
  readonly lastOffset: number
  readonly timestamp: number
}

export interface ProducerEntry {
  readonly producerId: number
  readonly producerEpoch: number
  /** At most the last five batches, oldest first. Empty if the epoch has only a control batch. */
  readonly batches: readonly SequencedBatch[]
  /**
   * The last offset of the last batch of this producer, control batches included. Entries are dropped in this
   * order.
   */
  readonly lastOffset: number
  /** When that batch was appended to this replica, by the expiry clock of `Producers` (see `#timeZeroMs`). */
  readonly usedMs: number
  readonly coordinatorEpoch: number
  /** The first offset of the open transaction; -1 if there is none. */
  readonly transactionStart: number
}

export interface ProducersOptions {
  readonly producerExpirationMs: number
  readonly producersMax: number
}

/** For a batch that is sent again, the verdict is its original. */
type SequenceVerdict = 'append' | SequencedBatch | RefusedProducer

interface Change {
  readonly offset: number
  readonly producerId: number
  readonly before: ProducerEntry | undefined
}

export class Producers implements ProducerStates {
  /** By producer id, least recently used first. */
  readonly #entries = new Map<number, ProducerEntry>()
  #options: ProducersOptions
  readonly #clock: Pick<Clock, 'now' | 'monotonic' | 'expiryTime'>
  /**
   * The value of the expiry clock at monotonic time 0. That clock continues from the newest restored entry, so that
   * neither a jump of the wall clock nor the broker's downtime expires a producer.
   */
  #timeZeroMs: number
  readonly #undo = new Deque<Change>()
  /** `#undo` covers all changes at and above this offset. */
  #undoFrom = 0
  readonly transactions = new Transactions()
  readonly #onAdded: (states: number) => void

  constructor(
    options: ProducersOptions,
    clock: Pick<Clock, 'now' | 'monotonic' | 'expiryTime'>,
    onAdded: (states: number) => void = () => {},
  ) {
    this.#onAdded = onAdded
    this.#options = options
    this.#clock = clock
    this.#timeZeroMs = clock.now() - clock.monotonic()
  }

  #nowMs(): number {
    return Math.max(this.#timeZeroMs + this.#clock.monotonic(), this.#clock.expiryTime?.() ?? 0)
  }

  expireIdle(): void {
    this.evictDownTo(0)
  }

  /** Frees the expired states without waiting for an append. `rollBack` does not undo this. */
  evictExpired(): void {
    const nowMs = this.#nowMs()
    for (const entry of this.#entries.values()) {
      if (this.#isExpired(entry, nowMs)) this.#entries.delete(entry.producerId)
      else if (entry.transactionStart < 0) return
    }
  }

  /** Evicts the least recently used states, except open transactions. `rollBack` does not undo this. */
  evictDownTo(size: number): void {
    for (const entry of this.#entries.values()) {
      if (this.#entries.size <= size) return
      if (entry.transactionStart < 0) this.#entries.delete(entry.producerId)
    }
  }

  get size(): number {
    return this.#entries.size
  }

  configure(options: ProducersOptions): void {
    this.#options = options
  }

  check(bytes: Buffer): SequenceVerdict {
    const entry = this.#entries.get(batch.producerId(bytes, 0))
    // Accept any sequence from a producer that is new, or whose state has expired or was deleted.
    if (entry === undefined) return 'append'
    const verdict = checkSequence(entry, bytes)
    return verdict !== 'append' && this.#isExpired(entry, this.#nowMs()) ? 'append' : verdict
  }

  checkMarker(
    { producerId, producerEpoch, coordinatorEpoch }: EndTransactionMarker,
    transactionVersion: number,
  ): 'append' | { baseOffset: number; lastOffset: number } | RefusedProducer {
    const entry = this.#entries.get(producerId)
    if (entry === undefined) return 'append'
    if (coordinatorEpoch < entry.coordinatorEpoch) {
      return {
        refused: 'TRANSACTION_COORDINATOR_FENCED',
        detail: `coordinator epoch ${coordinatorEpoch} for producer ${producerId}, but the current one is ${entry.coordinatorEpoch}`,
      }
    }
    const isBumped = transactionVersion >= bumpedMarkerSince
    if (isBumped && producerEpoch === entry.producerEpoch && entry.batches.length === 0) {
      return { baseOffset: entry.lastOffset, lastOffset: entry.lastOffset }
    }
    if (isBumped ? producerEpoch > entry.producerEpoch : producerEpoch >= entry.producerEpoch) return 'append'
    return {
      refused: 'INVALID_PRODUCER_EPOCH',
      detail: `a marker of producer ${producerId} has epoch ${producerEpoch}, but the current epoch is ${entry.producerEpoch}`,
    }
  }

  transactionStart(producerId: number, producerEpoch: number): number {
    const entry = this.#entries.get(producerId)
    return entry?.producerEpoch === producerEpoch ? entry.transactionStart : -1
  }

  epoch(producerId: number): number {
    return this.#entries.get(producerId)?.producerEpoch ?? -1
  }

  lastOffset(producerId: number): number {
    return this.#entries.get(producerId)?.lastOffset ?? -1
  }

  lastStableOffset(highWatermark: number): number {
    return this.transactions.lastStableOffset(highWatermark)
  }

  highWatermarkAdvanced(highWatermark: number): void {
    this.transactions.highWatermarkAdvanced(highWatermark)
    // Committed batches are truncated only after a power failure with `flush.messages` above 1. Keeping their changes
    // would take some 50 kB for each partition, and make every entry live long enough to need a full garbage collection.
    while ((this.#undo.first?.offset ?? Infinity) < highWatermark) this.#forgetOldestChange()
  }

  list(): readonly ProducerSummary[] {
    const nowMs = this.#nowMs()
    const summaries: ProducerSummary[] = []
    for (const entry of this.#entries.values()) {
      if (this.#isExpired(entry, nowMs)) continue
      const last = entry.batches.at(-1)
      summaries.push({
        producerId: entry.producerId,
        producerEpoch: entry.producerEpoch,
        lastSequence: last?.lastSequence ?? -1,
        // The window is empty only after a marker, whose timestamp is about the time when it was appended.
        lastTimestamp: last?.timestamp ?? Math.round(entry.usedMs),
        coordinatorEpoch: entry.coordinatorEpoch,
        currentTransactionStart: entry.transactionStart,
      })
    }
    return summaries
  }

  /** Whether the batch at `at` is among the last five of its producer, so that compaction must keep its header. */
  has(bytes: Buffer, at: number): boolean {
    const baseOffset = batch.baseOffset(bytes, at)
    const entry = this.#entries.get(batch.producerId(bytes, at))
    return entry?.batches.some((one) => one.baseOffset === baseOffset) ?? false
  }

  /** All entries, least recently used first. */
  entries(): IterableIterator<ProducerEntry> {
    return this.#entries.values()
  }

  entriesBelow(offset: number): ProducerEntry[] {
    return entriesBelow([...this.#entries.values()], offset)
  }

  /** Replaces all entries by those of a snapshot at `offset`. */
  restore(entries: Iterable<ProducerEntry>, offset: number, aborted = noneAborted): void {
    this.#entries.clear()
    let newestMs = -1
    for (const entry of entries) {
      this.#entries.set(entry.producerId, entry)
      newestMs = Math.max(newestMs, entry.usedMs)
    }
    if (newestMs >= 0) this.#timeZeroMs = newestMs - this.#clock.monotonic()
    this.#undo.clear()
    this.#undoFrom = offset
    this.transactions.restore(this.#openTransactions(), aborted)
    this.#onAdded(this.#entries.size)
  }

  /** Records a batch that was appended to the log. `check` has allowed it, here or on the leader. */
  append(bytes: Buffer, at: number): void {
    const producerId = batch.producerId(bytes, at)
    // Ignore ids that a snapshot cannot hold, which earlier releases accepted.
    if (producerId < 0 || producerId > Number.MAX_SAFE_INTEGER) return
    const isControl = batch.isControl(bytes, at)
    const marker = isControl ? readEndTransactionMarker(bytes, at) : null
    if (isControl && marker === null) return
    const before = this.#entries.get(producerId)
    const baseOffset = batch.baseOffset(bytes, at)
    this.#recordChange({ offset: baseOffset, producerId, before })
    // Move the entry to the end, unless the previous batch has put it there.
    if (before?.lastOffset !== baseOffset - 1) this.#entries.delete(producerId)
    const nowMs = this.#nowMs()
    const known = before === undefined || this.#isExpired(before, nowMs) ? undefined : before
    const entry =
      marker === null
        ? nextEntry(known, bytes, at, nowMs)
        : entryAfterMarker(known, marker, baseOffset, nowMs)
    this.#entries.set(producerId, entry)
    const transactionStart = known?.transactionStart ?? -1
    if (marker !== null) {
      if (transactionStart >= 0) {
        const ended = { producerId, firstOffset: transactionStart, markerOffset: baseOffset }
        this.transactions.end(ended, marker.isCommit)
      }
    } else if (entry.transactionStart !== transactionStart) this.transactions.begin(producerId, baseOffset)
    this.#removeExpired(baseOffset, nowMs)
    if (before === undefined) this.#onAdded(1)
  }

  /**
   * Undoes all changes at and above `offset`. Returns false, without a change, if it cannot: the caller
   * rebuilds the states then.
   */
  rollBack(offset: number): boolean {
    if (offset < this.#undoFrom || !this.transactions.reachesBackTo(offset)) return false
    if ((this.#undo.last?.offset ?? -1) < offset) return true
    for (let last = this.#undo.last; last !== undefined && last.offset >= offset; last = this.#undo.last) {
      if (last.before === undefined) this.#entries.delete(last.producerId)
      else this.#entries.set(last.producerId, last.before)
      this.#undo.pop()
    }
    const inOrder = [...this.#entries.values()].sort((a, b) => a.lastOffset - b.lastOffset)
    this.#entries.clear()
    for (const entry of inOrder) this.#entries.set(entry.producerId, entry)
    this.transactions.truncate(offset, this.#openTransactions())
    return true
  }

  #openTransactions(): [number, number][] {
    return [...this.#entries.values()].flatMap(({ producerId, transactionStart }): [number, number][] =>
      transactionStart < 0 ? [] : [[producerId, transactionStart]],
    )
  }

  #recordChange(change: Change): void {
    if (this.#undo.size >= undoMax) this.#forgetOldestChange()
    this.#undo.push(change)
  }

  #forgetOldestChange(): void {
    this.#undoFrom = (this.#undo.shift() as Change).offset + 1
  }

  /**
   * Drops the entries that exceed `producersMax`, and those that have expired, least recently used first. An open
   * transaction is kept: without it the last stable offset would pass records that may yet be aborted.
   */
  #removeExpired(offset: number, nowMs: number): void {
    for (const oldest of this.#entries.values()) {
      if (this.#entries.size <= this.#options.producersMax && !this.#isExpired(oldest, nowMs)) return
      const { producerId, transactionStart } = oldest
      if (transactionStart >= 0) continue
      this.#recordChange({ offset, producerId, before: oldest })
      this.#entries.delete(producerId)
    }
  }

  /** A producer with an open transaction does not expire, as in Kafka. */
  #isExpired(entry: ProducerEntry, nowMs: number): boolean {
    return entry.transactionStart < 0 && nowMs - entry.usedMs >= this.#options.producerExpirationMs
  }
}

/**
 * The entries as they were at `offset`. A producer that has begun a new epoch since is left out, because it will not
 * send those batches again.
 */
export function entriesBelow(entries: readonly ProducerEntry[], offset: number): ProducerEntry[] {
  return entries.flatMap((entry) => {
    if (entry.lastOffset < offset) return [entry]
    const batches = entry.batches.filter((one) => one.lastOffset < offset)
    const last = batches.at(-1)
    if (last === undefined) return []
    const transactionStart = entry.transactionStart < offset ? entry.transactionStart : -1
    return [{ ...entry, batches, lastOffset: last.lastOffset, transactionStart }]
  })
}

function checkSequence(entry: ProducerEntry, bytes: Buffer): SequenceVerdict {
  const { producerId } = entry
  const epoch = batch.producerEpoch(bytes, 0)
  const first = batch.baseSequence(bytes, 0)
  if (epoch < entry.producerEpoch) {
    return {
      refused: 'INVALID_PRODUCER_EPOCH',
      detail: `producer ${producerId} sent epoch ${epoch}, but its current epoch is ${entry.producerEpoch}`,
    }
  }
  if (entry.transactionStart >= 0 && !batch.isTransactional(bytes, 0)) {
    return {
      refused: 'INVALID_TXN_STATE',
      detail: `producer ${producerId} has a transaction open, and this batch is not part of it`,
    }
  }
  if (epoch > entry.producerEpoch) {
    if (first === 0) return 'append'
    return outOfOrder(producerId, `epoch ${epoch} is new and begins with sequence ${first}, not with 0`)
  }
  // The usual case comes first: the batch that follows the last one cannot be a duplicate.
  const previous = entry.batches.at(-1)?.lastSequence ?? -1
  if (first === (previous === 0x7fffffff ? 0 : previous + 1)) return 'append'
  const last = batch.lastSequence(bytes, 0)
  const same = entry.batches.find((one) => one.firstSequence === first && one.lastSequence === last)
  if (same !== undefined) return same
  return outOfOrder(producerId, `sequence ${first} does not follow ${previous}`)
}

/**
 * The entry that follows from the previous one and a batch. It depends on nothing else but the clock, so a
 * replay of the log gives the same.
 */
function nextEntry(
  before: ProducerEntry | undefined,
  bytes: Buffer,
  at: number,
  nowMs: number,
): ProducerEntry {
  const producerEpoch = batch.producerEpoch(bytes, at)
  const baseOffset = batch.baseOffset(bytes, at)
  const lastOffset = baseOffset + batch.lastOffsetDelta(bytes, at)
  const window = before !== undefined && before.producerEpoch === producerEpoch ? before.batches : []
  const own: SequencedBatch = {
    firstSequence: batch.baseSequence(bytes, at),
    lastSequence: batch.lastSequence(bytes, at),
    baseOffset,
    lastOffset,
    timestamp: batch.maxTimestamp(bytes, at),
  }
  const open = before?.transactionStart ?? -1
  // A batch that compaction has emptied begins no transaction, because compaction removes its marker too.
  const begins = open < 0 && batch.isTransactional(bytes, at) && batch.recordCount(bytes, at) > 0
  return {
    producerId: before?.producerId ?? batch.producerId(bytes, at),
    producerEpoch,
    batches: lastOf(window, own),
    lastOffset,
    usedMs: nowMs,
    coordinatorEpoch: before?.coordinatorEpoch ?? -1,
    transactionStart: begins ? baseOffset : open,
  }
}

function entryAfterMarker(
  before: ProducerEntry | undefined,
  { producerId, producerEpoch, coordinatorEpoch }: EndTransactionMarker,
  lastOffset: number,
  usedMs: number,
): ProducerEntry {
  const batches = before !== undefined && before.producerEpoch === producerEpoch ? before.batches : []
  return { producerId, producerEpoch, batches, lastOffset, usedMs, coordinatorEpoch, transactionStart: -1 }
}

/** Appends `own` to the last four batches of `window`. A loop is five times as fast as `slice` and `concat`. */
function lastOf(window: readonly SequencedBatch[], own: SequencedBatch): SequencedBatch[] {
  const kept = Math.min(window.length, windowSize - 1)
  const batches = new Array<SequencedBatch>(kept + 1)
  for (let i = 0; i < kept; i++) batches[i] = window[window.length - kept + i] as SequencedBatch
  batches[kept] = own
  return batches
}

function outOfOrder(producerId: number, detail: string): RefusedProducer {
  return { refused: 'OUT_OF_ORDER_SEQUENCE_NUMBER', detail: `producer ${producerId}: ${detail}` }
}
