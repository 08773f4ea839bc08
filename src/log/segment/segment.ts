/**
 * One segment: a file of batches as they were received, and the index that finds them.
 *
 * The segment in memory follows every change at once, and its file later: the newest batches are only in memory until
 * they are flushed, and after a truncation the file is longer for a while. The writer of the log decides when.
 */

import { assert } from '../../base/assert.ts'
import { putInt64 } from '../../base/big-endian.ts'
import { releaseAll, retainAll } from '../../base/buffer-pool.ts'
import { Faulted, isBadSector, OutOfResources } from '../../base/errors.ts'
import { noItems, withItem } from '../../base/short-list.ts'
import { codeOf } from '../../io/directories.ts'
import type { File } from '../../io/world.ts'
import * as batch from '../../records/batch.ts'
import { checkBatch } from '../../records/scan.ts'
import type { SegmentSummary } from '../log.ts'
import type { ControlEntries } from '../state/control-entries.ts'
import { Preallocation } from './preallocation.ts'
import { scanFileNow } from './scan.ts'
import { EntryList, IndexDamaged, type OnIndexEntry, type SegmentIndex } from './segment-index.ts'

/** Where the segments of a log have their files. */
export interface SegmentStore {
  readonly indexIntervalBytes: number
  openBatches(baseOffset: number): File
  /** Opens the index that is there; with `isNew`, an empty one in its place. */
  openIndex(baseOffset: number, isNew: boolean): SegmentIndex
  /** The index of `segment` was damaged, and has been rebuilt. */
  indexRebuilt(segment: Segment, why: string): void
}

export type AppendTimes = Readonly<Pick<Segment, 'firstAppendMs' | 'lastAppendMs'>>

/** What recovery has found in a segment. */
export interface SegmentContent extends AppendTimes {
  readonly totals: SegmentTotals
  /** The index, if recovery has loaded it. */
  readonly index: SegmentIndex | null
  /** The entries that follow those of `index`, or without it all entries; null if the index on disk is complete. */
  readonly entries: EntryList | null
  readonly holes?: readonly Hole[]
}

/** The base offset of a batch and its position in the segment's file, as in Kafka's class of this name. */
export interface OffsetPosition {
  readonly offset: number
  readonly position: number
}

/** The offsets and the bytes of consecutive damaged batches. */
export interface Hole {
  readonly from: OffsetPosition
  readonly to: OffsetPosition
  /** What is wrong with the first of them. */
  readonly detail: string
}

/** Stands in for the bytes of a hole: the base offset of a header, by which a scan recognizes the end of the batches before it. */
export function holeStub(offset: number): Buffer {
  const stub = Buffer.alloc(8)
  putInt64(stub, 0, offset)
  return stub
}

/** The batches between two holes, or between a hole and an end of the segment. There may be none. */
export interface RunBeforeHole {
  readonly from: OffsetPosition
  readonly to: OffsetPosition
  /** The hole that begins at `to`. */
  readonly hole: Hole | undefined
}

export interface IndexedPosition extends OffsetPosition {
  /** The largest timestamp in the segment before the position; -1 when there is none. */
  readonly timestampBefore: number
}

/** Whole batches of a segment, one after the other. */
export interface SegmentSlice {
  readonly bytes: Buffer
  /** Where they begin in the file. */
  readonly position: number
  readonly nextOffset: number
}

/**
 * A shared scratch buffer for the batch headers between two index entries. At the usual interval one read gets them
 * all.
 */
const headersBuffer = Buffer.allocUnsafeSlow(4096)
const noBytes = Buffer.alloc(0)

export class Segment implements SegmentSummary {
  readonly baseOffset: number
  readonly #store: SegmentStore
  /** These parts are created at their first use, because a start finds many segments that are never read or written. */
  #openedFile: File | null = null
  #zeros: Preallocation | null = null
  #openedIndex: SegmentIndex | null
  #totals: SegmentTotals
  /** The wall clock at the first append, from which `segment.ms` counts. */
  firstAppendMs: number
  lastAppendMs: number
  /** Bytes that an earlier process wrote: they may not be in the page cache. */
  readonly recoveredBytes: number
  /**
   * The damage that `rebuildIndex` has found. It is remembered, because consumers repeat a failed fetch and each would
   * scan the segment again.
   */
  #damage: Faulted | null = null
  #holes: readonly Hole[]
  #unflushed: Unflushed | null = null
  /** Where the last write began. Readers that keep up with the log continue there, and need no search. */
  #lastWrite: { offset: number; position: number; timestampBefore: number } | null = null
  /** The files are being deleted: a read that fails because of that begins again. */
  isRemoved = false
  readonly #addEntry: OnIndexEntry = (offset, position, timestampBefore) =>
    this.index.append(offset - this.baseOffset, position, timestampBefore)
  /** The index is sparse, so it does without an entry for which it has no disk space or descriptor. */
  readonly #tryAddEntry: OnIndexEntry = (offset, position, timestampBefore) => {
    try {
      this.#addEntry(offset, position, timestampBefore)
    } catch (error) {
      if (!(error instanceof OutOfResources)) throw error
    }
  }

  /** @param content null for a new, empty segment */
  constructor(baseOffset: number, store: SegmentStore, content: SegmentContent | null) {
    this.baseOffset = baseOffset
    this.#store = store
    const isIndexNew = content === null || content.entries !== null
    this.#openedIndex = content?.index ?? (isIndexNew ? store.openIndex(baseOffset, true) : null)
    this.#totals = content?.totals ?? new SegmentTotals(baseOffset)
    this.#holes = content?.holes ?? noItems
    this.recoveredBytes = this.#totals.bytes
    this.firstAppendMs = content?.firstAppendMs ?? 0
    this.lastAppendMs = content?.lastAppendMs ?? 0
    content?.entries?.forEach(this.#addEntry)
  }

  /** It may lack the last batches. `read` and `readAsync` have them all. */
  get file(): File {
    this.#openedFile ??= this.#store.openBatches(this.baseOffset)
    return this.#openedFile
  }

  get #preallocation(): Preallocation {
    this.#zeros ??= new Preallocation(this.file)
    return this.#zeros
  }

  get index(): SegmentIndex {
    this.#openedIndex ??= this.#store.openIndex(this.baseOffset, false)
    return this.#openedIndex
  }

  get endOffset(): number {
    return this.#totals.endOffset
  }

  get bytes(): number {
    return this.#totals.bytes
  }

  get maxTimestamp(): number {
    return this.#totals.maxTimestamp
  }

  /** The batches that the file lacks; null if there are none. */
  get unflushed(): Unflushed | null {
    return this.#unflushed
  }

  /** Where the batches in the file end. */
  get flushedEnd(): OffsetPosition {
    return this.#unflushed?.start ?? this.#end
  }

  get #end(): OffsetPosition {
    return this.#totals.end
  }

  /** The damage that a scan has found, in ascending order. */
  get holes(): readonly Hole[] {
    return this.#holes
  }

  setHoles(holes: readonly Hole[]): void {
    this.#holes = holes
    this.#damage = null
  }

  intactRuns(): RunBeforeHole[] {
    const starts = [{ offset: this.baseOffset, position: 0 }, ...this.#holes.map(({ to }) => to)]
    return starts.map((from, at) => ({ from, to: this.#holes[at]?.from ?? this.#end, hole: this.#holes[at] }))
  }

  holeAt(offset: number): Hole | undefined {
    return this.#holes.find(({ from, to }) => from.offset <= offset && offset < to.offset)
  }

  /** Returns how many bytes follow `position` before the next hole begins, or the segment ends. */
  bytesUntilHole(position: number): number {
    for (const { from } of this.#holes) if (from.position > position) return from.position - position
    return this.bytes - position
  }

  /** Writes `bytes` at the end, as a hole that reaches up to `endOffset`. @throws Faulted */
  async appendHole(bytes: Buffer, endOffset: number, detail: string): Promise<void> {
    const from = this.#end
    await this.file.writeAsync([bytes], from.position)
    this.#totals.skipTo({ offset: endOffset, position: from.position + bytes.length }, this.#addEntry)
    this.setHoles([...this.#holes, { from, to: this.#end, detail }])
  }

  /** Adds batches that are not in the file yet. The caller puts their bytes into the result. @throws Faulted */
  addUnflushed(batches: readonly Buffer[], nowMs: number): Unflushed {
    this.#unflushed ??= new Unflushed(this.#end)
    this.#add(batches, nowMs, this.#tryAddEntry)
    return this.#unflushed
  }

  /** Writes `batches` at the end, in the thread pool, and adds them. Each buffer holds one or more. @throws Faulted */
  async appendAsync(batches: readonly Buffer[], nowMs: number): Promise<void> {
    await this.file.writeAsync(batches, this.bytes)
    this.#add(batches, nowMs, this.#addEntry)
  }

  #add(batches: readonly Buffer[], nowMs: number, onEntry: OnIndexEntry): void {
    if (this.bytes === 0) this.firstAppendMs = nowMs
    this.#lastWrite ??= { offset: 0, position: 0, timestampBefore: 0 }
    this.#lastWrite.offset = this.endOffset
    this.#lastWrite.position = this.bytes
    this.#lastWrite.timestampBefore = this.maxTimestamp
    this.lastAppendMs = nowMs
    const interval = this.#store.indexIntervalBytes
    for (const bytes of batches) {
      for (let at = 0; at < bytes.length; at += batch.batchSize(bytes, at))
        this.#totals.add(bytes, at, interval, onEntry)
    }
  }

  /** Writes the unflushed batches, and perhaps zeros after them. Returns how many zeros. @throws Faulted */
  flush(zerosMax: number): number {
    const unflushed = this.#unflushed
    if (unflushed === null) return 0
    const zeros = this.#preallocation.write(unflushed.buffers, unflushed.start.position, zerosMax)
    this.#flushed(unflushed.buffers.length, this.#end)
    return zeros
  }

  /**
   * Writes the unflushed batches in the thread pool. Batches may be added or truncated meanwhile, but not added after
   * a truncation. @throws Faulted
   */
  async flushAsync(): Promise<void> {
    const unflushed = this.#unflushed
    if (unflushed === null) return
    const buffers = unflushed.buffers.slice()
    const end = this.#end
    await this.file.writeAsync(buffers, unflushed.start.position)
    assert((this.#unflushed ?? unflushed) === unflushed, 'truncated batches are replaced after their write')
    this.#flushed(buffers.length, end)
  }

  #flushed(count: number, end: OffsetPosition): void {
    const { position } = this.flushedEnd
    assert(
      position + (this.#unflushed?.bytes ?? 0) === this.bytes,
      'the unflushed batches end with the segment',
    )
    this.#unflushed?.flushed(count, end)
    if (end.position >= this.bytes) this.#unflushed = null
  }

  /** Forgets the unflushed batches of a segment that is no longer read. */
  dropUnflushed(): void {
    this.#unflushed = null
  }

  /** A flush has failed on a full disk: removes what it left after the last whole batch. @throws Faulted */
  removePartialWrite(): void {
    // If the batches were truncated meanwhile, that truncation shortens the file when it is safe.
    if (this.#unflushed !== null) this.#preallocation.removePartialWrite(this.#unflushed.start.position)
  }

  /**
   * Returns the size of the most recent write, if that write begins at `offset` and has not reached the file yet.
   * Otherwise returns 0.
   */
  unflushedWriteBytes(offset: number): number {
    const bytes = offset === this.#lastWrite?.offset ? this.bytes - this.#lastWrite.position : 0
    return bytes <= (this.#unflushed?.bytes ?? 0) ? bytes : 0
  }

  /** As `File.read`, with the unflushed batches. */
  read(into: Buffer, position: number): number {
    const inFile = this.#partInFile(into, position)
    const copied = this.#unflushed?.copyTo(into, position) ?? 0
    try {
      const got = inFile.length === 0 ? 0 : this.file.read(inFile, position)
      return got < inFile.length ? got : got + copied
    } catch (error) {
      return this.#readFailed(error, position)
    }
  }

  /** As `File.readAsync`, with the unflushed batches. They are copied first, because a flush may free their memory. */
  async readAsync(into: Buffer, position: number): Promise<number> {
    const inFile = this.#partInFile(into, position)
    const copied = this.#unflushed?.copyTo(into, position) ?? 0
    try {
      const got = inFile.length === 0 ? 0 : await this.file.readAsync(inFile, position)
      return got < inFile.length ? got : got + copied
    } catch (error) {
      return this.#readFailed(error, position)
    }
  }

  /** A deleted file reads as an empty one, so that its batches are missing like those of a truncated file. */
  #readFailed(error: unknown, position: number): number {
    if (codeOf(error) === 'ENOENT' && !this.isRemoved) return 0
    throw isBadSector(error)
      ? new SegmentDamaged(this.file.path, position, 'a bad sector', error.cause)
      : error
  }

  #partInFile(into: Buffer, position: number): Buffer {
    if (this.#unflushed === null) return into
    const bytes = this.#unflushed.start.position - position
    return bytes <= 0 ? noBytes : into.subarray(0, bytes)
  }

  /** Truncates the file after the last batch, which removes preallocated zeros. @throws Faulted */
  trim(): void {
    this.#preallocation.trim(this.bytes)
  }

  /**
   * Removes preallocated zeros, and completes and writes the index. More may still be appended.
   * @throws Faulted
   */
  seal(): void {
    this.trim()
    if (this.#totals.unindexedBytes > 0) this.#totals.addEntry(this.#addEntry)
    this.index.flush()
  }

  /** The last indexed batch at or before the one that holds `offset`. It is not checked against the file. */
  floorOfOffset(offset: number): IndexedPosition {
    if (offset === this.#lastWrite?.offset) return { ...this.#lastWrite }
    let floor = this.#withIndex(() => this.#entry(this.index.floorOfOffset(offset - this.baseOffset)))
    // The headers in a hole may not lead to the batches after it.
    for (const { to } of this.#holes)
      if (floor.offset < to.offset && to.offset <= offset) floor = { ...floor, ...to }
    return floor
  }

  /** The first indexed batch that begins above `offset`, or else the end of the segment. */
  entryAfter(offset: number): OffsetPosition {
    return this.#withIndex(() => {
      const entry = this.index.floorOfOffset(offset - this.baseOffset) + 1
      return entry < this.index.count ? this.#entry(entry) : this.#end
    })
  }

  /** As `floorOfOffset`, for the batch at a file position. */
  floorOfPosition(position: number): IndexedPosition {
    return this.#withIndex(() => this.#entry(this.index.floorOfPosition(position)))
  }

  /** As `floorOfOffset`, for the first record whose timestamp is at least `timestamp`. */
  floorOfTime(timestamp: number): IndexedPosition {
    return this.#withIndex(() => this.#entry(this.index.floorOfTime(timestamp)))
  }

  /** The last boundary between batches that the index knows, at or below both a position and an offset. */
  lastBoundary(position: number, offset: number): OffsetPosition {
    const byPosition = position >= this.bytes ? this.#end : this.floorOfPosition(position)
    return byPosition.offset <= offset ? byPosition : this.floorOfOffset(offset)
  }

  /**
   * Where the batch begins that holds `offset`; the end of the segment when none does. Reads headers from the
   * file, on the event loop. @throws Faulted
   */
  locate(offset: number): IndexedPosition {
    const floor = this.floorOfOffset(offset)
    try {
      return this.#search(floor, offset)
    } catch (error) {
      if (floor.position === 0 || !isDamage(error) || this.holeAt(offset) !== undefined) throw error
      this.rebuildIndex(error.message)
      return this.#search(this.floorOfOffset(offset), offset)
    }
  }

  /**
   * Checks the offsets, epochs and checksums of batches that were read. For `isRelayed`, see `FetchLimits`.
   * @throws Faulted 'bytes'
   */
  verify(
    { bytes, position }: SegmentSlice,
    controlEntries: Pick<ControlEntries, 'epochOf'>,
    isRelayed = false,
  ): void {
    if (bytes.length === 0) return
    // Unflushed batches were checked on arrival, and have never left memory.
    const checksummedBytes = isRelayed ? 0 : this.flushedEnd.position - position
    let offset = batch.baseOffset(bytes, 0)
    for (let at = 0; at < bytes.length; at += batch.batchSize(bytes, at)) {
      const problem =
        headerProblem(bytes, at, offset) ??
        contentProblem(bytes, at, controlEntries.epochOf(offset), at >= checksummedBytes)
      if (problem !== null) throw damaged(this.file.path, position + at, problem)
      offset = batch.nextOffset(bytes, at)
    }
  }

  /** Checks an entry of the index against the file, on the event loop. @throws Faulted */
  isBoundary({ offset, position }: OffsetPosition): boolean {
    if (position === this.bytes) return offset === this.endOffset
    const got = this.read(headersBuffer.subarray(0, batch.batchHeaderSize), position)
    return got === batch.batchHeaderSize && headerProblem(headersBuffer, 0, offset) === null
  }

  /** The size of the index, which is rebuilt if it is damaged. @throws Faulted */
  get indexBytes(): number {
    return this.#withIndex(() => this.index.sizeBytes)
  }

  /** The CRC in the header of the last batch; null if that batch is damaged. @throws Faulted */
  lastBatchCrc(): number | null {
    if (this.holeAt(this.endOffset - 1) !== undefined) return null
    const { position } = this.locate(this.endOffset - 1)
    // A damaged CRC would make the batches of the write-ahead log look like those of another history.
    const bytes = Buffer.allocUnsafe(this.bytes - position)
    return checkBatch(bytes, 0, this.read(bytes, position)).ok ? batch.crc(bytes, 0) : null
  }

  /** Drops the batches from `place` on. The caller truncates the file. */
  truncate(place: IndexedPosition): void {
    assert(place.position <= this.bytes, 'a truncation lies inside the segment')
    this.#damage = null
    this.#holes = this.#holes
      .filter(({ from }) => from.offset < place.offset)
      .map((hole) => (hole.to.offset > place.offset ? { ...hole, to: place } : hole))
    this.#lastWrite = null
    this.#preallocation.forget()
    this.#unflushed?.truncate(place.position)
    if (this.#unflushed?.bytes === 0) this.#unflushed = null
    this.#withIndex(() => this.index.truncate(place.offset - this.baseOffset))
    const unindexed = place.position - this.floorOfPosition(place.position).position
    this.#totals = new SegmentTotals(place.offset, place.position, place.timestampBefore, unindexed)
  }

  /**
   * Rebuilds the index from the batches. Blocks the event loop, because the segment must not change
   * meanwhile; it happens after damage only.
   * @throws Faulted 'bytes' when the batches are damaged themselves
   */
  rebuildIndex(why: string): void {
    if (this.#damage !== null) throw this.#damage
    const entries = new EntryList()
    const totals = new SegmentTotals(this.baseOffset)
    const interval = this.#store.indexIntervalBytes
    for (const { from, to, hole } of this.intactRuns()) {
      const { problem } = scanFileNow(this, {
        ...from,
        fileSize: to.position,
        onBatch: (buffer, at) => totals.add(buffer, at, interval, entries.add),
      })
      if (problem !== null) {
        this.#damage = damaged(this.file.path, problem.position, problem.detail)
        throw this.#damage
      }
      if (hole !== undefined) totals.skipTo(hole.to, entries.add)
    }
    if (totals.endOffset !== this.endOffset || totals.bytes !== this.bytes) {
      const problem = `the batches end at offset ${totals.endOffset} instead of ${this.endOffset}`
      this.#damage = damaged(this.file.path, totals.bytes, problem)
      throw this.#damage
    }
    this.index.close()
    this.#openedIndex = this.#store.openIndex(this.baseOffset, true)
    entries.forEach(this.#addEntry)
    this.#totals = totals
    this.index.flush()
    this.#store.indexRebuilt(this, why)
  }

  close(): void {
    this.file.close()
    this.index.close()
  }

  /** Walks the batch headers from `from` to the batch that holds `offset`. */
  #search(from: IndexedPosition, offset: number): IndexedPosition {
    const bytes = headersBuffer
    let { offset: at, position, timestampBefore } = from
    let begin = position
    let got = 0
    // The start of a hole is known without its header.
    const hole = this.holeAt(offset)
    const end = hole?.from.offset === offset ? hole.from.position : this.bytes
    while (position < end) {
      if (position + batch.batchHeaderSize > begin + got) {
        begin = position
        got = this.read(bytes.subarray(0, this.bytesUntilHole(begin)), begin)
      }
      const header = position - begin
      const problem = got - header < batch.batchHeaderSize ? `${got} bytes` : headerProblem(bytes, header, at)
      if (problem !== null) throw damaged(this.file.path, position, problem)
      if (batch.nextOffset(bytes, header) > offset) break
      position += batch.batchSize(bytes, header)
      at = batch.nextOffset(bytes, header)
      timestampBefore = Math.max(timestampBefore, batch.maxTimestamp(bytes, header))
    }
    return { offset: at, position, timestampBefore }
  }

  #entry(entry: number): IndexedPosition {
    if (entry < 0) return { offset: this.baseOffset, position: 0, timestampBefore: -1 }
    return {
      offset: this.baseOffset + this.index.relativeOffset(entry),
      position: this.index.position(entry),
      timestampBefore: this.index.timestampBefore(entry),
    }
  }

  /** Rebuilds the index when `action` finds it damaged, and tries once more. */
  #withIndex<Value>(action: () => Value): Value {
    try {
      return action()
    } catch (error) {
      if (!(error instanceof IndexDamaged)) throw error
      this.rebuildIndex(error.message)
    }
    try {
      return action()
    } catch (error) {
      if (!(error instanceof IndexDamaged)) throw error
      this.#damage = new Faulted('disk', `read an index that has just been rebuilt: ${error.message}`)
      throw this.#damage
    }
  }
}

/**
 * The totals of a segment's batches, and the rule for where its index has entries. Appending, recovery and
 * the rebuilding of an index share it, so that they agree.
 */
export class SegmentTotals {
  endOffset: number
  bytes: number
  maxTimestamp: number
  /** Bytes since the last index entry. */
  unindexedBytes: number

  constructor(endOffset: number, bytes = 0, maxTimestamp = -1, unindexedBytes = 0) {
    this.endOffset = endOffset
    this.bytes = bytes
    this.maxTimestamp = maxTimestamp
    this.unindexedBytes = unindexedBytes
  }

  /** Adds the next batch, which begins `at` in `buffer`. */
  add(buffer: Buffer, at: number, indexIntervalBytes: number, onEntry: OnIndexEntry): void {
    if (this.unindexedBytes > indexIntervalBytes) this.addEntry(onEntry)
    const size = batch.batchSize(buffer, at)
    this.unindexedBytes += size
    this.bytes += size
    this.endOffset = batch.nextOffset(buffer, at)
    const timestamp = batch.maxTimestamp(buffer, at)
    if (timestamp > this.maxTimestamp) this.maxTimestamp = timestamp
  }

  get end(): OffsetPosition {
    return { offset: this.endOffset, position: this.bytes }
  }

  /** Adds a hole that ends at `to`. The index gets an entry there, so that no search has to cross the hole. */
  skipTo(to: OffsetPosition, onEntry: OnIndexEntry): void {
    this.endOffset = to.offset
    this.bytes = to.position
    this.addEntry(onEntry)
  }

  addEntry(onEntry: OnIndexEntry): void {
    onEntry(this.endOffset, this.bytes, this.maxTimestamp)
    this.unindexedBytes = 0
  }
}

/** The end of a segment that is only in memory: slices of the ring, or the buffers of batches that bypass it. */
class Unflushed {
  /** The offset and the file position of the first batch. */
  start: OffsetPosition
  bytes = 0
  /** Each holds whole batches, and has a reference if it is pooled. */
  #buffers: Buffer[] = []

  constructor(start: OffsetPosition) {
    this.start = start
  }

  get buffers(): readonly Buffer[] {
    return this.#buffers
  }

  add(buffer: Buffer): void {
    this.#buffers = withItem(this.#buffers, buffer)
    this.bytes += buffer.length
  }

  /** Adds batches without copying them. Retains their buffers, so that the buffer pool does not reuse the memory. */
  retain(batches: readonly Buffer[]): void {
    retainAll(batches)
    for (const batch of batches) this.add(batch)
  }

  /** Copies what it has of the range that `into` covers from `position` on. Returns how many bytes that is. */
  copyTo(into: Buffer, position: number): number {
    let copied = 0
    let end = this.start.position + this.bytes
    // Go backwards, because most readers are at the end.
    for (let index = this.#buffers.length - 1; index >= 0 && end > position; index--) {
      const buffer = this.#buffers[index] as Buffer
      const start = end - buffer.length
      if (start < position + into.length)
        copied += buffer.copy(into, Math.max(0, start - position), Math.max(0, position - start))
      end = start
    }
    return copied
  }

  /** Drops the first `count` buffers, which the file now has up to `end`. */
  flushed(count: number, end: OffsetPosition): void {
    releaseAll(this.#buffers.splice(0, count))
    this.bytes -= end.position - this.start.position
    this.start = end
  }

  /** Drops the batches from `position` on. Their buffers are not released, because a write may still read them. */
  truncate(position: number): void {
    const kept = Math.max(0, position - this.start.position)
    while (this.bytes > kept) {
      const last = this.#buffers.pop() as Buffer
      this.bytes -= last.length
      if (this.bytes < kept) this.add(last.subarray(0, kept - this.bytes))
    }
  }

  /** Replaces the buffers by copies, so that the ring can be reused. */
  detach(): void {
    this.#buffers = this.#buffers.map((buffer) => Buffer.from(buffer))
  }
}

/** What is wrong with the header of the batch that should begin with `expectedOffset`, or null. */
export function headerProblem(buffer: Buffer, at: number, expectedOffset: number): string | null {
  if (buffer.length - at < batch.batchHeaderSize) return `${buffer.length - at} bytes`
  if (batch.magic(buffer, at) !== batch.currentMagic) return `magic ${batch.magic(buffer, at)}`
  if (batch.batchSize(buffer, at) < batch.batchHeaderSize)
    return `a batch of ${batch.batchSize(buffer, at)} bytes`
  if (batch.lastOffsetDelta(buffer, at) < 0) return `last offset delta ${batch.lastOffsetDelta(buffer, at)}`
  const offset = batch.baseOffset(buffer, at)
  return offset === expectedOffset ? null : `offset ${offset} where ${expectedOffset} should be`
}

/** Checks a batch whose header is valid. Returns what is wrong, or null. Pass -1 as `epoch` to accept any epoch. */
export function contentProblem(
  buffer: Buffer,
  at: number,
  epoch: number,
  skipsChecksum = false,
): string | null {
  const found = batch.leaderEpoch(buffer, at)
  const size = batch.batchSize(buffer, at)
  if (size > buffer.length - at) return `a batch of ${size} bytes where ${buffer.length - at} are left`
  if (epoch !== -1 && found !== epoch) return `epoch ${found} where ${epoch} should be`
  return skipsChecksum || batch.verifyCrc(buffer, at) ? null : 'a batch fails its checksum'
}

export function isDamage(error: unknown): error is Faulted {
  return error instanceof Faulted && error.source === 'bytes'
}

/** The bytes of a segment at or shortly after `position` are wrong, missing or unreadable. A peer may have them. */
export class SegmentDamaged extends Faulted {
  readonly path: string
  readonly position: number

  constructor(path: string, position: number, detail: string, cause?: unknown) {
    super('bytes', `${path} at ${position}: ${detail}`, cause === undefined ? undefined : { cause })
    this.path = path
    this.position = position
  }
}

export function damaged(path: string, position: number, detail: string): Faulted {
  return new SegmentDamaged(path, position, detail)
}
