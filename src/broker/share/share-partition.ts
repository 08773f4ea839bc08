/**
 * The delivery of one partition to one share group. Pure: time and the content of the log are arguments.
 *
 *     delayed            due              acquire             accept, gap
 *     -------> waiting ------> available ---------> acquired -------------------------> finished
 *                 ^                ^                 |   |                                 ^
 *                 +----------------+-----------------+   +------------------> archiving ---+
 *              postponed,      unstarted, crashed,       reject, delivery limit     dead letter committed
 *              or failed       or failed without delay
 *
 * Only a failure uses an attempt. A lease that ends without an acknowledgement is a crash, which is counted apart. A
 * plain lock, as Kafka's consumers have, fails whenever it ends without acceptance.
 *
 * Only unfinished records are kept: available and acquired ones as spans of offsets in the same state, waiting ones in
 * a packed table. No fetch has reached the offsets from `endOffset` on; all others are finished.
 * @source KIP-932, KIP-1191
 */
import { partitionPoint } from '../../base/binary-search.ts'
import { Refused } from '../../base/errors.ts'
import type {
  DeliveryRange,
  Failures,
  InclusiveRange,
  LeasedRange,
  LeaseState,
  QueueState,
  ShareProgress,
} from '../../machines/share-state/state.ts'
import { crashesMax, type FailureReason } from '../../protocol/leases.ts'
import type { Acknowledgement, Outcome } from './acknowledgements.ts'
import type { Acquisition } from './acquisition.ts'
import { type ArchivingRange, FailedRecords } from './failed-records.ts'
import type { RetryPolicy } from './retry-policy.ts'
import type { DeletedRecords, InFlightRange } from './share-metrics.ts'
import { WaitingList } from './waiting-list.ts'

/**
 * A `plain` lock ends with its member's session. A lease is `inherited` from the previous leader until its member
 * claims it: the member may not know of the change yet, so the end of its session here says nothing about it.
 */
type LockKind = 'plain' | 'lease' | 'inherited'

interface Span {
  first: number
  /** The offset after the span's last record. */
  end: number
  /** Delivery attempts that have failed. */
  attempts: number
  /** See `LeasedRange` for these two. */
  crashes: number
  isAlone: boolean
  /** The member that holds the lock; null while the records are available. */
  owner: string | null
  lock: LockKind
  deadlineMs: number
  /** The member whose lease has expired. It can claim the records as long as nobody has acquired them. */
  lapsedOwner: string | null
  /** How many records were first acquired together with these. */
  setSize: number
}

function availableSpan(first: number, end: number, attempts: number, crashes = 0): Span {
  const setSize = end - first
  return {
    first,
    end,
    attempts,
    crashes,
    isAlone: false,
    owner: null,
    lock: 'plain',
    deadlineMs: 0,
    lapsedOwner: null,
    setSize,
  }
}

/**
 * Consumers normally reject a record themselves after it has crashed them `crashesMax` times, provided that it was the
 * only record in progress at the last crash. After this many further crashes the broker fails the record, because the
 * record may be crashing consumers before they can isolate it.
 */
export const spareCrashes = 10

/** The records that a change has released for a retry, and those that have reached the delivery limit. */
export interface Released {
  released: number
  archived: number
}

/** A plain lock ends by `expiry` or `disconnect`, and a lease by a `crash`. */
export type FailureCause = 'release' | 'reject' | 'expiry' | 'disconnect' | 'crash'

/** A delivery that has failed or crashed. */
export interface FailedDelivery extends DeliveryRange {
  readonly cause: FailureCause
  /** The attempts that have failed, without crashes and a rejection. */
  readonly attempts: number
  /** Whether it was the last delivery of its records. */
  readonly isDiscarded: boolean
  /** The failure reason that the consumer sent, if any. */
  readonly reason: string | null
}

const reasonOf = (message: string): FailureReason => ({ message, className: null, code: null, stack: null })

/** How many records may await their dead letters before they slow the partition down. Each write of the state has them all. */
export const archivingMax = 10_000

export class SharePartition {
  readonly waiting: WaitingList
  /** While a broker has no memory for more waiting records, they count against the limit on locks. */
  isAtWaitingLimit = false
  readonly #onFailure: (failure: FailedDelivery) => void
  readonly #failed: FailedRecords
  /** The available and the acquired records, as ascending and disjoint spans. */
  #spans: Span[]
  #endOffset: number
  /** The number of offsets in `#spans`. */
  #inFlight = 0
  #logStart = 0
  #localStart = 0

  /** @param leaseDeadlineMs when the stored leases expire unless their members claim them */
  constructor(
    stored: ShareProgress & QueueState,
    leaseDeadlineMs = 0,
    onFailure: (failure: FailedDelivery) => void = () => {},
  ) {
    const { endOffset, unfinished } = stored
    this.waiting = new WaitingList(stored.waiting)
    this.#failed = new FailedRecords(stored)
    this.#onFailure = onFailure
    this.#endOffset = endOffset
    this.#spans = unfinished.map(({ firstOffset, lastOffset, deliveryCount }) => {
      this.#inFlight += lastOffset + 1 - firstOffset
      return availableSpan(firstOffset, lastOffset + 1, deliveryCount)
    })
    for (const { firstOffset, lastOffset, memberId, crashes, isAlone } of stored.leases.ranges) {
      for (const span of this.#within(firstOffset, lastOffset + 1)) {
        span.crashes = crashes
        span.isAlone = isAlone
        if (memberId !== null) lock(span, memberId, 'inherited', leaseDeadlineMs)
      }
    }
  }

  /** The first offset that may still be delivered. */
  get startOffset(): number {
    return Math.min(this.#spans[0]?.first ?? this.#endOffset, this.waiting.records.firstOffset)
  }

  get endOffset(): number {
    return this.#endOffset
  }

  /** The records that await their dead letters, ascending. */
  get archiving(): readonly ArchivingRange[] {
    return this.#failed.archiving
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

  /** The state to store, besides `waiting` and `leaseState`. */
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
    return { endOffset: this.#endOffset, unfinished, ...this.#failed.failures() }
  }

  /** Plain locks are not stored: under a new leader, their records are available. */
  leaseState(): LeaseState {
    const ranges: LeasedRange[] = []
    for (const span of this.#spans) {
      const { first, end, crashes, isAlone } = span
      const memberId = span.lock === 'plain' ? null : span.owner
      if (memberId !== null || crashes > 0)
        ranges.push({ firstOffset: first, lastOffset: end - 1, memberId, crashes, isAlone })
    }
    return { ranges, ...this.#failed.storedReasons() }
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
    for (const { offset, attempts, crashes = 0 } of due) {
      if (last?.end !== offset || last.attempts !== attempts || last.crashes !== crashes) {
        last = availableSpan(offset, offset, attempts, crashes)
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
    return this.#inFlight - this.#awaitingDownload + Math.max(0, this.#failed.size - archivingMax)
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
    const { memberId, isLease, deadlineMs } = acquisition.options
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
      lock(span, memberId, isLease ? 'lease' : 'plain', deadlineMs)
      acquisition.add(span.first, span.end - 1, rangeOf(span).deliveryCount, span)
      // `isAlone` means that the consumer has announced that it is processing only this record. If that consumer
      // crashes, the record gets the blame. The record's new consumer has announced nothing yet.
      span.isAlone = false
    }
    if (first <= this.#endOffset && this.#endOffset < end) this.#acquireNew(end, acquisition)
    return acquisition.count > before
  }

  #acquireNew(batchEnd: number, acquisition: Acquisition): void {
    const { memberId, isLease, deadlineMs } = acquisition.options
    const first = this.#endOffset
    const count = acquisition.admitNew(batchEnd - first, this.#usedLocks)
    if (count === 0) return
    const end = first + count
    const last = this.#spans.at(-1)
    if (
      last?.end === first &&
      last.attempts + last.crashes === 0 &&
      acquisition.ranges.at(-1)?.lastOffset === first - 1
    ) {
      last.end = end
      last.setSize += count
    } else
      this.#spans.push(lock(availableSpan(first, end, 0), memberId, isLease ? 'lease' : 'plain', deadlineMs))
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
  archive(failed: readonly ArchivingRange[], end: number): void {
    this.#failed.archive(failed, end)
  }

  /** Finishes some ranges from `archiving` without dead letters. */
  discard(failed: readonly ArchivingRange[]): void {
    this.#failed.discard(failed)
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
    const tally = { released: 0, archived: 0 }
    const ended = new Set<Span>()
    for (const { firstOffset, lastOffset, type, outcome } of acknowledgements) {
      for (const span of this.#within(firstOffset, lastOffset + 1)) {
        if (type === 'reject') this.#fail(span, type, policy, outcome?.reason ?? null, outcome?.copyTopic)
        if (type === 'renew') renew(span, renewedUntilMs, outcome)
        else if (type !== 'release' || this.#release(span, outcome, policy, tally)) ended.add(span)
      }
    }
    if (ended.size > 0) this.#remove((span) => ended.has(span))
    return tally
  }

  /**
   * Renews the leases of a member on these offsets. Its other records are available again: the response that had them
   * was lost, so they have not started. Returns the offsets that it no longer holds, and whether there is anything to store.
   */
  claim(
    memberId: string,
    offsets: readonly number[],
    deadlineMs: number,
  ): { lost: number[]; hasChanged: boolean } {
    const claimed = new Set<Span>()
    const lost: number[] = []
    let hasChanged = false
    for (const offset of offsets) {
      const span = this.#spans[this.#indexOf(offset)]
      const isHeld =
        span !== undefined && span.first <= offset && (span.owner ?? span.lapsedOwner) === memberId
      if (!isHeld) lost.push(offset)
      else for (const one of this.#within(offset, offset + 1)) claimed.add(one)
    }
    for (const span of this.#spans) {
      if (claimed.has(span)) {
        hasChanged ||= span.owner === null || span.lock === 'plain'
        if (span.owner === null) span.crashes--
        lock(span, memberId, 'lease', deadlineMs)
      } else if (span.owner === memberId) {
        hasChanged = true
        span.owner = null
      }
    }
    return { lost, hasChanged }
  }

  /** Undoes an acquisition whose records have not reached their member. */
  takeBack(memberId: string, ranges: readonly InclusiveRange[]): void {
    for (const { firstOffset, lastOffset } of ranges)
      for (const span of this.#within(firstOffset, lastOffset + 1))
        if (span.owner === memberId) span.owner = null
  }

  /** A member has closed its session. It has not crashed, so its leases do not count as deliveries. */
  close(memberId: string, policy: RetryPolicy): Released {
    const tally = this.#endPlainLocks(memberId, policy)
    for (const span of this.#leasesOf(memberId)) {
      unlock(span)
      tally.released += span.end - span.first
    }
    return tally
  }

  /** A member has lost its connection. It has until `graceEndMs` to claim its leases on a new one. */
  disconnect(memberId: string, graceEndMs: number, policy: RetryPolicy): Released {
    for (const span of this.#leasesOf(memberId)) span.deadlineMs = Math.min(span.deadlineMs, graceEndMs)
    return this.#endPlainLocks(memberId, policy)
  }

  /** Ends the deliveries whose locks have expired. */
  expire(nowMs: number, policy: RetryPolicy): Released {
    const tally = { released: 0, archived: 0 }
    this.#remove((span) => {
      if (span.owner === null || span.deadlineMs > nowMs) return false
      return span.lock === 'plain'
        ? this.#endAttempt(span, 'expiry', policy, tally)
        : this.#crash(span, policy, tally)
    })
    return tally
  }

  #leasesOf(memberId: string): Span[] {
    return this.#spans.filter((span) => span.owner === memberId && span.lock === 'lease')
  }

  #endPlainLocks(memberId: string, policy: RetryPolicy): Released {
    const tally = { released: 0, archived: 0 }
    this.#remove(
      (span) =>
        span.owner === memberId &&
        span.lock === 'plain' &&
        this.#endAttempt(span, 'disconnect', policy, tally),
    )
    return tally
  }

  /** This and the next three methods return whether the span has to be removed, because it is not available at once. */
  #release(span: Span, outcome: Outcome | undefined, policy: RetryPolicy, tally: Released): boolean {
    if (outcome?.kind === 'postponed') return this.#postpone(span, outcome, policy, tally)
    if (outcome?.kind !== 'unstarted') return this.#endAttempt(span, 'release', policy, tally, outcome)
    unlock(span)
    return false
  }

  #postpone(span: Span, outcome: Outcome, policy: RetryPolicy, tally: Released): boolean {
    const dueMs = Math.max(outcome.dueMs, Math.ceil(policy.nowMs + outcome.delayMs))
    if (dueMs > Math.max(Math.ceil(policy.nowMs), policy.latestMsOf(span.first))) {
      // As a failure it ends with a dead letter, whereas retention would delete it while it waits.
      const reason = reasonOf("the record was postponed beyond its topic's retention")
      return this.#endAttempt(span, 'release', policy, tally, { reason, delayMs: dueMs - policy.nowMs })
    }
    this.#wait(span, () => dueMs)
    return true
  }

  #endAttempt(
    span: Span,
    cause: FailureCause,
    policy: RetryPolicy,
    tally: Released,
    { reason, delayMs }: Pick<Outcome, 'reason' | 'delayMs'> = { reason: null, delayMs: 0 },
  ): boolean {
    const { deliveryCountLimit, backoffMsAfter, nowMs } = policy
    unlock(span)
    span.attempts++
    const isArchived = span.attempts >= deliveryCountLimit
    tally[isArchived ? 'archived' : 'released'] += span.end - span.first
    if (isArchived) {
      this.#fail(span, cause, policy, reason)
      return true
    }
    this.#report(span, cause, false, reason)
    if (backoffMsAfter === null && delayMs === 0) return false
    this.#wait(span, (offset) =>
      Math.ceil(
        Math.min(nowMs + delayMs + (backoffMsAfter?.(span.attempts) ?? 0), policy.latestMsOf(offset)),
      ),
    )
    return true
  }

  /** No backoff follows a crash, because most records in one are healthy. */
  #crash(span: Span, policy: RetryPolicy, tally: Released): boolean {
    span.lapsedOwner = span.owner
    span.owner = null
    span.crashes++
    const isArchived = span.crashes >= crashesMax + spareCrashes
    tally[isArchived ? 'archived' : 'released'] += span.end - span.first
    if (isArchived)
      this.#fail(
        span,
        'crash',
        policy,
        reasonOf(`${span.crashes} workers have crashed while they held the record`),
      )
    else this.#report(span, 'crash', false, null)
    return isArchived
  }

  #wait({ first, end, attempts, crashes }: Span, dueMsOf: (offset: number) => number): void {
    for (let offset = first; offset < end; offset++)
      this.waiting.add({ offset, dueMs: dueMsOf(offset), attempts, crashes })
  }

  /** Ends the last delivery of a span, which the caller removes. */
  #fail(
    span: Span,
    cause: FailureCause,
    { hasDeadLetters }: RetryPolicy,
    reason: FailureReason | null,
    copyTopic: string | null = null,
  ): void {
    this.#failed.add({ ...rangeOf(span), isRejected: cause === 'reject', reason }, hasDeadLetters, copyTopic)
    this.#report(span, cause, true, reason)
  }

  #report(span: Span, cause: FailureCause, isDiscarded: boolean, reason: FailureReason | null): void {
    this.#onFailure({
      ...rangeOf(span),
      attempts: span.attempts,
      cause,
      isDiscarded,
      reason: reason?.message ?? null,
    })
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

function rangeOf({ first, end, attempts, crashes, owner }: Span): DeliveryRange {
  return {
    firstOffset: first,
    lastOffset: end - 1,
    deliveryCount: attempts + crashes + (owner === null ? 0 : 1),
  }
}

function lock(span: Span, memberId: string, kind: LockKind, deadlineMs: number): Span {
  span.owner = memberId
  span.lock = kind
  span.deadlineMs = deadlineMs
  span.lapsedOwner = null
  return span
}

/** Ends a delivery that was no crash. */
function unlock(span: Span): void {
  span.owner = null
  span.isAlone = false
}

function renew(span: Span, deadlineMs: number, outcome: Outcome | undefined): void {
  if (span.lock === 'inherited') span.lock = 'lease'
  if (outcome === undefined) span.deadlineMs = deadlineMs
  else span.isAlone = outcome.kind === 'startingAlone'
}
