import { releaseAll } from '../base/buffer-pool.ts'
import { sizeOf } from '../base/bytes.ts'
import { Deque } from '../base/deque.ts'
import type { Connection } from './world.ts'

/** Buffers up to this total size are copied into one, which is cheaper than a call and a vector entry for each. */
const joinedBytesMax = 16 * 1024

/**
 * The bytes that wait for a socket. They are written in parts, each when the socket has taken the one before, so that
 * the progress of a slow reader can be seen. Pooled memory is released when the socket has sent it.
 */
export class SendQueue {
  readonly connection: Connection
  readonly allocate: (bytes: number) => Buffer
  /** Whether the socket's buffer is full. The owner calls `drained` when it has emptied. */
  isSocketFull = false
  /** The bytes that the socket has not been given yet. */
  queuedBytes = 0
  /** The size of the pooled buffers that are not released yet, including their bytes that were sent. */
  referencedBytes = 0
  #writtenBytes = 0
  readonly #buffers = new Deque<Buffer>()
  /** References to pooled memory, each with the value of `#writtenBytes` after its last byte. */
  readonly #unsent = new Deque<{ readonly references: readonly Buffer[]; readonly until: number }>()

  constructor(connection: Connection, allocate: (bytes: number) => Buffer) {
    this.connection = connection
    this.allocate = allocate
  }

  /** Bytes that wait for the reader, or for `flush`; 0 while the reader keeps up. */
  get waitingBytes(): number {
    return this.queuedBytes + (this.isSocketFull ? this.connection.pendingBytes : 0)
  }

  /** @param references the pooled memory in `buffers` */
  add(buffers: readonly Buffer[], references: readonly Buffer[]): void {
    for (const buffer of buffers) {
      this.#buffers.push(buffer)
      this.queuedBytes += buffer.length
    }
    if (references.length > 0) this.#reference(references, this.#writtenBytes + this.queuedBytes)
  }

  /**
   * Writes as much as the socket accepts.
   * @param pinnedBytesMax a part of a larger buffer is copied, so that a full socket does not keep that buffer alive
   */
  flush(partBytes: number, pinnedBytesMax = Infinity): void {
    while (!this.isSocketFull && this.queuedBytes > 0) {
      this.isSocketFull = !this.connection.write(
        this.#take(Math.min(partBytes, this.queuedBytes), pinnedBytesMax),
      )
      if (this.queuedBytes > 0) this.#releaseSent()
    }
    this.#releaseSent()
  }

  drained(): void {
    this.isSocketFull = false
    this.#releaseSent()
  }

  /**
   * Removes and returns what the socket has not been given. It releases nothing, because the socket may still read
   * the same memory, which is garbage-collected instead.
   */
  takeQueued(): Buffer[] {
    const buffers = [...this.#buffers]
    this.#buffers.clear()
    this.#unsent.clear()
    this.queuedBytes = this.referencedBytes = 0
    return buffers
  }

  close(): void {
    this.takeQueued()
    this.isSocketFull = false
  }

  #reference(references: readonly Buffer[], until: number): void {
    const unsent = this.#unsent
    // A copied part is sent before the rest of its response, and must not wait for that to be released.
    if (until < (unsent.first?.until ?? 0)) unsent.unshift({ references, until })
    else unsent.push({ references, until })
    this.referencedBytes += sizeOf(references)
  }

  /** Counts the bytes sent instead of waiting for an idle socket: with TLS, the last write is always still pending. */
  #releaseSent(): void {
    const unsent = this.#unsent
    if (unsent.size === 0) return
    const sentBytes = this.#writtenBytes - this.connection.pendingBytes
    for (; unsent.first !== undefined && unsent.first.until <= sentBytes; unsent.shift()) {
      this.referencedBytes -= sizeOf(unsent.first.references)
      releaseAll(unsent.first.references)
    }
  }

  #take(bytes: number, pinnedBytesMax: number): Buffer[] {
    this.queuedBytes -= bytes
    this.#writtenBytes += bytes
    const part: Buffer[] = []
    for (let left = bytes; left > 0;) {
      const next = this.#buffers.shift() as Buffer
      if (next.length > left) this.#buffers.unshift(next.subarray(left))
      part.push(next.length > left ? next.subarray(0, left) : next)
      left -= next.length
    }
    const pinsTooMuch =
      pinnedBytesMax < Infinity && part.some(({ buffer }) => buffer.byteLength > pinnedBytesMax)
    if (!pinsTooMuch && (part.length === 1 || bytes > joinedBytesMax)) return part
    const joined = this.allocate(bytes)
    let at = 0
    for (const buffer of part) at += buffer.copy(joined, at)
    this.#reference([joined], this.#writtenBytes)
    return [joined]
  }
}
