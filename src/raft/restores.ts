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

/** A follower that is more epochs behind than this assumes that an election has skipped some. */
export const missedEpochsMax = 10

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
