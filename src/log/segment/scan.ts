/**
 * Reads the batches of a segment's file one after the other and checks each: for recovery, for rebuilding an
 * index and for the commands `log dump` and `log verify`.
 */
import { isBadSector } from '../../base/errors.ts'
import type { File } from '../../io/world.ts'
import * as batch from '../../records/batch.ts'
import { type BatchCheck, checkBatch } from '../../records/scan.ts'
import type { Allocate } from '../../records/scratch.ts'
import { badSectorBytes } from '../files/bad-sectors.ts'
import type { ControlEntries } from '../state/control-entries.ts'

/** A file, or a segment with its unflushed batches. */
export type Readable = Pick<File, 'read' | 'readAsync'>

/** Where the scan has found something other than an intact batch in its place. */
export interface ScanProblem {
  readonly position: number
  readonly reason:
    | Extract<BatchCheck, { ok: false }>['reason']
    | 'misplaced'
    | 'unreadable'
    | 'missing'
    | 'stray'
  readonly detail: string
}

export interface ScanOptions {
  /** Where to begin, and the base offset of the batch there. */
  readonly position: number
  readonly offset: number
  readonly fileSize: number
  /** Returns what is wrong with the place or the epoch of a batch that is intact in itself, or null. */
  readonly misplaced?: ((buffer: Buffer, at: number) => string | null) | undefined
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
  /** The size of the next batch, or of its header while the size is unknown. */
  #needed = batch.batchHeaderSize
  /** The end of the last chunk that the disk failed to read. Up to there, the scan reads no page that it does not need. */
  #failedEnd = 0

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
    try {
      this.#check(chunk.subarray(0, await file.readAsync(chunk, this.position)))
    } catch (error) {
      this.#readFailed(error, chunk)
    }
  }

  /** As `next`, but blocks the event loop. */
  nextNow(file: Readable): void {
    const chunk = this.#chunk()
    try {
      this.#check(chunk.subarray(0, file.read(chunk, this.position)))
    } catch (error) {
      this.#readFailed(error, chunk)
    }
  }

  /** Repeats a chunk that has a bad sector in small reads, which find the first batch on that sector. */
  #readFailed(error: unknown, chunk: Buffer): void {
    if (!isBadSector(error)) throw error
    if (this.position < this.#failedEnd)
      this.problem = {
        position: this.position,
        reason: 'unreadable',
        detail: 'the disk cannot read a batch (EIO)',
      }
    this.#failedEnd = this.position + chunk.length
    this.#needed = batch.batchHeaderSize
  }

  get #wanted(): number {
    if (this.position >= this.#failedEnd) return Math.max(chunkSize, this.#needed)
    return Math.ceil((this.position + this.#needed) / badSectorBytes) * badSectorBytes - this.position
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
    this.#needed = batch.batchHeaderSize
    while (at < buffer.length) {
      // The end of a chunk may cut a header in two: the next chunk begins with it.
      if (!isLast && buffer.length - at < batch.batchHeaderSize) return
      const check = checkBatch(buffer, at, buffer.length)
      if (!check.ok && check.reason === 'short' && !isLast) {
        this.#needed = batch.batchSize(buffer, at)
        if (this.#needed <= Math.max(chunkSize, fileSize - this.position)) return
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

/**
 * Checks that a batch has the leader epoch recorded for its offset, and that no Raft control entry lies inside the
 * batch. Returns a description of the problem, or null.
 */
export function misplacedIn(controlEntries: ControlEntries, buffer: Buffer, at: number): string | null {
  const offset = batch.baseOffset(buffer, at)
  const next = batch.nextOffset(buffer, at)
  const base = controlEntries.base.offset
  // The epochs below the base are not known any more. A batch that reaches over the base is left from the
  // log before a reset.
  if (offset < base)
    return next > base ? `a batch up to ${next} that spans the start of the log at ${base}` : null
  const epoch = batch.leaderEpoch(buffer, at)
  const expected = controlEntries.epochAt(offset)
  if (epoch !== expected) return `epoch ${epoch} where the journal has ${expected}`
  const controlEntry = controlEntries.nextControlEntryOffset(offset)
  return controlEntry < next ? `a batch up to ${next} that spans a control entry at ${controlEntry}` : null
}
