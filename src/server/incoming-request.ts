/**
 * The request that a connection has received in part. While such requests crowd the memory, its bytes move to the spool
 * as they arrive, and are loaded again when it is complete. So a slow producer holds no memory that others wait for.
 */
import { release } from '../base/buffer-pool.ts'
import { crc32c } from '../base/crc32c.ts'
import { Faulted } from '../base/errors.ts'
import { Produce } from '../protocol/apis/produce.ts'
import type { ReadLines } from './read-slots.ts'
import type { RequestFrameDecoder } from './request-frame-decoder.ts'
import type { RequestMemory } from './request-memory.ts'
import type { Spool, SpoolFile } from './spool.ts'
import { applyKeystream, spoolKeyBytes } from './spool-cipher.ts'

export interface IncomingRequestContext {
  readonly spool: Spool
  readonly requestMemory: RequestMemory
  readonly readLines: ReadLines
}

export interface IncomingRequestOwner {
  /** Bytes have returned to memory, or left it if the number is negative. */
  charge(bytes: number): void
  /** `next` has a request. */
  onLoaded(): void
  onFailure(error: unknown): void
}

/** The first bytes of a request, which are in the spool. */
interface Head {
  readonly file: SpoolFile
  crc: number
  /**
   * Encrypts the file, because a request may hold secrets such as a salted password. null for Produce, whose records
   * the log stores unencrypted too.
   */
  key: Buffer | null
}

type IncomingRequestState =
  | { readonly kind: 'in memory' }
  | { readonly kind: 'spooling'; readonly head: Head }
  /** All bytes have arrived. A complete request waits for memory before it is loaded. */
  | { readonly kind: 'complete' | 'loading'; readonly head: Head; readonly tail: Buffer }
  | { readonly kind: 'loaded'; readonly frame: Buffer }
  | { readonly kind: 'closed' }

const noBytes = Buffer.alloc(0)
const isProduce = (start: Buffer): boolean => start.length >= 2 && start.readInt16BE(0) === Produce.key

export class IncomingRequest {
  readonly #decoder: RequestFrameDecoder
  readonly #context: IncomingRequestContext
  readonly #owner: IncomingRequestOwner
  #state: IncomingRequestState = { kind: 'in memory' }
  /** What this request has added to `RequestMemory.incompleteBytes`. */
  #countedBytes = 0
  /** When the first part of the request arrived. */
  #sinceMs: number | null = null

  constructor(decoder: RequestFrameDecoder, context: IncomingRequestContext, owner: IncomingRequestOwner) {
    this.#decoder = decoder
    this.#context = context
    this.#owner = owner
  }

  get phase(): IncomingRequestState['kind'] {
    return this.#state.kind
  }

  /** As `RequestFrameDecoder.next`, but null until a spooled request is loaded. @throws InvalidRequestFrame */
  next(): Buffer | null {
    const state = this.#state
    if (state.kind === 'loaded') {
      this.#state = { kind: 'in memory' }
      return state.frame
    }
    if (state.kind !== 'in memory' && state.kind !== 'spooling') return null
    const frame = this.#decoder.next()
    this.#count(this.#decoder.allocatedBytes)
    if (frame === null) return null
    this.#sinceMs = null
    if (state.kind === 'in memory') return frame
    const isSpooled = this.#context.requestMemory.isFull && this.#append(state.head, frame)
    if (isSpooled) release(frame)
    const tail = isSpooled ? noBytes : frame
    // The bytes after the request count as incomplete too: only loading it frees them, so that must not wait for them.
    this.#count(tail.length + this.#decoder.partialBytes)
    this.#state = { kind: 'complete', head: state.head, tail }
    if (isSpooled) this.#owner.charge(-frame.length)
    return null
  }

  /** To be called only at the end of `onData`: at any other time, the socket may be about to read into the memory. */
  maybeSpool(nowMs: number): void {
    const state = this.#state
    if (this.#countedBytes === 0 || (state.kind !== 'in memory' && state.kind !== 'spooling')) return
    this.#sinceMs ??= nowMs
    if (!this.#context.requestMemory.shouldSpool(nowMs - this.#sinceMs)) return
    const head =
      state.kind === 'spooling' ? state.head : { file: this.#context.spool.createFile(), crc: 0, key: null }
    const bytes = this.#decoder.evictPartial((received) => this.#append(head, received))
    if (head.file.bytes === 0) head.file.remove()
    if (bytes === 0) return
    this.#state = { kind: 'spooling', head }
    this.#count(0)
    this.#owner.charge(-bytes)
  }

  /** Starts to load a complete request. */
  load(): void {
    if (this.#state.kind !== 'complete') return
    const { head, tail } = this.#state
    this.#state = { kind: 'loading', head, tail }
    this.#count(0)
    this.#owner.charge(head.file.bytes)
    this.#context.readLines.disk.run(() => this.#read(head, tail))
  }

  close(): void {
    if ('head' in this.#state) this.#state.head.file.remove()
    this.#state = { kind: 'closed' }
    this.#count(0)
  }

  async #read({ file, crc, key }: Head, tail: Buffer): Promise<void> {
    if (this.phase !== 'loading') return
    const frame = this.#context.spool.buffers.take(file.bytes + tail.length)
    tail.copy(frame, file.bytes)
    release(tail)
    try {
      const head = await file.read(frame.subarray(0, file.bytes), 0)
      if (key !== null) applyKeystream(key, 0, head).copy(head)
      if (crc32c(head) !== crc) throw new Faulted('bytes', `${file.path} fails its checksum`)
    } catch (error) {
      this.#owner.onFailure(error)
      return
    }
    if (this.#state.kind === 'closed') return
    file.remove()
    this.#state = { kind: 'loaded', frame }
    this.#owner.onLoaded()
  }

  #append(head: Head, bytes: Buffer): boolean {
    const { file } = head
    if (file.bytes === 0 && !isProduce(bytes)) head.key = this.#context.spool.random.bytes(spoolKeyBytes)
    if (!file.append(bytes, head.key)) return false
    head.crc = crc32c(bytes, head.crc)
    return true
  }

  #count(bytes: number): void {
    this.#context.requestMemory.incompleteBytes += bytes - this.#countedBytes
    this.#countedBytes = bytes
  }
}
