/**
 * The locks of one share session, and the acknowledgements and renewals that it has yet to send. Leases move between
 * sessions, one partition at a time. In between, they are in a `HeldLocks` without a session.
 */
import { acknowledgeType } from '../../src/protocol/apis/share-acknowledge.ts'
import type { KafkaError } from '../base/errors.ts'
import type { PartitionId } from '../consumer/member-session.ts'
import { partitionKey } from '../consumer/topic-names.ts'
import {
  acknowledgementOf,
  announcementOf,
  type PartitionAcknowledgements,
  type PendingAcknowledgement,
} from './acknowledgements.ts'
import type { OffsetRange } from './acquired-records.ts'
import {
  type Lease,
  LockLost,
  type LockOwner,
  RecordLock,
  type Report,
  type ShareRecord,
} from './record-lock.ts'

export interface LockListener {
  /** The lock has got its outcome. `settled` follows. */
  decided(lock: RecordLock): void
  /** There is something to send. */
  acknowledgementsPending(): void
  /**
   * This is called once for each acknowledged record. `error` is null when the broker has confirmed the
   * acknowledgement.
   */
  settled(lock: RecordLock, error: KafkaError | null): void
}

/** A lock is renewed after this part of its duration, which leaves time for a fetch in progress and a slow response. */
const renewalShare = 1 / 3

class PartitionLocks implements LockOwner {
  readonly partition: PartitionId
  /** The locks without an outcome, by offset. */
  readonly undecided = new Map<number, RecordLock>()
  pending: PendingAcknowledgement[] = []
  readonly #listener: LockListener

  constructor(partition: PartitionId, listener: LockListener) {
    this.partition = partition
    this.#listener = listener
  }

  acknowledge(lock: RecordLock): void {
    this.#listener.decided(lock)
    if (lock.loss !== null) {
      this.#listener.settled(lock, lock.loss)
      return
    }
    this.undecided.delete(lock.offset)
    // A request may name an offset only once, so the outcome replaces an unsent announcement.
    if ((lock.lease?.crashes ?? 0) > 0) this.pending = this.pending.filter((item) => item.lock !== lock)
    this.pending.push(acknowledgementOf(lock))
    this.#listener.acknowledgementsPending()
  }

  announce(lock: RecordLock, report: Report): void {
    this.pending.push(announcementOf(lock, report))
    this.#listener.acknowledgementsPending()
  }

  /** The locks without an outcome, and those whose outcome is unsent. */
  all(): Set<RecordLock> {
    return new Set([...this.undecided.values(), ...this.pending.flatMap(({ lock }) => lock ?? [])])
  }

  /**
   * Gives up the locks that meet the condition. Unsent acknowledgements without a lock are dropped only when all locks
   * are.
   */
  lose(reason: () => KafkaError, isLost?: (lock: RecordLock) => boolean): void {
    const lost = [...this.undecided.values()].filter((lock) => isLost?.(lock) ?? true)
    for (const { offset } of lost) this.undecided.delete(offset)
    const unsent: RecordLock[] = []
    this.pending = this.pending.filter(({ lock, type }) => {
      if (isLost !== undefined && (lock === null || !isLost(lock))) return true
      if (lock !== null && type !== acknowledgeType.renew) unsent.push(lock)
      return false
    })
    if (lost.length + unsent.length === 0) return
    const error = reason()
    // The application's listeners run last, because they may acknowledge other records.
    for (const lock of lost) lock.loss = error
    for (const lock of lost) lock.lose(error)
    for (const lock of unsent) this.#listener.settled(lock, lock.sendError ?? error)
  }
}

export class HeldLocks {
  /** Monotonic milliseconds: no lock is due for renewal or expires earlier. */
  checkAt = Infinity
  canRenew = true
  readonly #listener: LockListener
  readonly #partitions = new Map<string, PartitionLocks>()
  #durationMs = 0
  #acquiredAt = 0

  constructor(listener: LockListener) {
    this.#listener = listener
  }

  get hasUndecided(): boolean {
    return this.#some(({ undecided }) => undecided.size > 0)
  }

  get hasPending(): boolean {
    return this.#some(({ pending }) => pending.length > 0)
  }

  /** The partitions in which there may be locks. */
  get partitions(): PartitionId[] {
    return [...this.#partitions.values()].map(({ partition }) => partition)
  }

  has(key: string): boolean {
    return this.#partitions.has(key)
  }

  /** Hands over the leases of a partition, even if there are none: the broker may know of some that never arrived. */
  moveTo(other: HeldLocks, partition: PartitionId): void {
    const key = partitionKey(partition)
    // Both have the partition only if these are plain locks of an earlier leader, from before an upgrade.
    if (other.has(key)) this.#partitions.get(key)?.lose(() => new LockLost('the leader has changed'))
    else other.#partitions.set(key, this.#of(partition))
    other.#durationMs ||= this.#durationMs
    other.checkAt = 0
    this.#partitions.delete(key)
  }

  /** Forgets the partitions without locks, except those for which `isKept` holds. */
  prune(isKept: (partition: PartitionId) => boolean = () => false): void {
    for (const [key, { partition, undecided, pending }] of this.#partitions)
      if (undecided.size + pending.length === 0 && !isKept(partition)) this.#partitions.delete(key)
  }

  /** Returns the offsets to claim. Acknowledgements without a lock are dropped, because their records come again. */
  claim(partition: PartitionId): number[] {
    const locks = this.#of(partition)
    locks.pending = locks.pending.filter(({ lock }) => lock !== null)
    return [...locks.all()].map(({ offset }) => offset)
  }

  /** @param sentAt the leases last from this time at the earliest */
  claimed(partition: PartitionId, lost: readonly number[], sentAt: number, durationMs: number): void {
    const locks = this.#of(partition)
    const offsets = new Set(lost)
    this.#durationMs = durationMs
    for (const lock of locks.all()) this.#extend(lock, sentAt)
    locks.lose(
      () => new LockLost('the broker no longer holds it for this member'),
      ({ offset }) => offsets.has(offset),
    )
  }

  /** Keeps acknowledgements that may not have arrived, to send them again after a claim. */
  putBack({ partition, items }: PartitionAcknowledgements, error: KafkaError): void {
    for (const { lock, type } of items)
      if (lock !== null && type !== acknowledgeType.renew) lock.sendError = error
    const isCurrent = ({ lock, type }: PendingAcknowledgement): boolean =>
      type !== acknowledgeType.renew || (lock?.outcome === null && lock.loss === null)
    const locks = this.#of(partition)
    locks.pending = [...items.filter(isCurrent), ...locks.pending]
  }

  /** How long a fetch may delay the next request. A handler that has run for long can afford a later confirmation. */
  patienceMs(now: number): number {
    if (this.hasPending) return 0
    if (!this.hasUndecided) return Infinity
    return Math.min((now - this.#acquiredAt) / 4, (this.#durationMs * renewalShare) / 2)
  }

  /** Whether all unsent acknowledgements belong to these partitions, which are given by key. */
  hasPendingOnlyIn(partitions: ReadonlyMap<string, unknown>): boolean {
    return !this.#some(
      ({ partition, pending }) => pending.length > 0 && !partitions.has(partitionKey(partition)),
    )
  }

  acquire(
    partition: PartitionId,
    records: readonly ShareRecord[],
    now: number,
    durationMs: number,
    leaseOf: (offset: number) => Lease | null,
  ): RecordLock[] {
    const locks = this.#of(partition)
    this.#durationMs = durationMs
    this.#acquiredAt = now
    if (locks.undecided.size + locks.pending.length > 0) {
      const offsets = new Set(records.map(({ offset }) => offset))
      locks.lose(
        () => new LockLost('the broker has delivered the record again'),
        ({ offset }) => offsets.has(offset),
      )
    }
    return records.map((record) => {
      const lock = new RecordLock(record, partition, leaseOf(record.offset), locks)
      locks.undecided.set(lock.offset, lock)
      this.#extend(lock, now)
      return lock
    })
  }

  /** Acknowledges offsets that no handler gets. */
  skip(partition: PartitionId, ranges: readonly OffsetRange[], type: number): void {
    for (const { firstOffset, lastOffset } of ranges)
      this.#of(partition).pending.push({ firstOffset, lastOffset, type, lock: null, report: null })
  }

  /** Gives up expired locks: one of them in a request would make the broker refuse the others of its partition. */
  expire(now: number): void {
    if (now < this.checkAt) return
    const why = this.canRenew
      ? 'it was not renewed in time, because the broker was slow or unreachable, or the event loop was blocked'
      : `it lasts ${this.#durationMs} ms, and the broker does not renew locks`
    this.checkAt = Infinity
    for (const locks of this.#partitions.values()) {
      locks.lose(
        () => new LockLost(why),
        ({ expiresAt }) => expiresAt <= now,
      )
      for (const { renewAt, expiresAt } of locks.undecided.values())
        this.checkAt = Math.min(this.checkAt, this.canRenew ? renewAt : Infinity, expiresAt)
      for (const { lock } of locks.pending) this.checkAt = Math.min(this.checkAt, lock?.expiresAt ?? Infinity)
    }
  }

  /** Returns the renewals that are due, with those that will be soon. Call `expire` first. */
  takeRenewals(now: number): PartitionAcknowledgements[] {
    if (now < this.checkAt || !this.canRenew) return []
    const soon = now + (this.#durationMs * renewalShare) / 2
    return [...this.#partitions.values()].flatMap(({ partition, undecided }) => {
      const due = [...undecided.values()].filter(({ renewAt }) => renewAt <= soon)
      for (const lock of due) lock.renewAt = Infinity
      return due.length === 0 ? [] : { partition, items: due.map(acknowledgementOf) }
    })
  }

  takePending(): PartitionAcknowledgements[] {
    return [...this.#partitions.values()].flatMap((locks) => {
      const { partition, pending: items } = locks
      locks.pending = []
      return items.length === 0 ? [] : { partition, items }
    })
  }

  /** @param sentAt the locks last from this time at the earliest */
  renewed({ items }: PartitionAcknowledgements, sentAt: number, durationMs: number): void {
    if (durationMs > 0) this.#durationMs = durationMs
    for (const { lock } of items) if (lock !== null) this.#extend(lock, sentAt)
  }

  notRenewed({ partition, items }: PartitionAcknowledgements, cause: KafkaError): void {
    const refused = new Set(items.map(({ lock }) => lock))
    this.#of(partition).lose(
      () => new LockLost(cause.message, { cause }),
      (lock) => refused.has(lock),
    )
  }

  settle({ items }: PartitionAcknowledgements, error: KafkaError | null): void {
    for (const { lock, type } of items) {
      if (type === acknowledgeType.renew) lock?.announced(error === null)
      else if (lock !== null) this.#listener.settled(lock, error)
    }
  }

  /** Gives up the locks of one partition, or all. */
  lose(cause: KafkaError, partition?: PartitionId): void {
    const affected = partition === undefined ? this.#partitions.values() : [this.#of(partition)]
    for (const locks of affected) locks.lose(() => new LockLost(cause.message, { cause }))
  }

  #extend(lock: RecordLock, from: number): void {
    lock.renewAt = from + this.#durationMs * renewalShare
    lock.expiresAt = from + this.#durationMs
    this.checkAt = Math.min(this.checkAt, lock.renewAt)
  }

  #some(condition: (locks: PartitionLocks) => boolean): boolean {
    for (const locks of this.#partitions.values()) if (condition(locks)) return true
    return false
  }

  #of(partition: PartitionId): PartitionLocks {
    const key = partitionKey(partition)
    const locks = this.#partitions.get(key) ?? new PartitionLocks(partition, this.#listener)
    this.#partitions.set(key, locks)
    return locks
  }
}
