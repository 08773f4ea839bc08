/** The outcome of an attempt to connect to a peer. */
export type DialOutcome =
  /** The handshake is complete, and the peer has not joined a cluster yet. */
  | 'accepted'
  /** The handshake is complete, and the peer belongs to a cluster. */
  | 'acceptedByMember'
  /** The peer knows this broker with a different disk. */
  | 'diskRefused'
  /** The peer is connected to a different process with this broker's id, which is alive. */
  | 'duplicate'
  /** Either broker has refused the other's protocol version or feature level. */
  | 'versionRefused'
  /** The connection was established, and the handshake has timed out. */
  | 'silent'
  /** There was no connection, or it has ended for any other reason. */
  | 'unreachable'
