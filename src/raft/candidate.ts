import { members } from './membership.ts'
import type { Message } from './message.ts'
import { voteResult } from './quorum.ts'
import type { Campaign, Role, Transitions } from './role.ts'
import type { State } from './state.ts'

/**
 * Asks for votes. A pre-vote comes first: it asks whether a vote would be granted, and changes no state on
 * any member. Each election has its own instance, so that late replies to an earlier one are not counted
 * (R-13).
 *
 * A majority normally includes a voter that has every committed entry. That need not hold if one of them is in doubt, so
 * a pre-vote that depends on such a voter is won only when all reachable voters have granted it.
 * @source Raft 5.2; thesis 9.6
 */
export class Candidate<Entries> implements Role<Entries> {
  readonly name = 'candidate'
  readonly leaderId = -1
  readonly #state: State<Entries>
  readonly #transitions: Transitions
  readonly #preVote: boolean
  /**
   * The members that get the request. Besides the voters, a pre-vote asks the `placedPeers` that this log does not know.
   * Their replies are no votes: they only tell a candidate that waits after a restart that they have no newer log.
   */
  readonly #asked: readonly number[]
  readonly #votes = new Map<number, boolean>()
  readonly #inDoubt = new Set<number>()
  readonly #withoutLog = new Set<number>()
  readonly #startedMs: number
  #deadlineMs: number

  /**
   * Unless `kind` is 'preVote', the state has already entered the new epoch and holds this member's vote for
   * itself.
   */
  constructor(state: State<Entries>, transitions: Transitions, kind: Campaign, nowMs: number) {
    this.#state = state
    this.#transitions = transitions
    this.#preVote = kind === 'preVote'
    this.#startedMs = nowMs
    this.#deadlineMs = nowMs + state.electionDelayMs()
    const request: Message<Entries> = {
      type: 'voteRequest',
      epoch: this.#preVote ? state.epoch + 1 : state.epoch,
      preVote: this.#preVote,
      transfer: kind === 'transfer',
      lastEpoch: state.log.lastEpoch,
      endPosition: state.log.end,
    }
    const placed = this.#preVote ? state.restores.placedPeers : []
    this.#asked = [...new Set([...members(state.membership), ...placed])]
    for (const member of this.#asked) {
      if (member === state.id) continue
      if (this.#preVote) state.send(member, request)
      else state.sendAfterHardState(member, request)
    }
    // Only in a pre-vote does the candidate count its own vote at once. In a real election the vote must be on disk
    // first, so `hardStateDurable` counts it.
    if (this.#preVote) this.#votes.set(state.id, true)
    if (state.hasDoubtfulVote) this.#inDoubt.add(state.id)
  }

  get deadlineMs(): number {
    return this.#deadlineMs
  }

  hasLeader(): boolean {
    return false
  }

  tick(nowMs: number): void {
    if (nowMs < this.#deadlineMs) return
    // Postpone the next election while the votes of this one may still be waiting for a disk.
    const putOffMs = this.#state.putOffElectionMs()
    if (putOffMs > 0) this.#deadlineMs = nowMs + putOffMs
    else this.#transitions.campaign('preVote', nowMs)
  }

  receive(from: number, message: Message<Entries>, nowMs: number): void {
    // Pre-votes and votes are counted separately: a late reply to one is ignored by the other.
    if (message.type !== 'voteReply' || message.preVote !== this.#preVote) return
    if (message.isInDoubt === true) this.#inDoubt.add(from)
    if (message.hasNoLog === true) this.#withoutLog.add(from)
    this.#countVote(from, message.granted, nowMs)
  }

  /** Counts the candidate's vote for itself, now that its epoch and vote (the hard state) are on disk. */
  hardStateDurable(nowMs: number): void {
    if (!this.#preVote) this.#countVote(this.#state.id, true, nowMs)
  }

  connectionLost(peer: number): void {
    this.#state.restores.connectionLost(peer)
  }

  logDurable(): void {}
  sendPending(): void {}

  #countVote(from: number, granted: boolean, nowMs: number): void {
    this.#votes.set(from, granted)
    if (granted) this.#state.restores.voteGranted(from)
    const result = voteResult(this.#state.membership, this.#votes)
    if (result === 'lost') this.#transitions.follow(this.#state.epoch, -1, nowMs)
    else if (result === 'won' && this.#preVote) this.#maybeBeginVote(nowMs)
    else if (result === 'won') this.#transitions.lead(nowMs)
    else if (!granted && !this.#preVote) this.#maybeRetrySoon(nowMs)
  }

  /**
   * When the two survivors of three voters campaign together, each refuses the other and waits for the dead one. Among
   * thousands of quorums some do so several times in a row, so the next attempt must not take a whole timeout.
   */
  #maybeRetrySoon(nowMs: number): void {
    const { id, membership, liveness, settings } = this.#state
    const spreadMs = settings.electionTimeoutMs / 4
    // Attempts that are less than the network's latency apart split again, so a slow network needs the full spread.
    if (nowMs - this.#startedMs > spreadMs / 2) return
    const unreachable = members(membership).filter(
      (voter) => voter !== id && liveness.isUnreachable(voter, nowMs),
    )
    const expected = new Map([...unreachable.map((voter) => [voter, false] as const), ...this.#votes])
    if (voteResult(membership, expected) !== 'lost') return
    this.#deadlineMs = Math.min(this.#deadlineMs, nowMs + this.#state.random() * spreadMs)
  }

  #maybeBeginVote(nowMs: number): void {
    const { log, membership, restores } = this.#state
    const isMissing = (member: number): boolean =>
      this.#votes.get(member) !== true && !this.#withoutLog.has(member)
    const certain = new Map([...this.#votes].filter(([voter]) => !this.#inDoubt.has(voter)))
    // Only voters are awaited without a limit, because another member with a newer log may be unable to campaign.
    const missingVoters = members(membership).filter(isMissing)
    if (voteResult(membership, certain) !== 'won' && restores.canReach(missingVoters)) return
    const missing = this.#asked.filter(isMissing)
    if (!restores.waitsFor(missing, log.end === 0, nowMs)) this.#transitions.campaign('vote', nowMs)
  }
}
