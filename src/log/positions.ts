/**
 * How far the entries of a log have come. Each position is an exclusive end, and they keep this order:
 *
 *     synced <= flushed <= written <= readable <= end
 *     synced <= durable <= written
 */
import { assert } from '../base/assert.ts'
import type { ControlEntries } from './state/control-entries.ts'

export class LogPositions {
  readonly #controlEntries: Pick<ControlEntries, 'positionOf'>
  /** The entries below it are appended. */
  end = 0
  endOffset = 0
  /** The entries below it are staged: the control log has the control entries, and the segments serve the batches. */
  readable = 0
  readableOffset = 0
  /** The entries below it are in the log's own files. */
  flushed = 0
  flushedOffset = 0
  /** The entries below it survive a power loss, in the log's own files or in the write-ahead log. */
  durable = 0
  /** The entries below it survive a power loss in the log's own files. */
  synced = 0

  constructor(controlEntries: Pick<ControlEntries, 'positionOf'>, endOffset: number, isSynced: boolean) {
    this.#controlEntries = controlEntries
    this.reset(endOffset, controlEntries.positionOf(endOffset))
    if (isSynced) this.synced = this.durable = this.end
  }

  /** The entries below it survive the process. */
  get written(): number {
    return Math.max(this.flushed, this.durable)
  }

  /** The batches below `offset` are staged, and so are the control entries at it. */
  stagedTo(offset: number): void {
    this.readableOffset = offset
    this.readable = this.#controlEntries.positionOf(offset)
    if (this.flushedOffset === offset) this.flushed = this.readable
  }

  /** A flush of the batches below `offset` has ended. Some of them may have been truncated meanwhile. */
  flushedTo(offset: number): void {
    this.flushedOffset = Math.min(offset, this.readableOffset)
    this.flushed = Math.min(this.#controlEntries.positionOf(offset), this.readable)
  }

  /** `Durability.truncate` lowers `durable` and `synced`. */
  truncate(offset: number, position: number): void {
    this.end = position
    this.endOffset = offset
    this.readable = Math.min(this.readable, position)
    this.readableOffset = Math.min(this.readableOffset, offset)
    this.flushed = Math.min(this.flushed, position)
    this.flushedOffset = Math.min(this.flushedOffset, offset)
  }

  /** The files hold the whole log, which ends here. */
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
