/** Reads the changes of a machine back from its log. */
import { Faulted, Refused } from '../base/errors.ts'
import type { LogView } from '../log/log.ts'
import { isControl } from '../records/batch.ts'
import { forEachRecord } from '../records/records.ts'
import { batchPositions } from '../records/scan.ts'

/** Bytes of one read. The event loop is free between two reads, so a long replay does not block it. */
const readBytes = 262_144
/** Changes are written uncompressed, so this limit is never reached. */
const limits = { maxExpandedBytes: 268_435_456 }

export interface ReplayedChanges<Change> {
  readonly changes: readonly { readonly offset: number; readonly change: Change }[]
  readonly nextOffset: number
  readonly bytes: number
}

/** Reads changes from `offset` on, which is below `boundOffset`: at least one batch. @throws Faulted */
export async function readChanges<Change>(
  log: LogView,
  offset: number,
  boundOffset: number,
  decode: (key: Buffer, value: Buffer) => Change,
): Promise<ReplayedChanges<Change>> {
  const { batches, bytes, nextOffset } = await log.read(offset, {
    boundOffset,
    maxBytes: readBytes,
    minOne: true,
  })
  const changes: { offset: number; change: Change }[] = []
  try {
    for (const run of batches) {
      for (const at of batchPositions(run)) {
        if (isControl(run, at)) continue
        forEachRecord(run, at, limits, (record) => {
          if (record.offset < offset) return true
          if (record.key === null || record.value === null) {
            throw new Faulted(
              'bytes',
              `read a change at offset ${record.offset} in ${log.directory}: its key or value is missing`,
            )
          }
          changes.push({ offset: record.offset, change: decode(record.key, record.value) })
          return true
        })
      }
    }
  } catch (cause) {
    if (!(cause instanceof Refused)) throw cause
    throw new Faulted('bytes', `read changes at offset ${offset} in ${log.directory}`, { cause })
  }
  if (nextOffset <= offset) {
    throw new Faulted(
      'bytes',
      `read changes at offset ${offset} in ${log.directory}: the log holds none there`,
    )
  }
  return { changes, nextOffset, bytes }
}
