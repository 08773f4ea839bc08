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
 * ProducerStateManager, TransactionIndex (4.3.1)
 */

import { Deque } from '../../base/deque.ts'
import type { Clock } from '../../io/world.ts'
import * as batch from '../../records/batch.ts'
import { type EndTransactionMarker, readEndTransactionMarker } from '../../records/end-transaction-marker.ts'
import type { ProducerStates, ProducerSummary, RefusedProducer } from '../log.ts'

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

/** A transaction whose marker is in the log. */
export interface EndedTransaction {
  readonly producerId: number
  readonly firstOffset: number
  readonly markerOffset: number
}

/** All aborted transactions with a marker at or above `from`, in the order of their markers. */
export interface AbortedTransactions {
  readonly from: number
  readonly list: readonly EndedTransaction[]
}

/** The value for a log in which no transaction was ever aborted. */
export const noneAborted: AbortedTransactions = { from: 0, list: [] }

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
 * The transactions of a partition, as they follow from its log: the open ones, and those that a marker has ended.
 *
 * Aborted transactions are remembered for read_committed consumers, who must skip their records. Those whose
 * markers lie in older segments are in the producer snapshots (producer-snapshots.ts), so that only the newest
 * are in memory.
 */
export class Transactions {
  /** The first offset of each open transaction, by producer id, ascending. */
  readonly #open = new Map<number, number>()
  /** The ended transactions whose markers are not known to be committed, in the order of their markers. */
  #ended: EndedTransaction[] = []
  /** The aborted transactions whose markers are at or above `#abortedFrom`, in the order of their markers. */
  #aborted: EndedTransaction[] = []
  #abortedFrom = 0

  /** Records that a producer has opened a transaction with its batch at `firstOffset`. */
  begin(producerId: number, firstOffset: number): void {
    this.#open.set(producerId, firstOffset)
  }

  end(transaction: EndedTransaction, isCommit: boolean): void {
    this.#open.delete(transaction.producerId)
    this.#ended.push(transaction)
    if (!isCommit) this.#aborted.push(transaction)
  }

  /** See `ProducerStates.lastStableOffset`. */
  lastStableOffset(highWatermark: number): number {
    if (this.#open.size === 0 && this.#ended.length === 0) return highWatermark
    const [oldest = Infinity] = this.#open.values()
    let bound = Math.min(oldest, highWatermark)
    for (const { firstOffset, markerOffset } of this.#ended)
      if (markerOffset >= highWatermark) bound = Math.min(bound, firstOffset)
    return bound
  }

  /** See `ProducerStates.highWatermarkAdvanced`. */
  highWatermarkAdvanced(highWatermark: number): void {
    if ((this.#ended[0]?.markerOffset ?? Infinity) >= highWatermark) return
    this.#ended = this.#ended.filter(({ markerOffset }) => markerOffset >= highWatermark)
  }

  /** The aborted transactions that are in memory. */
  get aborted(): AbortedTransactions {
    return { from: this.#abortedFrom, list: this.#aborted }
  }

  /** The aborted transactions with a marker in [from, end), as far as they are in memory. */
  abortedBetween(from: number, end: number): readonly EndedTransaction[] {
    const first = this.#aborted.findLastIndex(({ markerOffset }) => markerOffset < from) + 1
    const next = this.#aborted.findLastIndex(({ markerOffset }) => markerOffset < end) + 1
    return this.#aborted.slice(first, next)
  }

  /** Drops the aborted transactions with a marker below `offset` from memory, because a snapshot now has them. */
  forgetAbortedBelow(offset: number): void {
    if (this.#aborted.length === 0 || offset <= this.#abortedFrom) return
    this.#aborted = [...this.abortedBetween(offset, Infinity)]
    this.#abortedFrom = offset
  }

  /** Drops the aborted transactions whose markers compaction removes. It has already removed their records. */
  forgetAborted(markerOffsets: ReadonlySet<number>): void {
    this.#aborted = this.#aborted.filter(({ markerOffset }) => !markerOffsets.has(markerOffset))
  }

  /** Whether `truncate` can go back to `offset`. */
  reachesBackTo(offset: number): boolean {
    return offset >= this.#abortedFrom
  }

  /** @param open producer ids and first offsets of the transactions that are open at `offset` */
  truncate(offset: number, open: readonly (readonly [number, number])[]): void {
    this.#setOpen(open)
    this.#ended = this.#ended.filter(({ markerOffset }) => markerOffset < offset)
    this.#aborted = [...this.abortedBetween(0, offset)]
  }

  /**
   * Restores the state in a snapshot. Ended transactions whose markers are not committed are missing, and
   * not needed: a leader serves only when all that it found in its log is committed. A follower may serve
   * their records earlier, but with their final outcome, which the coordinator had committed before the marker.
   * Truncating such a marker reopens its transaction, so fetches and compaction check that none is open in their range.
   */
  restore(open: readonly (readonly [number, number])[], aborted: AbortedTransactions): void {
    this.#setOpen(open)
    this.#ended = []
    this.#aborted = [...aborted.list]
    this.#abortedFrom = aborted.from
  }

  #setOpen(open: readonly (readonly [number, number])[]): void {
    this.#open.clear()
    for (const [producerId, firstOffset] of open.toSorted(([, a], [, b]) => a - b))
      this.#open.set(producerId, firstOffset)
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
