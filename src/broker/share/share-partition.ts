/**
 * The delivery of one partition to one share group. Pure: time and the content of the log are arguments.
 *
 *                  acquire              accept, reject, gap
 *     available ------------> acquired ---------------------> finished
 *         ^                      |                               ^
 *         +----------------------+-------------------------------+
 *           release, lock expiry     the same at the delivery limit
 *
 * Only unfinished records are kept, as spans of offsets in the same state. Offsets from `endOffset` on are available
 * and were never delivered; all others are finished.
 * @source KIP-932
 */
import { partitionPoint } from '../../base/binary-search.ts'
import { Refused } from '../../base/errors.ts'
import type { DeliveryRange, ShareProgress } from '../../machines/share-state/state.ts'
import type { Acknowledgement } from './acknowledgements.ts'
import type { Acquisition } from './acquisition.ts'
import type { InFlightRange } from './share-metrics.ts'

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

/** The records that a change has made available again, and those that it has archived at the delivery limit. */
export interface Released {
  released: number
  archived: number
}

export type FailureCause = 'release' | 'reject' | 'expiry' | 'disconnect'

/** Is told of each delivery that ends without acceptance, and whether it was the last one of its records. */
export type FailureListener = (range: DeliveryRange, cause: FailureCause, isDiscarded: boolean) => void

export class SharePartition {
  readonly #onFailure: FailureListener
  /** The unfinished records, as ascending and disjoint spans. */
  #spans: Span[]
  #endOffset: number
  /** The number of offsets in `#spans`. */
  #inFlight = 0

  constructor({ endOffset, unfinished }: ShareProgress, onFailure: FailureListener = () => {}) {
    this.#onFailure = onFailure
    this.#endOffset = endOffset
    this.#spans = unfinished.map(({ firstOffset: first, lastOffset, deliveryCount: attempts }) => {
      const setSize = lastOffset + 1 - first
      this.#inFlight += setSize
      return { first, end: lastOffset + 1, attempts, owner: null, deadlineMs: 0, setSize }
    })
  }

  get startOffset(): number {
    return this.#spans[0]?.first ?? this.#endOffset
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

  /** The state to store. Locks are not part of it: under a new leader, acquired records are available. */
  progress(): ShareProgress {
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
    return { endOffset: this.#endOffset, unfinished }
  }

  /** The first offset from `from` on that can be acquired; Infinity when there is none until a record is finished. */
  nextOffset(from: number, maxRecordLocks: number): number {
    for (let at = this.#indexOf(from); at < this.#spans.length; at++) {
      const span = this.#spans[at]
      if (span?.owner === null) return Math.max(from, span.first)
    }
    return this.#inFlight < maxRecordLocks && from <= this.#endOffset ? this.#endOffset : Infinity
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
    const count = acquisition.admitNew(batchEnd - first, this.#inFlight)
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
      this.#finish((span) => span.owner === null && inside.has(span))
    }
    if (first > this.#endOffset || end <= this.#endOffset) return this.#inFlight < before
    this.#endOffset = end
    return true
  }

  /** Finishes everything below the log start offset, acquired or not. Returns whether there was anything. */
  advanceTo(logStart: number): boolean {
    if (logStart <= this.startOffset) return false
    this.#split(logStart)
    this.#finish((span) => span.end <= logStart)
    this.#endOffset = Math.max(this.#endOffset, logStart)
    return true
  }

  /**
   * Applies all acknowledgements or none. Those below the start offset are ignored, as in Kafka.
   * @param renewedUntilMs the new deadline of the locks that are renewed
   * @throws Refused INVALID_RECORD_STATE, INVALID_REQUEST
   */
  acknowledge(
    memberId: string,
    acknowledgements: readonly Acknowledgement[],
    renewedUntilMs: number,
    deliveryCountLimit: number,
  ): Released {
    for (const acknowledgement of acknowledgements) this.#checkOwner(memberId, acknowledgement)
    const outcome = { released: 0, archived: 0 }
    const finished = new Set<Span>()
    for (const { firstOffset, lastOffset, type } of acknowledgements) {
      for (const span of this.#within(firstOffset, lastOffset + 1)) {
        if (type === 'reject') this.#onFailure(rangeOf(span), type, true)
        if (type === 'renew') span.deadlineMs = renewedUntilMs
        else if (type !== 'release' || this.#endAttempt(span, type, deliveryCountLimit, outcome))
          finished.add(span)
      }
    }
    if (finished.size > 0) this.#finish((span) => finished.has(span))
    return outcome
  }

  /** Ends the attempts of a member whose session has closed. */
  release(memberId: string, deliveryCountLimit: number): Released {
    return this.#releaseIf((span) => span.owner === memberId, 'disconnect', deliveryCountLimit)
  }

  /** Ends the attempts whose locks have expired. */
  expire(nowMs: number, deliveryCountLimit: number): Released {
    return this.#releaseIf(
      (span) => span.owner !== null && span.deadlineMs <= nowMs,
      'expiry',
      deliveryCountLimit,
    )
  }

  #releaseIf(isReleased: (span: Span) => boolean, cause: FailureCause, deliveryCountLimit: number): Released {
    const outcome = { released: 0, archived: 0 }
    this.#finish((span) => isReleased(span) && this.#endAttempt(span, cause, deliveryCountLimit, outcome))
    return outcome
  }

  /** Makes a span available again. Returns whether it has reached the delivery limit instead. */
  #endAttempt(span: Span, cause: FailureCause, deliveryCountLimit: number, outcome: Released): boolean {
    span.owner = null
    span.attempts++
    const isArchived = span.attempts >= deliveryCountLimit
    outcome[isArchived ? 'archived' : 'released'] += span.end - span.first
    this.#onFailure(rangeOf(span), cause, isArchived)
    return isArchived
  }

  #checkOwner(memberId: string, { firstOffset, lastOffset }: Acknowledgement): void {
    let offset = Math.max(firstOffset, this.startOffset)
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

  #finish(isFinished: (span: Span) => boolean): void {
    this.#spans = this.#spans.filter((span) => {
      if (!isFinished(span)) return true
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
