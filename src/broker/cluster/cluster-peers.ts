/**
 * Tracks the addresses and liveness of the other brokers. The addresses come from the cluster image or, until there is
 * one, from the controllers with which this broker was started.
 */

import { Faulted, Refused } from '../../base/errors.ts'
import { readChanges } from '../../executor/replay.ts'
import type { PeerSecret } from '../../io/secret-file.ts'
import type { Net } from '../../io/world.ts'
import type { LogView } from '../../log/log.ts'
import { clusterChanges } from '../../machines/cluster/changes.ts'
import type { ClusterState, RegisteredBroker } from '../../machines/cluster/state.ts'
import type { Peer } from '../../peers/known-peers.ts'
import type { Responsiveness } from '../../peers/peer-connections.ts'
import type { PeerNetwork } from '../../peers/peer-network.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { Replica } from '../../replica/replica.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import type { Voter } from '../storage/identity.ts'
import type { PeerCalls } from './peer-calls.ts'
import { checkNoRunningOriginal } from './running-original.ts'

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
  /** Checks the port's security settings, and adds TLS to `net`. Call it before listening. @throws Refused INVALID_CONFIG */
  secure(port: number): Promise<void>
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
  readonly dataDirectory: Pick<DataDirectory, 'identity' | 'storeIdentity'>
  readonly image: Readonly<ClusterState>
  /** The replica of the metadata log. */
  readonly replica: Replica
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
}

export class ClusterPeers {
  readonly #options: ClusterPeersOptions
  /** Brokers that have announced their stop and have not connected since. */
  readonly #stopping = new Set<number>()
  /** Brokers that others have named, and that the image lacked at the time (admission/introductions.ts). */
  readonly #introduced = new Map<number, Peer>()
  #address: Address | null = null
  #isClosed = false
  #isPortClosed = false
  /** The registrations found in the log at the start (`readLoggedPeers`); empty once the image has caught up. */
  #loggedPeers: readonly RegisteredBroker[] = []

  constructor(options: ClusterPeersOptions) {
    this.#options = options
    options.calls.serve(peerCalls.stopping, (_request, from) => void this.#stopping.add(from))
  }

  /** Whether this is a single broker, which has no port for other brokers. */
  get isAlone(): boolean {
    return this.#options.network === null || this.#isPortClosed
  }

  /** Where other brokers reach this one; null before `listen`, and for a single broker. */
  get address(): Address | null {
    return this.#address
  }

  /** The port that `listen` will ask for; null for a single broker. */
  portOf({ port, defaultPort }: PeerPort): number | null {
    const { voters, nodeId } = this.#options
    return this.isAlone ? null : (port ?? voters.find(({ id }) => id === nodeId)?.port ?? defaultPort)
  }

  /** Closes the peer port unless this broker knows of another, and returns whether it is closed. Call it before `listen`. */
  async closePortIfUnused(): Promise<boolean> {
    const { nodeId, replica } = this.#options
    const { brokers, retired } = await readLoggedPeers(replica.log)
    const named = [...this.#options.dataDirectory.identity.seeds, ...this.addresses(), ...brokers]
    const ids = [...named.map(({ id }) => id), ...replica.voters]
    this.#isPortClosed = ids.every(
      (id) => id === nodeId || retired.has(id) || this.#options.image.retired.has(id),
    )
    return this.#isPortClosed
  }

  /** @throws Faulted when the port is taken; DataFolderRefused when this broker is a copy of a running one */
  async listen(peerPort: PeerPort): Promise<void> {
    const { host, advertised } = peerPort
    const port = this.portOf(peerPort)
    const { network, voters, nodeId } = this.#options
    if (network === null || port === null) return
    this.#loggedPeers = (await readLoggedPeers(this.#options.replica.log)).brokers
    const own = voters.find(({ id }) => id === nodeId)
    await checkNoRunningOriginal(network, {
      own: own ?? { id: nodeId, host: advertised, port },
      voters,
      registered: this.registrations().flatMap(({ id, peerHost, peerPort }) =>
        peerHost === null ? [] : [{ id, host: peerHost, port: peerPort }],
      ),
    })
    const bound = await network.listen({ host, port }, own ?? null)
    this.#address = { host: own?.host ?? advertised, port: own?.port ?? bound.port }
  }

  /** The brokers that may lead the cluster. */
  controllers(): readonly number[] {
    const { replica, voters, dataDirectory, image, nodeId } = this.#options
    const isRegistered = image.brokers.has(nodeId)
    if (isRegistered && replica.voters.some((id) => id !== nodeId && this.isAlive(id))) return replica.voters
    // Include all connected brokers, because a log that has not caught up may name controllers that were replaced. A new
    // broker's log names the founders until it has registered with the active controller.
    const named = [...voters, ...dataDirectory.identity.seeds].map(({ id }) => id).filter((id) => id >= 0)
    const connected = this.addresses().flatMap(({ id }) => (id !== nodeId && this.isAlive(id) ? [id] : []))
    return [...new Set([...(replica.voters.length > 0 ? replica.voters : named), ...connected])]
  }

  /** Says why this broker finds no leader of the cluster, as far as it can tell. */
  describeMissingController(): string {
    const controllers = this.controllers().filter((id) => id !== this.#options.nodeId)
    const unreachable = controllers.filter((id) => !this.isAlive(id))
    if (controllers.length === 0) return 'it knows no controller yet (see cluster.admission.waits)'
    if (unreachable.length === 0)
      return `it is connected to controllers ${controllers.join(', ')}, but none of them leads, or the leader has not responded yet`
    return `there is no connection to controllers ${unreachable.join(', ')} (see peer.unreachable and peer.refused above)`
  }

  isAlive(id: number): boolean {
    const { nodeId, network } = this.#options
    return id === nodeId || network?.isConnected(id) === true
  }

  /** The run id of a connected broker. */
  runOf(id: number): string | undefined {
    return this.#options.network?.runOf(id)
  }

  /** Whether this broker has never heard of broker `id`, not even of its removal. */
  isStranger(id: number): boolean {
    return !this.#options.image.retired.has(id) && !this.addresses().some((peer) => peer.id === id)
  }

  /** Connects to those of `brokers` that are strangers. */
  introduce(brokers: readonly Peer[]): void {
    for (const broker of brokers) if (this.isStranger(broker.id)) this.#introduced.set(broker.id, broker)
    this.reconcile()
  }

  responsivenessOf(id: number): Responsiveness | undefined {
    return this.#options.network?.responsivenessOf(id)
  }

  absence(id: number): Absence {
    const durationMs = this.#options.network?.disconnectedMs(id) ?? Number.POSITIVE_INFINITY
    return { durationMs, isAnnounced: this.#stopping.has(id) }
  }

  /** Whether a broker is alive and has not announced its stop, so that it may become a leader. */
  isStaying(id: number): boolean {
    return this.isAlive(id) && !this.#stopping.has(id)
  }

  /** Forgets the stop that the broker has announced, because a new connection comes from a new process. */
  peerConnected(id: number): void {
    this.#stopping.delete(id)
  }

  /** Connects to the brokers that the image names, and to no others. Returns the ids of the registered ones. */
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

  /** All known brokers, this one included. An address in `voters` takes precedence over the registered one. */
  addresses(): Peer[] {
    const { image, voters, dataDirectory } = this.#options
    const peers = new Map([...this.#introduced].filter(([id]) => !image.retired.has(id)))
    for (const { id, host, port, diskId = null } of [...dataDirectory.identity.seeds, ...voters]) {
      if (id >= 0 && !image.retired.has(id)) peers.set(id, { id, host, port, diskId })
    }
    for (const { id, peerHost, peerPort, diskId, diskEpoch = 0 } of this.registrations()) {
      const { host, port } = voters.find((voter) => voter.id === id) ?? { host: peerHost, port: peerPort }
      if (host !== null) peers.set(id, { id, host, port, diskId, diskEpoch })
    }
    return [...peers.values()]
  }

  /** Stores `addresses` in the data directory, so that a start without the metadata log finds them. @throws Faulted */
  async storeAddresses(): Promise<void> {
    const seeds = this.addresses().map(({ id, host, port }) => ({ id, host, port }))
    await this.#options.dataDirectory.storeIdentity({ seeds })
  }

  /** The newest known registration of each broker, whether it is applied or only in the log. */
  registrations(): RegisteredBroker[] {
    const { brokers, retired, clusterId } = this.#options.image
    // The log of a fork begins with the registrations of its original.
    const isOwn = ['', clusterId].includes(this.#options.dataDirectory.identity.clusterId)
    const newest = new Map(isOwn ? brokers : [])
    for (const logged of this.#loggedPeers) {
      const { id, diskEpoch = 0 } = logged
      if (!retired.has(id) && diskEpoch > (newest.get(id)?.diskEpoch ?? 0)) newest.set(id, logged)
    }
    return [...newest.values()]
  }

  /** Drops the registrations read at the start, because that tail of the log has been applied or truncated by now. */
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

/**
 * The newest registration of each broker in the metadata log, and the removed brokers, committed or not. After a
 * restart the image lacks the tail of the log until there is a leader, and an older copy of a disk must not help to
 * elect that leader.
 */
async function readLoggedPeers(log: LogView): Promise<{ brokers: RegisteredBroker[]; retired: Set<number> }> {
  const brokers = new Map<number, RegisteredBroker>()
  const retired = new Set<number>()
  try {
    for (let offset = log.start, { end } = log; offset < end;) {
      const read = await readChanges(log, offset, end, (key, value) => clusterChanges.decode(key, value))
      for (const { change } of read.changes) {
        if (change.type === 'brokerRegistered') brokers.set(change.id, change)
        else if (change.type === 'brokerRetired') retired.add(change.id)
      }
      offset = read.nextOffset
    }
  } catch (error) {
    // Ignore unreadable records here: the controller's state machine reads them too, and reports the fault.
    if (!(error instanceof Faulted || error instanceof Refused)) throw error
  }
  return { brokers: [...brokers.values()], retired }
}
