/**
 * Majorities, as pure functions that a test compares with brute force. In a joint configuration the old and
 * the new voters are counted separately, and both sets must agree; they are never counted as one set.
 */
import type { Membership } from './membership.ts'

/** How many of `count` voters are a majority: 1 of 1, 2 of 2, 2 of 3, 3 of 4. */
export function majority(count: number): number {
  return (count >>> 1) + 1
}

/**
 * The largest value that a majority of the voters has reached: of 7, 4 and 9 it is 7. For durable positions
 * that is the committed position; for times of contact it is when the leader was last in contact with a
 * majority.
 */
export function reachedByMajority({ voters, outgoing }: Membership, of: (voter: number) => number): number {
  const value = reachedBy(voters, of)
  return outgoing.length === 0 ? value : Math.min(value, reachedBy(outgoing, of))
}

function reachedBy(voters: readonly number[], of: (voter: number) => number): number {
  const only = voters[0]
  if (voters.length === 1 && only !== undefined) return of(only)
  if (voters.length === 3)
    return medianOf(of(voters[0] as number), of(voters[1] as number), of(voters[2] as number))
  const values = voters.map(of).sort(descending)
  return values[majority(voters.length) - 1] ?? 0
}

const descending = (a: number, b: number): number => b - a

/** Three voters are the usual case, and a sort would cost more than the rest of a reply. */
function medianOf(a: number, b: number, c: number): number {
  return Math.max(Math.min(a, b), Math.min(Math.max(a, b), c))
}

/** 'pending': the result depends on voters that have not replied yet. */
export type VoteResult = 'won' | 'lost' | 'pending'

/** The result of an election so far. `votes` says for each voter that has replied whether it granted its vote. */
export function voteResult(
  { voters, outgoing }: Membership,
  votes: ReadonlyMap<number, boolean>,
): VoteResult {
  const result = resultAmong(voters, votes)
  if (outgoing.length === 0 || result === 'lost') return result
  const other = resultAmong(outgoing, votes)
  return result === 'won' || other === 'lost' ? other : result
}

function resultAmong(voters: readonly number[], votes: ReadonlyMap<number, boolean>): VoteResult {
  let granted = 0
  let refused = 0
  for (const voter of voters) {
    const vote = votes.get(voter)
    if (vote === true) granted++
    else if (vote === false) refused++
  }
  const needed = majority(voters.length)
  if (granted >= needed) return 'won'
  return voters.length - refused < needed ? 'lost' : 'pending'
}
