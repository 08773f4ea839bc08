/**
 * Tracks how far a log's entries have come on their way to the disk. A position is an index in the Raft log, which
 * counts records and Raft's own entries. Each stage has an exclusive end position, and this order always holds:
 *
 *     synced <= flushed <= written <= readable <= end
 *     synced <= durable <= written
 */
import { assert } from '../base/assert.ts'
import type { ControlEntries } from './state/control-entries.ts'

export class LogPositions {
  readonly #controlEntries: Pick<ControlEntries, 'positionOf'>
  /** The end of the appended entries. */
  end = 0
  endOffset = 0
  /** The end of the entries that readers can see. Some of them may be only in memory. */
  readable = 0
  readableOffset = 0
  /** The end of the entries that are written to the log's own files. */
  flushed = 0
  flushedOffset = 0
  /** The end of the entries that survive a power loss, in the log's own files or in the write-ahead log. */
  durable = 0
  /** The end of the entries that are synced in the log's own files. */
  synced = 0

  constructor(controlEntries: Pick<ControlEntries, 'positionOf'>, endOffset: number, isSynced: boolean) {
    this.#controlEntries = controlEntries
    this.reset(endOffset, controlEntries.positionOf(endOffset))
    if (isSynced) this.synced = this.durable = this.end
  }

  /** The end of the entries that survive a crash of the process. */
  get written(): number {
    return Math.max(this.flushed, this.durable)
  }

  /** Makes the batches below `offset` count as readable, and also Raft's own entries that precede record `offset`. */
  stagedTo(offset: number): void {
    this.readableOffset = offset
    this.readable = this.#controlEntries.positionOf(offset)
    if (this.flushedOffset === offset) this.flushed = this.readable
  }

  /** Records that the batches below `offset` are flushed, except any that were truncated during the flush. */
  flushedTo(offset: number): void {
    this.flushedOffset = Math.min(offset, this.readableOffset)
    this.flushed = Math.min(this.#controlEntries.positionOf(offset), this.readable)
  }

  /** Moves the ends back after a truncation. `durable` and `synced` are left to `Durability.truncate`. */
  truncate(offset: number, position: number): void {
    this.end = position
    this.endOffset = offset
    this.readable = Math.min(this.readable, position)
    this.readableOffset = Math.min(this.readableOffset, offset)
    this.flushed = Math.min(this.flushed, position)
    this.flushedOffset = Math.min(this.flushedOffset, offset)
  }

  /** Moves the end of the log to `offset` and `position`, and counts all entries as flushed. */
  reset(offset: number, position: number): void {
    this.end = this.readable = this.flushed = position
    this.endOffset = this.readableOffset = this.flushedOffset = offset
  }

  assertOrder(): void {
    const { synced, durable, flushed, readable, flushedOffset, readableOffset } = this
    assert(synced <= flushed && synced <= durable, 'a synced entry is flushed and durable')
    assert(flushed <= readable && flushedOffset <= readableOffset, 'a flushed entry is readable')
    assert(durable <= readable, 'a durable entry is readable')
    assert(readable <= this.end && readableOffset <= this.endOffset, 'a readable entry is appended')
  }
}
