import type { BufferPool } from '../base/buffer-pool.ts'
import { Faulted } from '../base/errors.ts'
import { FrameDecoder } from '../base/frame-decoder.ts'

/** The client's bytes are not a valid request frame, so the rest of the stream cannot be read either. */
export class InvalidRequestFrame extends Faulted {
  override name = 'InvalidRequestFrame'
  readonly reason: 'foreign' | 'size'

  constructor(reason: 'foreign' | 'size', message: string) {
    super('bytes', message)
    this.reason = reason
  }
}

const prefixBytes = 4
const firstBytes = 4096
const withoutTls = " without TLS: correct the client's security.protocol, or the port that it connects to"
/** An incomplete request may stay open as long as it grows by this much within each timeout. */
const progressBytes = 64 * 1024

/** A smaller limit on the size of a request, which applies until the client has authenticated. */
export interface SessionLimit {
  readonly frameBytesMax: number
}

/**
 * Splits the stream of a client into requests: an int32 with the size, then that many bytes.
 *
 * Memory grows with the bytes received and not with the announced size: a client that announces 100 MiB and
 * sends four bytes takes 4 KiB.
 */
export class RequestFrameDecoder extends FrameDecoder {
  readonly #frameBytesMax: number
  readonly #session: SessionLimit | null
  #isFirst = true
  /** The incomplete request at the last check; null when a request has been completed since. */
  #partial: { readonly bytes: number; readonly sinceMs: number } | null = null

  constructor(frameBytesMax: number, buffers: BufferPool, session: SessionLimit | null = null) {
    super({ prefixBytes, firstBytes, buffers })
    this.#frameBytesMax = frameBytesMax
    this.#session = session
  }

  /**
   * Returns the next request without its size prefix, or null while it is incomplete. The caller takes over the
   * reference to its pooled buffer. @throws InvalidRequestFrame
   */
  next(): Buffer | null {
    const frame = this.nextFrame()
    if (frame !== null) this.#partial = null
    return frame
  }

  /** Whether the incomplete request has stopped growing for `timeoutMs`. To be called at regular intervals. */
  isLate(nowMs: number, timeoutMs: number): boolean {
    const bytes = this.partialBytes
    const last = this.#partial
    if (last !== null && bytes - last.bytes < progressBytes) return nowMs - last.sinceMs > timeoutMs
    this.#partial = { bytes, sinceMs: nowMs }
    return false
  }

  protected override frameSize(bytes: Buffer): number {
    const size = bytes.readInt32BE(0)
    const protocol = this.#isFirst ? otherProtocol(size) : null
    this.#isFirst = false
    if (protocol !== null) {
      throw new InvalidRequestFrame(
        'foreign',
        `the client uses ${protocol}, but this port serves Kafka clients${protocol === 'TLS' ? withoutTls : ''}`,
      )
    }
    const bytesMax = Math.min(this.#frameBytesMax, this.#session?.frameBytesMax ?? Infinity)
    if (size < 0 || size > bytesMax) {
      const setting =
        bytesMax < this.#frameBytesMax ? 'sasl.server.max.receive.size' : 'socket.request.max.bytes'
      throw new InvalidRequestFrame(
        'size',
        `a request of ${size} bytes, where at most ${bytesMax} are accepted (${setting})`,
      )
    }
    return size
  }
}

const methods = ['GET ', 'HEAD', 'POST', 'PUT ', 'DELE', 'OPTI', 'PATC', 'TRAC', 'CONN', 'PRI ']
const http = new Set(methods.map((method) => Buffer.from(method, 'latin1').readInt32BE(0)))
const ssh = Buffer.from('SSH-', 'latin1').readInt32BE(0)
/** A TLS record of type handshake, version 3.x. */
const tls = 0x1603

/**
 * Recognizes a client of a different protocol by its first four bytes; null when they may be a Kafka request. Read as a
 * size, such bytes exceed the limit, and the log would only say that a request is too large.
 */
function otherProtocol(firstFour: number): 'TLS' | 'HTTP' | 'SSH' | null {
  if (firstFour >>> 16 === tls) return 'TLS'
  if (http.has(firstFour)) return 'HTTP'
  return firstFour === ssh ? 'SSH' : null
}
