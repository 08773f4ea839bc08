import { type BufferPool, releaseAll, unpooledBuffers } from '../base/buffer-pool.ts'
import { Faulted, isError } from '../base/errors.ts'
import { UnsentBuffers } from '../base/unsent-buffers.ts'
import type { Clock, Connection } from '../io/world.ts'
import { type Frame, PeerFrameDecoder, type ReceivedFrame } from './frames.ts'

/** The largest frame before the handshake is complete. */
export const handshakeFrameBytesMax = 4096
/**
 * Large enough for full speed, and small enough that a link of 90 KB/s takes a piece within the idle
 * time-out, which shows that it is not dead.
 */
const pieceBytes = 256 * 1024
/** Up to this size the buffers of a frame are copied into one, which costs less than a list of buffers. */
const joinedBytesMax = 16 * 1024
/** Replaces frames in the queue that have been sent, so that their memory can be freed. */
const sentFrame: Frame = { pieces: [], bytes: 0, payload: [] }

/** `InboundConnection` and `OutboundConnection` implement it. */
export interface ChannelOwner {
  /** When it throws `Faulted`, the connection is closed. */
  frameReceived(frame: ReceivedFrame): void
  /** Called once. `fault`: what was wrong with the other side or its bytes; null when nothing was. */
  channelClosed(reason: string, fault: Faulted | null): void
  /** The queue had no room, and is empty now. */
  queueDrained?(): void
}

export interface ChannelOptions {
  readonly owner: ChannelOwner
  readonly clock: Pick<Clock, 'monotonic'>
  /** `hasRoom` is false when more bytes than this wait to be sent. */
  readonly queueBytesMax: number
  /** Memory for received frames. Absent: unpooled. */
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
  readonly #queue: Frame[] = []
  /** Index of the first frame that was not sent: to shift a queue of thousands would be slow. */
  #head = 0
  /** What is left of the frame that is being written. */
  #rest: Buffer[] = []
  readonly #unsent = new UnsentBuffers()
  /** The number of bytes that the socket has been given. */
  #writtenBytes = 0
  /** The number of bytes that the socket has not been given yet. */
  #queuedBytes = 0
  #isSocketFull = false
  #hadNoRoom = false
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
    this.#decoder = new PeerFrameDecoder(handshakeFrameBytesMax, options.buffers ?? unpooledBuffers)
    this.heardMs = this.drainedMs = options.clock.monotonic()
    connection.onData = (chunk) => this.#received(chunk)
    connection.readInto = () => this.#decoder.readInto
    connection.onDrain = () => this.#drained()
    connection.onClose = (fault) => this.#closed(fault)
  }

  /** The handshake is complete: frames may be as large as this. */
  set frameBytesMax(bytes: number) {
    this.#decoder.frameBytesMax = bytes
  }

  /** Bytes that wait to be sent. */
  get waitingBytes(): number {
    return this.#queuedBytes + (this.#isSocketFull ? this.#connection.pendingBytes : 0)
  }

  get hasRoom(): boolean {
    const hasRoom = this.waitingBytes < this.#options.queueBytesMax
    if (!hasRoom) this.#hadNoRoom = true
    return hasRoom
  }

  /** Queues the frame even when there is no room. */
  send(frame: Frame): void {
    if (this.#state !== 'open') return
    this.#queue.push(frame)
    this.#queuedBytes += frame.bytes
    this.#write()
  }

  /** Queues the frame before all others. */
  sendFirst(frame: Frame): void {
    if (this.#state !== 'open') return
    if (this.#head > 0) this.#queue[--this.#head] = frame
    else this.#queue.unshift(frame)
    this.#queuedBytes += frame.bytes
    this.#write()
  }

  /**
   * Sends `last`, and ends the stream. The caller destroys the channel when the other side does not end its
   * own.
   */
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
    while (!this.#isSocketFull && (this.#rest.length > 0 || this.#maybeBeginFrame())) {
      const piece = this.#takePiece()
      for (const { length } of piece) {
        this.#queuedBytes -= length
        this.#writtenBytes += length
      }
      this.#isSocketFull = !this.#connection.write(piece)
    }
    this.#releaseSent()
  }

  #releaseSent(): void {
    this.#unsent.releaseSent(this.#writtenBytes - this.#connection.pendingBytes)
  }

  /** Returns whether there was another frame. */
  #maybeBeginFrame(): boolean {
    const next = this.#queue[this.#head]
    if (next === undefined) {
      this.#queue.length = this.#head = 0
      return false
    }
    this.#queue[this.#head++] = sentFrame
    if (next.pieces.length > 1 && next.bytes <= joinedBytesMax) {
      this.#rest = [Buffer.concat(next.pieces)]
      releaseAll(next.payload)
    } else {
      this.#rest = [...next.pieces]
      this.#unsent.add(next.payload, this.#writtenBytes + next.bytes)
    }
    return true
  }

  #takePiece(): Buffer[] {
    let bytes = 0
    for (const [index, buffer] of this.#rest.entries()) {
      const room = pieceBytes - bytes
      if (buffer.length > room) {
        const piece = [...this.#rest.slice(0, index), buffer.subarray(0, room)]
        this.#rest = [buffer.subarray(room), ...this.#rest.slice(index + 1)]
        return piece
      }
      bytes += buffer.length
    }
    const piece = this.#rest
    this.#rest = []
    return piece
  }

  #drained(): void {
    this.drainedMs = this.#options.clock.monotonic()
    this.#isSocketFull = false
    this.#releaseSent()
    this.#write()
    if (this.#hadNoRoom && this.#queuedBytes === 0 && this.#state === 'open') {
      this.#hadNoRoom = false
      this.#options.owner.queueDrained?.()
    }
  }

  #closed(socketFault: Faulted | null): void {
    this.#state = 'closed'
    this.#queue.length = this.#head = this.#queuedBytes = 0
    this.#rest = []
    this.#unsent.forget()
    const cause = socketFault?.cause
    const socketReason = isError(cause) ? cause.message : 'the other side closed it'
    const { reason, fault } = this.#closeReason ?? { reason: socketReason, fault: null }
    this.#options.owner.channelClosed(reason, fault)
  }
}
