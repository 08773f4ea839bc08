/**
 * Which members vote. A change goes through a joint configuration, in which an election or a commit needs a
 * majority of the old voters and a majority of the new ones, each counted separately:
 *
 *     {1 2 3}  --- log entry: {1 2 3} to {2 3 4} --->  joint  --- committed; log entry: {2 3 4} --->  {2 3 4}
 *
 * A membership takes effect as soon as its log entry is appended, committed or not. Truncating the entry undoes the
 * change. A change that keeps the same voters, and only raises the revision number, needs just one entry.
 *
 * Changes by one server at a time (thesis 4.1) were rejected: to replace one of three voters takes two such
 * changes, and the quorum of two or four voters in between is less available than either end.
 * @source Raft 6; thesis 4.3
 */
import { assert } from '../base/assert.ts'

export interface Membership {
  readonly voters: readonly number[]
  /** The old voters while the membership is joint; else empty. */
  readonly outgoing: readonly number[]
  /** The revision of the controller's placement that chose these voters; 0 before the first. Opaque to the core. */
  readonly revision: number
}

export interface PlacedMembership extends Membership {
  /** The position of the log entry that defines this membership; -1 for the initial membership. */
  readonly position: number
}

export function isJoint(membership: Membership): boolean {
  return membership.outgoing.length > 0
}

/** All voters, new and outgoing. */
export function members({ voters, outgoing }: Membership): number[] {
  return [...new Set([...voters, ...outgoing])]
}

export function isVoter({ voters, outgoing }: Membership, id: number): boolean {
  return voters.includes(id) || outgoing.includes(id)
}

export function isSingleVoter({ voters, outgoing }: Membership, id: number): boolean {
  return voters.length === 1 && voters[0] === id && outgoing.length === 0
}

/** Whether `membership` is not joint, and has exactly these voters and this revision. */
export function isInForce(membership: Membership, voters: readonly number[], revision: number): boolean {
  return (
    !isJoint(membership) && membership.revision === revision && haveSameMembers(membership.voters, voters)
  )
}

/** Whether the lists hold the same ids, in any order. */
export function haveSameMembers(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((one) => b.includes(one))
}

/**
 * The memberships that the log holds. The last one is in force; those before it are kept as long as a
 * truncation may bring them back.
 */
export class MembershipHistory {
  #list: PlacedMembership[]

  /** `list` is ordered by position, and begins with the membership in force at the log's start. */
  constructor(list: readonly PlacedMembership[]) {
    assert(list.length > 0, 'a quorum has a membership')
    this.#list = [...list]
  }

  get current(): PlacedMembership {
    return this.#list.at(-1) as PlacedMembership
  }

  /** The membership in force for the entry at `position`. */
  at(position: number): PlacedMembership {
    return this.#list.findLast((one) => one.position < position) ?? (this.#list[0] as PlacedMembership)
  }

  /**
   * Whether `id` may start an election: it must be a voter in the current membership, or in an earlier one that a log
   * truncation could bring back. Until its removal is committed, a removed voter may have the only log that is long
   * enough to win.
   * @source thesis 4.2.2
   */
  mayCampaign(id: number, highWatermark: number): boolean {
    for (let i = this.#list.length - 1; i >= 0; i--) {
      const membership = this.#list[i] as PlacedMembership
      if (isVoter(membership, id)) return true
      if (membership.position < highWatermark) break
    }
    return false
  }

  append(membership: PlacedMembership): void {
    assert(membership.position > this.current.position, 'memberships are appended in the order of the log')
    this.#list.push(membership)
  }

  /** Undoes the memberships that were defined by log entries at or after `position`. */
  truncate(position: number): void {
    while (this.current.position >= position) {
      assert(this.#list.length > 1, 'the membership at the start of the log is never truncated')
      this.#list.pop()
    }
  }

  /** Removes the memberships that were replaced below `position`. */
  trim(position: number): void {
    while ((this.#list[1]?.position ?? Infinity) < position) this.#list.shift()
  }

  reset(membership: PlacedMembership): void {
    this.#list = [membership]
  }
}
