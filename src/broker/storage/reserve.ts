/**
 * The file `reserve`, which holds disk space for the writes that free more (write-purposes.ts), so that no other program
 * can take that space. Only its size matters: it is never read or synced, and any length is valid after a crash.
 */
import { Faulted } from '../../base/errors.ts'
import type { Disk, File } from '../../io/world.ts'

export class Reserve {
  readonly #disk: Pick<Disk, 'open'>
  readonly #path: string
  #bytes: number
  #filledBytes: number

  /** @throws Faulted */
  constructor(disk: Pick<Disk, 'open' | 'stat'>, dataDir: string) {
    this.#disk = disk
    this.#path = `${dataDir}/reserve`
    this.#bytes = this.#filledBytes = disk.stat(this.#path)?.size ?? 0
  }

  get bytes(): number {
    return this.#bytes
  }

  /** What has been released and is not allocated again. */
  get releasedBytes(): number {
    return Math.max(0, this.#filledBytes - this.#bytes)
  }

  /** Allocates more space. Returns false if the disk refuses it. */
  grow(bytes: number): boolean {
    const isGrown = this.#change((file) => {
      try {
        file.write([noise(bytes, this.#bytes)], this.#bytes)
        this.#bytes += bytes
      } finally {
        // This removes a partial write, and the blocks that XFS has allocated beyond the end of the file.
        file.truncate(this.#bytes)
      }
    })
    this.#filledBytes = Math.max(this.#filledBytes, this.#bytes)
    return isGrown
  }

  /** Gives space to the file system, until the file has `bytes` left. Returns false if it has no more, or on a fault. */
  releaseTo(bytes: number): boolean {
    if (bytes >= this.#bytes) return false
    return this.#change((file) => {
      file.truncate(bytes)
      this.#bytes = bytes
    })
  }

  /** As `releaseTo`, but the space is not owed to the reserve afterwards. */
  shrinkTo(bytes: number): void {
    this.releaseTo(bytes)
    this.#filledBytes = Math.min(this.#filledBytes, bytes)
  }

  /** Ignores faults, because a broker works without a reserve, and its logs report a failed disk. */
  #change(change: (file: File) => void): boolean {
    let file: File | undefined
    try {
      file = this.#disk.open(this.#path, 'create')
      change(file)
      return true
    } catch (error) {
      if (error instanceof Faulted) return false
      throw error
    } finally {
      file?.close()
    }
  }
}

/** Bytes that no file system can compress or deduplicate, as it would zeros. @source Marsaglia, "Xorshift RNGs" */
function noise(bytes: number, seed: number): Buffer {
  const words = new Int32Array(Math.ceil(bytes / 4))
  let state = Math.imul(seed + 1, 0x9e3779b1) || 1
  for (let at = 0; at < words.length; at++) {
    state ^= state << 13
    state ^= state >>> 17
    state ^= state << 5
    words[at] = state
  }
  return Buffer.from(words.buffer, 0, bytes)
}
