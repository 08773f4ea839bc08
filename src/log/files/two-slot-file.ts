/**
 * A file for one small value that changes often. It has two slots that are written in turn, so that a torn
 * write loses the new value and never the old one.
 *
 *     slot (512 bytes, one sector): uint32 crc32c of what follows, int64 sequence, uint16 length, value
 *
 * `create` is atomic. Hence two damaged slots mean that the disk lost data: opening fails instead
 * of reporting that there is no value.
 */

import { assert } from '../../base/assert.ts'
import { int64At, putInt64 } from '../../base/big-endian.ts'
import { unpooledCopy } from '../../base/buffer-pool.ts'
import { crc32c } from '../../base/crc32c.ts'
import { Faulted } from '../../base/errors.ts'
import type { Disk, File } from '../../io/world.ts'
import { readAroundBadSectors } from './bad-sectors.ts'
import type { FilePool } from './file-pool.ts'
import { parentOf } from './names.ts'
import { overwriteFile, replaceWholeFile } from './whole-file.ts'

const slotSize = 512
const headerSize = 14
/** The maximum size of a value in bytes. */
const slotValueMax = slotSize - headerSize

/** The memory into which every file is loaded. */
const loaded = Buffer.allocUnsafeSlow(2 * slotSize)
const loadedSlots = [loaded.subarray(0, slotSize), loaded.subarray(slotSize)] as const

export class TwoSlotFile {
  readonly #disk: Disk
  readonly #files: FilePool
  readonly #path: string
  #file: File | null = null
  #sequence = 0
  #value: Buffer | null = null
  #isSynced = true
  /** Whether `replace` has renamed a file, and the directory has not been synced since. */
  #isRenamed = false

  /** @throws Faulted 'bytes' when the file exists and both slots are damaged */
  constructor(
    options: { disk: Disk; files: FilePool; path: string },
    exists = options.disk.stat(options.path) !== null,
  ) {
    this.#disk = options.disk
    this.#files = options.files
    this.#path = options.path
    if (exists) this.#load()
  }

  /** The last value that was written; null if there is none. */
  get value(): Buffer | null {
    return this.#value
  }

  /** Writes `value` and makes it durable. For a new file it also syncs the directory, but not that directory's parent. */
  async store(value: Buffer): Promise<void> {
    if (this.#file === null) {
      await this.create(value)
      await this.#disk.syncFolder(parentOf(this.#path))
    } else {
      if (!this.#isSynced) await this.sync() // the write below replaces the last value that is durable
      this.write(value)
      await this.sync()
    }
  }

  /** Creates the file with its first value. It is durable once the caller has synced the directory. */
  async create(value: Buffer): Promise<void> {
    await replaceWholeFile({ disk: this.#disk, files: this.#files }, this.#path, this.#firstSlots(value))
    this.#file = this.#files.open(this.#path, 'write', 'control')
    this.#value = value
  }

  /** Creates the file without a sync. Until `sync` has ended, a power loss may leave both slots damaged. */
  createInPlace(value: Buffer): void {
    try {
      overwriteFile({ disk: this.#disk, files: this.#files }, this.#path, this.#firstSlots(value))
    } catch (error) {
      this.#disk.remove(this.#path)
      throw error
    }
    this.#file = this.#files.open(this.#path, 'write', 'control')
    this.#value = value
    this.#isSynced = false
  }

  #firstSlots(value: Buffer): Buffer[] {
    this.#sequence = 1 // an even sequence goes into the first slot, an odd one into the second
    return [this.#slot(value), this.#slot(value)]
  }

  /** Writes `value` without making it durable. */
  write(value: Buffer): void {
    assert(this.#file !== null, 'the file is created before it is written')
    const slot = this.#slot(value)
    try {
      this.#file.write([slot], (this.#sequence % 2) * slotSize)
    } catch (error) {
      this.#sequence-- // a second attempt must not go to the slot of the last value
      throw error
    }
    this.#value = value
    this.#isSynced = false
  }

  async sync(): Promise<void> {
    await this.#file?.sync()
    if (this.#isRenamed) await this.#disk.syncFolder(parentOf(this.#path))
    this.#isRenamed = false
    this.#isSynced = true
  }

  /** See `StoredFile.isIntact`. */
  async isIntact(read: () => Promise<Buffer>): Promise<boolean> {
    if (this.#value === null) return true
    const sequence = this.#sequence
    const bytes = await read()
    const slots = [bytes.subarray(0, slotSize), bytes.subarray(slotSize, 2 * slotSize)]
    return sequence !== this.#sequence || slots.every(isSlotIntact)
  }

  /** Stores the value in a new file, atomically and durably. No write or sync may run meanwhile. @throws Faulted */
  async replace(): Promise<void> {
    assert(this.#value !== null, 'the file is created before it is replaced')
    // Two further sequence numbers keep the order of the slots, in case the old file stays.
    const slots = [this.#slot(this.#value), this.#slot(this.#value)]
    if (this.#sequence % 2 === 0) slots.reverse()
    this.close()
    try {
      await replaceWholeFile({ disk: this.#disk, files: this.#files }, this.#path, slots)
    } finally {
      this.#file = this.#files.open(this.#path, 'write', 'control')
    }
    this.#isRenamed = true
    await this.sync()
  }

  close(): void {
    this.#file?.close()
  }

  #slot(value: Buffer): Buffer {
    assert(value.length <= slotValueMax, `a value fits into its slot: ${value.length} bytes`)
    const slot = Buffer.alloc(slotSize)
    putInt64(slot, 4, ++this.#sequence)
    slot.writeUInt16BE(value.length, 12)
    value.copy(slot, headerSize)
    slot.writeUInt32BE(crc32c(slot.subarray(4)), 0)
    return slot
  }

  #load(): void {
    const file = this.#files.open(this.#path, 'write', 'control')
    loaded.fill(0, readAroundBadSectors(file, loaded, 0))
    const [first, second] = loadedSlots
    const newestFirst = int64At(first, 4) >= int64At(second, 4) ? [first, second] : [second, first]
    const slot = newestFirst.find(isSlotIntact)
    if (slot === undefined) throw new Faulted('bytes', `${this.#path}: both slots are damaged`)
    this.#sequence = int64At(slot, 4)
    this.#value = unpooledCopy(slot.subarray(headerSize, headerSize + slot.readUInt16BE(12)))
    this.#file = file
  }
}

function isSlotIntact(slot: Buffer): boolean {
  return slot.length === slotSize && slot.readUInt32BE(0) === crc32c(slot.subarray(4))
}
