/**
 * Each recovery of the cluster begins a new range of producer ids. An id therefore tells whether it was
 * issued before the last recovery, and none that the lost brokers have issued is issued again.
 */
import { crc32c } from '../../base/crc32c.ts'
import type { ClusterState } from './state.ts'

type Allocation = Pick<ClusterState, 'nextProducerId'>

/** The ids in one range: more than a cluster ever allocates, while 9000 ranges fit into the safe integers. */
const rangeSize = 1e12

/** Kafka counts its ids from 0, so the ids below this one are left to a cluster that lograft replaces. */
const clusterOffsetMin = 1e10
/** Spreads the 32-bit hashes of cluster ids over about a quarter of a range. */
const idsPerHash = 64

/**
 * The next id to issue. Each cluster enters a range at an offset that depends on its id. Otherwise a producer whose
 * address is switched to a different cluster could share its id there, and its batches would be dropped as duplicates.
 */
export function firstFreeProducerId(state: Allocation & Pick<ClusterState, 'clusterId'>): number {
  const clusterOffset = clusterOffsetMin + (crc32c(Buffer.from(state.clusterId)) >>> 0) * idsPerHash
  return Math.max(state.nextProducerId, producerIdRangeStart(state) + clusterOffset)
}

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
