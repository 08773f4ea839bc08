/**
 * The sparse index of one segment, by offset, file position and time: about one entry per
 * `index.interval.bytes`.
 *
 *     entry: uint32 offset from the base, uint32 file position, int64 largest timestamp of the records before it
 *
 * All three columns ascend, so each can be searched. The search for the first record at or after time T
 * begins at the last entry whose timestamp is below T. The last entry of a sealed segment is the segment's
 * end: it tells the largest timestamp without a look at a batch, and shows that the index is complete.
 *
 * Kafka has two files, one for offsets and one for times. With one there are half as many files to open, sync
 * and rebuild, and after a truncation the largest timestamp is at most one interval away.
 *
 * The file is append-only, and consists of blocks:
 *
 *     block: up to 512 entries, uint32 crc32c of them      (only the last block has fewer)
 *
 * Full blocks are written as they fill; the last one stays in memory until `flush`. A search goes through the
 * first entries of all blocks, which are in memory, and then through one block, which stays in memory until
 * the next one is read. So a segment of 1 GiB has 16 KiB of index in memory, and a small one next to nothing.
 * The `IndexCache` bounds the sum: an index that it unloads is read again at its next use, as after a start.
 *
 * The index is a cache. Readers check the header of the batch that an entry leads to. A block's checksum is seeded with
 * the segment's base offset and the number of the block, so a block in the wrong place counts as damaged.
 */

import { int64At, putInt32, putInt64, uint32At } from '../../base/big-endian.ts'
import { partitionPoint } from '../../base/binary-search.ts'
import { unpooledCopy } from '../../base/buffer-pool.ts'
import { crc32c } from '../../base/crc32c.ts'
import type { File } from '../../io/world.ts'
import { readAroundBadSectors } from '../files/bad-sectors.ts'
import type { CachedIndex, IndexCache } from './index-cache.ts'

export const indexEntryBytes = 16
/** A relative offset in the index is a uint32, but Kafka's clients and tools read it as an int32. */
export const relativeOffsetMax = 0x7fffffff

const blockEntries = 512
const crcSize = 4
const blockSize = blockEntries * indexEntryBytes + crcSize
/** The heap that the buffer objects of a loaded index take. */
const overheadBytes = 512
const noEntries = Buffer.alloc(0)

/** Reads one column of the entry that begins `at`. */
type Column = (entries: Buffer, at: number) => number
const offsetOf: Column = uint32At
const positionOf: Column = (entries, at) => uint32At(entries, at + 4)
const timestampOf: Column = (entries, at) => int64At(entries, at + 8)

/** An index is damaged or incomplete, and is rebuilt. Never leaves src/log. */
export class IndexDamaged extends Error {
  override name = 'IndexDamaged'
}

/** The log of an index. */
export interface IndexOwner {
  readonly indexCache: IndexCache | undefined
  readonly active: { readonly baseOffset: number } | null
}

/** Every method that reads entries may throw IndexDamaged. */
export class SegmentIndex implements CachedIndex {
  readonly file: File
  readonly #baseOffset: number
  #owner: IndexOwner | null = null
  #isLoaded: boolean
  /** Number of full blocks, which are in the file. */
  #blocks = 0
  /** The entries after the full blocks. */
  #tail: Buffer = noEntries
  #tailCount = 0
  /** How many entries of `#tail` the file holds as its last block; -1 if it may hold truncated entries there. */
  #tailFlushed = 0
  /** The first entry of each full block. */
  #firstEntries: Buffer = noEntries
  #cached: Buffer = noEntries
  #cachedBlock = -1

  /** @param isNew the file is empty; otherwise it is read at the first use */
  constructor(file: File, baseOffset: number, isNew: boolean) {
    this.file = file
    this.#baseOffset = baseOffset
    this.#isLoaded = isNew
  }

  /** Makes the index count against the cache of its log. */
  ownedBy(owner: IndexOwner): this {
    this.#owner = owner
    this.#updateCache()
    return this
  }

  unload(): void {
    this.#cached = noEntries
    this.#cachedBlock = -1
    // The active segment keeps its last block, because an append must not depend on a read.
    if (this.#tailFlushed !== this.#tailCount || this.#owner?.active?.baseOffset === this.#baseOffset) return
    this.#tail = this.#firstEntries = noEntries
    this.#blocks = this.#tailCount = this.#tailFlushed = 0
    this.#isLoaded = false
  }

  close(): void {
    this.#owner?.indexCache?.delete(this)
    this.#owner = null
    this.file.close()
  }

  #updateCache(): void {
    const bytes = this.#tail.length + this.#firstEntries.length + this.#cached.length
    if (bytes > 0) this.#owner?.indexCache?.set(this, bytes + overheadBytes)
  }

  get count(): number {
    this.#load()
    return this.#blocks * blockEntries + this.#tailCount
  }

  get sizeBytes(): number {
    return this.count * indexEntryBytes
  }

  relativeOffset(entry: number): number {
    return this.#valueOf(offsetOf, entry)
  }

  position(entry: number): number {
    return this.#valueOf(positionOf, entry)
  }

  timestampBefore(entry: number): number {
    return this.#valueOf(timestampOf, entry)
  }

  /** The last entry at or below an offset; -1 when there is none. */
  floorOfOffset(relativeOffset: number): number {
    return this.#findLast(offsetOf, relativeOffset)
  }

  /** The last entry at or below a file position; -1 when there is none. */
  floorOfPosition(position: number): number {
    return this.#findLast(positionOf, position)
  }

  /** The last entry before which every timestamp is below `timestamp`; -1 when there is none. */
  floorOfTime(timestamp: number): number {
    return this.#findLast(timestampOf, timestamp - 1)
  }

  #valueOf(column: Column, entry: number): number {
    this.#load()
    return column(this.#blockOf(entry), (entry % blockEntries) * indexEntryBytes)
  }

  /** The block that holds entry `index`. */
  #blockOf(index: number): Buffer {
    const block = Math.floor(index / blockEntries)
    if (block >= this.#blocks) return this.#tail
    if (block !== this.#cachedBlock) {
      this.#cached = this.#read(block, blockEntries)
      this.#cachedBlock = block
      this.#updateCache()
    }
    return this.#cached
  }

  /** The last entry whose value in `column` is at most `most`; -1 when there is none. */
  #findLast(column: Column, most: number): number {
    const { count } = this
    const blocks = Math.ceil(count / blockEntries)
    const isInTail = blocks > this.#blocks && column(this.#tail, 0) <= most
    const block = isInTail ? this.#blocks : lastAmong(this.#firstEntries, this.#blocks, column, most)
    if (block < 0) return -1
    const first = block * blockEntries
    const inBlock = Math.min(blockEntries, count - first)
    return first + lastAmong(this.#blockOf(first), inBlock, column, most)
  }

  /** @throws Faulted if a full block cannot be written */
  append(relativeOffset: number, position: number, timestampBefore: number): void {
    this.#load()
    if (this.#tailCount === blockEntries) {
      this.#write(this.#tail.subarray(0, blockEntries * indexEntryBytes))
      this.#addFirstEntry(this.#blocks, this.#tail)
      this.#blocks++
      this.#tailCount = 0
      this.#tailFlushed = 0
    }
    const at = this.#tailCount++ * indexEntryBytes
    if (at === this.#tail.length)
      this.#tail = grown(this.#tail, 16 * indexEntryBytes, blockEntries * indexEntryBytes)
    putInt32(this.#tail, at, relativeOffset)
    putInt32(this.#tail, at + 4, position)
    putInt64(this.#tail, at + 8, timestampBefore)
  }

  /** Drops the entries above an offset. One at the offset stays, because it describes the batches below it. */
  truncate(relativeOffset: number): void {
    const count = this.floorOfOffset(relativeOffset) + 1
    if (count === this.count) return
    const block = Math.floor(count / blockEntries)
    if (block < this.#blocks) {
      this.#tail = unpooledCopy(this.#blockOf(block * blockEntries))
      this.#blocks = block
      this.#cachedBlock = -1
      this.#tailFlushed = -1
    }
    this.#tailCount = count - this.#blocks * blockEntries
    if (this.#tailCount < this.#tailFlushed) this.#tailFlushed = -1
  }

  /**
   * Removes truncated entries from the file, which needs no disk space. If it returns true, entries were removed and
   * the caller must sync the file, because recovery trusts index entries below the recovery point. @throws Faulted
   */
  trim(): boolean {
    if (this.#tailFlushed >= 0) return false
    this.file.truncate(this.#blocks * blockSize)
    this.#tailFlushed = 0
    return true
  }

  /**
   * Loads a file whose end a crash may have torn: keeps the entries before the first damaged block, as far as they
   * are at or below an offset. The file does not change before `trim`. @throws Faulted
   */
  loadIntact(relativeOffset: number): void {
    const size = this.file.size()
    this.#isLoaded = true
    for (let at = 0; at < size; at += blockSize) {
      const count = Math.floor((Math.min(blockSize, size - at) - crcSize) / indexEntryBytes)
      const entries = count > 0 ? this.#readIfIntact(this.#blocks, count) : null
      if (entries === null) break
      const kept = lastAmong(entries, count, offsetOf, relativeOffset) + 1
      if (kept < blockEntries) {
        this.#tail = entries
        this.#tailCount = kept
        break
      }
      this.#addFirstEntry(this.#blocks++, entries)
    }
    const tailBytes = this.#tailCount === 0 ? 0 : this.#tailCount * indexEntryBytes + crcSize
    this.#tailFlushed = this.#blocks * blockSize + tailBytes === size ? this.#tailCount : -1
  }

  /** Writes the entries that are only in memory. @throws Faulted */
  flush(): void {
    this.#updateCache()
    if (!this.#isLoaded || this.#tailFlushed === this.#tailCount) return
    this.#write(this.#tail.subarray(0, this.#tailCount * indexEntryBytes))
    this.#tailFlushed = this.#tailCount
  }

  #write(entries: Buffer): void {
    const at = this.#blocks * blockSize
    // Remove truncated entries from the file first, so that they are not read as part of the last block.
    this.trim()
    if (entries.length === 0) return
    const crc = Buffer.allocUnsafe(crcSize)
    crc.writeUInt32BE(blockCrc(entries, this.#baseOffset, this.#blocks), 0)
    this.#tailFlushed = -1 // until the write has succeeded, because a full disk may leave a part of it
    this.file.write([entries, crc], at)
  }

  #load(): void {
    if (this.#isLoaded) return
    const size = this.file.size()
    this.#blocks = Math.floor(size / blockSize)
    for (let block = 0; block < this.#blocks; block++) {
      const head = Buffer.allocUnsafe(indexEntryBytes)
      readAroundBadSectors(this.file, head, block * blockSize)
      this.#addFirstEntry(block, head)
    }
    const rest = size - this.#blocks * blockSize
    if (rest > 0) {
      const count = (rest - crcSize) / indexEntryBytes
      if (!Number.isInteger(count) || count <= 0) throw new IndexDamaged(`${this.file.path}: ${size} bytes`)
      this.#tail = this.#read(this.#blocks, count)
      this.#tailCount = count
    }
    this.#tailFlushed = this.#tailCount
    this.#isLoaded = true
    this.#updateCache()
  }

  #addFirstEntry(block: number, entries: Buffer): void {
    const at = block * indexEntryBytes
    if (at === this.#firstEntries.length) this.#firstEntries = grown(this.#firstEntries, 4 * indexEntryBytes)
    entries.copy(this.#firstEntries, at, 0, indexEntryBytes)
  }

  #readIfIntact(block: number, count: number): Buffer | null {
    const bytes = Buffer.allocUnsafeSlow(count * indexEntryBytes + crcSize)
    const got = readAroundBadSectors(this.file, bytes, block * blockSize)
    const entries = bytes.subarray(0, count * indexEntryBytes)
    return got === bytes.length &&
      bytes.readUInt32BE(entries.length) === blockCrc(entries, this.#baseOffset, block)
      ? entries
      : null
  }

  #read(block: number, count: number): Buffer {
    const entries = this.#readIfIntact(block, count)
    if (entries === null) throw new IndexDamaged(`${this.file.path}: block ${block} fails its checksum`)
    // Check the block's entry in `#firstEntries`, which was read without a checksum and may have misled the search.
    const isFirstRight =
      block >= this.#blocks ||
      entries.compare(
        this.#firstEntries,
        block * indexEntryBytes,
        (block + 1) * indexEntryBytes,
        0,
        indexEntryBytes,
      ) === 0
    if (!isFirstRight)
      throw new IndexDamaged(`${this.file.path}: block ${block} begins with an unexpected entry`)
    return entries
  }
}

function blockCrc(entries: Buffer, baseOffset: number, block: number): number {
  return crc32c(entries, (baseOffset + block) >>> 0)
}

/** Whether every block in the content of an index file has its checksum. */
export function isIndexIntact(content: Buffer, baseOffset: number): boolean {
  for (let block = 0; block * blockSize < content.length; block++) {
    const bytes = content.subarray(block * blockSize, (block + 1) * blockSize)
    if (bytes.length % indexEntryBytes !== crcSize) return false
    const entries = bytes.subarray(0, -crcSize)
    if (bytes.readUInt32BE(entries.length) !== blockCrc(entries, baseOffset, block)) return false
  }
  return true
}

function lastAmong(entries: Buffer, count: number, column: Column, most: number): number {
  return partitionPoint(count, (at) => column(entries, at * indexEntryBytes) <= most) - 1
}

/** Copies `entries` into a buffer of twice the size, within the given bounds. */
function grown(entries: Buffer, bytesMin: number, bytesMax = Infinity): Buffer {
  const larger = Buffer.alloc(Math.min(Math.max(2 * entries.length, bytesMin), bytesMax))
  entries.copy(larger)
  return larger
}

/** Receives an index entry: offset, file position, largest timestamp before it. */
export type OnIndexEntry = (offset: number, position: number, timestampBefore: number) => void

/** Index entries in memory, as three numbers each: 6 MB for a segment of 1 GiB. */
export class EntryList {
  readonly #numbers: number[] = []

  readonly add: OnIndexEntry = (offset, position, timestampBefore) => {
    this.#numbers.push(offset, position, timestampBefore)
  }

  forEach(onEntry: OnIndexEntry): void {
    const numbers = this.#numbers
    for (let i = 0; i + 2 < numbers.length; i += 3) {
      onEntry(numbers[i] as number, numbers[i + 1] as number, numbers[i + 2] as number)
    }
  }
}
