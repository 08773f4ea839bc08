import { BoundedMap } from '../base/maps.ts'
import type { PeerSecret } from '../io/secret-file.ts'
import type { Random } from '../io/world.ts'
import {
  type BrokerIdentity,
  type ConnectionKind,
  HandshakeRefused,
  type PeerAddress,
} from './broker-identity.ts'
import type { KnownPeers } from './known-peers.ts'
import type { RunStanding } from './peer-runs.ts'

/** The feature levels of this broker (machines/cluster/features.ts). */
export interface LocalLevels {
  /** The cluster's level, or the one to which it is about to be raised. A broker must support it to join. */
  readonly level: number
  /** The highest level that this broker supports. */
  readonly maxLevel: number
  /** False while this broker's data is new, or has yet to be raised to `level` (broker/features/raise.ts). */
  readonly isRaised: boolean
}

/** The data directory, whose identity changes when the broker joins a cluster and when it starts. */
export interface LocalDirectory {
  readonly identity: Omit<BrokerIdentity, 'level' | 'maxLevel' | 'runId'>
  readonly runId?: string
}

export interface LocalPeerOptions {
  readonly directory: LocalDirectory
  readonly levels: LocalLevels
  /** The secret that all brokers of the cluster share; null for none. */
  readonly secret: PeerSecret | null
  readonly frameBytesMax: number
  readonly random: Random
  readonly knownPeers: KnownPeers
  /** The setting `lograft.cluster.id`; '' for none. */
  readonly expectedClusterId: string
  readonly judgeRun: (nodeId: number, runId: string, address: PeerAddress | null) => RunStanding
}

const callersMax = 10_000

/** What this broker contributes to a handshake: its identity, its secret, and its check of the other side. */
export class LocalPeer {
  readonly #options: LocalPeerOptions
  readonly frameBytesMax: number
  /** Where other brokers reach this one; null before it listens, or when the address is not known. */
  address: PeerAddress | null = null
  /** By node id: the last run that has dialed this broker and was accepted. */
  readonly callerRuns = new BoundedMap<number, string>(callersMax)

  constructor(options: LocalPeerOptions) {
    this.#options = options
    this.frameBytesMax = options.frameBytesMax
  }

  get identity(): BrokerIdentity {
    const { directory, levels } = this.#options
    const { nodeId, clusterId, diskId, diskEpoch, recoveries, recoveryId } = directory.identity
    const { level, maxLevel } = levels
    return {
      nodeId,
      clusterId,
      diskId,
      diskEpoch,
      recoveries,
      recoveryId,
      level,
      maxLevel,
      runId: directory.runId ?? '',
    }
  }

  /** Like `check`, for a broker that has dialed this one. @throws HandshakeRefused */
  checkCaller(peer: BrokerIdentity, address: PeerAddress | null, kind: ConnectionKind): void {
    const { nodeId, clusterId, recoveryId, runId = '' } = peer
    const own = this.identity
    // Check the run before the disk: a copy whose disk is refused would wait to replace the original.
    const isMember = clusterId !== '' && clusterId === own.clusterId && recoveryId === own.recoveryId
    if (isMember && kind !== 'admission') {
      const standing = this.#options.judgeRun(nodeId, runId, address)
      if (standing !== 'accepted')
        throw new HandshakeRefused(
          standing,
          `it is a second process with node id ${nodeId}: stop the one that is a copy`,
        )
    }
    this.check(peer, kind)
    if (kind !== 'admission') this.callerRuns.set(nodeId, runId)
  }

  /** @throws HandshakeRefused when a broker with this identity may not connect */
  check(peer: BrokerIdentity, kind: ConnectionKind): void {
    const { knownPeers, expectedClusterId } = this.#options
    // Refuse other empty brokers too, so that no vote of this one can found a cluster.
    if (this.identity.clusterId === '' && expectedClusterId !== '' && peer.clusterId !== expectedClusterId) {
      const [actual, remedy] =
        peer.clusterId === ''
          ? [
              'no cluster yet',
              'check that the volumes are mounted, and start the brokers that have their data',
            ]
          : [
              `cluster ${peer.clusterId}`,
              'check --voters and --join, or correct the setting if that cluster is a fork or a restored backup',
            ]
      throw new HandshakeRefused(
        'cluster',
        `it belongs to ${actual}, and lograft.cluster.id lets this broker join only cluster ${expectedClusterId}: ${remedy}`,
      )
    }
    knownPeers.checkCluster(peer, this.identity)
    this.#checkLevels(peer)
    if (kind !== 'admission') knownPeers.checkDisk(peer, this.identity)
  }

  #checkLevels(peer: BrokerIdentity): void {
    const { level, isRaised } = this.#options.levels
    if (peer.maxLevel < level) {
      throw new HandshakeRefused(
        'version',
        `it supports feature levels up to ${peer.maxLevel}, and this cluster requires level ${level}: upgrade that broker`,
      )
    }
    // In a raised cluster, a lower level only means that the peer has yet to catch up with the metadata.
    if (!isRaised && peer.clusterId !== '' && peer.level < level) {
      throw new HandshakeRefused(
        'version',
        `its cluster is at feature level ${peer.level}, and this release requires level ${level}`,
      )
    }
  }

  /** The key for the proofs of a handshake; null without a secret. */
  get key(): Buffer | null {
    return this.#options.secret?.key ?? null
  }

  get secretMode(): NonNullable<PeerSecret['mode']> {
    return this.#options.secret?.mode ?? 'require'
  }

  nonce(): Buffer {
    return this.#options.random.bytes(32)
  }
}
