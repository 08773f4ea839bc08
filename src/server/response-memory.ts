/**
 * The memory of the responses of all connections. As slow clients fill it, three measures apply in turn:
 *
 * | from      | measure                                                                                  |
 * |-----------|------------------------------------------------------------------------------------------|
 * | a quarter | a connection reads and writes one *window* at a time, which follows the speed of its client |
 * | half      | what waits behind a full socket moves to the spool, the longest waiting first            |
 * | all       | a fetch waits before it reads a large batch into memory                                  |
 *
 * Bytes that a socket has been given cannot be taken back, and every connection gets the smallest window. So the last
 * two measures apply only while enough other bytes are held: they would otherwise delay clients and free nothing.
 */
import { Deque } from '../base/deque.ts'
import type { Clock } from '../io/world.ts'

/** The high-water mark of a socket, and the size of a TLS record. */
export const windowBytesMin = 16 * 1024
/** A client that has recently read this much counts as one of the fastest. */
export const recentBytesMax = 64 * 1024 * 1024
/** A fetch reads one batch whatever it is granted. This is the usual limit on the size of a batch. */
const batchBytes = 1024 * 1024
/** The longest wait for memory, well below the request timeouts of clients. */
const waitMsMax = 5000

/** Fetches alone stay below this multiple of the share. */
const overflowRatio = 5 / 4

export interface StalledResponses {
  /** Moves what it can to the spool. Must not reject. */
  evict(): Promise<void>
}

export class ResponseMemory {
  readonly bytesMax: number
  readonly #clock: Pick<Clock, 'soon' | 'setTimer'>
  /** The bytes of reads in progress, those that wait for a socket, and those that sockets have been given. */
  #reservedBytes = 0
  #queuedBytes = 0
  #socketBytes = 0
  /** The part of `#socketBytes` beyond the smallest window of each connection. */
  #excessBytes = 0
  /** The connections that could free memory, in the order in which they stalled. */
  readonly #stalled = new Set<StalledResponses>()
  /** The fetches that wait for memory. A connection has one at most. */
  readonly #waiting = new Deque<() => void>()
  #isEvicting = false
  #isAdmitting = false

  constructor(bytesMax: number, clock: Pick<Clock, 'soon' | 'setTimer'>) {
    this.bytesMax = bytesMax
    this.#clock = clock
  }

  get used(): number {
    return this.#reservedBytes + this.#queuedBytes + this.#socketBytes
  }

  get isFull(): boolean {
    return this.used >= this.bytesMax
  }

  /** Whether connections are limited to their windows. */
  get isShort(): boolean {
    return this.#queuedBytes + this.#socketBytes >= this.bytesMax / 4
  }

  /** Whether a large batch may be read into memory. */
  get admitsBatch(): boolean {
    return !this.isFull || this.#reservedBytes + this.#queuedBytes < this.bytesMax / 4
  }

  /**
   * The window of a client that has recently read `recentBytes`. A slow client looks fast until the kernel's buffers
   * are full, so most of the memory is open only to clients that have read more than those hold.
   */
  windowFor(recentBytes: number): number {
    if (!this.isShort) return Infinity
    const freeBytes = this.bytesMax * (1 / 4 + recentBytes / recentBytesMax / 2) - this.#excessBytes
    const bytes = Math.max(windowBytesMin, Math.min(recentBytes / 8, freeBytes / 16))
    // Round down to a power of two, so that the pool can reuse the buffers.
    return 2 ** Math.floor(Math.log2(bytes))
  }

  /** Grants at most what is free, but charges for one batch in any case. The caller releases what is charged. */
  reserve(bytes: number): { granted: number; charged: number } {
    const granted = Math.max(0, Math.min(bytes, this.bytesMax - this.used))
    const charged = Math.max(granted, Math.min(bytes, batchBytes))
    this.#reservedBytes += charged
    return { granted, charged }
  }

  /**
   * Charges a finished response that has reserved nothing, unless far more than the share waits for clients already. That
   * happens when responses are built faster than the spool takes them. The caller releases what is charged.
   */
  tryCharge(bytes: number): boolean {
    if (this.#reservedBytes + this.#queuedBytes >= this.bytesMax * overflowRatio) return false
    this.#reservedBytes += bytes
    return true
  }

  release(charged: number): void {
    this.#reservedBytes -= charged
    this.#maybeAdmit()
  }

  /** @param bytes negative for bytes that have left a queue */
  countQueued(bytes: number): void {
    this.#queuedBytes += bytes
    this.#maybeAdmit()
  }

  /** Counts a change of the bytes that one socket holds. */
  countSocket(before: number, after: number): void {
    this.#socketBytes += after - before
    this.#excessBytes += Math.max(after, windowBytesMin) - Math.max(before, windowBytesMin)
  }

  addStalled(responses: StalledResponses): void {
    this.#stalled.add(responses)
    if (this.#isEvicting || !this.#needsEviction) return
    this.#isEvicting = true
    // Begin after this turn, in which the socket of a fast client drains.
    this.#clock.soon(() => void this.#evictStalled())
  }

  removeStalled(responses: StalledResponses): void {
    this.#stalled.delete(responses)
  }

  /**
   * Resolves with true once `admitsBatch` holds, or with false after a timeout. The newest fetch is admitted first: in
   * order of arrival, each fetch of a fast client would wait for one of every slow client.
   */
  untilAdmitted(): Promise<boolean> {
    return new Promise((resolve) => {
      const link = this.#waiting.push(() => {
        timer.cancel()
        resolve(true)
      })
      const timer = this.#clock.setTimer(waitMsMax, () => {
        this.#waiting.delete(link)
        resolve(false)
      })
    })
  }

  get #needsEviction(): boolean {
    return this.used >= this.bytesMax / 2 && this.#queuedBytes >= this.bytesMax / 8
  }

  async #evictStalled(): Promise<void> {
    for (let [first] = this.#stalled; first !== undefined && this.#needsEviction; [first] = this.#stalled) {
      await first.evict()
      this.#stalled.delete(first)
    }
    this.#isEvicting = false
  }

  /** Admits one fetch in each turn, so that its bytes are counted before the next one is considered. */
  #maybeAdmit(): void {
    if (this.#waiting.size === 0 || this.#isAdmitting || !this.admitsBatch) return
    this.#isAdmitting = true
    this.#clock.soon(() => {
      this.#isAdmitting = false
      if (this.admitsBatch) this.#waiting.pop()?.()
      this.#maybeAdmit()
    })
  }
}
