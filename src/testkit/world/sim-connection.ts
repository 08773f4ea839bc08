/** A simulated TCP connection: its two ends, and a stream of bytes in each direction. */
import { Faulted } from '../../base/errors.ts'
import type { Clock, Connection } from '../../io/world.ts'
import type { PausableQueue } from './pausable-queue.ts'
import { ReceiveBuffer } from './receive-buffer.ts'
import type { SeededRandom } from './seeded-random.ts'
import type { SimPath } from './sim-path.ts'

/** `write` returns false above this, as a socket of Node does. */
const highWaterBytes = 16_384

export function netFault(operation: string, code: string): Faulted {
  return new Faulted('net', operation, { cause: Object.assign(new Error(`${code} ${operation}`), { code }) })
}

/**
 * One direction of a connection. Bytes wait at the writer until the window has space, arrive in order, and
 * wait at a reader that has paused. Only what was read frees space in the window, once the acknowledgement has
 * travelled back.
 */
class Stream {
  readonly #writer: SimConnection
  readonly #reader: SimConnection
  readonly #path: SimPath
  readonly #reversePath: SimPath
  #pending: Buffer[] = []
  pendingBytes = 0
  #needsDrain = false
  #unreadBytes = 0
  /** Chunks that are in flight, in order; null is the end of the stream. */
  readonly #inFlight: (Buffer | null)[] = []
  #lastArrivalMs = 0
  #hasEnded = false
  #endSent = false

  constructor(writer: SimConnection, reader: SimConnection, path: SimPath, reversePath: SimPath) {
    this.#writer = writer
    this.#reader = reader
    this.#path = path
    this.#reversePath = reversePath
  }

  write(buffers: readonly Buffer[]): boolean {
    for (const buffer of buffers) {
      if (buffer.length === 0) continue
      this.#pending.push(buffer)
      this.pendingBytes += buffer.length
    }
    this.#pump()
    if (this.pendingBytes > highWaterBytes) this.#needsDrain = true
    return !this.#needsDrain
  }

  /** Ends the stream after the bytes that were written. */
  end(): void {
    this.#hasEnded = true
    this.#pump()
  }

  get isFinished(): boolean {
    return this.#endSent
  }

  /** Drops what waits at the writer, because the writer has closed. */
  discardPending(): void {
    this.#pending = []
    this.pendingBytes = 0
  }

  /** Delivers a random prefix of what is in flight and loses the rest. */
  deliverPrefix(random: SeededRandom): void {
    const lost = this.#inFlight.splice(0)
    const whole = random.below(lost.length + 1)
    for (const [index, chunk] of lost.entries()) {
      if (chunk === null || index > whole) return
      this.#reader.receive(index < whole ? chunk : chunk.subarray(0, random.below(chunk.length)))
    }
  }

  /** Tells the reader that the writer closed without reading all that it had received. */
  reset(): void {
    this.#path.send(() => this.#reader.fail('ECONNRESET'))
  }

  /**
   * Frees space in the window after a read. The acknowledgement is simulated only where the window is nearly
   * full; otherwise it would double the number of events.
   */
  read(bytes: number): void {
    if (this.pendingBytes === 0 && this.#unreadBytes < this.#path.shape.windowBytes / 2) {
      this.#unreadBytes -= bytes
      return
    }
    this.#reversePath.send(() => {
      this.#unreadBytes -= bytes
      this.#pump()
    })
  }

  #pump(): void {
    const { windowBytes } = this.#path.shape
    const freeBytes = windowBytes - this.#unreadBytes
    // Like TCP, this does not send a segment for every byte that becomes free, because segments would get
    // smaller and smaller. @source RFC 9293 3.8.6.2.1
    if (freeBytes >= Math.min(this.pendingBytes, windowBytes / 4)) {
      for (let left = Math.min(this.pendingBytes, freeBytes); left > 0;) {
        const chunk = this.#take(this.#path.chunkBytes(left))
        left -= chunk.length
        this.#send(chunk)
      }
    }
    if (this.pendingBytes > 0) return
    if (this.#hasEnded && !this.#endSent) {
      this.#endSent = true
      this.#send(null)
      this.#writer.maybeClose()
    }
    if (!this.#needsDrain) return
    this.#needsDrain = false
    this.#writer.drainSoon()
  }

  #take(bytes: number): Buffer {
    const pieces: Buffer[] = []
    let missing = bytes
    for (let next = this.#pending[0]; next !== undefined && missing > 0; next = this.#pending[0]) {
      const piece = next.subarray(0, missing)
      pieces.push(piece)
      missing -= piece.length
      if (piece.length === next.length) this.#pending.shift()
      else this.#pending[0] = next.subarray(piece.length)
    }
    this.pendingBytes -= bytes
    this.#unreadBytes += bytes
    return Buffer.concat(pieces)
  }

  #send(chunk: Buffer | null): void {
    this.#inFlight.push(chunk)
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, this.#path.arrivalMs(chunk?.length ?? 0))
    this.#path.deliverAt(this.#lastArrivalMs, () => this.#arrive())
  }

  /** Delivers the oldest chunk in flight, whichever chunk's timer has fired, so that the order is kept. */
  #arrive(): void {
    const chunk = this.#inFlight.shift()
    if (chunk === undefined || this.#reader.isPoweredOff) return
    if (chunk === null) this.#reader.receiveEnd()
    else if (this.#reader.isClosed) this.#reversePath.send(() => this.#writer.fail('ECONNRESET'))
    else {
      this.#reader.receive(chunk)
      if (this.#path.drawsReset()) this.#writer.reset()
    }
  }
}

export class SimConnection implements Connection {
  readonly machine: string
  readonly remote: string
  onData: (chunk: Buffer) => void = () => {}
  readInto: () => Buffer | null = () => null
  onClose: (fault: Faulted | null) => void = () => {}
  onDrain: () => void = () => {}
  readonly #clock: Clock
  readonly #random: SeededRandom
  readonly #callbacks: PausableQueue
  readonly #onClosed: () => void
  #outgoing: Stream | null = null
  #incoming: Stream | null = null
  #peer: SimConnection | null = null
  readonly #received = new ReceiveBuffer()
  #isPaused = false
  #hasReceivedEnd = false
  #isEnding = false
  #isClosed = false
  /** The machine of this end has lost its power: it neither sends nor responds. */
  #isPoweredOff = false

  /** @param machine the address of the machine that this end belongs to */
  constructor(
    machine: string,
    remote: string,
    options: { clock: Clock; random: SeededRandom; callbacks: PausableQueue; onClosed: () => void },
  ) {
    this.machine = machine
    this.remote = remote
    this.#clock = options.clock
    this.#random = options.random
    this.#callbacks = options.callbacks
    this.#onClosed = options.onClosed
  }

  /** Connects two ends. `path` leads from the near one to the far one. */
  static join(near: SimConnection, far: SimConnection, path: SimPath, reversePath: SimPath): void {
    near.#outgoing = far.#incoming = new Stream(near, far, path, reversePath)
    near.#incoming = far.#outgoing = new Stream(far, near, reversePath, path)
    near.#peer = far
    far.#peer = near
  }

  get peer(): SimConnection | null {
    return this.#peer
  }
  get isClosed(): boolean {
    return this.#isClosed
  }
  get isPoweredOff(): boolean {
    return this.#isPoweredOff
  }
  get pendingBytes(): number {
    return this.#outgoing?.pendingBytes ?? 0
  }

  write(buffers: readonly Buffer[]): boolean {
    if (this.#isClosed || this.#isEnding || this.#isPoweredOff || this.#outgoing === null) return false
    return this.#outgoing.write(buffers)
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#clock.soon(() => this.deliver())
  }

  end(): void {
    if (this.#isClosed || this.#isEnding) return
    this.#isEnding = true
    this.#outgoing?.end()
  }

  destroy(): void {
    if (this.#isClosed) return
    const hasUnread = !this.#received.isEmpty
    this.#outgoing?.discardPending()
    this.#close(null)
    // Like TCP, an end that closes with unread bytes sends a reset; otherwise what is in flight still
    // arrives, followed by the end.
    if (hasUnread) this.#outgoing?.reset()
    else this.#outgoing?.end()
  }

  // -- for streams, and for SimNet ------------------------------------------------------------------------

  receive(chunk: Buffer): void {
    if (this.#isClosed || this.#isPoweredOff || chunk.length === 0) return
    this.#received.push(chunk)
    this.deliver()
  }

  receiveEnd(): void {
    this.#hasReceivedEnd = true
    this.deliver()
  }

  drainSoon(): void {
    this.#notify(() => {
      if (!this.#isClosed && !this.#isPoweredOff) this.onDrain()
    })
  }

  /** Closes this end because the other one has reset the connection or does not know it. */
  fail(code: string): void {
    this.#outgoing?.discardPending()
    this.#close(netFault(`connection with ${this.remote}`, code))
  }

  /** Breaks the connection in the middle: some of what is in flight still arrives. */
  reset(): void {
    this.#incoming?.deliverPrefix(this.#random)
    this.#outgoing?.deliverPrefix(this.#random)
    this.fail('ECONNRESET')
    this.#peer?.fail('ECONNRESET')
  }

  /** The machine loses its power: the other end is not told. */
  powerOff(): void {
    this.#isPoweredOff = true
    this.#outgoing?.discardPending()
    this.#onClosed()
  }

  /** The machine is back, and does not know this connection any more. */
  powerOn(): void {
    this.#isPoweredOff = false
    this.#isClosed = true
  }

  maybeClose(): void {
    if (this.#hasReceivedEnd && this.#received.isEmpty && this.#outgoing?.isFinished === true)
      this.#close(null)
  }

  /** Hands received chunks to the reader until it pauses. */
  deliver(): void {
    while (!this.#isPaused && !this.#isClosed && !this.#callbacks.isPaused) {
      const chunk = this.#received.next()
      if (chunk === null) break
      this.#incoming?.read(chunk.length)
      this.onData(chunk)
      this.#received.target = this.readInto()
    }
    if (!this.#hasReceivedEnd || this.#isPaused || this.#isClosed || this.#callbacks.isPaused) return
    // Like a socket of Node with the default `allowHalfOpen`, this end closes after the other one, once
    // everything is sent.
    this.end()
    this.maybeClose()
  }

  #close(fault: Faulted | null): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#received.clear()
    this.#onClosed()
    this.#notify(() => {
      if (!this.#isPoweredOff) this.onClose(fault)
    })
  }

  #notify(news: () => void): void {
    this.#clock.soon(() => this.#callbacks.run(news))
  }
}
