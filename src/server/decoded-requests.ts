/**
 * Bounds the heap of all requests in progress, in entries (config/request-entries.ts). A request that does not fit stays
 * undecoded until others complete. Fetches and group members that wait have a budget of their own, because they may
 * wait for minutes.
 *
 * Both budgets admit a request only if it leaves most of what is free. So a client with wide requests exhausts them
 * only for requests as wide as its own.
 */
import type { MemoryUses } from '../config/memory-budget.ts'
import { type EntryLimits, entryBytes } from '../config/request-entries.ts'
import { checkCount } from '../handlers/request-parts.ts'
import type { Clock } from '../io/world.ts'

/** A request this small takes less heap than its connection, so it is always admitted. */
const negligibleEntries = 8
/** The default wait of Java's and librdkafka's consumers, which therefore send no more requests when they are delayed. */
const delayMsMin = 500
/** Clients allow a fetch at least ten seconds, so a shorter wait can be stretched to this without a timeout. */
const stretchedMsMax = 5000
/** The delay grows with the load, so that idle fetches take about a fifth of a core: an entry costs about 5 µs. */
const delayedEntriesPerMs = 40

const fits = (entries: number, free: number): boolean => entries <= Math.max(negligibleEntries, free / 4)

type Budget = 'decoded' | 'waiting'

/** The entries of one request, and the budget that they are charged to. */
export interface Charge {
  entries: number
  /** The part of `entries` that the handler has added for its response. */
  added: number
  /** null once the request has completed. */
  budget: Budget | null
}

export interface WaitingRequest {
  /** Entries have become free: the connection is to try its next request again. */
  startAgain(): void
}

export class DecodedRequests {
  readonly #clock: Pick<Clock, 'soon'>
  readonly #limits: () => EntryLimits
  readonly #used = { decoded: 0, waiting: 0 }
  /** The entries of the fetches whose responses are being delayed. */
  #delayedEntries = 0
  /** The requests that do not fit, with their entries, in order of arrival. */
  readonly #line = new Map<WaitingRequest, number>()
  #isNotifying = false

  constructor(clock: Pick<Clock, 'soon'>, limits: () => EntryLimits) {
    this.#clock = clock
    this.#limits = limits
  }

  get memoryUses(): Pick<MemoryUses, 'decoded requests' | 'waiting fetches'> {
    const limits = this.#limits()
    const useOf = (budget: Budget) => ({
      bytes: this.#used[budget] * entryBytes,
      bytesMax: limits[budget] * entryBytes,
    })
    return { 'decoded requests': useOf('decoded'), 'waiting fetches': useOf('waiting') }
  }

  /** Whether a request of this many entries may start. Below a quarter of the budget, even the largest may. */
  admits(entries: number): boolean {
    const { decoded } = this.#limits()
    return this.#used.decoded < decoded / 4 || fits(entries, decoded - this.#used.decoded)
  }

  /** Notifies the connection once its request is admitted. */
  join(request: WaitingRequest, entries: number): void {
    this.#line.set(request, entries)
  }

  leave(request: WaitingRequest): void {
    this.#line.delete(request)
  }

  charge(entries: number): Charge {
    this.#used.decoded += entries
    return { entries, added: 0, budget: 'decoded' }
  }

  /** @throws Refused INVALID_REQUEST */
  increase(charge: Charge, entries: number): void {
    charge.added += entries
    checkCount(charge.added, 'entries in its response', this.#limits().request)
    // The other parts of a request that has failed may still be in progress.
    if (charge.budget === null) return
    charge.entries += entries
    this.#used[charge.budget] += entries
  }

  release(charge: Charge): void {
    const { entries, budget } = charge
    if (budget === null) return
    charge.budget = null
    this.#used[budget] -= entries
    if (budget === 'decoded') this.#notifySoon()
  }

  /** Moves a charge to the budget of waiting fetches. Returns false if it does not fit there. */
  moveToWaiting(charge: Charge): boolean {
    if (charge.budget === 'waiting') return true
    if (!fits(charge.entries, this.#limits().waiting - this.#used.waiting)) return false
    this.release(charge)
    charge.budget = 'waiting'
    this.#used.waiting += charge.entries
    return true
  }

  /** Calls `wait` with the time for which the empty response to a fetch of this many entries is to be held back. */
  async delay<T>(entries: number, maxWaitMs: number, wait: (ms: number) => Promise<T>): Promise<T> {
    this.#delayedEntries += entries
    const loadMs = Math.ceil(this.#delayedEntries / delayedEntriesPerMs)
    const [shortestMs, longestMs] = [Math.min(maxWaitMs, delayMsMin), Math.max(maxWaitMs, stretchedMsMax)]
    try {
      return await wait(Math.min(Math.max(shortestMs, loadMs), longestMs))
    } finally {
      this.#delayedEntries -= entries
    }
  }

  /** Visits the line once in a turn, however many requests have completed. */
  #notifySoon(): void {
    if (this.#line.size === 0 || this.#isNotifying) return
    this.#isNotifying = true
    this.#clock.soon(() => {
      this.#isNotifying = false
      for (const [request, entries] of [...this.#line]) {
        if (!this.admits(entries) || !this.#line.delete(request)) continue
        request.startAgain()
      }
    })
  }
}
