/**
 * The other brokers of the cluster as this one reaches them. The cluster's image names them, and before there
 * is an image the controllers with which this broker was started.
 */

import { Refused } from '../../base/errors.ts'
import type { PeerSecret } from '../../io/secret-file.ts'
import type { Net } from '../../io/world.ts'
import type { ClusterState, RegisteredBroker } from '../../machines/cluster/state.ts'
import type { Peer } from '../../peers/known-peers.ts'
import type { PeerNetwork } from '../../peers/peer-network.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { Replica } from '../../replica/replica.ts'
import type { DataFolder } from '../storage/data-folder.ts'
import type { Voter } from '../storage/identity.ts'
import { readLoggedPeers } from './logged-peers.ts'
import type { PeerCalls } from './peer-calls.ts'

export interface Address {
  readonly host: string
  readonly port: number
}

/** How this broker and the others reach each other. */
export interface PeerPort {
  readonly host: string
  /**
   * 0 picks a free port. null: the port that the voters name for this broker, else `defaultPort`; none where there are
   * no voters.
   */
  readonly port: number | null
  readonly defaultPort: number
  /** The host that is advertised to other brokers. */
  readonly advertised: string
  readonly net: Net
  /** The secret that all brokers of the cluster share; null for none. */
  readonly secret: PeerSecret | null
}

/** What this broker knows about a broker that it is not connected to. */
export interface Absence {
  readonly durationMs: number
  /** The broker has announced that it stops. Otherwise it may have failed, or only be unreachable from here. */
  readonly isAnnounced: boolean
}

export interface ClusterPeersOptions {
  readonly nodeId: number
  /** null for a single broker. */
  readonly network: PeerNetwork | null
  /** The controllers that the cluster began with, at their present addresses. */
  readonly voters: readonly Voter[]
  readonly folder: Pick<DataFolder, 'identity'>
  readonly image: Readonly<ClusterState>
  /** The replica of the cluster's log. */
  readonly replica: Replica
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
}

export class ClusterPeers {
  readonly #options: ClusterPeersOptions
  /** Brokers that have announced their stop and have not connected since. */
  readonly #stopping = new Set<number>()
  #address: Address | null = null
  #isClosed = false
  /** Empty once the image has caught up. */
  #loggedPeers: readonly RegisteredBroker[] = []

  constructor(options: ClusterPeersOptions) {
    this.#options = options
    options.calls.serve(peerCalls.stopping, (_request, from) => void this.#stopping.add(from))
  }

  /** A single broker has no port for others. */
  get isAlone(): boolean {
    return this.#options.network === null
  }

  /** Where other brokers reach this one; null before `listen`, and for a single broker. */
  get address(): Address | null {
    return this.#address
  }

  /** The port that `listen` will ask for; null for a single broker. */
  portOf({ port, defaultPort }: PeerPort): number | null {
    const { network, voters, nodeId } = this.#options
    return network === null ? null : (port ?? voters.find(({ id }) => id === nodeId)?.port ?? defaultPort)
  }

  /** @throws Faulted when the port is taken */
  async listen(peerPort: PeerPort): Promise<void> {
    const { host, advertised } = peerPort
    const port = this.portOf(peerPort)
    const { network, voters, nodeId } = this.#options
    if (network === null || port === null) return
    this.#loggedPeers = await readLoggedPeers(this.#options.replica.log)
    const own = voters.find(({ id }) => id === nodeId)
    const bound = await network.listen({ host, port }, own ?? null)
    this.#address = { host: own?.host ?? advertised, port: own?.port ?? bound.port }
  }

  /** The brokers that may lead the cluster. */
  controllers(): readonly number[] {
    const { replica, voters, folder, nodeId } = this.#options
    if (replica.voters.some((id) => id !== nodeId && this.isAlive(id))) return replica.voters
    // A log that has not caught up may name only controllers that are gone.
    const named = [...voters, ...folder.identity.seeds].map(({ id }) => id).filter((id) => id >= 0)
    const connected = this.addresses().flatMap(({ id }) => (id !== nodeId && this.isAlive(id) ? [id] : []))
    return [...new Set([...(replica.voters.length > 0 ? replica.voters : named), ...connected])]
  }

  /** Says why this broker finds no leader of the cluster, as far as it can tell. */
  describeMissingController(): string {
    const controllers = this.controllers().filter((id) => id !== this.#options.nodeId)
    const unreachable = controllers.filter((id) => !this.isAlive(id))
    if (controllers.length === 0) return 'it knows no controller yet (see cluster.admission.waits)'
    if (unreachable.length === 0)
      return `it is connected to controllers ${controllers.join(', ')}, and none of them leads yet`
    return `there is no connection to controllers ${unreachable.join(', ')} (see peer.unreachable and peer.refused above)`
  }

  isAlive(id: number): boolean {
    const { nodeId, network } = this.#options
    return id === nodeId || network?.isConnected(id) === true
  }

  absence(id: number): Absence {
    const durationMs = this.#options.network?.disconnectedMs(id) ?? Number.POSITIVE_INFINITY
    return { durationMs, isAnnounced: this.#stopping.has(id) }
  }

  /** Whether a broker is alive and has not announced its stop, so that it may become a leader. */
  isStaying(id: number): boolean {
    return this.isAlive(id) && !this.#stopping.has(id)
  }

  /** A process that has just connected is not the one that stopped. */
  peerConnected(id: number): void {
    this.#stopping.delete(id)
  }

  /**
   * Connects to the brokers that the image names, and to no others. Returns the ids of the registered ones.
   */
  reconcile(): number[] {
    const { network, image, nodeId } = this.#options
    if (network === null || this.#isClosed) return []
    network.setPeers(this.addresses())
    return [...image.brokers.keys()].filter((id) => id !== nodeId)
  }

  /** Repeats all handshakes. */
  reconnect(): void {
    this.#options.network?.setPeers([])
    this.reconcile()
  }

  /** All brokers that are known, this one included. The address in `voters` comes first, then the registered one. */
  addresses(): Peer[] {
    const { image, voters, folder } = this.#options
    const peers = new Map<number, Peer>()
    for (const { id, host, port, diskId = null } of [...folder.identity.seeds, ...voters]) {
      if (id >= 0 && !image.retired.has(id)) peers.set(id, { id, host, port, diskId })
    }
    const unapplied = this.#loggedPeers.filter(
      ({ id, diskEpoch = 0 }) =>
        !image.retired.has(id) && diskEpoch > (image.brokers.get(id)?.diskEpoch ?? 0),
    )
    for (const { id, peerHost, peerPort, diskId, diskEpoch = 0 } of [
      ...image.brokers.values(),
      ...unapplied,
    ]) {
      const { host, port } = voters.find((voter) => voter.id === id) ?? { host: peerHost, port: peerPort }
      if (host !== null) peers.set(id, { id, host, port, diskId, diskEpoch })
    }
    return [...peers.values()]
  }

  /** The tail that the log had at the start is applied or truncated by now. */
  imageCaughtUp(): void {
    this.#loggedPeers = []
    this.reconcile()
  }

  /** Announces to all others that this broker stops. One that is not reached notices by itself. */
  async announceStop(): Promise<void> {
    const { image, nodeId, calls } = this.#options
    const others = [...image.brokers.keys()].filter((id) => id !== nodeId && this.isAlive(id))
    for (const outcome of await Promise.allSettled(
      others.map((id) => calls.call(id, peerCalls.stopping, {})),
    )) {
      if (outcome.status === 'rejected' && !(outcome.reason instanceof Refused)) throw outcome.reason
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#options.network?.close()
  }
}
