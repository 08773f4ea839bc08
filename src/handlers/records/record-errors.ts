import { Refused } from '../../base/errors.ts'
import { recordsWithoutKey } from '../../broker/partitions/record-keys.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import { forEachRecord } from '../../records/records.ts'

export interface RecordError {
  readonly batchIndex: number
  readonly batchIndexErrorMessage: string
}

/** Only batches that were refused are expanded, and no further than a batch usually needs. */
const expandedBytesMax = 4 * 1024 * 1024

/**
 * The records of a refused batch whose timestamps are out of range, so that a producer can tell them from the
 * others (KIP-467). None when the records cannot be read.
 */
export function timestampErrors(records: Buffer, settings: TopicSettings, nowMs: number): RecordError[] {
  const oldest = nowMs - settings.messageTimestampBeforeMaxMs
  const newest = nowMs + settings.messageTimestampAfterMaxMs
  const errors: RecordError[] = []
  let batchIndex = 0
  try {
    forEachRecord(records, 0, { maxExpandedBytes: expandedBytesMax }, ({ timestamp }) => {
      if (timestamp !== -1 && (timestamp < oldest || timestamp > newest)) {
        const range = `the timestamp should be within [${oldest}, ${newest}]`
        errors.push({
          batchIndex,
          batchIndexErrorMessage: `timestamp ${timestamp} is out of range: ${range}`,
        })
      }
      batchIndex++
      return undefined
    })
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    return []
  }
  return errors
}

/** The records of a refused batch that have no key, in a topic that needs keys. */
export function keyErrors(records: Buffer, { isCompacted }: TopicSettings): RecordError[] {
  if (!isCompacted) return []
  try {
    const batchIndexErrorMessage = 'a record of a compacted topic needs a key'
    return recordsWithoutKey(records).map((batchIndex) => ({ batchIndex, batchIndexErrorMessage }))
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    return []
  }
}
