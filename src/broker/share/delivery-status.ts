/** What a leader can tell about the records that it has delivered to a share group. */
import type { DeliveryRange } from '../../machines/share-state/state.ts'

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
}
