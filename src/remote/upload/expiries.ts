/**
 * Records when objects have expired, for `lograft.remote.delete.delay.ms`. The record travels from leader to leader
 * through the store. Losing any part of it only keeps objects for longer.
 *
 * The delay runs on the monotonic clock: a jump of the wall clock may make records expire, and must not also end the
 * delay that lets a backup bring them back.
 */
import type { Clock } from '../../io/world.ts'
import type { CopyWriter, Expiry, SavedWait } from '../manifest-copy.ts'

/** The times of the expiries count only relative to `atMs`. */
type SavedExpiries = Pick<CopyWriter, 'atMs' | 'expiries'>

/** The delay is divided into this many steps, so an object stays up to one step longer than it has to. */
const steps = 32

export class Expiries {
  readonly #clock: Clock
  readonly #delayMs: () => number
  /** With monotonic times; null until the first call of `advance`. */
  #expiries: readonly Expiry[] | null = null

  constructor(clock: Clock, delayMs: () => number) {
    this.#clock = clock
    this.#delayMs = delayMs
  }

  /** The offset from which expired objects are still kept. */
  get keptFrom(): number {
    return keptFrom(this.#expiries ?? [], this.#clock.monotonic(), this.#delayMs())
  }

  /** Changes whenever the record should be saved again, so that the next leader knows how long objects have waited. */
  get step(): number | null {
    const isWaiting = this.keptFrom < (this.#expiries?.at(-1)?.offset ?? 0)
    return isWaiting ? stepOf(this.#clock.monotonic(), this.#delayMs()) : null
  }

  /**
   * Notes that the objects below `offset` have expired, and returns the record to save.
   * @param inherited the previous leader's record, which the first call continues
   */
  advance(offset: number, inherited: SavedExpiries | undefined): SavedExpiries {
    const [atMs, nowMs] = [this.#clock.now(), this.#clock.monotonic()]
    const known = this.#expiries ?? (inherited === undefined ? [] : this.#resume(inherited))
    this.#expiries = withExpiry(known, offset, nowMs, this.#delayMs())
    return { atMs, expiries: shifted(this.#expiries, atMs - nowMs) }
  }

  #resume({ atMs, expiries }: SavedExpiries): Expiry[] {
    return shifted(expiries, monotonicTimeOf(atMs, this.#clock, this.#delayMs()) - atMs)
  }
}

/** The delay of objects that have expired all at once, because their topic was deleted or its tiering has ended. */
export class DeleteWait {
  readonly #clock: Clock
  readonly #delayMs: () => number
  /** Monotonic; null until the wait begins. */
  #sinceMs: number | null = null

  constructor(clock: Clock, delayMs: () => number) {
    this.#clock = clock
    this.#delayMs = delayMs
  }

  begin(): void {
    this.#sinceMs = this.#clock.monotonic()
  }

  /** Continues a predecessor's wait, unless this one has begun. */
  resume({ atMs, waitedMs }: SavedWait): void {
    this.#sinceMs ??= monotonicTimeOf(atMs, this.#clock, this.#delayMs()) - waitedMs
  }

  get isRunning(): boolean {
    return this.#sinceMs !== null && this.#waitedMs < this.#delayMs()
  }

  /** Changes whenever the wait should be saved again; null unless it is running. */
  get step(): number | null {
    return this.isRunning ? stepOf(this.#waitedMs, this.#delayMs()) : null
  }

  get saved(): SavedWait {
    return { atMs: Math.ceil(this.#clock.now()), waitedMs: Math.floor(this.#waitedMs) }
  }

  get #waitedMs(): number {
    return this.#sinceMs === null ? 0 : Math.max(0, this.#clock.monotonic() - this.#sinceMs)
  }
}

/** Only the wall clocks can tell the time since a record was saved, and they are trusted for one step. */
function monotonicTimeOf(savedAtMs: number, clock: Clock, delayMs: number): number {
  return clock.monotonic() - Math.min(Math.max(0, clock.now() - savedAtMs), delayMs / steps)
}

function shifted(expiries: readonly Expiry[], byMs: number): Expiry[] {
  return expiries.map(({ offset, atMs }) => ({ offset, atMs: Math.ceil(atMs + byMs) }))
}

function stepOf(ms: number, delayMs: number): number {
  return Math.floor(ms / Math.max(1, delayMs / steps))
}

/** Adds that the manifest names no object that begins below `offset`, and drops what the delay does not need. */
export function withExpiry(
  expiries: readonly Expiry[],
  offset: number,
  nowMs: number,
  delayMs: number,
): readonly Expiry[] {
  const earlier = expiries.filter((one) => one.offset < offset)
  // The offset goes back when the first object of an empty manifest begins below the log start.
  const reached = expiries[earlier.length]
  if (reached !== undefined) return [...earlier, { offset, atMs: reached.atMs }]
  const step = stepOf(nowMs, delayMs)
  const all = [...earlier.filter(({ atMs }) => stepOf(atMs, delayMs) !== step), { offset, atMs: nowMs }]
  const due = keptFrom(all, nowMs, delayMs)
  return all.filter((one) => one.offset >= due).slice(-2 * steps)
}

/** The offset below which objects have been expired for `delayMs`. */
export function keptFrom(expiries: readonly Expiry[], nowMs: number, delayMs: number): number {
  return expiries.findLast(({ atMs }) => Math.max(0, nowMs - atMs) >= delayMs)?.offset ?? 0
}
