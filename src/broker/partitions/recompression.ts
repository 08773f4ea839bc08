/**
 * Compresses batches again for topics whose `compression.type` is not `producer`. Large ones are compressed on a
 * worker thread. The batches of a partition keep the order in which they arrived.
 */
import { Refused } from '../../base/errors.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import type { WorkerThread } from '../../io/worker-thread.ts'
import { BatchCompression } from '../../log/compaction/batch-compression.ts'
import { attributeBits, attributes, batchHeaderSize, batchSize, verifyCrc } from '../../records/batch.ts'
import { codecOfId } from '../../records/codecs.ts'
import type { Compression } from '../../records/recompress.ts'
import type { RecompressionOutcome, RecompressionTask } from '../../records/recompression-thread.ts'
import { expandedBytesMax } from './component-settings.ts'
import type { Partition } from './partition.ts'

export type RecompressionThread = Pick<WorkerThread<RecompressionTask, RecompressionOutcome>, 'run' | 'close'>

export class Recompression {
  readonly #thread: RecompressionThread | null
  readonly #compression: BatchCompression
  /** The last batch of each partition that has batches in progress. */
  readonly #last = new Map<Partition, Promise<void>>()

  /** @param thread null: everything is compressed on the event loop, as the simulation needs it */
  constructor(thread: RecompressionThread | null) {
    this.#thread = thread
    this.#compression = new BatchCompression(thread, expandedBytesMax)
  }

  /** Whether a batch has to pass through `run` before it is appended. */
  isNeeded(partition: Partition, records: Buffer): boolean {
    const { settings } = partition
    if (settings.compressionType === 'producer' && this.#last.size === 0) return false
    return this.#last.has(partition) || isOtherwiseCompressed(records, compressionOf(settings))
  }

  /** Calls back with the batch to append, or with the refusal, after all batches before it. */
  run(partition: Partition, records: Buffer, onDone: (outcome: Buffer | Refused) => void): void {
    const before = this.#last.get(partition)
    const compressed = this.compressed(partition.settings, records)
    const done = Promise.all([compressed, before]).then(([outcome]) => {
      if (this.#last.get(partition) === done) this.#last.delete(partition)
      onDone(outcome)
    })
    this.#last.set(partition, done)
  }

  /** The batch as the topic wants it. One that is invalid stays as it is: `Partition.append` says why. */
  async compressed(settings: TopicSettings, records: Buffer): Promise<Buffer | Refused> {
    const compression = compressionOf(settings)
    if (compression === null || !isOtherwiseCompressed(records, compression)) return records
    if (batchSize(records, 0) !== records.length || records.length > settings.maxMessageBytes) return records
    if (!verifyCrc(records, 0)) return records
    try {
      return await this.#compression.compressed(records, compression)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return error
    }
  }

  close(): void {
    this.#thread?.close()
  }
}

/** null: batches are stored as they came. */
function compressionOf({ compressionType, compressionLevel }: TopicSettings): Compression | null {
  if (compressionType === 'producer') return null
  return { codec: compressionType === 'uncompressed' ? 'none' : compressionType, level: compressionLevel }
}

function isOtherwiseCompressed(records: Buffer, compression: Compression | null): boolean {
  if (compression === null || records.length < batchHeaderSize) return false
  const codec = codecOfId(attributes(records, 0) & attributeBits.codec)
  return codec !== null && codec !== compression.codec
}
