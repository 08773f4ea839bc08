interface Round {
  readonly target: number
  readonly sinceMs: number
}

export interface CatchUpOptions {
  readonly voters: readonly number[]
  readonly revision: number
  readonly newVoters: readonly number[]
  readonly end: number
  readonly nowMs: number
  /** A new voter has caught up once a round takes less than this, which is one election timeout. */
  readonly roundMsMax: number
}

/**
 * A change of voters that is not in the log yet. First the new voters receive the log in rounds: a round ends
 * when a new voter has everything that the log held when the round began. A new voter has caught up after a short
 * round, so it will not delay commits for long.
 * @source thesis 4.2.1
 */
export class CatchUp {
  readonly voters: readonly number[]
  readonly revision: number
  /** The current round of each new voter that has not caught up. */
  readonly #rounds = new Map<number, Round>()
  readonly #roundMsMax: number

  constructor({ voters, revision, newVoters, end, nowMs, roundMsMax }: CatchUpOptions) {
    this.voters = voters
    this.revision = revision
    this.#roundMsMax = roundMsMax
    for (const voter of newVoters) this.#rounds.set(voter, { target: end, sinceMs: nowMs })
  }

  get isDone(): boolean {
    return this.#rounds.size === 0
  }

  /** Ends the round of `follower` if `durable` has reached its target. A slow round starts another, up to `end`. */
  advanced(follower: number, durable: number, end: number, nowMs: number): void {
    const round = this.#rounds.get(follower)
    if (round === undefined || durable < round.target) return
    // A follower with the whole log may be quiescent, so no reply would end a further round.
    if (durable >= end || nowMs - round.sinceMs < this.#roundMsMax) this.#rounds.delete(follower)
    else this.#rounds.set(follower, { target: end, sinceMs: nowMs })
  }
}
