/**
 * Tracks the newest entries of one log, which the write-ahead log makes durable.
 *
 * Replay only appends batches to an intact segment. So a write is copied to the write-ahead log only if it directly
 * follows another write in the same segment. Everything else needs a sync of the log's own files: a control entry, a
 * new segment, a truncation, the first write after opening. Consecutive copied writes form a *run*, which is durable
 * only once the log's files are synced up to the run's start.
 */
import { unpooledCopy } from '../../base/buffer-pool.ts'
import * as batch from '../../records/batch.ts'
import type { WalRecord } from './frames.ts'
import { WalRun, type WriteAheadLog } from './write-ahead-log.ts'

/** Consecutive batches that are appended to one segment, with no Raft control entry between them. */
export interface SegmentWrite extends WalRecord {
  readonly bytes: number
  readonly endPosition: number
  /** The CRC of the batch that precedes this write. `WalTail.copy` sets it. */
  previousCrc: number
}

export class WalTail {
  readonly #wal: WriteAheadLog
  readonly #name: string
  readonly #encodedName: Buffer
  readonly #onChange: () => void
  #run: WalRun | null = null
  /** The position after the last write, and the CRC of its last batch. */
  #end = -1
  #lastCrc = 0
  #truncatedAt = -1

  /** @param onChange called when `committedAbove` or `pendingAbove` has changed */
  constructor(wal: WriteAheadLog, name: string, onChange: () => void) {
    this.#wal = wal
    this.#name = name
    this.#encodedName = unpooledCopy(Buffer.from(name))
    this.#onChange = onChange
  }

  /** Whether the last write was copied to the write-ahead log. */
  get isInUse(): boolean {
    return this.#run?.isAbandoned === false
  }

  /** The position up to which the log is durable, given that its own files are synced up to `synced`. */
  committedAbove(synced: number): number {
    const run = this.#run
    return run !== null && run.start <= synced ? Math.max(synced, run.committedEnd) : synced
  }

  /** As `committedAbove`, after the commit rounds that are under way. */
  pendingAbove(synced: number): number {
    const run = this.#run
    return run?.isAbandoned === false && run.start <= synced ? Math.max(synced, run.end) : synced
  }

  /** Whether these batches may go to the write-ahead log. The caller must ensure that they begin no new segment. */
  accepts({ bytes, position }: SegmentWrite): boolean {
    return position === this.#end && position > this.#truncatedAt && this.#wal.accepts(bytes)
  }

  hasSpaceFor({ bytes }: SegmentWrite): boolean {
    return this.#wal.hasSpaceFor(this.#encodedName, bytes)
  }

  whenFreed(): Promise<void> {
    return this.#wal.whenFreed()
  }

  /** Copies a write to the write-ahead log, and returns the copy. The caller has checked `accepts`. */
  copy(write: SegmentWrite): Buffer {
    if (this.#run?.isAbandoned !== false)
      this.#run = new WalRun(this.#name, this.#encodedName, write.position, this.#onChange)
    this.#run.end = write.endPosition
    write.previousCrc = this.#lastCrc
    this.#advance(write)
    return this.#wal.append(this.#run, write, write.bytes)
  }

  /** Ends the run, because only a sync of the segment makes `write` durable. */
  bypass(write: SegmentWrite): void {
    this.abandon()
    this.#advance(write)
  }

  #advance({ batches, endPosition }: SegmentWrite): void {
    this.#end = endPosition
    this.#lastCrc = batch.crc(batches[batches.length - 1] as Buffer, 0)
  }

  truncate(position: number): void {
    this.abandon()
    this.#end = -1
    this.#truncatedAt = position
  }

  abandon(): void {
    if (this.#run !== null) this.#run.isAbandoned = true
    this.#run = null
  }
}
