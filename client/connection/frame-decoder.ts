/** Splits a stream of bytes into frames. A frame is an int32 size followed by that many bytes. */
import { unpooledBuffers } from '../../src/base/buffer-pool.ts'
import { FrameDecoder } from '../../src/base/frame-decoder.ts'

export class FrameTooLarge extends Error {
  override name = 'FrameTooLarge'
  readonly size: number
  /** The first four bytes, which may reveal the protocol that the peer speaks. */
  readonly head: Buffer

  constructor(size: number, head: Buffer) {
    super(`a frame of ${size} bytes`)
    this.size = size
    this.head = head
  }
}

export class ClientFrameDecoder extends FrameDecoder {
  readonly sizeMax: number

  constructor(sizeMax: number) {
    super({ prefixBytes: 4, firstBytes: Infinity, buffers: unpooledBuffers })
    this.sizeMax = sizeMax
  }

  /** Calls back with every frame that `chunk` completes. @throws FrameTooLarge, also for a negative size */
  decode(chunk: Buffer, onFrame: (frame: Buffer) => void): void {
    this.push(chunk)
    for (let frame = this.nextFrame(); frame !== null; frame = this.nextFrame()) onFrame(frame)
  }

  protected frameSize(bytes: Buffer): number {
    const size = bytes.readInt32BE(0)
    if (size < 0 || size > this.sizeMax) throw new FrameTooLarge(size, bytes.subarray(0, 4))
    return size
  }

  /** The client owns its chunks, so it needs no copy. */
  protected override extract(chunk: Buffer, start: number, end: number): Buffer {
    return chunk.subarray(start, end)
  }
}

/** Says what a peer is that sent an impossible size. */
export function describeProtocol(fault: FrameTooLarge, hasResponded: boolean): string {
  if (hasResponded) return fault.message
  const head = fault.head.toString('latin1')
  if (head.startsWith('HTTP')) return 'it is an HTTP server'
  if (head.startsWith('SSH')) return 'it is an SSH server'
  if (fault.head[0] === 0x15 || fault.head[0] === 0x16) return 'it speaks TLS'
  return `it responded with ${fault.message}`
}
