/**
 * Events of replicas and executors for the operator. Their names are stable, because
 * alerts are built on them.
 */
import type { BrokerEvent } from '../base/event.ts'

export interface ReplicaEvent extends BrokerEvent<ReplicaEventName> {
  /** The replica's name. */
  readonly replica: string
}

export type ReplicaEventName =
  /** The disk has failed this partition, which is offline until a restart, or until a full disk has space. */
  | 'replica.faulted'
  /**
   * The role, epoch or leader of a member has changed. Only members of quorums with several voters report it:
   * thousands at once when a broker starts or fails.
   */
  | 'replica.role'
  /**
   * Acknowledged records were truncated, because a majority had lost them in a power failure
   * (flush.messages above 1).
   */
  | 'replica.cut.below.commit'
  /** The disk of this leader is far slower than those of other voters: leadership is handed over. */
  | 'replica.leader.slow'
  /** Batches from a peer failed their checksum. */
  | 'replica.append.damaged'
  /** A follower needs an image that this leader does not have, or an image arrived damaged or is too large. */
  | 'replica.install.failed'
  /** The log of a follower was replaced by one that begins further on. */
  | 'replica.installed'
  /** A voter has lost entries that it had reported as durable. It does not count until it has caught up. */
  | 'replica.voter.estranged'
  /** A follower claims entries that its leader lacks. It does not count until it has been rebuilt. */
  | 'replica.follower.ahead'
  /** The voters have changed. */
  | 'replica.voters'
  /** A machine has loaded its state, and serves. */
  | 'machine.loaded'
  /** The image of a machine could not be written. The log is kept, and the next image is tried later. */
  | 'machine.image.failed'
  /** A kind of a machine's state has reached its share of the heap. */
  | 'memory.limit'
  /** A machine stopped serving: its log or image cannot be read, or it broke a rule of its own. */
  | 'machine.failed'
