/** Splits a stream of bytes into frames. A frame is an int32 size followed by that many bytes. */

export class FrameTooLarge extends Error {
  override name = 'FrameTooLarge'
  constructor(
    readonly size: number,
    /** The first four bytes, which may reveal the protocol that the peer speaks. */
    readonly head: Buffer,
  ) {
    super(`a frame of ${size} bytes`)
  }
}

const noBytes = Buffer.alloc(0)

export class FrameDecoder {
  readonly #sizeMax: number
  /** The received parts of an incomplete frame, starting with its size. */
  #parts: Buffer[] = []
  #partsBytes = 0
  /** The length of the incomplete frame including its size; 4 until the size is known. */
  #neededBytes = 4

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax
  }

  /** True when a part of a frame has been received. */
  get isMidFrame(): boolean {
    return this.#partsBytes > 0
  }

  /**
   * Calls back with every frame that `chunk` completes. A frame that lies in one chunk is a slice of it, any
   * other a copy.
   * @throws FrameTooLarge when a size is negative or above the maximum
   */
  push(chunk: Buffer, onFrame: (frame: Buffer) => void): void {
    if (this.#partsBytes === 0) {
      this.#keep(this.#decode(chunk, onFrame))
      return
    }
    this.#keep(chunk)
    if (this.#partsBytes < this.#neededBytes) return
    const joined = Buffer.concat(this.#parts, this.#partsBytes)
    this.#parts = []
    this.#partsBytes = 0
    this.#keep(this.#decode(joined, onFrame))
  }

  #keep(part: Buffer): void {
    if (part.length === 0) return
    this.#parts.push(part)
    this.#partsBytes += part.length
  }

  /** Calls back with every complete frame and returns the bytes after the last one. */
  #decode(bytes: Buffer, onFrame: (frame: Buffer) => void): Buffer {
    let at = 0
    while (bytes.length - at >= 4) {
      const size = bytes.readInt32BE(at)
      if (size < 0 || size > this.#sizeMax) throw new FrameTooLarge(size, bytes.subarray(at, at + 4))
      const end = at + 4 + size
      if (end > bytes.length) {
        this.#neededBytes = 4 + size
        return bytes.subarray(at)
      }
      onFrame(bytes.subarray(at + 4, end))
      at = end
    }
    this.#neededBytes = 4
    return at === bytes.length ? noBytes : bytes.subarray(at)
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
