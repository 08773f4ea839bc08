/** What a leader can tell about its deliveries to share groups. */
import type { DeliveryRange } from '../../machines/share-state/state.ts'

/** Deliveries to share groups since the broker started, in the partitions that it has led. */
export interface ShareCounters {
  /** Deliveries, including repeated ones. */
  acquiredRecords: number
  readonly acknowledgedRecords: Record<'gap' | 'accept' | 'release' | 'reject' | 'renew', number>
  /** Records whose acquisition lock has expired. */
  expiredLocks: number
  /** Records that have reached the delivery limit. */
  archivedRecords: number
  stateWrites: number
  failedStateWrites: number
}

export interface ShareMetrics extends Readonly<ShareCounters> {
  readonly sessions: number
  /** The share partitions in memory. */
  readonly partitions: number
  /** Records that are acquired or wait to be delivered again. */
  readonly inFlightRecords: number
  readonly waiting?: WaitingMetrics
}

/** Records that are delayed or back off. */
export interface WaitingMetrics {
  /** Each counts once on its leader, and once on its group's coordinator. */
  readonly records: number
  readonly recordsMax: number
  /** Since the broker started. */
  readonly deleted: DeletedRecords
}

/** Unfinished records that were deleted from the log. */
export interface DeletedRecords {
  readonly waiting: number
  /** In flight, or not reached by a fetch. The latter may be delayed too, or be offsets without a record. */
  readonly other: number
}

/** Unfinished records of a share group. Their `deliveryCount` includes a delivery in progress. */
export interface InFlightRange extends DeliveryRange {
  /** The member that holds their lock, if any. */
  readonly memberId: string | null
}

/** A delivery that has ended without the records being accepted. */
export interface DeliveryFailure extends DeliveryRange {
  readonly topicId: string
  readonly index: number
  readonly timeMs: number
  /** A `FailureCause` of the reporting broker's release. */
  readonly cause: string
  /** Whether the records are never delivered again. */
  readonly isDiscarded: boolean
  /** The failure reason that the consumer sent, if any. */
  readonly reason: string | null
}

export function zeroCounters(): ShareCounters {
  return {
    acquiredRecords: 0,
    acknowledgedRecords: { gap: 0, accept: 0, release: 0, reject: 0, renew: 0 },
    expiredLocks: 0,
    archivedRecords: 0,
    stateWrites: 0,
    failedStateWrites: 0,
  }
}
