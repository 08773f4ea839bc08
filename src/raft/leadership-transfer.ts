import type { Replication } from './replication.ts'
import type { State } from './state.ts'

/**
 * Transfers leadership to a voter: as soon as it has the whole log, it is told to campaign at once. Until then the
 * leader accepts no proposals, so that the voter can catch up, and gives up after an election timeout.
 * @source thesis 3.10
 */
export class LeadershipTransfer<Entries> {
  readonly #state: State<Entries>
  readonly #replication: Replication<Entries>
  /** The voter that is to take over; -1 if no transfer is under way. */
  #to = -1
  #deadlineMs = Infinity

  constructor(state: State<Entries>, replication: Replication<Entries>) {
    this.#state = state
    this.#replication = replication
  }

  get isActive(): boolean {
    return this.#to !== -1
  }
  get deadlineMs(): number {
    return this.#deadlineMs
  }

  begin(to: number, nowMs: number): void {
    if (this.#replication.progressOf(to) === undefined || !this.#state.membership.voters.includes(to)) return
    this.#to = to
    this.#state.output.statusMayChange = true
    this.#deadlineMs = nowMs + this.#state.settings.electionTimeoutMs
    this.advanced(to)
  }

  /** Tells `follower` to campaign if it is the target of the transfer and now holds the whole log durably. */
  advanced(follower: number): void {
    if (follower !== this.#to) return
    const { log, epoch } = this.#state
    if (this.#replication.progressOf(follower)?.durable !== log.end) return
    this.#state.send(follower, { type: 'timeoutNow', epoch })
  }

  tick(nowMs: number): void {
    if (nowMs < this.#deadlineMs) return
    this.#to = -1
    this.#state.output.statusMayChange = true
    this.#deadlineMs = Infinity
  }
}
