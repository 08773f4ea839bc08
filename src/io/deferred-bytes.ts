import type { Placeholder } from '../base/chunked-buffer.ts'

/**
 * A part of a response whose length is known, and whose bytes are read only when the socket can take them. It holds no
 * memory, but pins files until its last piece is read or it is discarded.
 */
export interface DeferredBytes extends Placeholder {
  /** Whether the page cache is likely to hold the bytes, so that a read does not wait for the disk. */
  readonly isCached: boolean
  /**
   * Reads the next piece, of about `bytesMax`. A piece is never empty, and all pieces add up to `length`. The caller
   * releases the buffers (base/buffer-pool.ts).
   * @throws Refused or Faulted when the bytes are no longer available
   */
  next(bytesMax: number): Promise<readonly Buffer[]>
  /** Gives up the bytes that are unread. */
  discard(): void
}

export type ResponsePart = Buffer | DeferredBytes

export const isInMemory = (chunk: ResponsePart): chunk is Buffer => Buffer.isBuffer(chunk)

/** To be called for the parts of a response that will not be sent. */
export function discardAll(parts: readonly ResponsePart[]): void {
  for (const part of parts) if (!isInMemory(part)) part.discard()
}
