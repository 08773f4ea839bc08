/** Encodes and decodes the frames between brokers; protocol/peer/frame.ts has their layout. */
import { int32At, putInt32, uint32At } from '../base/big-endian.ts'
import type { BufferPool } from '../base/buffer-pool.ts'
import { sizeOf } from '../base/bytes.ts'
import { crc32c } from '../base/crc32c.ts'
import { Faulted } from '../base/errors.ts'
import { FrameDecoder } from '../base/frame-decoder.ts'
import { Writer } from '../base/writer.ts'
import { frameKinds, prefixBytes } from '../protocol/peer/frame.ts'

/** A frame to send. */
export interface Frame {
  /** The prefix and the head are the first piece, the payload is the rest. */
  readonly pieces: readonly Buffer[]
  readonly bytes: number
  /** Pooled buffers, which are released when the frame has been sent. */
  readonly payload: readonly Buffer[]
}

export interface ReceivedFrame {
  /** The fields of the frame, of which the first byte is its kind. */
  readonly head: Buffer
  readonly payload: Buffer
}

/** The bytes are not a valid frame, so the rest of the stream cannot be read either. */
class InvalidFrame extends Faulted {
  override name = 'InvalidFrame'
  constructor(reason: string) {
    super('bytes', reason)
  }
}

/** The allowance for everything in a frame except its one large payload or field. */
export const headBytesMax = 65_536

const nothing = Buffer.alloc(0)
/** The bytes of the prefix that its checksum covers. */
const checksummedBytes = 12

/** Starts a frame of this kind. The caller writes its fields, then calls `endFrame`. */
export function beginFrame(kind: number): Writer {
  const writer = new Writer()
  for (let at = 0; at < prefixBytes; at += 4) writer.int32(0)
  writer.int8(kind)
  return writer
}

/** Fills in the sizes and checksums. `payload` is whole batches, which must not change until they are sent. */
export function endFrame(writer: Writer, payload: readonly Buffer[] = []): Frame {
  const head = writer.toBuffer()
  const size = head.length - prefixBytes + sizeOf(payload)
  putInt32(head, 0, size)
  putInt32(head, 4, head.length - prefixBytes)
  putInt32(head, 8, crc32c(head, 0, prefixBytes))
  putInt32(head, checksummedBytes, crc32c(head, 0, 0, checksummedBytes))
  return { pieces: [head].concat(payload), bytes: prefixBytes + size, payload }
}

/** A frame without fields. */
export function emptyFrame(kind: number): Frame {
  return endFrame(beginFrame(kind))
}

export class PeerFrameDecoder extends FrameDecoder {
  /**
   * The size limit for a frame. It is small until the handshake is complete, because a frame's memory is allocated as
   * soon as its prefix has arrived.
   */
  frameBytesMax: number
  #headBytes = 0
  #headChecksum = 0

  constructor(frameBytesMax: number, buffers: BufferPool) {
    super({ prefixBytes, firstBytes: Infinity, buffers })
    this.frameBytesMax = frameBytesMax
  }

  /**
   * Returns the next frame, or null if it is incomplete. The caller takes over the reference to the frame's memory. A
   * message frame without a payload is valid only until the socket's next read.
   * @throws InvalidFrame
   */
  next(): ReceivedFrame | null {
    const frame = this.nextFrame()
    if (frame === null) return null
    if (crc32c(frame, 0, 0, this.#headBytes) !== this.#headChecksum) throw new InvalidFrame('a damaged frame')
    if (this.#headBytes === frame.length) return { head: frame, payload: nothing }
    return { head: frame.subarray(0, this.#headBytes), payload: frame.subarray(this.#headBytes) }
  }

  /**
   * Returns the bytes of a frame. If the frame holds only messages, with no payload after them, the result is a view of
   * the socket's buffer instead of a copy. That is safe because decoded messages keep no reference to those bytes.
   */
  protected override extract(chunk: Buffer, start: number, end: number): Buffer {
    const isBorrowed = this.#headBytes === end - start && chunk[start] === frameKinds.messages
    return isBorrowed ? chunk.subarray(start, end) : super.extract(chunk, start, end)
  }

  protected override frameSize(bytes: Buffer): number {
    if (crc32c(bytes, 0, 0, checksummedBytes) !== uint32At(bytes, checksummedBytes)) {
      throw new InvalidFrame('a damaged frame, or a protocol other than the peer protocol')
    }
    const size = int32At(bytes, 0)
    this.#headBytes = int32At(bytes, 4)
    this.#headChecksum = uint32At(bytes, 8)
    if (this.#headBytes < 1 || this.#headBytes > size) throw new InvalidFrame('a frame without a head')
    if (size > this.frameBytesMax) {
      throw new InvalidFrame(`a frame of ${size} bytes, where at most ${this.frameBytesMax} are accepted`)
    }
    return size
  }
}
