/**
 * The size of the requests in progress over all connections, with one bound. Above the bound connections stop
 * reading and wait in line, except those that send small requests (client-connection.ts). Incomplete requests could
 * fill the memory and wait for each other forever. So they move to the spool (incoming-request.ts), and in case that fails, the
 * first in line continues reading while complete requests take less than half of the memory. The bound may be
 * exceeded by that half, by one request, and by one read of each socket (1 MiB at most).
 *
 * All connections in line are notified while memory is free. Notifying only as many as fit into it would
 * block the line when one of them has nothing to read.
 */
export interface WaitingReader {
  /** Memory may have become free: the reader is to call `mayRead` again. */
  readAgain(): void
}

export type RequestBudget = Pick<RequestMemory, 'isFull' | 'take' | 'release' | 'mayRead' | 'leave'>

/** A request that is incomplete for this long comes from a slow client. */
const slowMs = 1000

export class RequestMemory {
  /** The memory that is allocated for requests which have arrived in part. */
  incompleteBytes = 0
  readonly #bytesMax: number
  /** The readers that wait for memory, in order of arrival. */
  readonly #waiting = new Set<WaitingReader>()
  #used = 0
  #isNotifying = false

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get used(): number {
    return this.#used
  }

  get isFull(): boolean {
    return this.#used >= this.#bytesMax
  }

  /** Whether an incomplete request of this age has to leave the memory. Those of slow clients leave first. */
  shouldSpool(ageMs: number): boolean {
    return this.incompleteBytes > this.#bytesMax * (ageMs >= slowMs ? 1 / 2 : 3 / 4)
  }

  take(bytes: number): void {
    this.#used += bytes
  }

  release(bytes: number): void {
    this.#used -= bytes
    this.#notifyWaiting()
  }

  /** Whether the reader may read now. If not, it waits in line and is notified. */
  mayRead(reader: WaitingReader): boolean {
    if (!this.isFull) {
      this.#waiting.delete(reader)
      return true
    }
    this.#waiting.add(reader)
    return this.#first() === reader && this.#used - this.incompleteBytes < this.#bytesMax / 2
  }

  /** Removes a reader from the line, when it has closed or does not want to read at present. */
  leave(reader: WaitingReader): void {
    if (this.#waiting.delete(reader)) this.#notifyWaiting()
  }

  #first(): WaitingReader | undefined {
    const [first] = this.#waiting
    return first
  }

  /** Notifies the first reader, and the next ones as long as each gets memory and leaves the line. */
  #notifyWaiting(): void {
    // A notified reader may leave the line, and recursing for thousands of them would overflow the stack.
    if (this.#isNotifying) return
    this.#isNotifying = true
    let notified: WaitingReader | undefined
    for (let first = this.#first(); first !== undefined && first !== notified; first = this.#first()) {
      notified = first
      first.readAgain()
    }
    this.#isNotifying = false
  }
}
