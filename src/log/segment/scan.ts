/**
 * Reads the batches of a segment's file one after the other and checks each: for recovery, for rebuilding an
 * index and for the commands `log dump` and `log verify`.
 */
import type { File } from '../../io/world.ts'
import * as batch from '../../records/batch.ts'
import { type BatchCheck, checkBatch } from '../../records/scan.ts'
import type { Allocate } from '../../records/scratch.ts'

/** A file, or a segment with its unflushed batches. */
type Readable = Pick<File, 'read' | 'readAsync'>

/** Where the scan has found something other than an intact batch in its place. */
export interface ScanProblem {
  readonly position: number
  readonly reason: Extract<BatchCheck, { ok: false }>['reason'] | 'misplaced'
  readonly detail: string
}

export interface ScanOptions {
  /** Where to begin, and the base offset of the batch there. */
  readonly position: number
  readonly offset: number
  readonly fileSize: number
  /** Returns what is wrong with the place or the epoch of a batch that is intact in itself, or null. */
  readonly misplaced?: (buffer: Buffer, at: number) => string | null
  readonly onBatch: (buffer: Buffer, at: number) => void
  /** Provides the memory for each chunk. By default all chunks share one buffer. */
  readonly allocate?: Allocate
}

const chunkSize = 1024 * 1024

/** The state of one scan. */
export class Scan {
  /** Where the intact batches end so far. */
  position: number
  nextOffset: number
  problem: ScanProblem | null = null
  readonly #options: ScanOptions
  #buffer = Buffer.allocUnsafe(0)
  #wanted = chunkSize

  constructor(options: ScanOptions) {
    this.#options = options
    this.position = options.position
    this.nextOffset = options.offset
  }

  get isDone(): boolean {
    return this.problem !== null || this.position >= this.#options.fileSize
  }

  /** Reads and checks the next chunk. Its buffer is valid until the next call. */
  async next(file: Readable): Promise<void> {
    const chunk = this.#chunk()
    this.#check(chunk.subarray(0, await file.readAsync(chunk, this.position)))
  }

  /** As `next`, but blocks the event loop. */
  nextNow(file: Readable): void {
    const chunk = this.#chunk()
    this.#check(chunk.subarray(0, file.read(chunk, this.position)))
  }

  /** Memory for the next read: a chunk, or all of a batch that is larger. */
  #chunk(): Buffer {
    const size = Math.min(this.#wanted, this.#options.fileSize - this.position)
    if (this.#options.allocate !== undefined) return this.#options.allocate(size)
    if (this.#buffer.length < size) this.#buffer = Buffer.allocUnsafe(size)
    return this.#buffer.subarray(0, size)
  }

  /** Checks the bytes at `position`: fewer than `#wanted` only where the file ends. */
  #check(buffer: Buffer): void {
    const { fileSize, misplaced, onBatch } = this.#options
    const isLast = this.position + buffer.length >= fileSize || buffer.length < this.#wanted
    let at = 0
    this.#wanted = chunkSize
    while (at < buffer.length) {
      // The end of a chunk may cut a header in two: the next chunk begins with it.
      if (!isLast && buffer.length - at < batch.batchHeaderSize) return
      const check = checkBatch(buffer, at, buffer.length)
      if (!check.ok && check.reason === 'short' && !isLast) {
        this.#wanted = Math.max(chunkSize, batch.batchSize(buffer, at))
        if (this.#wanted <= fileSize - this.position || this.#wanted === chunkSize) return
      }
      if (!check.ok) {
        this.problem = { position: this.position, reason: check.reason, detail: check.detail }
        return
      }
      const offset = batch.baseOffset(buffer, at)
      const fault =
        offset === this.nextOffset
          ? (misplaced?.(buffer, at) ?? null)
          : `a batch at offset ${offset} where ${this.nextOffset} comes next`
      if (fault !== null) {
        this.problem = { position: this.position, reason: 'misplaced', detail: fault }
        return
      }
      onBatch(buffer, at)
      at += check.size
      this.position += check.size
      this.nextOffset = batch.nextOffset(buffer, at - check.size)
    }
    if (isLast && this.position < fileSize) {
      const detail = `the file ends at ${this.position}, not at ${fileSize}`
      this.problem = { position: this.position, reason: 'short', detail }
    }
  }
}

/**
 * Up to this size, a blocking read is faster than the trip to a thread, which counts when thousands of small logs are
 * opened.
 */
const blockingBytesMax = 16_384

/** Scans a file; a large one in the thread pool, because 1 GB takes a second and other logs can open meanwhile. */
export async function scanFile(file: Readable, options: ScanOptions): Promise<Scan> {
  if (options.fileSize - options.position <= blockingBytesMax) return scanFileNow(file, options)
  const scan = new Scan(options)
  while (!scan.isDone) await scan.next(file)
  return scan
}

/** As `scanFile`, but blocks the event loop: for rare repairs during which the log must not change. */
export function scanFileNow(file: Readable, options: ScanOptions): Scan {
  const scan = new Scan(options)
  while (!scan.isDone) scan.nextNow(file)
  return scan
}
