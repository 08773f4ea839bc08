/**
 * Each recovery of the cluster begins a new range of producer ids (decision 45). An id therefore tells whether it was
 * issued before the last recovery, and none that the lost brokers have issued is issued again.
 */
import type { ClusterState } from './state.ts'

type Allocation = Pick<ClusterState, 'nextProducerId'>

/** More than a cluster ever allocates; it leaves room for 9000 recoveries among the safe integers. */
const rangeSize = 1e12

/** The lowest producer id that can have been issued since the last recovery; 0 if there was none. */
export function producerIdRangeStart({ nextProducerId }: Allocation): number {
  return nextProducerId - (nextProducerId % rangeSize)
}

export function nextProducerIdRange(state: Allocation): number {
  return producerIdRangeStart(state) + rangeSize
}

export function isFromBeforeRecovery(state: Allocation, producerId: number): boolean {
  return producerId >= 0 && producerId < producerIdRangeStart(state)
}
