/**
 * Recognizes the one loss of acknowledged records that damage may cause, as "Where the guarantees end" in docs/concepts.md
 * states it: damage has hit the end of a log, and no other replica with those records could be reached in the election.
 */
import { brokerOf } from '../../../src/base/member.ts'
import type { QuorumState } from '../invariants.ts'

export class DamagedEnds {
  /** The quorums in which a start has truncated damaged batches, or could not tell where a log ended. */
  readonly #quorums = new Set<string>()
  /** The brokers that had joined the cluster when a member began its last election, by quorum and member. */
  readonly #reachable = new Map<string, readonly number[]>()
  /** The members without which an operator has decided to continue, by quorum and member. */
  readonly #givenUp = new Set<string>()

  giveUp(quorum: string, members: readonly number[]): void {
    for (const member of members) this.#givenUp.add(`${quorum} ${member}`)
  }

  add(quorum: string): void {
    this.#quorums.add(quorum)
  }

  electionStarted(quorum: string, candidate: number, reachable: readonly number[]): void {
    this.#reachable.set(`${quorum} ${candidate}`, reachable)
  }

  /** A replica that was set aside keeps its last state here, until an operator accepts its loss. */
  explainsLoss({ name, members }: QuorumState, leader: number, committed: number): boolean {
    const reachable = this.#reachable.get(`${name} ${leader}`) ?? []
    const holders = [...members].filter(
      ([id, state]) =>
        id !== leader && !state.isLost && !this.#givenUp.has(`${name} ${id}`) && state.durable >= committed,
    )
    return this.#quorums.has(name) && holders.every(([id]) => !reachable.includes(brokerOf(id)))
  }
}
