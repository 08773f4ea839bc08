/**
 * Each recovery of the cluster begins a new range of producer ids. An id therefore tells whether it was
 * issued before the last recovery, and none that the lost brokers have issued is issued again.
 */
import type { ClusterState } from './state.ts'

type Allocation = Pick<ClusterState, 'nextProducerId'>

/** The ids in one range: more than a cluster ever allocates, while 9000 ranges fit into the safe integers. */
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

/** The most ids that one allocation may skip. It is a share of what is left, so that skipping never ends a range. */
export function skippableProducerIds(state: Allocation): number {
  return Math.floor((nextProducerIdRange(state) - state.nextProducerId) / 10_000)
}
