import type { Placeholder } from '../base/chunked-buffer.ts'
import type { RawSocket } from './world.ts'

/**
 * A part of a response whose length is known, and whose bytes are read only when the socket can take them. It holds no
 * memory and no file, so it can be dropped at any time.
 */
export interface DeferredBytes extends Placeholder {
  /** Whether the page cache is likely to hold the bytes, so that a read does not wait for the disk. */
  readonly isCached: boolean
  /**
   * Sends the next piece, of about `bytesMax`, to `socket` as far as that is possible, and reads the rest of it. A piece
   * is never empty, and all pieces add up to `length`.
   * @throws Refused or Faulted when the bytes are no longer available
   */
  next(bytesMax: number, socket: RawSocket | undefined): Promise<Piece>
}

export interface Piece {
  readonly bytes: number
  /** The end of the piece, or all of it. The caller writes and releases the buffers (base/buffer-pool.ts). */
  readonly unsent: readonly Buffer[]
}

export type ResponsePart = Buffer | DeferredBytes

export const isInMemory = (chunk: ResponsePart): chunk is Buffer => Buffer.isBuffer(chunk)
