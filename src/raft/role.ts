import type { Message } from './message.ts'

export type RoleName = 'follower' | 'candidate' | 'leader'

/** What a follower, a candidate and a leader have in common. A change of role creates a new instance. */
export interface Role<Entries> {
  readonly name: RoleName
  /** -1 when unknown. */
  readonly leaderId: number
  /** When the next tick has an effect; Infinity: never. */
  readonly deadlineMs: number
  /**
   * Whether a leader was in contact within the last election timeout. Then no vote is granted to another
   * candidate.
   */
  hasLeader(nowMs: number): boolean
  tick(nowMs: number): void
  /** Handles a message, whose epoch the caller has already checked. */
  receive(from: number, message: Message<Entries>, nowMs: number): void
  /** Called when the connection to `peer` has broken, so that messages to it may be lost. */
  connectionLost(peer: number): void
  /** Called when the durable position of the log has risen. */
  logDurable(): void
  /** Sends the messages that the events since the last call have made due, so that they are batched. */
  sendPending(): void
}

/** How a role asks for another one. */
export interface Transitions {
  /** Enters `epoch` when it is newer. `leaderId` -1: unknown. */
  follow(epoch: number, leaderId: number, nowMs: number): void
  campaign(kind: Campaign, nowMs: number): void
  lead(nowMs: number): void
}

/**
 * 'preVote' asks whether a vote would be won, and 'vote' follows when it would. 'transfer' votes at once,
 * because the leader asked for it.
 * @source thesis 9.6, 3.10
 */
export type Campaign = 'preVote' | 'vote' | 'transfer'
