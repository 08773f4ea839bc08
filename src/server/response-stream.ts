/**
 * The responses of one connection, some parts of which are not in memory yet. Whenever the socket has taken all that
 * came before, the next piece is read and passed to the `ResponseQueue`. So a client holds one piece, however large its
 * response is and however slowly it reads, and the few buffers in use come from the pool. What is in memory can
 * become such a part too, by moving to the spool.
 */
import { type BufferPool, releaseAll } from '../base/buffer-pool.ts'
import { sizeOf } from '../base/bytes.ts'
import { type DeferredBytes, discardAll, isInMemory, type ResponsePart } from '../io/deferred-bytes.ts'
import type { Clock, Connection } from '../io/world.ts'
import type { ReadLines } from './read-slots.ts'
import { type ResponseMemory, type StalledResponses, windowBytesMin } from './response-memory.ts'
import { ResponseQueue } from './response-queue.ts'
import type { Spool } from './spool.ts'

/** The size of one read. With 1 MiB, the default limit of consumers, each partition of a fetch takes one. */
const pieceBytes = 1024 * 1024
/** Fewer bytes in a row are not worth a read from the spool. */
const evictedBytesMin = 1024
/** A client is served until its socket is full or it proves fast, so it waits in line once and not for each piece. */
const priorities = { 'keeping up': 'usual', unknown: 'newClient', slow: 'slowClient' } as const

export interface StreamContext {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly buffers: BufferPool
  readonly responseMemory: ResponseMemory
  readonly readLines: ReadLines
  readonly spool: Pick<Spool, 'evict'>
}

export interface StreamOwner {
  /** A piece was written to the socket. */
  onProgress(): void
  /** A response cannot be completed, so the connection has to be closed. */
  onFailure(error: unknown): void
}

/** Buffers of a response up to its next deferred part, and that part. */
interface Section {
  buffers: readonly Buffer[]
  references: readonly Buffer[]
  readonly deferred: DeferredBytes | null
  /** The bytes of `deferred` that are not read yet. */
  unreadBytes: number
}

export class ResponseStream implements StalledResponses {
  readonly #queue: ResponseQueue
  readonly #context: StreamContext
  readonly #owner: StreamOwner
  /** What cannot be queued yet. Except during an eviction, the first section has unread bytes and no buffers. */
  #sections: Section[] = []
  /** The size of `#sections`: in buffers, which count against the memory for responses, and unread. */
  #heldBytes = 0
  #unreadBytes = 0
  /** 'reading' includes the wait for a slot. */
  #state: 'idle' | 'reading' | 'evicting' | 'closed' = 'idle'

  constructor(connection: Connection, context: StreamContext, owner: StreamOwner) {
    this.#queue = new ResponseQueue(connection, context.responseMemory, context.buffers)
    this.#context = context
    this.#owner = owner
  }

  /** Bytes that wait for the client, for `flush` or for a read; 0 while the client keeps up. */
  get waitingBytes(): number {
    return this.#queue.waitingBytes + this.#heldBytes + this.#unreadBytes
  }

  /** When the client stopped reading although bytes are waiting; null while it keeps up. */
  get stalledSinceMs(): number | null {
    return this.#queue.stalledSinceMs
  }

  /** See `ResponseQueue.windowBytes`. */
  get windowBytes(): number {
    return this.#queue.windowBytes
  }

  /** See `ResponseQueue.slowReadMs`. */
  get slowReadMs(): number {
    return this.#queue.slowReadMs
  }

  /** Queues responses. @param references the pooled memory in `chunks`, released when the socket has sent it */
  add(chunks: readonly ResponsePart[], references: readonly Buffer[]): void {
    if (this.#sections.length === 0 && chunks.every(isInMemory)) {
      this.#queue.add(chunks, references)
      return
    }
    const wasEmpty = this.#sections.length === 0
    let buffers: Buffer[] = []
    for (const chunk of chunks) {
      if (isInMemory(chunk)) buffers.push(chunk)
      else {
        this.#push({ buffers, references: [], deferred: chunk, unreadBytes: chunk.length })
        buffers = []
      }
    }
    this.#push({ buffers, references, deferred: null, unreadBytes: 0 })
    if (wasEmpty) this.#advance()
  }

  /** Writes as much as the socket accepts, and starts a read if that was everything in memory. */
  flush(nowMs: number): void {
    this.#queue.flush(nowMs)
    const { responseMemory, readLines } = this.#context
    if (this.#isEvictable) responseMemory.addStalled(this)
    else responseMemory.removeStalled(this)
    const next = this.#sections[0]?.deferred
    if (next == null || this.#state !== 'idle' || this.#queue.stalledSinceMs !== null) return
    this.#state = 'reading'
    const { isCached } = next
    const { pace } = this.#queue
    const send = () => this.#sendPiece(isCached)
    if (responseMemory.isShort && pace !== 'fast') readLines.small.run(send, priorities[pace])
    else readLines[isCached ? 'cached' : 'disk'].run(send)
  }

  /** Replaces the buffers that the socket has not been given by deferred parts. They stay if the spool fails. */
  async evict(): Promise<void> {
    if (!this.#isEvictable) return
    this.#state = 'evicting'
    const queued = this.#queue.takeQueued()
    this.#hold(sizeOf(queued))
    this.#sections.unshift({ buffers: queued, references: [], deferred: null, unreadBytes: 0 })
    const large = new Set<Section>()
    for (const section of this.#sections) {
      // The socket may still read this memory, so it is garbage-collected instead of released.
      section.references = []
      const bytes = sizeOf(section.buffers)
      if (bytes >= evictedBytesMin) large.add(section)
      else if (bytes > 0) section.buffers = [Buffer.concat(section.buffers)]
    }
    const runs = [...large].map(({ buffers }) => buffers)
    const evicted = (runs.length > 0 ? await this.#context.spool.evict(runs) : null) ?? []
    if (this.#isClosed) {
      discardAll(evicted)
      return
    }
    this.#sections = this.#sections.flatMap((section) => {
      const deferred = large.has(section) ? evicted.shift() : undefined
      if (deferred === undefined) return [section]
      this.#hold(-deferred.length)
      this.#unreadBytes += deferred.length
      section.buffers = []
      return [{ buffers: [], references: [], deferred, unreadBytes: deferred.length }, section]
    })
    this.#advance()
    this.#continue()
  }

  /** To be called when the socket has sent everything that was written to it. */
  drained(nowMs: number): void {
    this.#queue.drained(nowMs)
  }

  /** Drops all responses. */
  close(): void {
    this.#state = 'closed'
    this.#context.responseMemory.removeStalled(this)
    for (const { deferred } of this.#sections) deferred?.discard()
    this.#sections.length = this.#unreadBytes = 0
    this.#hold(-this.#heldBytes)
    this.#queue.close()
  }

  get #isClosed(): boolean {
    return this.#state === 'closed'
  }

  get #isEvictable(): boolean {
    return (
      this.#state === 'idle' &&
      this.stalledSinceMs !== null &&
      this.#queue.queuedBytes + this.#heldBytes > windowBytesMin / 2
    )
  }

  async #sendPiece(isCached: boolean): Promise<void> {
    try {
      // Small parts share a write. Each read may have the full size, so that no part is split just to fill a piece.
      for (let bytes = 0; bytes < Math.min(pieceBytes, this.windowBytes) / 2;) {
        const [section] = this.#sections
        if (section?.deferred?.isCached !== isCached) break
        bytes += await this.#read(section, section.deferred)
        if (this.stalledSinceMs !== null) break
      }
    } catch (error) {
      if (!this.#isClosed) this.#owner.onFailure(error)
      return
    }
    if (!this.#isClosed) this.#continue()
  }

  #continue(): void {
    this.#state = 'idle'
    this.flush(this.#context.clock.monotonic())
    this.#owner.onProgress()
  }

  /** Moves the next piece of the first section to the queue, and returns its size. Its memory is reserved meanwhile. */
  async #read(section: Section, deferred: DeferredBytes): Promise<number> {
    const memory = this.#context.responseMemory
    const bytesMax = Math.min(pieceBytes, this.windowBytes)
    const { charged } = memory.reserve(Math.min(bytesMax, section.unreadBytes))
    try {
      const piece = await deferred.next(bytesMax)
      const bytes = sizeOf(piece)
      if (this.#isClosed) releaseAll(piece)
      else {
        section.unreadBytes -= bytes
        this.#unreadBytes -= bytes
        this.#queue.add(piece, piece)
        this.#advance()
      }
      return bytes
    } finally {
      memory.release(charged)
    }
  }

  #push(section: Section): void {
    this.#sections.push(section)
    this.#hold(sizeOf(section.buffers))
    this.#unreadBytes += section.unreadBytes
  }

  /** Moves the buffers before the first unread byte to the queue. */
  #advance(): void {
    for (let first = this.#sections[0]; first !== undefined; first = this.#sections[0]) {
      this.#hold(-sizeOf(first.buffers))
      this.#queue.add(first.buffers, first.references)
      first.buffers = first.references = []
      if (first.unreadBytes > 0) return
      this.#sections.shift()
    }
  }

  #hold(bytes: number): void {
    this.#heldBytes += bytes
    this.#context.responseMemory.countQueued(bytes)
  }
}
