import { sizeOf } from '../base/bytes.ts'
import { crc32c } from '../base/crc32c.ts'
import { Faulted } from '../base/errors.ts'
import type { DeferredBytes } from './deferred-bytes.ts'

/** A file's copy of bytes that were dropped from memory. */
export interface FileCopy {
  readonly isCached: boolean
  /** Reads exactly `length` bytes. `at` counts from the start of the copy. @throws Faulted */
  read(at: number, length: number): Promise<Buffer>
  /** Does nothing the second time. */
  release(): void
}

/**
 * Bytes of a response that were in memory, and are read again in pieces of any size. The last piece is withheld unless
 * all of them match the checksum of the original, so a client never gets a complete response with different bytes.
 */
export class EvictedBytes implements DeferredBytes {
  readonly length: number
  readonly isCached: boolean
  readonly #copy: FileCopy
  readonly #originalCrc: number
  #crc = 0
  #bytesRead = 0

  constructor(original: readonly Buffer[], copy: FileCopy) {
    this.length = sizeOf(original)
    this.isCached = copy.isCached
    this.#originalCrc = original.reduce((crc, buffer) => crc32c(buffer, crc), 0)
    this.#copy = copy
  }

  async next(bytesMax: number): Promise<readonly Buffer[]> {
    const buffer = await this.#copy.read(this.#bytesRead, Math.min(bytesMax, this.length - this.#bytesRead))
    this.#bytesRead += buffer.length
    this.#crc = crc32c(buffer, this.#crc)
    if (this.#bytesRead === this.length) {
      if (this.#crc !== this.#originalCrc)
        throw new Faulted('bytes', `${this.length} bytes of a response have changed on the disk`)
      this.#copy.release()
    }
    return [buffer]
  }

  discard(): void {
    this.#copy.release()
  }
}
