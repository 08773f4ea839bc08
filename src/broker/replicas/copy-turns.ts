/**
 * Limits how many of this broker's leaders copy their log for a reassignment (`lograft.reassignments.max`). A move that
 * copies nothing gives its turn to one that can, and queues again; its targets keep what they have received.
 */
import type { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { Replica } from '../../replica/replica.ts'

export interface CopyTurnsOptions {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly scope: TaskScope
  readonly limit: () => number
  readonly isAlive: (broker: number) => boolean
}

interface QueuedMove {
  readonly targets: readonly number[]
  readonly endWait: () => void
}

interface Turn {
  readonly targets: readonly number[]
  /** The sum of the end offsets of the targets that were behind at the last check, and when it last changed. */
  copied: number
  copiedMs: number
}

const checkMs = 1000
/** How long a move keeps its turn when each of its targets is either silent or has caught up. */
const idleMs = 3000
/** The same for a target that responds but does not advance. It may be throttled, or receive an image. */
const stalledMs = 60_000

export class CopyTurns {
  readonly #options: CopyTurnsOptions
  readonly #turns = new Map<Replica, Turn>()
  readonly #queued = new Map<Replica, QueuedMove>()
  #isWatching = false

  constructor(options: CopyTurnsOptions) {
    this.#options = options
  }

  /** Runs `copy`, a change of voters that adds the brokers `targets`, when it is its turn, unless it is cancelled first. */
  async run(replica: Replica, targets: readonly number[], copy: () => Promise<void>): Promise<void> {
    try {
      await new Promise<void>((endWait) => {
        this.#queued.set(replica, { targets, endWait })
        this.#startQueued()
        this.#watch()
      })
      if (this.#turns.has(replica)) await copy()
    } finally {
      this.#turns.delete(replica)
      this.#startQueued()
    }
  }

  /** Ends a change of voters that is queued, or not in the log yet. */
  cancel(replica: Replica): void {
    this.#queued.get(replica)?.endWait()
    this.#queued.delete(replica)
    replica.cancelVoterChange()
  }

  #startQueued(): void {
    const { clock, limit } = this.#options
    while (this.#turns.size < limit()) {
      const next = this.#firstReachable() ?? this.#queued.entries().next().value
      if (next === undefined) return
      const [replica, { targets, endWait }] = next
      this.#queued.delete(replica)
      this.#turns.set(replica, { targets, copied: 0, copiedMs: clock.monotonic() })
      endWait()
    }
  }

  #firstReachable(): [Replica, QueuedMove] | undefined {
    for (const entry of this.#queued) if (entry[1].targets.every(this.#options.isAlive)) return entry
    return undefined
  }

  #watch(): void {
    if (this.#isWatching || this.#queued.size === 0) return
    this.#isWatching = true
    this.#options.scope.setTimer(checkMs, () => {
      this.#isWatching = false
      this.#startQueued()
      const isContended = this.#firstReachable() !== undefined
      for (const [replica, turn] of this.#turns)
        if (!this.#checkProgress(replica, turn) && isContended) replica.cancelVoterChange()
      this.#watch()
    })
  }

  /** Records the progress of a move, and returns whether it still counts as copying. */
  #checkProgress(replica: Replica, turn: Turn): boolean {
    const nowMs = this.#options.clock.monotonic()
    const receiving = replica
      .replicationStatus()
      .filter(({ id, contactMs }) => turn.targets.includes(id) && nowMs - contactMs < idleMs)
      .filter(
        ({ endOffset, caughtUpMs }) => endOffset < replica.highWatermark && nowMs - caughtUpMs >= checkMs,
      )
    const copied = receiving.reduce((sum, { endOffset }) => sum + endOffset, 0)
    if (copied !== turn.copied) turn.copiedMs = nowMs
    turn.copied = copied
    return nowMs - turn.copiedMs < (receiving.length === 0 ? idleMs : stalledMs)
  }
}
