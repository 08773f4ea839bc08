import { Refused } from '../../base/errors.ts'
import type { Partition } from '../../broker/partitions/partition.ts'

/**
 * The condition of ConditionalProduce. Nothing may be awaited between this check and the append. A broker that does
 * not lead the partition passes it, since its append fails with the better error.
 * @throws Refused OFFSET_OUT_OF_RANGE
 */
export function checkLogEnd(partition: Partition, expectedEnd: number): void {
  const { end } = partition.replica.log
  if (end === expectedEnd || partition.refusal(-1) !== null) return
  throw new Refused('OFFSET_OUT_OF_RANGE', `${partition.name} ends at offset ${end}, not at ${expectedEnd}`)
}
