/**
 * Carries out the marks that advance the log start or change the manifest. The manifest changes as soon as a mark is
 * committed, and files are deleted when the mark is also durable here. After a restart the marks in the journal are
 * committed again, which completes what was interrupted.
 */
import type { Refused } from '../base/errors.ts'
import type { Log } from '../log/log.ts'
import { localStartOf } from '../log/state/manifest.ts'
import { leadershipLost, waitsForSpace } from './refusals.ts'

interface Advance {
  /** The position of the mark. */
  readonly position: number
  /** The start of the local log that it asks for. */
  readonly offset: number
}

interface Waiter extends Advance {
  readonly sinceMs: number
  readonly settle: (refused: Refused | null) => void
}

/** How long a caller waits while no majority has disk space. It may have other logs to trim, which could free some. */
const spaceTimeoutMs = 3000

export class LogStartAdvances {
  readonly #log: Log
  /** The committed advances that are not carried out yet, in the order of their marks. */
  #advances: Advance[] = []
  #waiters: Waiter[] = []
  /** The position of the newest committed mark. */
  #committed = -1
  #isAdvancing = false
  /** The first offset that this member must keep; see Replica.retainFrom. */
  retainedFrom: number

  constructor(log: Log, hasMachine: boolean) {
    this.#log = log
    this.retainedFrom = hasMachine ? 0 : Infinity
  }

  /** Whether the state of a machine is built from the log. */
  get hasMachine(): boolean {
    return this.retainedFrom < Infinity
  }

  /** Resolves when the mark at `position` is committed, and the local log has been trimmed to `offset`. */
  wait(position: number, offset: number, sinceMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const settle = (refused: Refused | null): void => (refused ? reject(refused) : resolve())
      this.#waiters.push({ position, offset, sinceMs, settle })
    })
  }

  /** The position of a mark from `from` on that asks for at least `offset`, so that a repeated request adds none. */
  proposed(offset: number, from: number): number | undefined {
    return this.#log
      .marksBetween(from, this.#log.endPosition)
      .find(({ mark }) => mark.kind === 'logStart' && mark.offset >= offset)?.position
  }

  /** Whether no mark in the log asks for its start. A trim keeps its own mark, which lies at or above the new start. */
  get isStartUnmarked(): boolean {
    const { start, base, manifest } = this.#log
    if (start === 0 || this.hasMachine || manifest.entries.length > 0) return false
    return this.proposed(start, base.position) === undefined
  }

  /** Refuses the callers that have waited too long for a majority with disk space. Their marks stay in the log. */
  timeOut(nowMs: number): void {
    const isLate = ({ sinceMs }: Waiter): boolean => nowMs - sinceMs >= spaceTimeoutMs
    for (const waiter of this.#waiters) if (isLate(waiter)) waiter.settle(waitsForSpace())
    this.#waiters = this.#waiters.filter((waiter) => !isLate(waiter))
  }

  /** Applies the marks below the high watermark, which is a position. */
  commit(highWatermark: number): void {
    const log = this.#log
    const last = log.commitMarks(highWatermark)
    if (last === undefined) return
    this.#committed = last.position
    // A manifest that was installed may be ahead of the log, and ask for a start that the log has not reached.
    const offset = Math.min(localStartOf(log.manifest), last.offset)
    if (offset > log.start) this.#advances.push({ position: last.position, offset })
    if (!this.#isAdvancing) this.#settle()
  }

  /** Drops the advances whose marks a truncation at `position` has removed, and refuses their callers. */
  truncated(position: number): void {
    for (const waiter of this.#waiters) if (waiter.position >= position) waiter.settle(leadershipLost())
    this.#waiters = this.#waiters.filter((waiter) => waiter.position < position)
    this.#advances = this.#advances.filter((advance) => advance.position < position)
    this.#committed = Math.min(this.#committed, position - 1)
  }

  /**
   * Returns the log start that the marks below `boundPosition` ask for, at most `retainedFrom`. The caller trims the
   * log and calls `complete`. Returns null until then, and when there is nothing to trim.
   * @param earlyStart a start that needs no mark (replica-space.ts); 0 for none
   */
  begin(boundPosition: number, earlyStart: number): number | null {
    if (this.#isAdvancing) return null
    let offset = earlyStart === 0 ? 0 : Math.min(earlyStart, this.#log.offsetAt(boundPosition))
    for (const advance of this.#advances) {
      if (advance.position >= boundPosition) break
      offset = Math.max(offset, advance.offset)
    }
    const target = Math.min(offset, this.retainedFrom)
    this.#isAdvancing = target > this.#log.start
    return this.#isAdvancing ? target : null
  }

  /** The log was trimmed: settles the advances that its start has reached. */
  complete(): void {
    this.#isAdvancing = false
    this.#advances = this.#advances.filter(({ offset }) => offset > this.#log.start)
    this.#settle()
  }

  /** Drops all advances, because the log was replaced by one that begins above them. */
  reset(): void {
    this.#advances = []
  }

  /** Refuses the waiting callers. The marks stay in the log, and are still carried out. */
  rejectAll(refused: Refused): void {
    for (const { settle } of this.#waiters.splice(0)) settle(refused)
  }

  #settle(): void {
    const isDone = ({ position, offset }: Waiter) => position <= this.#committed && offset <= this.#log.start
    for (const waiter of this.#waiters) if (isDone(waiter)) waiter.settle(null)
    this.#waiters = this.#waiters.filter((waiter) => !isDone(waiter))
  }
}
