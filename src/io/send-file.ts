/**
 * Linux's sendfile(2), which passes pages of the page cache to a socket without copying them. Node has no API for it,
 * so it is called through the optional package koffi.
 *
 * Nothing here reports an error. The caller reads and writes what was not sent, and those calls tell a failed disk from
 * a failed connection.
 */
import { openSync } from 'node:fs'
import { constants } from 'node:os'
import { type Koffi, loadKoffi } from '../base/koffi.ts'
import { runtime } from './runtime.ts'

type Arguments = [to: number, from: number, position: [number], length: number]

interface SystemCall {
  (...args: Arguments): number
  /** Runs on the thread pool. */
  async(...args: [...Arguments, done: (error: Error | null, bytes: number) => void]): void
}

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
/** POSIX_FADV_SEQUENTIAL: doubles the readahead window of the descriptor. @source posix_fadvise(2) */
const sequential = 2
/** The distance between the bytes that are probed. It is the kernel's default unit of readahead. */
const probeIntervalBytes = 128 * 1024

export class SendFile {
  static #loaded: SendFile | null | undefined
  readonly #call: SystemCall
  readonly #readVector: ReadVector
  readonly #advise: Advise
  /** A `struct iovec` for one byte. */
  readonly #probe: BigUint64Array
  readonly #vector = new BigUint64Array(2)
  readonly #koffi: Koffi
  readonly #nullDevice = openSync('/dev/null', 'w')

  /** null where the system call cannot be reached. The first call takes about 20 ms. */
  static get(): SendFile | null {
    if (SendFile.#loaded === undefined) SendFile.#loaded = SendFile.#load()
    return SendFile.#loaded
  }

  static #load(): SendFile | null {
    // The prototype differs on other systems, and where off_t has 32 bits.
    if (runtime !== 'Node' || process.platform !== 'linux' || !process.arch.endsWith('64')) return null
    const koffi = loadKoffi()
    try {
      return koffi && new SendFile(koffi)
    } catch {
      // A statically linked Node or an old C library lacks a symbol, and a sandbox may have no /dev/null.
      return null
    }
  }

  private constructor(koffi: Koffi) {
    this.#koffi = koffi
    const libc = koffi.load(null)
    this.#call = libc.func('long sendfile(int, int, int64_t *, size_t)') as SystemCall
    this.#readVector = libc.func('long preadv2(int, void *, int, int64_t, int)') as ReadVector
    this.#advise = libc.func('int posix_fadvise(int, int64_t, int64_t, int)') as Advise
    this.#probe = BigUint64Array.of(koffi.address(koffi.alloc('char', 1)), 1n)
  }

  /** Returns the number of bytes that the non-blocking socket has accepted. */
  send(socket: number, file: number, position: number, length: number): number {
    return Math.max(0, this.#call(socket, file, [position], length))
  }

  /**
   * Loads a range into the page cache by sending it to /dev/null, and resolves with whether all of it is there. Unlike
   * readahead(2), that waits for the disk; unlike a read, it copies nothing.
   */
  prefetch(file: number, position: number, length: number): Promise<boolean> {
    if (this.#isCached(file, position, length)) return Promise.resolve(true)
    this.#advise(file, 0, 0, sequential)
    return new Promise((resolve) =>
      this.#call.async(this.#nullDevice, file, [position], length, (_, bytes) => resolve(bytes === length)),
    )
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

  /** Samples the range, which costs far less than the thread pool. Always false on a file system without RWF_NOWAIT. */
  #isCached(file: number, position: number, length: number): boolean {
    const has = (at: number): boolean => this.#readVector(file, this.#probe, 1, at, noWait) === 1
    for (let at = position; at < position + length; at += probeIntervalBytes) if (!has(at)) return false
    return has(position + length - 1)
  }
}
