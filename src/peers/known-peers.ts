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
  /** The lowest epoch with which that disk is accepted. */
  readonly diskEpoch?: number
}

type PeerDisk = Pick<BrokerIdentity, 'diskId' | 'diskEpoch'>

/** The registrations that this broker has applied so far. While it starts, they may be ahead of its peers. */
export interface Registrations {
  readonly brokers: ReadonlyMap<number, Pick<Peer, 'diskEpoch'>>
  readonly retired: ReadonlySet<number>
}

/** The other brokers of the cluster, and the disk by which each is recognised. */
export class KnownPeers {
  readonly #inbox: Pick<PeerInbox, 'identify'>
  readonly #image: Registrations | undefined
  readonly #peers = new Map<number, Peer>()
  /** The disks that peers have connected with, and that the cluster's image does not name yet. */
  readonly #learnedDisks = new Map<number, PeerDisk>()

  constructor(inbox: Pick<PeerInbox, 'identify'>, image?: Registrations) {
    this.#inbox = inbox
    this.#image = image
  }

  /** The disk that `peers` names for a broker replaces the one that was learned, unless it is older. */
  set(peers: readonly Peer[]): void {
    this.#peers.clear()
    for (const peer of peers) this.#peers.set(peer.id, peer)
    for (const id of this.#learnedDisks.keys()) {
      const peer = this.#peers.get(id)
      if (peer === undefined || !this.#knowsBetter(peer)) this.#learnedDisks.delete(id)
    }
  }

  diskIdOf(id: number): string | null {
    return this.#diskOf(id)?.diskId ?? null
  }

  /** An unknown peer may ask to join the cluster, and nothing else. */
  isKnown(id: number): boolean {
    return this.#peers.has(id)
  }

  /** Whether `peer` has another disk than the broker that is known by its id. */
  hasOtherDisk(peer: Peer): boolean {
    const known = this.diskIdOf(peer.id)
    return known !== null && known !== peer.diskId && peer.diskId !== null && !this.#knowsBetter(peer)
  }

  /** @throws HandshakeRefused when the peer is of another cluster, or has the id of this broker */
  checkCluster({ nodeId, clusterId, recoveries, recoveryId }: BrokerIdentity, own: BrokerIdentity): void {
    if (clusterId !== '' && own.clusterId !== '' && clusterId !== own.clusterId) {
      throw new HandshakeRefused(
        'cluster',
        `it belongs to cluster ${clusterId}, and this broker to ${own.clusterId}: check --voters on both`,
      )
    }
    if (recoveries === own.recoveries && recoveryId !== own.recoveryId) {
      throw new HandshakeRefused(
        'cluster',
        'it was recovered separately from this broker, so their logs differ: empty the data directories of one side',
      )
    }
    if (nodeId === own.nodeId) {
      throw new HandshakeRefused('node', `it has node id ${nodeId}, too: give each broker an id of its own`)
    }
  }

  /**
   * Only the controller gives a new disk an epoch above that of the old one, so such a disk is accepted before the
   * image names it.
   * @throws HandshakeRefused when the peer may have lost what it has promised, or has missed a recovery
   */
  checkDisk({ nodeId, clusterId, diskId, diskEpoch, recoveries }: BrokerIdentity, own: BrokerIdentity): void {
    const refuse = (problem: string) =>
      new HandshakeRefused('disk', `${problem}; its own log says how it continues`)
    if (recoveries < own.recoveries)
      throw refuse('it has not taken part in the last recovery of this cluster')
    if (recoveries > own.recoveries) throw refuse('its cluster was recovered without this broker')
    // Removed controllers would take an accepted connection for consent to found a cluster.
    if (clusterId === '' && this.#image?.retired.has(nodeId)) throw refuse('it was removed from this cluster')
    const known = this.#diskOf(nodeId)
    if (known !== null && known.diskId !== diskId && diskEpoch <= known.diskEpoch)
      throw refuse(
        `it has disk ${diskId}, but is registered with disk ${known.diskId}, epoch ${known.diskEpoch}`,
      )
    const epochMin = Math.max(known?.diskEpoch ?? 0, this.#image?.brokers.get(nodeId)?.diskEpoch ?? 0)
    if (diskEpoch < epochMin) throw refuse('its data directory is an older copy')
  }

  /** The peer has completed a handshake. Before this, none of its messages is delivered. */
  identified({ nodeId, diskId, diskEpoch }: BrokerIdentity): void {
    if (!this.isKnown(nodeId)) return
    const known = this.#diskOf(nodeId)
    if (known === null || (known.diskId !== diskId && known.diskEpoch < diskEpoch))
      this.#learnedDisks.set(nodeId, { diskId, diskEpoch })
    if (this.diskIdOf(nodeId) === diskId) this.#inbox.identify(nodeId, diskId)
  }

  #diskOf(id: number): PeerDisk | null {
    const { diskId = null, diskEpoch = 0 } = this.#peers.get(id) ?? {}
    return this.#learnedDisks.get(id) ?? (diskId === null ? null : { diskId, diskEpoch })
  }

  /** Whether the learned disk is newer than what the cluster's image says of this peer. */
  #knowsBetter({ id, diskId, diskEpoch = 0 }: Peer): boolean {
    const learned = this.#learnedDisks.get(id)
    return learned !== undefined && (diskId === null || learned.diskEpoch > diskEpoch)
  }
}
