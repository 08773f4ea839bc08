/**
 * The responses that leave through one connection. They wait here, as the lists of slices that they are, and
 * go to the socket in parts. Progress can only be seen between two parts, and a client that takes nothing for
 * long is disconnected.
 */
import type { BufferPool } from '../base/buffer-pool.ts'
import { UnsentBuffers } from '../base/unsent-buffers.ts'
import type { Connection } from '../io/world.ts'

/** Small enough that 5 KB/s count as progress within a minute. */
const partBytesMin = 256 * 1024
/** For fast clients: sending 1 MiB in one part costs a third less than in four parts. */
const partBytesMax = 2 * 1024 * 1024
/** A client that takes a part within this time gets larger ones. */
const fastMs = 50
/** A list of small buffers costs more than one copy: a call for each, and an entry in the kernel's vector. */
const joinedBytesMax = 16 * 1024
/** Takes the place of a sent buffer in the queue, so that its memory is free. */
const sent = Buffer.alloc(0)

/**
 * The size of the responses of all connections: those that wait for slow clients, and those that are being
 * read.
 */
export class ResponseMemory {
  used = 0
  readonly #bytesMax: number

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get isFull(): boolean {
    return this.used >= this.#bytesMax
  }

  /** Reserves at most what is free, and returns how many bytes that was. */
  reserve(bytes: number): number {
    const granted = Math.max(0, Math.min(bytes, this.#bytesMax - this.used))
    this.used += granted
    return granted
  }
}

export class ResponseQueue {
  readonly #connection: Connection
  readonly #memory: ResponseMemory
  readonly #buffers: BufferPool
  readonly #queue: Buffer[] = []
  /** The index of the first waiting buffer. Shifting a queue of thousands would copy it. */
  #head = 0
  #queuedBytes = 0
  readonly #unsent = new UnsentBuffers()
  /** Bytes given to the socket since the start. */
  #writtenBytes = 0
  /** The socket has not taken the last part yet; `drained` follows. */
  #isFull = false
  /** The share of this connection in `#memory`. */
  #countedBytes = 0
  #progressMs = 0
  #partBytes = partBytesMin

  constructor(connection: Connection, memory: ResponseMemory, buffers: BufferPool) {
    this.#connection = connection
    this.#memory = memory
    this.#buffers = buffers
  }

  /** Bytes that wait for the client, or for `flush`; 0 while the client keeps up. */
  get waitingBytes(): number {
    return this.#isFull ? this.#queuedBytes + this.#connection.pendingBytes : this.#queuedBytes
  }

  /** When the client stopped reading although bytes are waiting; null while it keeps up. */
  get stalledSinceMs(): number | null {
    return this.#isFull ? this.#progressMs : null
  }

  /** @param references to pooled memory in `buffers`, released when the socket has sent them */
  add(buffers: readonly Buffer[], references: readonly Buffer[]): void {
    for (const buffer of buffers) {
      this.#queue.push(buffer)
      this.#queuedBytes += buffer.length
    }
    this.#unsent.add(references, this.#writtenBytes + this.#queuedBytes)
    this.#count()
  }

  /** Gives the socket as much as it takes. */
  flush(nowMs: number): void {
    if (this.#isFull) return
    this.#progressMs = nowMs
    while (!this.#isFull && this.#queuedBytes > 0) {
      const before = this.#queuedBytes
      this.#isFull = !this.#connection.write(this.#takePart())
      this.#writtenBytes += before - this.#queuedBytes
    }
    this.#releaseSent()
    this.#count()
  }

  /** The socket has taken all that it was given. */
  drained(nowMs: number): void {
    const isFast = nowMs - this.#progressMs <= fastMs
    this.#partBytes = isFast ? Math.min(2 * this.#partBytes, partBytesMax) : partBytesMin
    this.#progressMs = nowMs
    this.#isFull = false
    this.#releaseSent()
    this.#count()
  }

  /** Drops all that waits. */
  close(): void {
    this.#unsent.forget()
    this.#queue.length = this.#head = this.#queuedBytes = 0
    this.#isFull = false
    this.#count()
  }

  #releaseSent(): void {
    // With TLS, the last write is always still pending.
    this.#unsent.releaseSent(this.#writtenBytes - this.#connection.pendingBytes)
  }

  #takePart(): Buffer[] {
    const partBytes = this.#partBytes
    if (this.#queuedBytes <= partBytes && this.#head === 0) {
      const all = this.#queue.splice(0)
      const bytes = this.#queuedBytes
      this.#queuedBytes = 0
      return all.length > 1 && bytes <= joinedBytesMax ? [this.#join(all, bytes)] : all
    }
    const part: Buffer[] = []
    let bytes = 0
    for (
      let next = this.#queue[this.#head];
      next !== undefined && bytes < partBytes;
      next = this.#queue[this.#head]
    ) {
      const room = partBytes - bytes
      if (next.length <= room) {
        part.push(next)
        bytes += next.length
        this.#queue[this.#head++] = sent
      } else {
        part.push(next.subarray(0, room))
        bytes += room
        this.#queue[this.#head] = next.subarray(room)
      }
    }
    this.#queuedBytes -= bytes
    if (this.#queuedBytes === 0) this.#queue.length = this.#head = 0
    return part
  }

  #join(buffers: readonly Buffer[], bytes: number): Buffer {
    const joined = this.#buffers.take(bytes)
    let at = 0
    for (const buffer of buffers) at += buffer.copy(joined, at)
    this.#unsent.add([joined], this.#writtenBytes + bytes)
    return joined
  }

  #count(): void {
    const waiting = this.waitingBytes
    this.#memory.used += waiting - this.#countedBytes
    this.#countedBytes = waiting
  }
}
