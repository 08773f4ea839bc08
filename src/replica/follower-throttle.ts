/**
 * Slows down replication to followers that are not in sync, so that a reassignment leaves the network to clients.
 * Followers that commits wait for are never slowed down: those in sync, and all voters while no majority is in sync.
 */
export interface FollowerThrottle {
  appliesTo(replica: string, follower: number): boolean
  /** How long a leader waits before it reads more of `replica` for this follower, in ms; 0: not at all. */
  delayMs(replica: string, follower: number): number
  /** The size of one read, so that a low rate does not turn into bursts. */
  readBytesMax(replica: string, follower: number): number
  /** So many bytes of `replica` are sent to a follower that is not in sync. A negative number corrects an estimate. */
  sent(replica: string, follower: number, bytes: number): void
}
