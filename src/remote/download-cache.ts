/**
 * Downloads parts of objects once for all their readers, within limits on memory, concurrency and rate.
 *
 *     queued ──► loading ──► ready ──► evicted, least recently used first
 *                    └─────► failed ──► forgotten, so that the next reader tries again
 *
 * A download belongs to the cache, not to the request that asked for it. What has arrived is *held*, that is, safe from
 * eviction, until it has been used once. With more readers than memory, downloads therefore wait in the queue instead
 * of displacing each other, and each one serves at least one read.
 */
import { Faulted } from '../base/errors.ts'
import { StoreFaulted } from '../io/object-store.ts'
import { exponentialBackoff, TaskScope } from '../io/task-scope.ts'
import type { Clock, Timer } from '../io/world.ts'

export interface DownloadCacheOptions<Value> {
  readonly clock: Clock
  readonly bytesMax: number
  readonly concurrency: number
  readonly bytesPerSecond: () => number
  readonly onEvicted: (value: Value) => void
}

export interface DownloadRequest<Value> {
  readonly key: string
  /** The memory that the value takes. */
  readonly bytes: number
  /** Makes one attempt. Rejects with Faulted. */
  load(): Promise<Value>
}

export type DownloadState<Value> =
  | { readonly name: 'queued' | 'loading' }
  | { readonly name: 'ready'; readonly value: Value }
  | { readonly name: 'failed'; readonly fault: Faulted }

export class CacheEntry<Value> {
  readonly download: DownloadRequest<Value>
  touchedAtMs: number
  state: DownloadState<Value> = { name: 'queued' }
  /** Resolves when the download has ended or was dropped. The reader then looks its key up again. */
  readonly settled: Promise<void>
  settle: () => void = () => {}
  settledAtMs = 0
  /** Whether a reader has asked for it, as opposed to a prefetch. */
  isDemanded = false

  constructor(download: DownloadRequest<Value>, touchedAtMs: number) {
    this.download = download
    this.touchedAtMs = touchedAtMs
    this.settled = new Promise((resolve) => {
      this.settle = resolve
    })
  }
}

/** How long a download is held for a reader that does not come back. */
const holdMs = 10_000
/** How long a failure is repeated to readers, which paces the attempts. */
const failureMs = 1000
/** An entry that nobody has asked for this long is dropped, even from the queue. */
const idleMs = 30_000
const sweepMs = 1000
const queuedMax = 10_000
const attemptsMax = 3
const backoff = exponentialBackoff(50, 1000)

export class DownloadCache<Value> {
  readonly #options: DownloadCacheOptions<Value>
  readonly #scope: TaskScope
  /** The least recently used first. */
  readonly #entries = new Map<string, CacheEntry<Value>>()
  readonly #queue = new Set<CacheEntry<Value>>()
  /** The entries that are loading, or ready and not used yet. */
  readonly #held = new Set<CacheEntry<Value>>()
  #bytes = 0
  #heldBytes = 0
  #loading = 0
  /** The bytes that were downloaded ahead of the rate. */
  #debt = { bytes: 0, atMs: 0 }
  #wakeUp: { readonly timer: Timer; readonly atMs: number } | null = null

  constructor(options: DownloadCacheOptions<Value>) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
  }

  /** The memory of the entries that are loading or ready. */
  get bytes(): number {
    return this.#bytes
  }

  get queued(): number {
    return this.#queue.size
  }

  /** Looks an entry up without any effect on its life. */
  peek(key: string): CacheEntry<Value> | undefined {
    return this.#entries.get(key)
  }

  /** Returns the entry of a download that a reader needs now, and queues it if there is none. */
  demand(download: DownloadRequest<Value>): CacheEntry<Value> {
    const nowMs = this.#options.clock.monotonic()
    const known = this.#entries.get(download.key)
    if (known !== undefined && !this.#isForgotten(known, nowMs)) {
      this.#entries.delete(download.key)
      this.#entries.set(download.key, known)
      known.touchedAtMs = nowMs
      known.isDemanded = true
      return known
    }
    const entry = new CacheEntry(download, nowMs)
    entry.isDemanded = true
    if (this.#scope.isCancelled || this.#queue.size >= queuedMax) {
      const reason = this.#scope.isCancelled ? 'the broker is stopping' : `${queuedMax} downloads are waiting`
      entry.state = { name: 'failed', fault: new StoreFaulted('unavailable', reason) }
      return entry
    }
    this.#add(entry)
    this.#queue.add(entry)
    this.#startQueued()
    return entry
  }

  /** Starts a download unless that could delay a reader. Returns whether it is under way or done. */
  prefetch(download: DownloadRequest<Value>): boolean {
    const known = this.#entries.get(download.key)
    if (known !== undefined) return known.state.name !== 'failed'
    const { bytesMax, concurrency, clock } = this.#options
    const isSpare =
      this.#queue.size === 0 &&
      this.#loading < concurrency * 0.75 &&
      this.#heldBytes + download.bytes <= bytesMax / 2
    if (!isSpare || this.#scope.isCancelled || this.#rateDelayMs() > 0) return false
    const entry = new CacheEntry(download, clock.monotonic())
    this.#add(entry)
    this.#start(entry)
    return true
  }

  /** Notes that a reader has got the entry's value or failure. It may be evicted after this turn. */
  used(entry: CacheEntry<Value>): void {
    entry.isDemanded = false
    if (this.#release(entry) && this.#queue.size > 0) this.#wakeIn(0)
  }

  /** Replaces an entry by the failure of the part of it that has turned out to be damaged. */
  reject(entry: CacheEntry<Value>, part: DownloadRequest<Value>, fault: Faulted): void {
    this.#remove(entry)
    const failed = new CacheEntry(part, this.#options.clock.monotonic())
    this.#add(failed)
    this.#settle(failed, { name: 'failed', fault })
  }

  close(): void {
    this.#scope.cancel()
    for (const entry of this.#entries.values()) this.#remove(entry)
  }

  #add(entry: CacheEntry<Value>): void {
    const replaced = this.#entries.get(entry.download.key)
    if (replaced !== undefined) this.#remove(replaced)
    this.#entries.set(entry.download.key, entry)
    this.#wakeIn(sweepMs)
  }

  #remove(entry: CacheEntry<Value>): void {
    const { state, download } = entry
    this.#entries.delete(download.key)
    this.#queue.delete(entry)
    this.#release(entry)
    entry.settle()
    if (state.name !== 'ready') return
    this.#bytes -= download.bytes
    this.#options.onEvicted(state.value)
  }

  #release(entry: CacheEntry<Value>): boolean {
    if (!this.#held.delete(entry)) return false
    this.#heldBytes -= entry.download.bytes
    return true
  }

  #startQueued(): void {
    const { bytesMax, concurrency } = this.#options
    for (const entry of this.#queue) {
      // Admit a download that is larger than the whole cache once it is alone.
      const fits = this.#heldBytes === 0 || this.#heldBytes + entry.download.bytes <= bytesMax
      if (!fits || this.#loading >= concurrency) return
      const delayMs = this.#rateDelayMs()
      if (delayMs > 0) {
        this.#wakeIn(Math.min(delayMs, sweepMs))
        return
      }
      this.#queue.delete(entry)
      this.#start(entry)
    }
  }

  #start(entry: CacheEntry<Value>): void {
    const { bytes } = entry.download
    for (const other of this.#entries.values()) {
      if (this.#bytes + bytes <= this.#options.bytesMax) break
      if (other.state.name === 'ready' && !this.#held.has(other)) this.#remove(other)
    }
    entry.state = { name: 'loading' }
    this.#held.add(entry)
    this.#heldBytes += bytes
    this.#bytes += bytes
    this.#debt.bytes += bytes
    this.#loading++
    this.#scope.spawn(() => this.#load(entry))
  }

  async #load(entry: CacheEntry<Value>): Promise<void> {
    const { download } = entry
    try {
      const value = await this.#scope.retryOnError(backoff, () => download.load(), isRetriable)
      this.#settle(entry, { name: 'ready', value })
    } catch (fault) {
      if (!(fault instanceof Faulted)) throw fault
      this.#bytes -= download.bytes
      this.#release(entry)
      this.#settle(entry, { name: 'failed', fault })
    }
    this.#loading--
    this.#startQueued()
  }

  #settle(entry: CacheEntry<Value>, state: DownloadState<Value>): void {
    entry.state = state
    entry.settledAtMs = entry.touchedAtMs = this.#options.clock.monotonic()
    entry.settle()
  }

  /** A failure is kept longer for a reader that has asked for the download and has not come back yet. */
  #isForgotten({ state, settledAtMs, isDemanded }: CacheEntry<Value>, nowMs: number): boolean {
    return state.name === 'failed' && nowMs - settledAtMs >= (isDemanded ? holdMs : failureMs)
  }

  #rateDelayMs(): number {
    const nowMs = this.#options.clock.monotonic()
    const bytesPerMs = this.#options.bytesPerSecond() / 1000
    // Up to a tenth of a second of credit makes up for late timers.
    const credit = 100 * bytesPerMs
    const bytes = Math.max(-credit, this.#debt.bytes - (nowMs - this.#debt.atMs) * bytesPerMs)
    this.#debt = { bytes: Number.isFinite(bytes) ? bytes : 0, atMs: nowMs }
    return Math.ceil(Math.max(0, this.#debt.bytes) / bytesPerMs)
  }

  #wakeIn(delayMs: number): void {
    const atMs = this.#options.clock.monotonic() + delayMs
    if (atMs >= (this.#wakeUp?.atMs ?? Infinity)) return
    this.#wakeUp?.timer.cancel()
    this.#wakeUp = { timer: this.#scope.setTimer(delayMs, () => this.#sweep()), atMs }
  }

  #sweep(): void {
    const nowMs = this.#options.clock.monotonic()
    this.#wakeUp = null
    for (const entry of this.#entries.values()) {
      if (entry.state.name === 'loading') continue
      if (nowMs - entry.touchedAtMs >= idleMs || this.#isForgotten(entry, nowMs)) this.#remove(entry)
      else if (nowMs - entry.settledAtMs >= holdMs) this.#release(entry)
    }
    this.#startQueued()
    if (this.#entries.size > 0) this.#wakeIn(sweepMs)
  }
}

function isRetriable(error: unknown, failures: number): boolean {
  return error instanceof StoreFaulted && error.failure === 'unavailable' && failures < attemptsMax
}
