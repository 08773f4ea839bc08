/**
 * Runs a `DirectoryStore` on threads of its own. The directory is usually a network file system, and a call that hangs
 * there must hold neither the event loop nor the thread pool, on which the data directory depends. Reads have a
 * separate thread, so that no consumer waits for an upload.
 */
import { sizeOf } from '../../base/bytes.ts'
import { type ObjectPage, type StoreFailure, StoreFaulted } from '../../io/object-store.ts'
import type { Clock, Thread, Threads, World } from '../../io/world.ts'
import { DirectoryStore } from './directory-store.ts'
import { type StoreCalls, storeTimeoutMs } from './store-session.ts'

type StoreCall =
  | { readonly type: 'put'; readonly key: string; readonly bytes: ArrayBuffer }
  | { readonly type: 'get'; readonly key: string; readonly length: number; readonly position: number }
  | { readonly type: 'remove'; readonly keys: readonly string[] }
  | { readonly type: 'list'; readonly prefix: string; readonly after: string }

export interface StoreTask {
  readonly url: string
  readonly root: string
  readonly call: StoreCall
}

export type StoreResult = Uint8Array<ArrayBuffer> | ObjectPage | null

/** The fields of a `StoreFaulted`, whose class does not survive the way between threads. */
interface StoreFault {
  readonly failure: StoreFailure
  readonly operation: string
  readonly system: { readonly message: string; readonly code: string } | null
}

export type StoreOutcome = { readonly result: StoreResult } | { readonly fault: StoreFault }

interface Lane {
  readonly thread: Thread<StoreTask, StoreOutcome>
  /** The calls that the thread has yet to complete, oldest first. */
  readonly pending: Set<{ readonly sinceMs: number }>
}

/** The event loop copies this much of an upload in one turn. */
const pieceBytes = 2 * 1024 * 1024

export class ThreadedDirectoryStore implements StoreCalls {
  readonly url: string
  readonly #root: string
  readonly #clock: Clock
  /** Makes the calls where no thread can run. */
  readonly #inline: DirectoryStore
  readonly #reads: Lane
  readonly #changes: Lane
  #isClosed = false

  constructor(world: Pick<World, 'disk' | 'clock' | 'random'>, threads: Threads, url: string, root: string) {
    const lane = (name: string): Lane => ({
      thread: threads.create('remote/stores/directory-thread.ts', name),
      pending: new Set(),
    })
    this.url = url
    this.#root = root
    this.#clock = world.clock
    this.#inline = new DirectoryStore(world, url, root)
    this.#reads = lane('lograft-store-reads')
    this.#changes = lane('lograft-store-changes')
  }

  async put(key: string, content: readonly Buffer[]): Promise<void> {
    const done = await this.#run(this.#changes, { type: 'put', key, bytes: await this.#copyOf(content) })
    if (done === null) await this.#inline.put(key, content)
  }

  async get(key: string, into: Buffer, position: number): Promise<number> {
    const done = await this.#run(this.#reads, { type: 'get', key, length: into.length, position })
    if (done === null) return await this.#inline.get(key, into, position)
    const bytes = done.result as Uint8Array
    into.set(bytes)
    return bytes.length
  }

  async remove(keys: readonly string[]): Promise<void> {
    if ((await this.#run(this.#changes, { type: 'remove', keys })) === null) await this.#inline.remove(keys)
  }

  async list(prefix: string, after = ''): Promise<ObjectPage> {
    const done = await this.#run(this.#reads, { type: 'list', prefix, after })
    return done === null ? await this.#inline.list(prefix, after) : (done.result as ObjectPage)
  }

  close(): void {
    this.#isClosed = true
    for (const { thread } of [this.#reads, this.#changes]) thread.close()
  }

  /** Resolves with null if the caller has to make the call itself. @throws StoreFaulted */
  async #run({ thread, pending }: Lane, call: StoreCall): Promise<{ readonly result: StoreResult } | null> {
    const [oldest] = pending
    // Each retry would otherwise queue up behind the hung call, with its copy of the object.
    if (oldest !== undefined) this.#checkAwaited(call, oldest.sinceMs)
    const own = { sinceMs: this.#clock.monotonic() }
    pending.add(own)
    const task = { url: this.url, root: this.#root, call }
    const outcome = await thread.run(task, call.type === 'put' ? [call.bytes] : [])
    pending.delete(own)
    // A caller that has given up may have reused the memory of its object.
    if (outcome === null) this.#checkAwaited(call, own.sinceMs)
    if (outcome === null || 'result' in outcome) return outcome
    const { failure, operation, system } = outcome.fault
    const cause = system && Object.assign(new Error(system.message), { code: system.code })
    throw new StoreFaulted(failure, operation, cause ? { cause } : {})
  }

  /** @throws StoreFaulted if `StoreSession` has abandoned a call that began at `sinceMs` */
  #checkAwaited({ type }: StoreCall, sinceMs: number): void {
    if (!this.#isClosed && this.#clock.monotonic() - sinceMs < storeTimeoutMs) return
    const reason = this.#isClosed ? 'the store is closed' : 'its file system does not respond'
    throw new StoreFaulted('unavailable', `${type} in ${this.url}: ${reason}`)
  }

  /** Joins the parts in memory that a thread can take over. */
  async #copyOf(content: readonly Buffer[]): Promise<ArrayBuffer> {
    const copy = Buffer.from(new ArrayBuffer(sizeOf(content)))
    let copied = 0
    for (const part of content) {
      for (let at = 0; at < part.length;) {
        const count = part.copy(copy, copied, at, at + pieceBytes - (copied % pieceBytes))
        at += count
        copied += count
        if (copied % pieceBytes === 0) await new Promise<void>((resolve) => this.#clock.soon(resolve))
      }
    }
    return copy.buffer
  }
}
