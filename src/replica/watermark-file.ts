/**
 * Stores a replica's high watermark in the file `watermark` in the partition's directory. The file has two slots that
 * are written alternately, and is never synced.
 *
 *     slot: uint32 crc32c of the position, int64 position
 *
 * The file is only a hint. An old position is still valid, because committed entries stay committed. If the file
 * is torn or lost, the replica learns the high watermark from the leader. The Raft epoch and vote have a separate file,
 * because they must be synced.
 */
import { int64At, putInt64 } from '../base/big-endian.ts'
import { crc32c } from '../base/crc32c.ts'
import { OutOfResources } from '../base/errors.ts'
import type { Disk, SmallWrite } from '../io/world.ts'
import type { FilePool } from '../log/files/file-pool.ts'
import { readHintFile } from '../log/files/whole-file.ts'

const slotSize = 12

export class WatermarkFile {
  readonly #disk: Disk
  readonly #files: FilePool
  readonly #path: string
  #slot = 0
  #stored = 0

  constructor(options: { disk: Disk; files: FilePool; directory: string }) {
    this.#disk = options.disk
    this.#files = options.files
    this.#path = `${options.directory}/watermark`
  }

  get stored(): number {
    return this.#stored
  }

  /** Returns the highest stored position; 0 when there is none. @throws Faulted when the disk fails */
  read(): number {
    const bytes = readHintFile({ disk: this.#disk, files: this.#files }, this.#path)
    const size = Math.min(bytes.length, 2 * slotSize)
    for (let at = 0; at + slotSize <= size; at += slotSize) {
      const isSound = bytes.readUInt32BE(at) === crc32c(bytes.subarray(at + 4, at + slotSize))
      if (isSound) this.#stored = Math.max(this.#stored, int64At(bytes, at + 4))
    }
    return this.#stored
  }

  /** Stores nothing when the disk is full or no descriptor is left. @throws Faulted */
  store(position: number): void {
    if (position <= this.#stored) return
    const write = this.writeFor(position)
    const file = this.#files.open(this.#path, 'create', 'control')
    try {
      if (this.#disk.overwrite?.([write]) !== true) file.write([write.bytes], write.position)
    } catch (error) {
      if (error instanceof OutOfResources) return
      throw error
    } finally {
      file.close()
    }
    this.markStored(position)
  }

  /** Returns the write that stores `position`. After performing the write, the caller must call `markStored`. */
  writeFor(position: number): SmallWrite {
    const bytes = Buffer.allocUnsafe(slotSize)
    putInt64(bytes, 4, position)
    bytes.writeUInt32BE(crc32c(bytes, 0, 4), 0)
    return { path: this.#path, bytes, position: this.#slot * slotSize }
  }

  markStored(position: number): void {
    this.#stored = position
    this.#slot = 1 - this.#slot
  }
}
