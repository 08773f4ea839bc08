import { type BrokerIdentity, HandshakeRefused } from './handshake.ts'
import type { PeerInbox } from './peer-inbox.ts'

/** Another broker of the cluster. */
export interface Peer {
  readonly id: number
  /** The address at which it accepts connections of brokers. */
  readonly host: string
  readonly port: number
  /** null: unknown. The disk with which the broker connects first is then taken as its own. */
  readonly diskId: string | null
}

/** The other brokers of the cluster, and the disk by which each is recognised. */
export class KnownPeers {
  readonly #inbox: Pick<PeerInbox, 'identify'>
  readonly #peers = new Map<number, Peer>()
  /** The disks of peers whose disk the cluster has not told yet. */
  readonly #learnedDisks = new Map<number, string>()

  constructor(inbox: Pick<PeerInbox, 'identify'>) {
    this.#inbox = inbox
  }

  /** The disk that `peers` names for a broker replaces the one that was learned. */
  set(peers: readonly Peer[]): void {
    this.#peers.clear()
    for (const peer of peers) this.#peers.set(peer.id, peer)
    for (const id of this.#learnedDisks.keys()) {
      const peer = this.#peers.get(id)
      if (peer === undefined || peer.diskId !== null) this.#learnedDisks.delete(id)
    }
  }

  diskIdOf(id: number): string | null {
    return this.#peers.get(id)?.diskId ?? this.#learnedDisks.get(id) ?? null
  }

  /** An unknown peer may ask to join the cluster, and nothing else. */
  isKnown(id: number): boolean {
    return this.#peers.has(id)
  }

  /** Whether `peer` has another disk than the broker that is known by its id. */
  hasOtherDisk({ id, diskId }: Peer): boolean {
    const known = this.diskIdOf(id)
    return known !== null && diskId !== null && known !== diskId
  }

  /**
   * @throws HandshakeRefused when the peer is of another cluster, or is not the broker that is known by its
   * id
   */
  check({ nodeId, clusterId, diskId }: BrokerIdentity, own: BrokerIdentity): void {
    if (clusterId !== '' && own.clusterId !== '' && clusterId !== own.clusterId) {
      throw new HandshakeRefused(
        'cluster',
        `it belongs to cluster ${clusterId}, and this broker to ${own.clusterId}: check --voters on both`,
      )
    }
    if (nodeId === own.nodeId) {
      throw new HandshakeRefused('node', `it has node id ${nodeId}, too: give each broker an id of its own`)
    }
    const known = this.diskIdOf(nodeId)
    if (known !== null && known !== diskId) {
      throw new HandshakeRefused(
        'disk',
        `it comes with disk ${diskId}, and is known with disk ${known}: ` +
          'a broker that lost its data needs a new id',
      )
    }
  }

  /** The peer has completed a handshake. Before this, none of its messages is delivered. */
  identified({ nodeId, diskId, level }: BrokerIdentity): void {
    if (!this.isKnown(nodeId)) return
    if (this.diskIdOf(nodeId) === null) this.#learnedDisks.set(nodeId, diskId)
    this.#inbox.identify(nodeId, diskId, level)
  }
}
