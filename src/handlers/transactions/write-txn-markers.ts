/**
 * WriteTxnMarkers, for `kafka-transactions abort`, which ends a hanging transaction. lograft's brokers use a
 * call of their own (Completions).
 */
import { errorCode } from '../../base/error-codes.ts'
import { WriteTxnMarkers } from '../../protocol/apis/write-txn-markers.ts'
import { handler } from '../handler.ts'
import { writeTxnMarkersAccess } from './access.ts'

export const writeTxnMarkersHandler = handler(
  WriteTxnMarkers,
  writeTxnMarkersAccess,
  async (request, { broker }) => {
    const markers = request.markers.map(async ({ transactionResult: isCommit, topics, ...marker }) => ({
      producerId: marker.producerId,
      topics: await Promise.all(
        topics.map(async ({ name, partitionIndexes }) => {
          const partitions = partitionIndexes.map((index) => ({ topic: name, index }))
          const errors = await broker.markers.write({ ...marker, isCommit, partitions })
          return {
            name,
            partitions: partitionIndexes.map((partitionIndex, at) => ({
              partitionIndex,
              errorCode: errorCode(errors[at] ?? 'NONE'),
            })),
          }
        }),
      ),
    }))
    return { markers: await Promise.all(markers) }
  },
)
