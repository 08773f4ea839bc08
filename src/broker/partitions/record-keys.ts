/** Compaction keeps the latest record of each key, so records without a key have no place in a compacted topic. */
import { Refused } from '../../base/errors.ts'
import { forEachRecord } from '../../records/records.ts'
import { expandedBytesMax } from './component-settings.ts'

/**
 * The numbers of the records in a batch that have no key.
 * @throws Refused when the records cannot be read, and so could not be compacted either
 */
export function recordsWithoutKey(records: Buffer): number[] {
  const found: number[] = []
  let index = 0
  forEachRecord(records, 0, { maxExpandedBytes: expandedBytesMax }, ({ key }) => {
    if (key === null) found.push(index)
    index++
    return undefined
  })
  return found
}

/** @throws Refused INVALID_RECORD that names the first record without a key; or as `recordsWithoutKey` */
export function checkKeys(records: Buffer, partition: string): void {
  const [first] = recordsWithoutKey(records)
  if (first === undefined) return
  throw new Refused(
    'INVALID_RECORD',
    `record ${first} of the batch has no key, and ${partition} is compacted`,
  )
}
