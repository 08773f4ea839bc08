/**
 * A segment that compaction writes to replace one or several others. Until it is complete its files have
 * temporary names, so that recovery and the next round of cleaning can delete them.
 *
 * Adjacent empty batches are merged, except where every replica needs a batch boundary: at a Raft control entry, at an
 * epoch change, and at the first batch that the log retains.
 */

import { sizeOf } from '../../base/bytes.ts'
import type { File } from '../../io/world.ts'
import * as batch from '../../records/batch.ts'
import { emptyBatch, emptyBatchOffsetsMax } from '../../records/empty-batch.ts'
import { cleanedSuffix } from '../files/names.ts'
import type { LogFiles } from '../log-context.ts'
import { type AppendTimes, Segment, type SegmentStore } from '../segment/segment.ts'
import { SegmentIndex } from '../segment/segment-index.ts'
import type { Segments } from '../segment/segments.ts'
import type { ControlEntries } from '../state/control-entries.ts'

/** Sync after this many bytes, because one sync of a whole segment would block the disk for other logs for seconds. */
const syncBytes = 16 * 1024 * 1024

export interface CleanedSegmentOptions extends LogFiles {
  readonly segments: Segments
  readonly controlEntries: ControlEntries
  readonly baseOffset: number
}

export class CleanedSegment implements SegmentStore {
  readonly segment: Segment
  readonly #options: CleanedSegmentOptions
  #isInPlace = false
  /** The offsets of removed records that no batch covers yet. */
  #removed: { readonly from: number; readonly end: number; readonly epoch: number } | null = null
  /** Batches that are not in the file yet. */
  #pending: Buffer[] = []
  #droppedBytes = 0
  #syncedBytes = 0

  constructor(options: CleanedSegmentOptions) {
    this.#options = options
    this.segment = new Segment(options.baseOffset, this, null)
  }

  /** The size of the segment, including the batches that are not written yet or were dropped by `dropPending`. */
  get bytes(): number {
    return this.segment.bytes + sizeOf(this.#pending) + this.#droppedBytes
  }

  /** Frees the unwritten batches when the segment is going to be discarded. They still count in `bytes`. */
  dropPending(): void {
    this.#droppedBytes += sizeOf(this.#pending)
    this.#pending = []
  }

  /** Adds whole batches, which must not change until `write` has resolved. */
  add(batches: Buffer): void {
    this.#endRemoved()
    this.#pending.push(batches)
  }

  /**
   * Adds the offsets of the batch at `at` to an empty batch, because neither its records nor its producer are needed.
   */
  addRemoved(buffer: Buffer, at: number): void {
    const from = batch.baseOffset(buffer, at)
    const end = batch.nextOffset(buffer, at)
    const epoch = batch.leaderEpoch(buffer, at)
    const { controlEntries } = this.#options
    const removed = this.#removed
    const joins =
      removed !== null &&
      removed.epoch === epoch &&
      end - removed.from <= emptyBatchOffsetsMax &&
      controlEntries.nextControlEntryOffset(removed.from) >= end &&
      controlEntries.base.offset !== from
    if (!joins) this.#endRemoved()
    this.#removed = { from: joins ? removed.from : from, end, epoch }
  }

  /** Writes the pending batches. They keep the times of `source`, the segment that they come from. */
  async write(source: AppendTimes): Promise<void> {
    const batches = this.#pending
    if (batches.length === 0) return
    this.#pending = []
    const isFirst = this.segment.bytes === 0
    await this.segment.appendAsync(batches, source.lastAppendMs)
    if (isFirst) this.segment.firstAppendMs = source.firstAppendMs
    if (this.segment.bytes - this.#syncedBytes < syncBytes) return
    this.#syncedBytes = this.segment.bytes
    await this.segment.file.sync()
  }

  /** Completes the files and makes them durable. */
  async finish(source: AppendTimes): Promise<void> {
    this.#endRemoved()
    await this.write(source)
    this.segment.seal()
    await Promise.all([this.segment.file.sync(), this.segment.index.file.sync()])
  }

  /** Renames the batch file to its `.swap` name, from which recovery can complete the swap; see segment-swap.ts. */
  rename(path: string): void {
    this.#options.files.rename(this.segment.file, path, 'control')
  }

  /** Gives the files the names of a segment. */
  moveInPlace(): void {
    const { segments, files, baseOffset } = this.#options
    files.rename(this.segment.file, segments.path(baseOffset, 'batches'), 'control')
    files.rename(this.segment.index.file, segments.path(baseOffset, 'index'), 'control')
    this.#isInPlace = true
  }

  /** Deletes the files, unless the segment has replaced others in the log. */
  discardIfUnused(): void {
    if (this.#options.segments.list.includes(this.segment)) return
    this.segment.close()
    this.#options.disk.remove(this.#temporaryPath('batches'))
    this.#options.disk.remove(this.#temporaryPath('index'))
  }

  #endRemoved(): void {
    const removed = this.#removed
    if (removed === null) return
    this.#removed = null
    this.#pending.push(emptyBatch(removed.from, removed.end, removed.epoch))
  }

  // The members below implement `SegmentStore`. They keep the files under temporary names until `moveInPlace`.

  get indexIntervalBytes(): number {
    return this.#options.segments.indexIntervalBytes
  }

  openBatches(): File {
    return this.#options.files.open(this.#temporaryPath('batches'), 'create', 'rewrite')
  }

  openIndex(baseOffset: number, isNew: boolean): SegmentIndex {
    const { disk, files, segments } = this.#options
    if (this.#isInPlace) return segments.openIndex(baseOffset, isNew)
    const path = this.#temporaryPath('index')
    disk.remove(path)
    return new SegmentIndex(files.open(path, 'create', 'rewrite'), baseOffset, true)
  }

  indexRebuilt(segment: Segment, why: string): void {
    this.#options.segments.indexRebuilt(segment, why)
  }

  #temporaryPath(kind: 'batches' | 'index'): string {
    return `${this.#options.segments.path(this.#options.baseOffset, kind)}${cleanedSuffix}`
  }
}
