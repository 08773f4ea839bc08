/**
 * Producer ids that no cluster issues: the upper half of the safe integers. Restored batches get them, because their
 * own ids may belong to different producers in the cluster that holds them now.
 */
import { crc32c } from '../base/crc32c.ts'

const retiredMin = 2 ** 52

/** Whether a cluster may issue this id. */
export function isIssuable(producerId: number): boolean {
  return producerId >= 0 && producerId < retiredMin
}

/** Returns a one-to-one mapping to retired ids. It shifts them by a 52-bit hash, which keeps different origins apart. */
export function retiredIdsOf(origin: string): (id: number) => number {
  const shift = (crc32c(Buffer.from(origin)) >>> 12) * 2 ** 32 + crc32c(Buffer.from(origin).reverse())
  return (id) => retiredMin + ((shift + id) % retiredMin)
}
