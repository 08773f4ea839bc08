/**
 * An append-only file of entries of one width, in blocks:
 *
 *     block: up to 512 entries, uint32 crc32c of them      (only the last block has fewer)
 *
 * The checksum is seeded with the file's owner and the number of the block, so a block in the wrong place
 * counts as damaged.
 *
 * Full blocks are written as they fill; the last one stays in memory until `flush`. A search goes through the
 * first entries of all blocks, which are in memory, and then through one block, which stays in memory until
 * the next one is read. So a segment of 1 GiB has 16 KiB of index in memory, and a small one next to nothing.
 */
import { partitionPoint } from '../../base/binary-search.ts'
import { crc32c } from '../../base/crc32c.ts'
import type { File } from '../../io/world.ts'

const blockEntries = 512
const crcSize = 4
const noEntries = Buffer.alloc(0)

/** An index is damaged or incomplete, and is rebuilt. Never leaves src/log. */
export class IndexDamaged extends Error {
  override name = 'IndexDamaged'
}

/** Reads one column of the entry that begins `at`. */
export type Column = (entries: Buffer, at: number) => number

export class IndexFile {
  readonly #file: File
  readonly #width: number
  readonly #owner: number
  readonly #blockSize: number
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

  /**
   * @param owner a number that tells this file from others of its kind
   * @param isNew the file is empty; otherwise it is read at the first use
   */
  constructor(file: File, width: number, owner: number, isNew: boolean) {
    this.#file = file
    this.#width = width
    this.#owner = owner
    this.#blockSize = blockEntries * width + crcSize
    this.#isLoaded = isNew
  }

  /** @throws IndexDamaged */
  get count(): number {
    this.#load()
    return this.#blocks * blockEntries + this.#tailCount
  }

  /** Where entry `index` begins in the buffer that `blockOf` returns. */
  offsetInBlock(index: number): number {
    return (index % blockEntries) * this.#width
  }

  /** The block that holds entry `index`. @throws IndexDamaged */
  blockOf(index: number): Buffer {
    const block = Math.floor(index / blockEntries)
    if (block >= this.#blocks) return this.#tail
    if (block !== this.#cachedBlock) {
      this.#cached = this.#read(block, blockEntries)
      this.#cachedBlock = block
    }
    return this.#cached
  }

  /**
   * The last entry whose value in `column` is at most `most`; -1 when there is none. The column must ascend.
   * @throws IndexDamaged
   */
  findLast(column: Column, most: number): number {
    const { count } = this
    const blocks = Math.ceil(count / blockEntries)
    const isInTail = blocks > this.#blocks && column(this.#tail, 0) <= most
    const block = isInTail ? this.#blocks : this.#lastAmong(this.#firstEntries, this.#blocks, column, most)
    if (block < 0) return -1
    const first = block * blockEntries
    const inBlock = Math.min(blockEntries, count - first)
    return first + this.#lastAmong(this.blockOf(first), inBlock, column, most)
  }

  #lastAmong(entries: Buffer, count: number, column: Column, most: number): number {
    return partitionPoint(count, (at) => column(entries, at * this.#width) <= most) - 1
  }

  /**
   * Adds an entry, for the caller to fill in: at `offsetInBlock(count - 1)` in the buffer returned.
   * @throws Faulted, IndexDamaged
   */
  push(): Buffer {
    this.#load()
    if (this.#tailCount === blockEntries) {
      this.#write(this.#tail.subarray(0, blockEntries * this.#width))
      this.#addFirstEntry(this.#blocks, this.#tail)
      this.#blocks++
      this.#tailCount = 0
      this.#tailFlushed = 0
    }
    this.#tailCount++
    const needed = this.#tailCount * this.#width
    if (needed > this.#tail.length) {
      const size = Math.min(
        Math.max(needed, 2 * this.#tail.length, 16 * this.#width),
        blockEntries * this.#width,
      )
      const larger = Buffer.alloc(size)
      this.#tail.copy(larger)
      this.#tail = larger
    }
    return this.#tail
  }

  /** Keeps the first `count` entries. @throws IndexDamaged */
  truncate(count: number): void {
    this.#load()
    const block = Math.floor(count / blockEntries)
    if (block < this.#blocks) {
      this.#tail = Buffer.from(this.blockOf(block * blockEntries))
      this.#blocks = block
      this.#cachedBlock = -1
      this.#tailFlushed = -1
    }
    this.#tailCount = count - this.#blocks * blockEntries
    if (this.#tailCount < this.#tailFlushed) this.#tailFlushed = -1
  }

  /** Removes truncated entries from the file, which needs no disk space. Returns whether it had any. @throws Faulted */
  trim(): boolean {
    if (this.#tailFlushed >= 0) return false
    this.#file.truncate(this.#blocks * this.#blockSize)
    this.#tailFlushed = 0
    return true
  }

  /**
   * Loads a file whose end a crash may have torn: keeps the entries before the first damaged block, as far as their
   * value in `column` is at most `most`. The file does not change before `trim`. @throws Faulted
   */
  loadIntact(column: Column, most: number): void {
    const size = this.#file.size()
    this.#isLoaded = true
    for (let at = 0; at < size; at += this.#blockSize) {
      const count = Math.floor((Math.min(this.#blockSize, size - at) - crcSize) / this.#width)
      const entries = count > 0 ? this.#readIfIntact(this.#blocks, count) : null
      if (entries === null) break
      const kept = this.#lastAmong(entries, count, column, most) + 1
      if (kept < blockEntries) {
        this.#tail = entries
        this.#tailCount = kept
        break
      }
      this.#addFirstEntry(this.#blocks++, entries)
    }
    const tailBytes = this.#tailCount === 0 ? 0 : this.#tailCount * this.#width + crcSize
    this.#tailFlushed = this.#blocks * this.#blockSize + tailBytes === size ? this.#tailCount : -1
  }

  /** Writes the entries that are only in memory. @throws Faulted */
  flush(): void {
    if (!this.#isLoaded || this.#tailFlushed === this.#tailCount) return
    this.#write(this.#tail.subarray(0, this.#tailCount * this.#width))
    this.#tailFlushed = this.#tailCount
  }

  #write(entries: Buffer): void {
    const at = this.#blocks * this.#blockSize
    // Remove truncated entries from the file first, so that they are not read as part of the last block.
    this.trim()
    if (entries.length === 0) return
    const crc = Buffer.allocUnsafe(crcSize)
    crc.writeUInt32BE(this.#crc(entries, this.#blocks), 0)
    this.#tailFlushed = -1 // until the write has succeeded, because a full disk may leave a part of it
    this.#file.write([entries, crc], at)
  }

  #load(): void {
    if (this.#isLoaded) return
    const size = this.#file.size()
    this.#blocks = Math.floor(size / this.#blockSize)
    for (let block = 0; block < this.#blocks; block++) {
      const head = Buffer.allocUnsafe(this.#width)
      this.#file.read(head, block * this.#blockSize)
      this.#addFirstEntry(block, head)
    }
    const rest = size - this.#blocks * this.#blockSize
    if (rest > 0) {
      const count = (rest - crcSize) / this.#width
      if (!Number.isInteger(count) || count <= 0) throw new IndexDamaged(`${this.#file.path}: ${size} bytes`)
      this.#tail = this.#read(this.#blocks, count)
      this.#tailCount = count
    }
    this.#tailFlushed = this.#tailCount
    this.#isLoaded = true
  }

  #addFirstEntry(block: number, entries: Buffer): void {
    const at = block * this.#width
    if (at === this.#firstEntries.length) {
      const larger = Buffer.alloc(Math.max(4 * this.#width, 2 * this.#firstEntries.length))
      this.#firstEntries.copy(larger)
      this.#firstEntries = larger
    }
    entries.copy(this.#firstEntries, at, 0, this.#width)
  }

  #readIfIntact(block: number, count: number): Buffer | null {
    const bytes = Buffer.allocUnsafe(count * this.#width + crcSize)
    const got = this.#file.read(bytes, block * this.#blockSize)
    const entries = bytes.subarray(0, count * this.#width)
    return got === bytes.length && bytes.readUInt32BE(entries.length) === this.#crc(entries, block)
      ? entries
      : null
  }

  #read(block: number, count: number): Buffer {
    const entries = this.#readIfIntact(block, count)
    if (entries === null) throw new IndexDamaged(`${this.#file.path}: block ${block} fails its checksum`)
    // Check the block's entry in `#firstEntries`, which was read without a checksum and may have misled the search.
    const isFirstRight =
      block >= this.#blocks ||
      entries.compare(this.#firstEntries, block * this.#width, (block + 1) * this.#width, 0, this.#width) ===
        0
    if (!isFirstRight)
      throw new IndexDamaged(`${this.#file.path}: block ${block} begins with an unexpected entry`)
    return entries
  }

  #crc(entries: Buffer, block: number): number {
    return crc32c(entries, (this.#owner + block) >>> 0)
  }
}
