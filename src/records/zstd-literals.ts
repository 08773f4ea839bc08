/**
 * Finds and replaces the Huffman-coded literals of a zstd frame, for the strict check in c-decoders.ts.
 * @source RFC 8878 section 3.1.1.3.1
 */
import { CorruptPayload } from './errors.ts'
import { blockSizeMax, contentSizeBytes } from './zstd-frame.ts'

/** The literals of one block. `[from, end)` holds the Huffman table, if there is one, and then the streams. */
export interface HuffmanLiterals {
  readonly blockAt: number
  readonly from: number
  readonly end: number
  /** Without a table, the previous one of the frame applies. */
  readonly hasTable: boolean
  readonly streams: 1 | 4
  readonly expandedBytes: number
}

const blockHeaderBytes = 3
const blockTypes = { repeatedByte: 1, compressed: 2 }
/** Raw literals with a size of 20 bits. */
const rawHeader = { bytes: 3, typeAndFormat: 0b1100 }
/** libzstd refuses a smaller block with coded literals, and fewer literals in four streams. */
const blockBytesMin = 5
const fourStreamsBytesMin = 6

/** @param frame one whose blocks `zstdFrames` has checked @throws CorruptPayload */
export function huffmanLiterals(frame: Buffer): HuffmanLiterals[] {
  const sections: HuffmanLiterals[] = []
  const singleSegment = (frame[4]! & 0x20) !== 0
  let at = (singleSegment ? 5 : 6) + contentSizeBytes(frame[4]! >> 6, singleSegment)
  for (let last = false; !last;) {
    const header = frame.readUIntLE(at, blockHeaderBytes)
    const type = (header >> 1) & 3
    const size = header >> 3
    last = (header & 1) === 1
    const isCoded = type === blockTypes.compressed && size > 0 && (frame[at + blockHeaderBytes]! & 2) !== 0
    if (isCoded) sections.push(readSection(frame, at, size))
    at += blockHeaderBytes + (type === blockTypes.repeatedByte ? 1 : size)
  }
  if (sections[0]?.hasTable === false) throw damagedLiterals()
  return sections
}

/** The header has 2 bits for the type, 2 for the format, and two sizes of 10, 14 or 18 bits. */
function readSection(frame: Buffer, blockAt: number, blockBytes: number): HuffmanLiterals {
  if (blockBytes < blockBytesMin) throw damagedLiterals()
  const at = blockAt + blockHeaderBytes
  const format = (frame[at]! >> 2) & 3
  const streams = format === 0 ? 1 : 4
  const headerBytes = Math.max(3, format + 2)
  const sizeLimit = 1 << (4 * headerBytes - 2)
  const sizes = Math.floor(frame.readUIntLE(at, headerBytes) / 16)
  const expandedBytes = sizes % sizeLimit
  const from = at + headerBytes
  const end = from + Math.floor(sizes / sizeLimit)
  if (end > at + blockBytes || expandedBytes > blockSizeMax) throw damagedLiterals()
  if (streams === 4 && expandedBytes < fourStreamsBytesMin) throw damagedLiterals()
  return { blockAt, from, end, hasTable: (frame[at]! & 1) === 0, streams, expandedBytes }
}

/**
 * Copies `frame` into `out`, with the decoded `literals` in place of `section`. Returns null if that does not fit, or if
 * the block would shrink, which could hide that the original is too large.
 */
export function withRawLiterals(
  frame: Buffer,
  section: HuffmanLiterals,
  literals: Buffer,
  out: Buffer,
): Buffer | null {
  const { blockAt, end, expandedBytes } = section
  const growth = blockAt + blockHeaderBytes + rawHeader.bytes + expandedBytes - end
  if (growth < 0 || frame.length + growth > out.length) return null
  let to = frame.copy(out, 0, 0, blockAt)
  to = out.writeUIntLE(frame.readUIntLE(blockAt, blockHeaderBytes) + (growth << 3), to, blockHeaderBytes)
  to = out.writeUIntLE((expandedBytes << 4) | rawHeader.typeAndFormat, to, rawHeader.bytes)
  to += literals.copy(out, to, 0, expandedBytes)
  return out.subarray(0, to + frame.copy(out, to, end))
}

export function damagedLiterals(): CorruptPayload {
  return new CorruptPayload('zstd', 'its literals are damaged')
}
