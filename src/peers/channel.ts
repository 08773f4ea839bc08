import { type BufferPool, unpooledBuffers } from '../base/buffer-pool.ts'
import { Deque } from '../base/deque.ts'
import { Faulted, isError } from '../base/errors.ts'
import { SendQueue } from '../io/send-queue.ts'
import type { Clock, Connection } from '../io/world.ts'
import { type Frame, PeerFrameDecoder, type ReceivedFrame } from './frames.ts'

/** The largest frame before the handshake is complete. */
export const handshakeFrameBytesMax = 4096
/**
 * The most bytes in one socket write. It is large enough for full speed, and small enough that a link of 90 KB/s
 * completes a write within the idle timeout, and so is not taken for dead.
 */
const pieceBytes = 256 * 1024

/** Receives the events of a channel. `InboundConnection` and `OutboundConnection` implement it. */
export interface ChannelOwner {
  /** Handles a frame. If it throws `Faulted`, the channel closes the connection. */
  frameReceived(frame: ReceivedFrame): void
  /** Called once. `fault`: what was wrong with the other side or its bytes; null when nothing was. */
  channelClosed(reason: string, fault: Faulted | null): void
  /** The queue was full, and is empty now. */
  queueDrained?(): void
}

export interface ChannelOptions {
  readonly owner: ChannelOwner
  readonly clock: Pick<Clock, 'monotonic'>
  /** `hasCapacity` is false when more bytes than this wait to be sent. */
  readonly queueBytesMax: number
  /** The pool for received frames. Without one, they are allocated unpooled. */
  readonly buffers?: BufferPool
}

/**
 * A connection between two brokers, on either side, that sends and receives frames.
 *
 * Frames are written to the socket in pieces, each when the socket has taken the one before. So an urgent
 * frame waits for one other frame and not for the whole queue, and the progress of a slow link can be seen.
 */
export class Channel {
  readonly remote: string
  readonly #connection: Connection
  readonly #options: ChannelOptions
  readonly #decoder: PeerFrameDecoder
  /** The frames that have not begun, and their size. */
  readonly #queue = new Deque<Frame>()
  #queuedBytes = 0
  /** What is left of the frame that is being written. */
  readonly #rest: SendQueue
  #wasFull = false
  #state: 'open' | 'ending' | 'closed' = 'open'
  #closeReason: { reason: string; fault: Faulted | null } | null = null
  /** When bytes last arrived. */
  heardMs: number
  /** When the socket last took all that it had been given. */
  drainedMs: number

  constructor(connection: Connection, options: ChannelOptions) {
    this.remote = connection.remote
    this.#connection = connection
    this.#options = options
    this.#rest = new SendQueue(connection, Buffer.allocUnsafe)
    this.#decoder = new PeerFrameDecoder(handshakeFrameBytesMax, options.buffers ?? unpooledBuffers)
    this.heardMs = this.drainedMs = options.clock.monotonic()
    connection.onData = (chunk) => this.#received(chunk)
    connection.readInto = () => this.#decoder.readInto
    connection.onDrain = () => this.#drained()
    connection.onClose = (fault) => this.#closed(fault)
  }

  /** Sets the size limit for received frames, which is raised when the handshake is complete. */
  set frameBytesMax(bytes: number) {
    this.#decoder.frameBytesMax = bytes
  }

  /** Bytes that wait to be sent. */
  get waitingBytes(): number {
    return this.#queuedBytes + this.#rest.waitingBytes
  }

  get hasCapacity(): boolean {
    const hasCapacity = this.waitingBytes < this.#options.queueBytesMax
    if (!hasCapacity) this.#wasFull = true
    return hasCapacity
  }

  /** Queues the frame even when the queue is full. */
  send(frame: Frame): void {
    if (this.#state !== 'open') return
    this.#queue.push(frame)
    this.#queuedBytes += frame.bytes
    this.#write()
  }

  /** Queues the frame before all others. */
  sendFirst(frame: Frame): void {
    if (this.#state !== 'open') return
    this.#queue.unshift(frame)
    this.#queuedBytes += frame.bytes
    this.#write()
  }

  /** Sends `last` and half-closes the connection. If the other side does not close too, the caller must destroy it. */
  end(reason: string, fault: Faulted | null, last: Frame | null): void {
    if (this.#state !== 'open') return
    this.#closeReason ??= { reason, fault }
    if (last !== null) this.#connection.write(last.pieces)
    this.#state = 'ending'
    this.#connection.end()
  }

  /** Closes the connection at once, and drops what waits. `channelClosed` follows. */
  destroy(reason: string, fault: Faulted | null = null): void {
    if (this.#state === 'closed') return
    this.#closeReason ??= { reason, fault }
    this.#state = 'ending'
    this.#connection.destroy()
  }

  /**
   * Ends the exchange of frames and returns the open connection, whose next owner sets its handlers. Nothing may be
   * queued, and `channelClosed` does not follow.
   */
  detach(): Connection {
    this.#state = 'closed'
    this.#connection.onClose = () => {}
    return this.#connection
  }

  #received(chunk: Buffer): void {
    this.heardMs = this.#options.clock.monotonic()
    if (this.#state !== 'open') return
    this.#decoder.push(chunk)
    try {
      while (this.#state === 'open') {
        const frame = this.#decoder.next()
        if (frame === null) break
        this.#options.owner.frameReceived(frame)
      }
      this.#decoder.copyRemainder()
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      this.destroy(error.operation, error)
    }
  }

  #write(): void {
    this.#rest.flush(pieceBytes)
    while (!this.#rest.isSocketFull && this.#queue.size > 0) {
      const { pieces, payload, bytes } = this.#queue.shift() as Frame
      this.#queuedBytes -= bytes
      this.#rest.add(pieces, payload)
      this.#rest.flush(pieceBytes)
    }
  }

  #drained(): void {
    this.drainedMs = this.#options.clock.monotonic()
    this.#rest.drained()
    this.#write()
    if (this.#wasFull && this.#queuedBytes + this.#rest.queuedBytes === 0 && this.#state === 'open') {
      this.#wasFull = false
      this.#options.owner.queueDrained?.()
    }
  }

  #closed(socketFault: Faulted | null): void {
    this.#state = 'closed'
    this.#queue.clear()
    this.#queuedBytes = 0
    this.#rest.close()
    const cause = socketFault?.cause
    const socketReason = isError(cause) ? cause.message : 'the other side closed it'
    const { reason, fault } = this.#closeReason ?? { reason: socketReason, fault: null }
    this.#options.owner.channelClosed(reason, fault)
  }
}
