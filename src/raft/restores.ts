/**
 * Raft assumes that a disk never goes back. A restore from a snapshot breaks that, and looks like a crash to the member
 * itself. If a majority is restored, it begins a new history, while other members may still hold the lost one.
 *
 * Two rules apply to an election among members that have restarted. Neither weakens Raft, in which a candidate may
 * wait, and may choose any higher epoch.
 *
 *   1. The candidate waits for every member that it can reach, so that the newest log wins. That includes those which
 *      only the cluster's metadata names, because its own log may have missed a change of voters.
 *   2. It skips to an epoch from the wall clock (epochs.ts). The new history then shares no epoch with the lost one, so
 *      comparing epochs still compares logs, and a log of the lost history never wins an election against it.
 *
 * A follower that finds its committed entries contradicted stops with a `Divergence`. So does a voter that has gone back
 * to before tombstones which its leader has removed since, because catching up would leave it with deleted keys.
 */
import { epochAfterRestart, isFailover } from './epochs.ts'
import type { RestoreGuardOptions } from './options.ts'

/** How many election timeouts a candidate with a majority waits for the rest. A newer log campaigns within two. */
const patience = 4

export class RestoreGuard {
  readonly #options: RestoreGuardOptions | undefined
  readonly #patienceMs: number
  /** This member has not known a leader since its broker started. */
  #isRestarted: boolean
  /**
   * The peers that may have restarted since this member last knew a leader, because their connection was lost. The value
   * identifies the peer's process at that time, so that a vote of the same process is not taken for a restart.
   */
  readonly #disconnected = new Map<number, string | undefined>()
  #hasRestartedElector = false
  #waitEndMs = Infinity

  constructor(options: RestoreGuardOptions | undefined, electionTimeoutMs: number) {
    this.#options = options
    this.#patienceMs = patience * electionTimeoutMs
    this.#isRestarted = options?.isRestarted ?? false
  }

  /** See `RestoreGuardOptions.removalPosition`. */
  get removalPosition(): number {
    return this.#options?.removalPosition?.() ?? 0
  }

  /** See `RestoreGuardOptions.placedPeers`. */
  get placedPeers(): readonly number[] {
    return this.#options?.placedPeers?.() ?? []
  }

  /** See `isFailover` in epochs.ts. */
  isFailover(from: number, to: number): boolean {
    return isFailover(from, to, this.#options?.wallMs() ?? 0)
  }

  leaderKnown(): void {
    this.#isRestarted = false
    this.#hasRestartedElector = false
    this.#waitEndMs = Infinity
    if (this.#disconnected.size === 0) return
    // A peer that is still away may yet return with an older disk, and its connection will not be lost a second time.
    for (const peer of this.#disconnected.keys())
      if (this.#options?.isConnected(peer) !== false) this.#disconnected.delete(peer)
  }

  connectionLost(peer: number): void {
    if (!this.#disconnected.has(peer)) this.#disconnected.set(peer, this.#options?.runOf?.(peer))
  }

  voteGranted(voter: number): void {
    const run = this.#disconnected.get(voter)
    const isSameRun = run !== undefined && run === this.#options?.runOf?.(voter)
    this.#hasRestartedElector ||= this.#disconnected.has(voter) && !isSameRun
  }

  /** Whether a candidate that has won its pre-vote still waits for one of the members that have not granted it. */
  waitsFor(missing: readonly number[], isLogEmpty: boolean, nowMs: number): boolean {
    if (!this.#followsRestart(isLogEmpty) || this.#options === undefined) return false
    this.#waitEndMs = Math.min(this.#waitEndMs, nowMs + this.#patienceMs)
    return nowMs < this.#waitEndMs && this.canReach(missing)
  }

  /** Whether the broker of any of these voters is reachable. */
  canReach(voters: readonly number[]): boolean {
    const options = this.#options
    return voters.some(
      (voter) => options?.isConnected(voter) === true || options?.hasDialed?.(voter) === true,
    )
  }

  /** See `State.nextEpoch`. */
  nextEpoch(epoch: number, isLogEmpty: boolean, random: () => number): number {
    if (this.#options === undefined) return epoch + 1
    const known = Math.max(epoch, this.#options.epochFloor ?? 0)
    const skips = this.#followsRestart(isLogEmpty)
    return skips ? epochAfterRestart(known, this.#options.wallMs(), random) : known + 1
  }

  /** Whether the candidate or a member that votes for it has restarted, and so may have lost the end of its log. */
  #followsRestart(isLogEmpty: boolean): boolean {
    // The members of a new quorum lose connections while their brokers start, and have no history to lose.
    return this.#isRestarted || (this.#hasRestartedElector && !isLogEmpty)
  }
}
