/**
 * The zlib and libzstd inside Node, called through koffi. Unlike the functions of node:zlib, these keep their context and
 * write into the caller's memory. Each is bound at first use, once per thread, and is null where that is not possible.
 */
import { type Koffi, loadKoffi } from '../base/koffi.ts'
import { CorruptPayload } from './errors.ts'
import type { Allocate } from './scratch.ts'
import { blockSizeMax } from './zstd-frame.ts'
import { damagedLiterals, type HuffmanLiterals, huffmanLiterals, withRawLiterals } from './zstd-literals.ts'
import { destinationTooSmall } from './zstd-wasm.ts'

type Library = ReturnType<Koffi['load']>
type CFunction<Result = number> = (...values: unknown[]) => Result

/**
 * 1.5.6 to 1.6.x. The Huffman functions are not part of the stable API, so compare their declarations in huf.h before
 * extending the range. Earlier versions accept damaged sequences.
 */
const zstdVersions = { min: 10_506, max: 10_699 }
/** From this version on, `ZSTD_decompressDCtx` refuses a block that expands to more than the format allows. */
const blockLimitVersion = 10_600

/** `decode` works like `expandZstdWasm`. */
export const cZstd = lazyBinding((library) => {
  const version = (library.func('unsigned int ZSTD_versionNumber()') as CFunction)()
  if (version < zstdVersions.min || version > zstdVersions.max) return null
  const checkLiterals = bindLiteralsCheck(library)
  const decompress = library.func(
    'intptr_t ZSTD_decompressDCtx(void *, void *, size_t, const void *, size_t)',
  ) as CFunction
  const context = (library.func('void *ZSTD_createDCtx()') as CFunction<unknown>)()
  if (!context) return null
  const decode = (frame: Buffer, capacity: number, allocate: Allocate): Buffer | null => {
    const sections = huffmanLiterals(frame)
    if (sections.reduce((sum, { expandedBytes }) => sum + expandedBytes, 0) > capacity) return null
    const rewritten = checkLiterals(frame, sections)
    const out = allocate(capacity)
    // The library resets the context at the start of each frame, also after a failure.
    let size = rewritten === null ? -1 : decompress(context, out, capacity, rewritten, rewritten.length)
    // Raw literals can make a valid block too large for its frame, so only the original can be refused.
    if (size < 0) size = decompress(context, out, capacity, frame, frame.length)
    if (size === destinationTooSmall) return null
    if (size < 0) throw new CorruptPayload('zstd', `error ${-size}`)
    return out.subarray(0, size)
  }
  return { decode, limitsBlocks: version >= blockLimitVersion }
})

/** HUF_flags_disableFast and HUF_TABLELOG_MAX, and more than HUF_DECOMPRESS_WORKSPACE_SIZE. */
const huffman = { disableFast: 1 << 5, tableLogMax: 12, workspaceBytes: 8192 }

/**
 * On 64-bit processors, libzstd decodes four Huffman streams in a fast loop that does not check where they end. It
 * thereby accepts frames that its other builds refuse, and no parameter turns the loop off. This check decodes the
 * literals with the library's strict loop, and throws CorruptPayload if that fails.
 *
 * Where it can, it returns an equivalent frame whose last literals are raw, so that they are not decoded twice. Most
 * batches have no others. Earlier ones stay coded, because later blocks may need their table.
 */
function bindLiteralsCheck(library: Library): (frame: Buffer, sections: HuffmanLiterals[]) => Buffer | null {
  const readTable = library.func(
    'intptr_t HUF_readDTableX1_wksp(void *, const void *, size_t, void *, size_t, int)',
  ) as CFunction
  const decode = library.func(
    'intptr_t HUF_decompress4X_usingDTable(void *, size_t, const void *, size_t, const void *, int)',
  ) as CFunction
  const table = Buffer.alloc(4 + (4 << huffman.tableLogMax))
  // The first byte of a table declares its capacity.
  table[0] = huffman.tableLogMax
  const workspace = Buffer.alloc(huffman.workspaceBytes)
  const literals = Buffer.alloc(blockSizeMax)
  const rewritten = Buffer.alloc(blockSizeMax)
  return (frame, sections) => {
    for (const { from, end, hasTable, streams, expandedBytes } of sections) {
      const tableBytes = hasTable
        ? readTable(table, frame.subarray(from), end - from, workspace, workspace.length, 0)
        : 0
      if (tableBytes < 0) throw damagedLiterals()
      if (streams === 1) continue
      const coded = frame.subarray(from + tableBytes, end)
      const size = decode(literals, expandedBytes, coded, coded.length, table, huffman.disableFast)
      if (size !== expandedBytes) throw damagedLiterals()
    }
    const last = sections.at(-1)
    return last?.streams === 4 ? withRawLiterals(frame, last, literals, rewritten) : null
  }
}

/** The layout of z_stream on 64-bit Unix. Elsewhere its size differs, and zlib refuses to initialize it. */
const zStream = { size: 112, nextIn: 0, availIn: 8, nextOut: 24, availOut: 32 }
const gzipWindowBits = 16 + 15
const zFinish = 4
const zStreamEnd = 1

/** Decompresses `member` into `out`. Returns whether it is exactly one valid gzip member that fills `out`. */
export const cGzip = lazyBinding((library, koffi) => {
  const init = library.func('int inflateInit2_(void *, int, const char *, int)') as CFunction
  const reset = library.func('int inflateReset(void *)') as CFunction
  const inflate = library.func('int inflate(void *, int)') as CFunction
  const stream = Buffer.alloc(zStream.size)
  const pointers = new BigUint64Array(stream.buffer)
  const counts = new Uint32Array(stream.buffer)
  if (init(stream, gzipWindowBits, '1', zStream.size) !== 0) return null
  return (member: Buffer, out: Buffer): boolean => {
    reset(stream)
    pointers[zStream.nextIn / 8] = koffi.address(member)
    counts[zStream.availIn / 4] = member.length
    pointers[zStream.nextOut / 8] = koffi.address(out)
    counts[zStream.availOut / 4] = out.length
    if (inflate(stream, zFinish) !== zStreamEnd) return false
    return counts[zStream.availIn / 4] === 0 && counts[zStream.availOut / 4] === 0
  }
})

function lazyBinding<Decoder>(
  bind: (library: Library, koffi: Koffi) => Decoder | null,
): () => Decoder | null {
  let decoder: Decoder | null | undefined
  return () => {
    if (decoder !== undefined) return decoder
    const koffi = loadKoffi()
    try {
      decoder = koffi && bind(koffi.load(null), koffi)
    } catch {
      // This build of Node does not export one of the functions.
      decoder = null
    }
    return decoder
  }
}
