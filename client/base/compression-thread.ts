/**
 * The worker thread that compresses the records of one batch at a time (connection/compressor.ts). It returns null when
 * it cannot compress them.
 */
import { serveThread } from '../../src/io/serve-thread.ts'
import { type Codec, compress } from '../../src/records/codecs.ts'

export interface CompressionTask {
  readonly codec: Codec
  readonly level: number | undefined
  readonly bytes: Uint8Array
}

export interface CompressionOutcome {
  readonly bytes: Uint8Array | null
}

serveThread<CompressionTask, CompressionOutcome>(({ codec, level, bytes }, respond) => {
  let outcome: CompressionOutcome = { bytes: null }
  try {
    const records = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    // Copied, because a codec may return a part of a larger buffer, and only a whole buffer can be
    // transferred.
    outcome = { bytes: new Uint8Array(compress(codec, records, level)) }
  } catch {
    // The event loop then compresses the batch itself, and any error surfaces there.
  }
  respond(outcome, outcome.bytes === null ? [] : [outcome.bytes.buffer as ArrayBuffer])
})
