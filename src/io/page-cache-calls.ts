/** Linux's system calls for the page cache. Node has no API for them, so they go through the optional package koffi. */
import { constants } from 'node:os'
import { type Koffi, loadKoffi } from '../base/koffi.ts'
import { runtime } from './runtime.ts'

type ReadVector = (
  file: number,
  vector: BigUint64Array,
  count: number,
  position: number,
  flags: number,
) => number

type Advise = (file: number, position: number, length: number, advice: number) => number

/** RWF_NOWAIT: the read fails instead of waiting for the disk. @source preadv2(2) */
const noWait = 8
/** POSIX_FADV_SEQUENTIAL. @source posix_fadvise(2) */
const sequential = 2

export class PageCacheCalls {
  static #loaded: PageCacheCalls | null | undefined
  readonly #readVector: ReadVector
  readonly #advise: Advise
  /** A `struct iovec`. */
  readonly #vector = new BigUint64Array(2)
  readonly #koffi: Koffi

  /** null where the system calls cannot be reached. The first call takes about 20 ms. */
  static get(): PageCacheCalls | null {
    if (PageCacheCalls.#loaded === undefined) PageCacheCalls.#loaded = PageCacheCalls.#load()
    return PageCacheCalls.#loaded
  }

  static #load(): PageCacheCalls | null {
    // The prototypes differ on other systems, and where off_t has 32 bits.
    if (runtime !== 'Node' || process.platform !== 'linux' || !process.arch.endsWith('64')) return null
    const koffi = loadKoffi()
    try {
      return koffi && new PageCacheCalls(koffi)
    } catch {
      // A statically linked Node or an old C library lacks a symbol.
      return null
    }
  }

  private constructor(koffi: Koffi) {
    this.#koffi = koffi
    const libc = koffi.load(null)
    this.#readVector = libc.func('long preadv2(int, void *, int, int64_t, int)') as ReadVector
    this.#advise = libc.func('int posix_fadvise(int, int64_t, int64_t, int)') as Advise
  }

  /** Doubles the readahead window of the descriptor. Returns whether the kernel has accepted that. */
  widenReadahead(file: number): boolean {
    return this.#advise(file, 0, 0, sequential) === 0
  }

  /** Reads without waiting for the device or a lock, and returns the number of bytes. Not every file system can. */
  readCached(file: number, into: Buffer, position: number): number | 'uncached' | 'unsupported' {
    this.#vector[0] = this.#koffi.address(into)
    this.#vector[1] = BigInt(into.length)
    const got = this.#readVector(file, this.#vector, 1, position, noWait)
    if (got > 0) return got
    // Linux 5.9 and 5.10 may return 0 before the end of the file. @source preadv2(2), "BUGS"
    return got === 0 || this.#koffi.errno() === constants.errno.EAGAIN ? 'uncached' : 'unsupported'
  }
}
