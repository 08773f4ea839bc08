/**
 * A zstd decoder in WebAssembly, which validates batches where c-decoders.ts cannot. It refuses damaged Huffman
 * streams that zlib accepts, and that some clients could not read.
 *
 * The functions of the package are not used: it starts asynchronously, allocates whatever size a frame
 * declares, and does not check that the allocation succeeded. Instead its module is compiled here at first
 * use, in 4 ms, and gets a capacity that was checked.
 */
import { messageOf, Refused } from '../base/errors.ts'
import { type Imports, instantiate } from '../base/web-assembly.ts'
import { CorruptPayload } from './errors.ts'
import { type Allocate, allocateNew } from './scratch.ts'
import { loadZstdLibrary } from './zstd-library.ts'

interface ZstdModule {
  HEAPU8: Uint8Array
  _malloc(size: number): number
  _free(address: number): void
  _ZSTD_isError(result: number): number
  _ZSTD_decompress(to: number, capacity: number, from: number, size: number): number
  init(bytes: Uint8Array): void
  /** Emscripten's hook, which gets the imports and returns the instance synchronously. */
  instantiateWasm: (imports: Imports, receive: (instance: object) => object) => object
}

/** ZSTD_error_dstSize_tooSmall, negated, as the library returns it. */
export const destinationTooSmall = -70

/**
 * The memory of a module never shrinks. A module with more than this is dropped, and compiled again when
 * needed.
 */
const keepBytesMax = 64 * 1024 * 1024

let loaded: ZstdModule | null = null
let isAvailable: boolean | undefined

/** False where WebAssembly is turned off or has no address space, or the package is missing. */
export function hasZstdWasm(): boolean {
  try {
    isAvailable ??= 'WebAssembly' in globalThis && Boolean(load())
  } catch {
    isAvailable = false
  }
  return isAvailable
}

/** Decompresses one frame into at most `capacity` bytes, which are allocated. Returns null when it holds more. */
export function expandZstdWasm(bytes: Buffer, capacity: number, allocate = allocateNew): Buffer | null {
  const zstd = load()
  try {
    return withMemory(zstd, bytes, capacity, allocate, (to, from) => {
      const size = zstd._ZSTD_decompress(to, capacity, from, bytes.length)
      if (size === destinationTooSmall) return null
      if (zstd._ZSTD_isError(size) !== 0) throw new CorruptPayload('zstd', `error ${-size}`)
      return size
    })
  } catch (cause) {
    if (cause instanceof Refused) throw cause
    // The module has trapped, and its memory may be inconsistent.
    loaded = null
    throw new CorruptPayload('zstd', 'the decoder stopped')
  }
}

/**
 * Copies `bytes` into the module's memory, runs `code` on (destination, source), and copies out as many bytes
 * as it returns.
 */
function withMemory(
  zstd: ZstdModule,
  bytes: Buffer,
  capacity: number,
  allocate: Allocate,
  code: (to: number, from: number) => number | null,
): Buffer | null {
  const block = zstd._malloc(capacity + bytes.length)
  if (block === 0) {
    throw new Refused('UNKNOWN_SERVER_ERROR', `zstd has no memory for ${capacity + bytes.length} bytes`)
  }
  try {
    // HEAPU8 is replaced when the memory grows, and therefore read again after every call.
    zstd.HEAPU8.set(bytes, block + capacity)
    const size = code(block, block + capacity)
    if (size === null) return null
    const out = allocate(size)
    out.set(zstd.HEAPU8.subarray(block, block + size))
    return out
  } finally {
    zstd._free(block)
    if (zstd.HEAPU8.length > keepBytesMax) loaded = null
  }
}

function load(): ZstdModule {
  if (loaded !== null) return loaded
  const { glue, code } = loadZstdLibrary()
  const zstd = glue as ZstdModule
  // The library would only print an error of this hook, and leave a module whose every call fails.
  const failures: unknown[] = []
  zstd.instantiateWasm = (imports, receive) => {
    try {
      return receive(instantiate(code, imports))
    } catch (error) {
      failures.push(error)
      return {}
    }
  }
  zstd.init(code)
  if (failures.length > 0)
    throw new Refused('UNKNOWN_SERVER_ERROR', `zstd cannot be loaded: ${messageOf(failures[0])}`)
  loaded = zstd
  return zstd
}
