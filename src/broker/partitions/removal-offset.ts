/**
 * Decides below which offset a replica may remove tombstones and transaction markers: the lowest clean offset of
 * all replicas. Below it no replica has a record that a tombstone deletes or that a marker decides, so no copy can
 * come to have one either, whichever replicas it is made from.
 * @see docs/internals/storage.md#the-removal-offset
 */
import type { HoldReason } from '../../protocol/compaction-holders.ts'
import { haveSameMembers } from '../../raft/membership.ts'

/** What one replica reports. */
export interface CleanOffsetReport {
  readonly cleanOffset: number
  /** The brokers that hold the partition, as far as the reporting broker knows. */
  readonly replicas: readonly number[]
}

/** Why a broker gave no report. */
export type MissingReport = 'offline' | 'replica unavailable'

export interface Holder {
  readonly nodeId: number
  readonly reason: HoldReason
}

export interface Removal {
  /** Tombstones and markers may be removed below this offset. */
  readonly offset: number
  /** The brokers that keep `offset` below the clean offset of this replica. */
  readonly heldBy: readonly Holder[]
}

/**
 * @param own the report of this replica
 * @param others the response of every other broker in `own.replicas`
 */
export function decideRemoval(
  own: CleanOffsetReport,
  others: ReadonlyMap<number, CleanOffsetReport | MissingReport>,
): Removal {
  let offset = own.cleanOffset
  const heldBy: Holder[] = []
  const hold = (nodeId: number, reason: HoldReason, atOffset = 0): void => {
    heldBy.push({ nodeId, reason })
    offset = Math.min(offset, atOffset)
  }
  for (const [nodeId, report] of others) {
    if (typeof report === 'string') hold(nodeId, report)
    // Hold if the replica sets differ: that broker may have sent old records to a replica that is unknown here.
    else if (!haveSameMembers(report.replicas, own.replicas)) hold(nodeId, 'reassignment')
    else if (report.cleanOffset < own.cleanOffset) hold(nodeId, 'compaction', report.cleanOffset)
  }
  return { offset, heldBy: heldBy.sort((a, b) => a.nodeId - b.nodeId) }
}
