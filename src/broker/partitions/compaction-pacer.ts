/** Gathers the facts for compaction-pace.ts, and makes the cleaner wait as it decides. */
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { nextSlice } from './compaction-pace.ts'

export interface CompactionPacerOptions {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly loopBudget: Pick<LoopBudget, 'nextTurn'>
  readonly space: Pick<DiskSpace, 'allowance' | 'appendedBytes' | 'isOutOfSpace'>
}

export class CompactionPacer {
  readonly #options: CompactionPacerOptions
  readonly #scope: TaskScope
  /** The last value of `space.appendedBytes`. Any change shows that clients are active. */
  #appendedBytes = 0
  #lastAppendMs = -Infinity
  #sliceEndMs = 0
  #waitedMs = 0
  #backlogBytes = 0
  #backlogBytesMin = Infinity
  /** See `PaceFacts.deadlineMs`. */
  deadlineMs = Infinity

  constructor(options: CompactionPacerOptions, scope: TaskScope) {
    this.#options = options
    this.#scope = scope
  }

  /** Call it before each round over the due logs, with the size of all uncompacted segments. */
  beginRound(backlogBytes: number): void {
    this.#backlogBytes = backlogBytes
    this.#backlogBytesMin = Math.min(this.#backlogBytesMin, backlogBytes)
    this.#appendedBytes = this.#options.space.appendedBytes
  }

  /** Call it after a round that had nothing to compact. The backlog may then grow until a log is due. */
  caughtUp(): void {
    this.#backlogBytesMin = Infinity
  }

  /** Waits for the next slice if this one has used up its time. */
  async yieldIfSpent(): Promise<void> {
    const { clock, loopBudget, space } = this.#options
    const nowMs = clock.monotonic()
    if (nowMs < this.#sliceEndMs) return
    if (space.appendedBytes !== this.#appendedBytes) this.#lastAppendMs = nowMs
    this.#appendedBytes = space.appendedBytes
    const { pauseMs, workMs } = nextSlice({
      nowMs,
      lastAppendMs: this.#lastAppendMs,
      waitedMs: this.#waitedMs,
      backlogBytes: this.#backlogBytes,
      backlogBytesMin: this.#backlogBytesMin,
      deadlineMs: this.deadlineMs,
      spareBytes: space.isOutOfSpace ? 0 : space.allowance('optional'),
    })
    // A cancelled scope does not sleep, and a stopping broker still needs its event loop.
    await (pauseMs === 0 || this.#scope.isCancelled ? loopBudget.nextTurn() : this.#scope.sleep(pauseMs))
    const startMs = clock.monotonic()
    this.#waitedMs = startMs - nowMs
    this.#sliceEndMs = startMs + workMs
  }
}
