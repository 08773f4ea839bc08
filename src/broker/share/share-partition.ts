/**
 * The delivery of one partition to one share group. Pure: time and the content of the log are arguments.
 *
 *     delayed            due              acquire             accept, gap
 *     -------> waiting ------> available ---------> acquired -------------------------> finished
 *                 ^                ^                 |   |                                 ^
 *                 +----------------+-----------------+   +------------------> archiving ---+
 *              with backoff    release, lock expiry      reject, delivery limit     dead letter committed
 *
 * Only unfinished records are kept: available and acquired ones as spans of offsets in the same state, waiting ones in
 * a packed table. No fetch has reached the offsets from `endOffset` on; all others are finished.
 * @source KIP-932, KIP-1191
 */
import { partitionPoint } from '../../base/binary-search.ts'
import { Refused } from '../../base/errors.ts'
import {
  type DeliveryRange,
  type FailedRange,
  type Failures,
  type QueueState,
  rangesWithin,
  recordsIn,
  type ShareProgress,
} from '../../machines/share-state/state.ts'
import type { Acknowledgement } from './acknowledgements.ts'
import type { Acquisition } from './acquisition.ts'
import type { RetryPolicy } from './retry-policy.ts'
import type { DeletedRecords, InFlightRange } from './share-metrics.ts'
import { WaitingList } from './waiting-list.ts'

interface Span {
  first: number
  /** The offset after the span's last record. */
  end: number
  /** Delivery attempts that have ended. */
  attempts: number
  /** The member that holds the lock; null while the records are available. */
  owner: string | null
  deadlineMs: number
  /** How many records were first acquired together with these. */
  setSize: number
}

/** The records that a change has released for a retry, and those that have reached the delivery limit. */
export interface Released {
  released: number
  archived: number
}

export type FailureCause = 'release' | 'reject' | 'expiry' | 'disconnect'

/** Is told of each delivery that ends without acceptance, and whether it was the last one of its records. */
export type FailureListener = (range: DeliveryRange, cause: FailureCause, isDiscarded: boolean) => void

/** How many records may await their dead letters before they slow the partition down. Each write of the state has them all. */
export const archivingMax = 10_000

export class SharePartition {
  readonly waiting: WaitingList
  /** While a broker has no memory for more waiting records, they count against the limit on locks. */
  isAtWaitingLimit = false
  readonly #onFailure: FailureListener
  /** The available and the acquired records, as ascending and disjoint spans. */
  #spans: Span[]
  #endOffset: number
  /** The number of offsets in `#spans`. */
  #inFlight = 0
  #archiving: FailedRange[]
  #discarded: number
  #logStart = 0
  #localStart = 0

  constructor(stored: ShareProgress & QueueState, onFailure: FailureListener = () => {}) {
    const { endOffset, unfinished } = stored
    this.waiting = new WaitingList(stored.waiting)
    this.#archiving = [...stored.archiving]
    this.#discarded = stored.discarded
    this.#onFailure = onFailure
    this.#endOffset = endOffset
    this.#spans = unfinished.map(({ firstOffset: first, lastOffset, deliveryCount: attempts }) => {
      const setSize = lastOffset + 1 - first
      this.#inFlight += setSize
      return { first, end: lastOffset + 1, attempts, owner: null, deadlineMs: 0, setSize }
    })
  }

  /** The first offset that may still be delivered. */
  get startOffset(): number {
    return Math.min(this.#spans[0]?.first ?? this.#endOffset, this.waiting.records.firstOffset)
  }

  get endOffset(): number {
    return this.#endOffset
  }

  /** The records that await their dead letters, ascending. */
  get archiving(): readonly FailedRange[] {
    return this.#archiving.toSorted((a, b) => a.firstOffset - b.firstOffset)
  }

  get inFlight(): number {
    return this.#inFlight
  }

  inFlightRanges(): InFlightRange[] {
    return this.#spans.map((span) => ({ ...rangeOf(span), memberId: span.owner }))
  }

  /** When the first lock expires; Infinity without locks. */
  get deadlineMs(): number {
    let earliest = Infinity
    for (const span of this.#spans) if (span.owner !== null) earliest = Math.min(earliest, span.deadlineMs)
    return earliest
  }

  /** The state to store, besides `waiting`. It has no locks: under a new leader, acquired records are available. */
  progress(): ShareProgress & Failures {
    const unfinished: DeliveryRange[] = []
    for (const { first, end, attempts } of this.#spans) {
      const previous = unfinished.at(-1)
      const isJoined = previous?.lastOffset === first - 1 && previous.deliveryCount === attempts
      if (isJoined) unfinished.pop()
      unfinished.push({
        firstOffset: isJoined ? previous.firstOffset : first,
        lastOffset: end - 1,
        deliveryCount: attempts,
      })
    }
    return { endOffset: this.#endOffset, unfinished, archiving: this.archiving, discarded: this.#discarded }
  }

  /** The first offset from `from` on that can be acquired; Infinity when there is none until a record is finished. */
  nextOffset(from: number, maxRecordLocks: number): number {
    for (let at = this.#indexOf(from); at < this.#spans.length; at++) {
      const span = this.#spans[at]
      if (span?.owner === null) return Math.max(from, span.first)
    }
    return this.#mayAdvance(maxRecordLocks) && from <= this.#endOffset ? this.#endOffset : Infinity
  }

  /** How many of the `count` offsets from the available `offset` on a read must cover to get all available ones. */
  reachOf(offset: number, count: number): number {
    const end = offset + count
    if (end > this.#endOffset) return count
    const last = this.#spans.findLast((span) => span.owner === null && span.first < end)
    return Math.min(end, last?.end ?? end) - offset
  }

  /** Lets the record at `endOffset` wait until `dueMs`. Returns false for any other offset, and at a limit. */
  delay(offset: number, dueMs: number, maxRecordLocks: number): boolean {
    if (offset !== this.#endOffset || !this.#mayAdvance(maxRecordLocks)) return false
    this.waiting.add({ offset, dueMs, attempts: 0 })
    this.#endOffset++
    return true
  }

  /**
   * Makes waiting records available that are due, as far as there are free locks. Returns whether there were any.
   * @param localStart records below it need a download. They have a limit of their own, so that they cannot keep
   *   local ones from workers while the object store is unavailable
   */
  wake(nowMs: number, maxRecordLocks: number, localStart = 0): boolean {
    this.#localStart = localStart
    const free = maxRecordLocks - this.#usedLocks
    const remoteMax = Math.min(free, maxRecordLocks - this.#awaitingDownload)
    const due = [
      ...this.waiting.takeDue(nowMs, remoteMax, 0, localStart),
      ...this.waiting.takeDue(nowMs, free, localStart),
    ]
    if (due.length === 0) return false
    let last: Span | undefined
    for (const { offset, attempts } of due) {
      if (last?.end !== offset || last.attempts !== attempts) {
        last = { first: offset, end: offset, attempts, owner: null, deadlineMs: 0, setSize: 0 }
        this.#spans.push(last)
      }
      last.end++
      last.setSize++
    }
    this.#spans.sort((a, b) => a.first - b.first)
    this.#inFlight += due.length
    return true
  }

  /**
   * The locks that members hold, or that the next fetches will take. Records that await their dead letters count only
   * beyond `archivingMax`, so that an unwritable dead-letter topic cannot fill the memory.
   */
  get #usedLocks(): number {
    return this.#inFlight - this.#awaitingDownload + Math.max(0, recordsIn(this.#archiving) - archivingMax)
  }

  /** The available records that are only in the object store. */
  get #awaitingDownload(): number {
    let count = 0
    for (const { first, end, owner } of this.#spans) {
      if (first >= this.#localStart) break
      if (owner === null) count += Math.min(end, this.#localStart) - first
    }
    return count
  }

  /** Whether the limits allow a further record from `endOffset` on. */
  #mayAdvance(maxRecordLocks: number): boolean {
    const waiting = this.isAtWaitingLimit ? this.waiting.size : 0
    return this.#usedLocks + waiting < maxRecordLocks && !this.waiting.needsWrite
  }

  /** Acquires what is available of the batch with the offsets [first, end). Returns whether that was anything. */
  acquire(first: number, end: number, acquisition: Acquisition): boolean {
    const { memberId: owner, deadlineMs } = acquisition.options
    const before = acquisition.count
    for (let at = this.#indexOf(first); ; at++) {
      const span = this.#spans[at]
      if (span === undefined || span.first >= end) break
      if (span.owner !== null) continue
      if (span.first < first) {
        this.#split(first)
        continue
      }
      const count = acquisition.admitAgain(Math.min(span.end, end) - span.first, span.attempts, span.setSize)
      if (count === 0) break
      this.#split(span.first + count)
      span.owner = owner
      span.deadlineMs = deadlineMs
      acquisition.add(span.first, span.end - 1, span.attempts + 1)
    }
    if (first <= this.#endOffset && this.#endOffset < end) this.#acquireNew(end, acquisition)
    return acquisition.count > before
  }

  #acquireNew(batchEnd: number, acquisition: Acquisition): void {
    const { memberId: owner, deadlineMs } = acquisition.options
    const first = this.#endOffset
    const count = acquisition.admitNew(batchEnd - first, this.#usedLocks)
    if (count === 0) return
    const end = first + count
    const last = this.#spans.at(-1)
    if (last?.end === first && last.attempts === 0 && acquisition.ranges.at(-1)?.lastOffset === first - 1) {
      last.end = end
      last.setSize += count
    } else this.#spans.push({ first, end, attempts: 0, owner, deadlineMs, setSize: count })
    this.#endOffset = end
    this.#inFlight += count
    acquisition.add(first, end - 1, 1)
  }

  /**
   * Finishes the available offsets in [first, end), which hold nothing to deliver: markers, aborted records, or records
   * that were removed. Returns whether there were any.
   */
  skip(first: number, end: number): boolean {
    if (first >= end) return false
    const before = this.#inFlight
    if (first < this.#endOffset) {
      const inside = new Set(this.#within(first, end))
      this.#remove((span) => span.owner === null && inside.has(span))
    }
    if (first > this.#endOffset || end <= this.#endOffset) return this.#inFlight < before
    this.#endOffset = end
    return true
  }

  /**
   * Finishes the records below the log start offset, except that failed ones still get their dead letters.
   * Returns null if there were none.
   */
  advanceTo(logStart: number): DeletedRecords | null {
    this.#logStart = logStart
    if (logStart <= this.startOffset) return null
    const waiting = this.waiting.size
    const other = this.#inFlight + Math.max(0, logStart - this.#endOffset)
    this.waiting.removeBefore(logStart)
    this.#split(logStart)
    this.#remove((span) => span.end <= logStart)
    this.#endOffset = Math.max(this.#endOffset, logStart)
    return { waiting: waiting - this.waiting.size, other: other - this.#inFlight }
  }

  /** Finishes the records before `end` of some ranges from `archiving`, whose dead letters are committed. */
  archive(failed: readonly FailedRange[], end: number): void {
    const written = new Set(failed)
    this.#archiving = [
      ...rangesWithin(failed, end, Infinity),
      ...this.#archiving.filter((range) => !written.has(range)),
    ]
  }

  /** Finishes some ranges from `archiving` without dead letters. */
  discard(failed: readonly FailedRange[]): void {
    this.archive(failed, Infinity)
    this.#discarded += recordsIn(failed)
  }

  /**
   * Applies all acknowledgements or none. Those below the start offset are ignored, as in Kafka. With dead letters only
   * deleted records are, because a worker must not be told that it has accepted a record that has a dead letter.
   * @param renewedUntilMs the new deadline of the locks that are renewed
   * @throws Refused INVALID_RECORD_STATE, INVALID_REQUEST
   */
  acknowledge(
    memberId: string,
    acknowledgements: readonly Acknowledgement[],
    renewedUntilMs: number,
    policy: RetryPolicy,
  ): Released {
    const ignoredBefore = policy.hasDeadLetters ? this.#logStart : this.startOffset
    const startOffset = Math.min(ignoredBefore, this.archiving[0]?.firstOffset ?? Infinity)
    for (const acknowledgement of acknowledgements) this.#checkOwner(memberId, acknowledgement, startOffset)
    const outcome = { released: 0, archived: 0 }
    const ended = new Set<Span>()
    for (const { firstOffset, lastOffset, type } of acknowledgements) {
      for (const span of this.#within(firstOffset, lastOffset + 1)) {
        if (type === 'reject') this.#fail(span, type, policy)
        if (type === 'renew') span.deadlineMs = renewedUntilMs
        else if (type !== 'release' || this.#endAttempt(span, type, policy, outcome)) ended.add(span)
      }
    }
    if (ended.size > 0) this.#remove((span) => ended.has(span))
    return outcome
  }

  /** Ends the attempts of a member whose session has closed. */
  release(memberId: string, policy: RetryPolicy): Released {
    return this.#releaseIf((span) => span.owner === memberId, 'disconnect', policy)
  }

  /** Ends the attempts whose locks have expired. */
  expire(nowMs: number, policy: RetryPolicy): Released {
    return this.#releaseIf((span) => span.owner !== null && span.deadlineMs <= nowMs, 'expiry', policy)
  }

  #releaseIf(isReleased: (span: Span) => boolean, cause: FailureCause, policy: RetryPolicy): Released {
    const outcome = { released: 0, archived: 0 }
    this.#remove((span) => isReleased(span) && this.#endAttempt(span, cause, policy, outcome))
    return outcome
  }

  /** Ends a failed delivery. Returns whether the span has to be removed, because it is not available again at once. */
  #endAttempt(span: Span, cause: FailureCause, policy: RetryPolicy, outcome: Released): boolean {
    const { deliveryCountLimit, dueMsAfter } = policy
    span.owner = null
    span.attempts++
    const isArchived = span.attempts >= deliveryCountLimit
    outcome[isArchived ? 'archived' : 'released'] += span.end - span.first
    if (isArchived) {
      this.#fail(span, cause, policy)
      return true
    }
    this.#onFailure(rangeOf(span), cause, false)
    if (dueMsAfter === null) return false
    const { first, end, attempts } = span
    for (let offset = first; offset < end; offset++)
      this.waiting.add({ offset, dueMs: dueMsAfter(attempts, offset), attempts })
    return true
  }

  /** Ends the last delivery of a span, which the caller removes. */
  #fail(span: Span, cause: FailureCause, { hasDeadLetters }: RetryPolicy): void {
    const range = rangeOf(span)
    if (hasDeadLetters) this.#archiving.push({ ...range, isRejected: cause === 'reject' })
    else this.#discarded += span.end - span.first
    this.#onFailure(range, cause, true)
  }

  #checkOwner(memberId: string, { firstOffset, lastOffset }: Acknowledgement, startOffset: number): void {
    let offset = Math.max(firstOffset, startOffset)
    if (lastOffset >= this.#endOffset && this.#spans.length > 0) {
      throw new Refused('INVALID_REQUEST', `offset ${lastOffset} is after the last acquired record`)
    }
    for (let at = this.#indexOf(offset); offset <= lastOffset; at++) {
      const span = this.#spans[at]
      if (span === undefined || span.first > offset || span.owner !== memberId) {
        throw new Refused(
          'INVALID_RECORD_STATE',
          `this member does not hold the lock of offset ${offset}: it has expired or was released, or the leader has changed`,
        )
      }
      offset = span.end
    }
  }

  #remove(isRemoved: (span: Span) => boolean): void {
    this.#spans = this.#spans.filter((span) => {
      if (!isRemoved(span)) return true
      this.#inFlight -= span.end - span.first
      return false
    })
  }

  /** The spans in [first, end), after splitting those that cross its bounds. */
  #within(first: number, end: number): Span[] {
    this.#split(first)
    this.#split(end)
    return this.#spans.slice(this.#indexOf(first), this.#indexOf(end))
  }

  /** Splits the span that crosses `offset`, if any. The existing object becomes the lower part. */
  #split(offset: number): void {
    const at = this.#indexOf(offset)
    const span = this.#spans[at]
    if (span === undefined || span.first >= offset) return
    this.#spans.splice(at + 1, 0, { ...span, first: offset })
    span.end = offset
  }

  /** The index of the first span that ends after `offset`. */
  #indexOf(offset: number): number {
    return partitionPoint(this.#spans.length, (at) => (this.#spans[at]?.end ?? Infinity) <= offset)
  }
}

function rangeOf({ first, end, attempts, owner }: Span): DeliveryRange {
  return { firstOffset: first, lastOffset: end - 1, deliveryCount: owner === null ? attempts : attempts + 1 }
}
