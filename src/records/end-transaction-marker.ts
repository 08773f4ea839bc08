/**
 * The control batch that ends a transaction in a partition. It holds one record:
 *
 *     key    int16 version = 0, int16 type: 0 abort, 1 commit
 *     value  int16 version = 0, int32 epoch of the coordinator
 *
 * @source org.apache.kafka.common.record.internal: EndTransactionMarker, ControlRecordType (4.3.1)
 */
import { Malformed } from '../base/bytes.ts'
import { Refused } from '../base/errors.ts'
import * as batch from './batch.ts'
import { BatchBuilder, readRecords } from './records.ts'

export interface EndTransactionMarker {
  readonly producerId: number
  readonly producerEpoch: number
  /** The leader epoch of the coordinator's partition of `__transaction_state`. */
  readonly coordinatorEpoch: number
  readonly isCommit: boolean
}

const abortType = 0
const commitType = 1
/** More than the one record takes. */
const recordBytesMax = 1024

export function buildEndTransactionMarker(marker: EndTransactionMarker, nowMs: number): Buffer {
  const { producerId, producerEpoch, coordinatorEpoch, isCommit } = marker
  const key = Buffer.alloc(4)
  key.writeInt16BE(isCommit ? commitType : abortType, 2)
  const value = Buffer.alloc(6)
  value.writeInt32BE(coordinatorEpoch, 2)
  const flags = { isTransactional: true, isControl: true }
  const builder = new BatchBuilder({ codec: 'none', producerId, producerEpoch, ...flags })
  builder.append({ timestamp: nowMs, key, value })
  return builder.build()
}

/**
 * Reads the marker in a control batch; null if the batch is empty, because compaction has removed the record, or
 * holds a control record of another type.
 * @throws Malformed
 */
export function readEndTransactionMarker(buffer: Buffer, at: number): EndTransactionMarker | null {
  if (batch.recordCount(buffer, at) === 0) return null
  const record = controlRecord(buffer, at)
  const type = record?.key?.length === 4 ? record.key.readInt16BE(2) : -1
  if ((type !== abortType && type !== commitType) || (record?.value?.length ?? 0) < 6) return null
  return {
    producerId: batch.producerId(buffer, at),
    producerEpoch: batch.producerEpoch(buffer, at),
    coordinatorEpoch: record?.value?.readInt32BE(2) ?? -1,
    isCommit: type === commitType,
  }
}

/** Only brokers write control batches, so a malformed one is damage. */
function controlRecord(buffer: Buffer, at: number) {
  try {
    return readRecords(buffer, at, { maxExpandedBytes: recordBytesMax })[0]
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    throw new Malformed(`the control batch at offset ${batch.baseOffset(buffer, at)}: ${error.detail}`)
  }
}
