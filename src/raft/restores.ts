/**
 * Raft assumes that a disk never goes back. A restore from a snapshot breaks that, and looks like a crash to the member
 * itself. If a majority is restored, it begins a new history, while other members may still hold the lost one.
 *
 * Two rules apply to an election among members that have restarted. Neither weakens Raft, in which a candidate may
 * wait, and may choose any higher epoch.
 *
 *   1. The candidate waits for every voter that it can reach, so that the newest log wins.
 *   2. It skips to an epoch from the wall clock. The new history then shares no epoch with the lost one, so comparing
 *      epochs still compares logs, and a log of the lost history never wins an election against it.
 *
 * A follower that finds its committed entries contradicted stops with a `Divergence`. So does a voter that has gone back
 * to before tombstones which its leader has removed since, because catching up would leave it with deleted keys.
 */
import type { RestoreGuardOptions } from './options.ts'

export interface Divergence {
  readonly leaderId: number
  /** Where this log was found to differ from the leader's; its start, if the two cannot be compared entry by entry. */
  readonly position: number
  /** False if the leader has trimmed the entries that would tell, and a restore is merely possible. */
  readonly isCertain: boolean
}

/** How many election timeouts a candidate with a majority waits for the rest. A newer log campaigns within two. */
const patience = 4

/** Epochs above this have come from the clock. */
const countedEpochMax = 1_000_000
/** Among lower epochs, a gap up to this is the result of ordinary elections, because a skip is longer. */
const missedEpochsMax = 10

/**
 * Whether an election between two epochs may have skipped some. From one epoch of the clock to the next, the skip is
 * only the number of seconds between them, so any gap counts.
 */
export function mayHaveSkipped(from: number, to: number): boolean {
  return to - from > (from > countedEpochMax ? 1 : missedEpochsMax)
}

export class RestoreGuard {
  readonly #options: RestoreGuardOptions
  readonly #patienceMs: number
  /** This member has not known a leader since its broker started. */
  #isRestarted: boolean
  /** The peers that may have restarted since this member last knew a leader. */
  readonly #disconnected = new Set<number>()
  #hasRestartedElector = false
  #waitEndMs = Infinity

  constructor(options: RestoreGuardOptions, electionTimeoutMs: number) {
    this.#options = options
    this.#patienceMs = patience * electionTimeoutMs
    this.#isRestarted = options.isRestarted
  }

  /** See `RestoreGuardOptions.removalPosition`. */
  get removalPosition(): number {
    return this.#options.removalPosition?.() ?? 0
  }

  /** Whether an ordinary election, rather than a skip, has led from one epoch to the other. */
  isFailover(from: number, to: number): boolean {
    return to === from + 1 && !(from > countedEpochMax && this.#options.isNearClock?.(to) === true)
  }

  leaderKnown(): void {
    this.#isRestarted = false
    this.#hasRestartedElector = false
    if (this.#disconnected.size > 0) this.#disconnected.clear()
  }

  connectionLost(peer: number): void {
    this.#disconnected.add(peer)
  }

  voteGranted(voter: number): void {
    this.#hasRestartedElector ||= this.#disconnected.has(voter)
  }

  /** Whether a candidate that has won its pre-vote still waits for one of the voters that have not granted it. */
  waitsFor(missing: readonly number[], nowMs: number): boolean {
    if (!this.#isRestarted) return false
    this.#waitEndMs = Math.min(this.#waitEndMs, nowMs + this.#patienceMs)
    return nowMs < this.#waitEndMs && missing.some(this.#options.isConnected)
  }

  /** The epoch in which this member campaigns next. */
  epochAfter(epoch: number): number {
    const skips = this.#isRestarted || (this.#hasRestartedElector && epoch > 0)
    return skips ? this.#options.skipEpochs(epoch) : epoch + 1
  }
}
