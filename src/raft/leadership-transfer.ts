import type { Replication } from './replication.ts'
import type { State } from './state.ts'

/**
 * A transfer of leadership that is in progress. As soon as the quiesce promises are withdrawn and the target has the
 * whole log, it is told to campaign at once. The leader accepts no proposals, so that the target can catch up.
 * @source thesis 3.10
 */
export class LeadershipTransfer<Entries> {
  /** When the leader gives up: one election timeout after the transfer began. */
  readonly deadlineMs: number
  readonly #state: State<Entries>
  readonly #replication: Replication<Entries>
  /** The voter that is to take over. */
  readonly #to: number
  #awaitsWithdrawal = true

  constructor(state: State<Entries>, replication: Replication<Entries>, to: number, nowMs: number) {
    this.deadlineMs = nowMs + state.settings.electionTimeoutMs
    this.#state = state
    this.#replication = replication
    this.#to = to
  }

  /** Ends the wait for the withdrawal of the quiesce promises. */
  proceed(): void {
    if (!this.#awaitsWithdrawal) return
    this.#awaitsWithdrawal = false
    this.advanced(this.#to)
  }

  /** Tells `follower` to campaign if it is the target of the transfer and now holds the whole log durably. */
  advanced(follower: number): void {
    if (follower !== this.#to || this.#awaitsWithdrawal) return
    const { log, epoch } = this.#state
    if (this.#replication.progressOf(follower)?.durable !== log.end) return
    this.#state.send(follower, { type: 'timeoutNow', epoch })
  }
}
