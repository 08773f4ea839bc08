/**
 * The outgoing responses of one connection. They wait here as lists of buffer slices, and are written to the socket in
 * parts. Each completed part shows that the client still reads; one that shows no progress is disconnected.
 */
import type { BufferPool } from '../base/buffer-pool.ts'
import { SendQueue } from '../io/send-queue.ts'
import type { Connection } from '../io/world.ts'
import { type ResponseMemory, recentBytesMax, windowBytesMin } from './response-memory.ts'

/** The smallest part, unless memory is short: a client that reads 5 KB/s still shows progress within a minute. */
const partBytesMin = 256 * 1024
/** The largest part, for fast clients: sending 1 MiB in one part costs a third less than in four parts. */
const partBytesMax = 2 * 1024 * 1024
/** A client that reads a part within this time gets larger ones. */
const fastMs = 50
/** The time constant of the moving sums that measure a client. Only the time in which its socket is full counts. */
const recentMs = 5000
/** A client that reads less than this is slow: about one megabit per second. */
const slowBytesPerMs = 128
/** The kernel's buffers for a slow link hold less than this, so a client that has recently read it is fast. */
const fastBytes = 512 * 1024

/** What is known about the speed at which a client reads. */
export type Pace = 'fast' | 'keeping up' | 'unknown' | 'slow'

export class ResponseQueue {
  readonly #queue: SendQueue
  readonly #memory: ResponseMemory
  /** The bytes that this connection has charged to `#memory`. */
  #queuedBytes = 0
  #socketBytes = 0
  /** Moving sums of the bytes sent, and of the time that they have waited for the client. */
  #recentBytes = 0
  #recentStalledMs = 0
  #progressMs = 0
  #partBytes = partBytesMin

  constructor(connection: Connection, memory: ResponseMemory, buffers: BufferPool) {
    this.#queue = new SendQueue(connection, (bytes) => buffers.take(bytes))
    this.#memory = memory
  }

  /** Bytes that wait for the client, or for `flush`; 0 while the client keeps up. */
  get waitingBytes(): number {
    return this.#queue.waitingBytes
  }

  /** When the client stopped reading although bytes are waiting; null while it keeps up. */
  get stalledSinceMs(): number | null {
    return this.#queue.isSocketFull ? this.#progressMs : null
  }

  /** The memory that `takeQueued` would free. */
  get queuedBytes(): number {
    return this.#queuedBytes
  }

  /** How much this connection may read or write at once; Infinity unless memory is short. */
  get windowBytes(): number {
    return this.#memory.windowFor(this.#recentBytes)
  }

  get pace(): Pace {
    if (this.#recentBytes < this.#recentStalledMs * slowBytesPerMs) return 'slow'
    if (this.#recentBytes >= fastBytes) return 'fast'
    return this.#recentBytes < windowBytesMin / 2 ? 'unknown' : 'keeping up'
  }

  /** How long a slow client would take to read the recent responses, which may still be in the kernel's buffers. */
  get slowReadMs(): number {
    return this.#recentBytes / slowBytesPerMs
  }

  /** Removes and returns what the socket has not been given. */
  takeQueued(): Buffer[] {
    const buffers = this.#queue.takeQueued()
    this.#count()
    return buffers
  }

  /** Queues responses. @param references the pooled memory in `buffers`, released when the socket has sent it */
  add(buffers: readonly Buffer[], references: readonly Buffer[]): void {
    this.#queue.add(buffers, references)
    this.#count()
  }

  /** Writes as much as the socket accepts. */
  flush(nowMs: number): void {
    if (this.#queue.isSocketFull) return
    this.#progressMs = nowMs
    const { windowBytes } = this
    const { queuedBytes } = this.#queue
    this.#queue.flush(Math.min(this.#partBytes, windowBytes), 2 * windowBytes)
    const sentBytes = queuedBytes - this.#queue.queuedBytes
    this.#recentBytes = Math.min(this.#recentBytes + sentBytes, recentBytesMax)
    this.#count()
  }

  /** To be called when the socket has sent everything that was written to it. */
  drained(nowMs: number): void {
    const decay = Math.exp((this.#progressMs - nowMs) / recentMs)
    this.#recentBytes *= decay
    this.#recentStalledMs = this.#recentStalledMs * decay + recentMs * (1 - decay)
    const isFast = nowMs - this.#progressMs <= fastMs
    this.#partBytes = isFast ? Math.min(2 * this.#partBytes, partBytesMax) : partBytesMin
    this.#progressMs = nowMs
    this.#queue.drained()
    this.#count()
  }

  /** Drops all queued responses. */
  close(): void {
    this.#queue.close()
    this.#count()
  }

  #count(): void {
    const { waitingBytes, queuedBytes, referencedBytes } = this.#queue
    const socketBytes = waitingBytes - queuedBytes
    // A buffer takes all its memory until its last byte is sent.
    const heldBytes = waitingBytes === 0 ? 0 : Math.max(queuedBytes, referencedBytes - socketBytes)
    this.#memory.countSocket(this.#socketBytes, socketBytes)
    this.#memory.countQueued(heldBytes - this.#queuedBytes)
    this.#socketBytes = socketBytes
    this.#queuedBytes = heldBytes
  }
}
