import type { Partition } from '../../broker/partitions/partition.ts'

/** How long a partition with a single replica waits for its disk, in ms: the usual timeout of clients. */
const ownDiskMs = 30_000

/**
 * How long a request waits until `partition` has committed, in ms. In Kafka `timeoutMs` bounds only the wait for
 * other brokers, so that 0 or -1 succeed on a partition with a single replica and time out at once on others.
 * @source Kafka's DelayedProduce and DelayedDeleteRecords
 */
export function commitTimeoutMs({ replica }: Partition, timeoutMs: number): number {
  return Math.max(timeoutMs, replica.isSingleVoter ? ownDiskMs : 0)
}
