/**
 * Decompresses what a producer has sent. The libraries of Kafka's clients agree only on the usual form of each
 * codec, a single frame with nothing after it.
 */
import { type Codec, expand } from './codecs.ts'
import { expandSingleGzipMember } from './gzip.ts'
import { expandProducedLz4 } from './lz4-frame.ts'
import { allocateScratch } from './scratch.ts'
import { expandSnappy, isSingleSnappyStream } from './snappy.ts'
import { expandProducedZstd } from './zstd.ts'
import { zstdFrames } from './zstd-frame.ts'

export interface ProducedPayload {
  /** Valid until this thread decompresses anything else. */
  readonly records: Buffer
  /** Whether every client can decompress it. Otherwise the broker has to compress the records again. */
  readonly isPortable: boolean
}

/**
 * @param maxBytes bounds the result of decompression; it does not apply to the codec 'none'
 * @throws as `expand`; CorruptPayload also for what Kafka cannot decompress
 */
export function expandProduced(codec: Codec, payload: Buffer, maxBytes: number): ProducedPayload {
  switch (codec) {
    case 'none':
      return { records: payload, isPortable: true }
    case 'gzip': {
      const records = expandSingleGzipMember(payload, maxBytes, allocateScratch)
      return { records: records ?? expand(codec, payload, maxBytes), isPortable: records !== null }
    }
    case 'snappy':
      return {
        records: expandSnappy(payload, maxBytes, allocateScratch),
        isPortable: isSingleSnappyStream(payload),
      }
    case 'lz4':
      return { records: expandProducedLz4(payload, maxBytes), isPortable: true }
    case 'zstd': {
      const frames = zstdFrames(payload)
      const isPortable = frames[0]?.from === 0 && frames[0].end === payload.length
      return { records: expandProducedZstd(payload, frames, maxBytes), isPortable }
    }
  }
}
