/**
 * Detects a leader whose disk has become very slow without failing: its heartbeats continue, so no election
 * replaces it, while every commit waits for its syncs. The leader compares its disk with those of its voters, and
 * transfers leadership to a far faster voter.
 *
 * Each sample times one log position twice: until it is durable on the leader, and until the first other voter reports
 * it as durable. The second time includes a round trip. If the process was paused, or all disks are slow, both times
 * are long and the leader stays. A leader takes one sample per heartbeat, and samples continuously only after a slow
 * sample.
 */
import type { MemberContext } from './member-context.ts'

export interface SlowLeaderSettings {
  /** A mean time from append to durable above this is slow, if another voter is far faster. */
  readonly slowMs: number
  readonly windowMs: number
  /** This many slow windows in a row make the leader hand over. */
  readonly windows: number
}

/**
 * A voter that should become the leader, because its disk is faster than the current leader's. `times` is text for a
 * warning. It says how long each of the two disks takes to sync.
 */
export interface Successor {
  readonly voter: number
  readonly times: string
}

/** The disk of another voter is far faster when that of the leader takes this many times as long. */
const factor = 4

interface Sample {
  readonly position: number
  readonly sinceMs: number
  /** The first other voter that has reported the position as durable. */
  first: { readonly voter: number; readonly afterMs: number } | null
}

export class SlowLeader {
  readonly #settings: SlowLeaderSettings
  readonly #context: MemberContext
  #sample: Sample | null = null
  #epoch = -1
  /** The current window: its end, its number of samples, and their total times on the leader and on the other voter. */
  #window = { endsMs: 0, samples: 0, ownMs: 0, otherMs: 0 }
  #slowWindows = 0
  /** The other voter that most recently was the first to report a sampled position as durable. */
  #fastest = -1

  constructor(settings: SlowLeaderSettings, context: MemberContext) {
    this.#settings = settings
    this.#context = context
  }

  /** Whether a sample was slow, in the current window or in the slow windows just before it. */
  get #isSuspect(): boolean {
    return this.#window.samples + this.#slowWindows > 0
  }

  /**
   * Compares the sync time of the leader's disk with that of the other voters. Call it at the end of each event-loop
   * turn. Returns one of:
   * - a `Successor`, if that voter should take over because the leader's disk is too slow;
   * - 'undecided', if more measurements are needed;
   * - 'fast', if there is no reason to keep measuring.
   */
  endTurn(): Successor | 'fast' | 'undecided' {
    const { raft, host } = this.#context
    if (!raft.isReady || raft.membership.voters.length === 1) return 'fast'
    if (raft.epoch !== this.#epoch) this.#startEpoch(raft.epoch)
    const sample = this.#sample
    if (sample === null && raft.durablePosition === raft.endPosition) return 'undecided'
    const nowMs = host.nowMs()
    if (sample === null) this.#sample = { position: raft.endPosition, sinceMs: nowMs, first: null }
    else if (this.#updateSample(sample, nowMs) === 'fast') return 'fast'
    return (nowMs >= this.#window.endsMs ? this.#endWindow(nowMs) : null) ?? 'undecided'
  }

  #startEpoch(epoch: number): void {
    this.#epoch = epoch
    this.#sample = null
    this.#slowWindows = 0
    this.#startWindow(this.#context.host.nowMs())
  }

  #updateSample(sample: Sample, nowMs: number): 'fast' | 'undecided' {
    const { raft } = this.#context
    const afterMs = nowMs - sample.sinceMs
    if (sample.first === null) {
      const voter = raft.membership.voters.find(
        (id) => id !== raft.id && (raft.leader?.durableOf(id) ?? 0) >= sample.position,
      )
      if (voter !== undefined) sample.first = { voter, afterMs }
    }
    if (raft.durablePosition < sample.position) return 'undecided'
    this.#sample = null
    if (!this.#isSuspect && afterMs < this.#settings.slowMs) return 'fast'
    this.#addSample(afterMs, sample.first)
    return 'undecided'
  }

  /** `first` is null when no other voter was faster. */
  #addSample(ownMs: number, first: Sample['first']): void {
    this.#window.samples++
    this.#window.ownMs += ownMs
    this.#window.otherMs += first?.afterMs ?? ownMs
    if (first !== null) this.#fastest = first.voter
  }

  #endWindow(nowMs: number): Successor | null {
    const settings = this.#settings
    const sample = this.#sample
    const first = sample?.first ?? null
    // A sync that is still running counts with the time that it has taken so far.
    if (sample !== null && first !== null) this.#addSample(nowMs - sample.sinceMs, first)
    const ended = this.#window
    this.#startWindow(nowMs)
    if (ended.samples === 0) return null
    const ownMs = ended.ownMs / ended.samples
    const otherMs = ended.otherMs / ended.samples
    const isSlow = ownMs >= settings.slowMs && ownMs >= factor * otherMs
    this.#slowWindows = isSlow ? this.#slowWindows + 1 : 0
    if (this.#slowWindows < settings.windows || this.#fastest === -1) return null
    this.#slowWindows = 0
    return {
      voter: this.#fastest,
      times: `a sync takes ${Math.round(ownMs)} ms here and ${Math.round(otherMs)} ms`,
    }
  }

  #startWindow(nowMs: number): void {
    this.#window = { endsMs: nowMs + this.#settings.windowMs, samples: 0, ownMs: 0, otherMs: 0 }
  }
}
