/** The program of the worker thread on which the broker compresses batches again, one after the other. */
import type { ErrorName } from '../base/error-codes.ts'
import { Refused } from '../base/errors.ts'
import { serveThread } from '../io/serve-thread.ts'
import { type Compression, recompress } from './recompress.ts'

export interface RecompressionTask {
  readonly records: Uint8Array
  readonly compression: Compression
  readonly expandedBytesMax: number
}

export type RecompressionOutcome =
  { readonly records: Uint8Array } | { readonly refused: ErrorName; readonly detail: string }

serveThread<RecompressionTask, RecompressionOutcome>(
  ({ records, compression, expandedBytesMax }, respond) => {
    try {
      const { buffer, byteOffset, byteLength } = records
      // Copied, because only a whole buffer can be transferred.
      const bytes = new Uint8Array(
        recompress(Buffer.from(buffer, byteOffset, byteLength), compression, expandedBytesMax),
      )
      respond({ records: bytes }, [bytes.buffer])
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      respond({ refused: error.code, detail: error.detail })
    }
  },
)
