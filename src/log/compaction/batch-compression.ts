/**
 * Decompresses and compresses batches. Large ones go to the broker's worker thread, because gzip and zstd take 20 to 50
 * ms for each megabyte of JSON.
 */
import { type BufferPool, releaseAll } from '../../base/buffer-pool.ts'
import { Refused } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'
import { type Codec, expand, expandProduced } from '../../records/codecs.ts'
import { ExpandedTooLarge } from '../../records/errors.ts'
import { type Compression, withRecords } from '../../records/recompress.ts'
import { checkStoredRecords } from '../../records/record-scan.ts'
import { ReusedBuffer } from '../../records/scratch.ts'
import type { CompactionOptions } from './options.ts'

/** Smaller batches stay on the event loop: they take less than 0.5 ms, and the round trip to a thread costs 0.1 ms. */
const threadBytesMin: Readonly<Record<Codec, number>> = {
  none: Infinity,
  gzip: 16 * 1024,
  snappy: 64 * 1024,
  lz4: 64 * 1024,
  zstd: 16 * 1024,
}
const uncompressed: Compression = { codec: 'none', level: undefined }

export class BatchCompression {
  readonly #thread: NonNullable<CompactionOptions['thread']> | null
  readonly #expandedBytesMax: number
  readonly #buffers: BufferPool
  readonly #records = new ReusedBuffer()
  /** The pooled memory of the batches since `releaseBatches`. New buffers would cause full garbage collections. */
  readonly #batches: Buffer[] = []

  /** @param thread null: everything runs on the event loop, as the simulation requires */
  constructor(thread: CompactionOptions['thread'] | null, expandedBytesMax: number, buffers: BufferPool) {
    this.#buffers = buffers
    this.#thread = thread ?? null
    this.#expandedBytesMax = expandedBytesMax
  }

  /**
   * The uncompressed records of the batch at `at`, validated: a record that consumers cannot read must neither
   * replace another one nor be copied into a new batch. They are valid until the next call.
   * @param isValidated whether an earlier call has validated this batch
   * @throws Refused when they cannot be decompressed, or are malformed
   */
  async expandedRecords(buffer: Buffer, at: number, isValidated = false): Promise<Buffer> {
    const bytes = buffer.subarray(at, at + batch.batchSize(buffer, at))
    const records = await this.#expanded(bytes)
    if (!isValidated) checkStoredRecords(bytes, records)
    return records
  }

  async #expanded(bytes: Buffer): Promise<Buffer> {
    const codec = batch.codecOf(bytes, 0)
    const payload = bytes.subarray(batch.batchHeaderSize)
    if (codec === 'none') return payload
    const expanded = bytes.length < threadBytesMin[codec] ? null : await this.#byThread(bytes, uncompressed)
    if (expanded !== null) return expanded.subarray(batch.batchHeaderSize)
    try {
      const { records } = expandProduced(codec, payload, this.#expandedBytesMax)
      // A produce request may overwrite `records` as soon as compaction yields.
      const copy = this.#records.take(records.length)
      records.copy(copy)
      return copy
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      // The fast decoders refuse some forms that may be stored, such as linked lz4 blocks.
      return expand(codec, payload, this.#expandedBytesMax)
    }
  }

  /**
   * Returns a new batch of these uncompressed records, in the codec of `header`. It is valid until `releaseBatches`.
   * @throws Refused if the records are too large
   */
  async batchOf(header: Buffer, records: Buffer): Promise<Buffer> {
    const codec = batch.codecOf(header, 0)
    if (codec !== 'none' && records.length > this.#expandedBytesMax)
      throw new ExpandedTooLarge(codec, this.#expandedBytesMax)
    const compression = { codec, level: undefined }
    const isSmall = records.length < threadBytesMin[codec]
    const found = isSmall
      ? null
      : await this.#byThread(withRecords(header, records, uncompressed), compression)
    return found ?? withRecords(header, records, compression, this.#allocate)
  }

  releaseBatches(): void {
    releaseAll(this.#batches.splice(0))
  }

  readonly #allocate = (size: number): Buffer => {
    const bytes = this.#buffers.take(size)
    this.#batches.push(bytes)
    return bytes
  }

  /** Recompresses the batch on the worker thread. Returns null if there is no thread. */
  async #byThread(bytes: Buffer, compression: Compression): Promise<Buffer | null> {
    if (this.#thread === null) return null
    const records = new Uint8Array(bytes)
    const task = { records, compression, expandedBytesMax: this.#expandedBytesMax }
    const outcome = await this.#thread.run(task, [records.buffer])
    if (outcome === null) return null
    if ('refused' in outcome) throw new Refused(outcome.refused, outcome.detail)
    return Buffer.from(outcome.records.buffer, outcome.records.byteOffset, outcome.records.length)
  }
}
