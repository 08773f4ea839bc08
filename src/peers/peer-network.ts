/**
 * The network between brokers: each broker listens on a port for the others, and opens two connections to
 * each of them.
 *
 *   peer-listener.ts     accepts connections of peers      inbound-connection.ts   one of them
 *   peer-connections.ts  the two connections to a peer     outbound-connection.ts  one of them
 *   channel.ts           frames on a connection            frames.ts               frames as bytes
 *   message-codec.ts, message-sections.ts                  Raft messages as frames
 *   handshake.ts, proof.ts, local-peer.ts, known-peers.ts  who may connect
 *   peer-watch.ts        which peers are pinged at each check
 *   peer-runs.ts         which process counts as a peer, when two have its id
 *   forwarding.ts        further connections, which carry Kafka requests
 *   admission-call.ts    a connection for one request of a broker that is no peer yet
 *   forwarded-connections.ts  closes forwarded connections when the peer is lost
 *
 * A connection carries the messages and requests of the broker that has opened it, and the responses to them.
 * So a broker can always repair by itself what it needs to send. One pair of connections for both directions
 * would save half of the sockets, but both brokers may open it at the same time, and a broker that has moved
 * could send nothing before the others have found it.
 *
 * | what                           | bound                       | beyond it                                |
 * |--------------------------------|-----------------------------|------------------------------------------|
 * | connecting, with the handshake | connectTimeoutMs            | closed; tried again after the back-off   |
 * | the back-off                   | backoffMs to backoffMaxMs   |                                          |
 * | a peer that does not respond   | idleTimeoutMs               | closed, and opened again                 |
 * | a connection without traffic   | quietMs                     | pinged                                   |
 * | a frame during the handshake   | 4096 bytes                  | closed                                   |
 * | a frame after it               | frameBytesMax               | not sent; the receiver would close       |
 * | bytes that wait for a peer     | data-, controlQueueBytesMax | messages are dropped, sent again later   |
 * | pending requests to a peer     | callsMax                    | refused                                  |
 * | accepted connections           | connectionsMax              | the oldest without a handshake is closed |
 *
 * Frames have checksums, and no signatures. Where others may write into the connections, the `Net` has to add
 * TLS (src/security/tls/peer-tls.ts).
 */

import { assert } from '../base/assert.ts'
import { Faulted, Refused } from '../base/errors.ts'
import type { RequestOrigin } from '../base/request-origin.ts'
import { isWildcard } from '../config/listeners.ts'
import { EventLimiter } from '../io/event-limiter.ts'
import type { PeerSecret } from '../io/secret-file.ts'
import type { Connection, Timer, World } from '../io/world.ts'
import type { BrokerHeartbeat, Outbox, PeerMessage } from '../replica/outbox.ts'
import { callForAdmission } from './admission-call.ts'
import type { PeerAddress } from './broker-identity.ts'
import type { DialOutcome } from './dial-outcome.ts'
import { beginForwarded, type Forwarding, type ForwardingTarget } from './forwarding.ts'
import type { PeerRequestHandler } from './inbound-connection.ts'
import { KnownPeers, type Peer, type Registrations } from './known-peers.ts'
import { type LocalDirectory, type LocalLevels, LocalPeer } from './local-peer.ts'
import { PeerConnections, type PeerConnectionsOwner, type Responsiveness } from './peer-connections.ts'
import { eventIntervalMs, type PeerEvent } from './peer-event.ts'
import type { PeerInbox } from './peer-inbox.ts'
import { PeerListener, type PeerListenerOwner } from './peer-listener.ts'
import { PeerWatch } from './peer-watch.ts'
import { probeRun } from './run-probe.ts'
import type { PeerSettings } from './settings.ts'

export interface PeerNetworkOptions {
  readonly world: Pick<World, 'clock' | 'net' | 'random' | 'buffers'>
  readonly directory: LocalDirectory
  readonly levels: LocalLevels
  readonly image?: Registrations
  /** The setting `lograft.cluster.id`. */
  readonly expectedClusterId?: string
  /** The secret that all brokers of the cluster share; null for none. */
  readonly secret: PeerSecret | null
  readonly settings: PeerSettings
  readonly inbox: PeerInbox
  /** The brokers with which this one shares a quorum. */
  readonly neighbors: () => ReadonlySet<number>
  /** Whether this broker is connected to an active controller. */
  readonly hasController: () => boolean
  readonly onEvent: (event: PeerEvent) => void
  /** Both connections to a peer have opened. */
  readonly onConnected?: (peer: number) => void
  /** An attempt to open a connection to a peer has ended. */
  readonly onDialed?: (peer: number, outcome: DialOutcome) => void
  /** Messages were dropped, because their sender is not a known peer. */
  readonly onUnknownSender?: (peer: number) => void
  /** An unknown member of a cluster has dialed this broker, and expected a different disk here. */
  readonly onRefusedByCaller?: (peer: number, address: PeerAddress | null) => void
}

/** What the metrics show of a peer. */
export interface PeerStatus {
  readonly id: number
  readonly isConnected: boolean
  readonly waitingBytes: number
  readonly droppedMessages: number
}

/** The longest interval between timeout checks and pings. A short idle timeout reduces it to a quarter of itself. */
const checkMsMax = 1000

export class PeerNetwork implements Outbox, Forwarding, PeerConnectionsOwner, PeerListenerOwner {
  readonly #options: PeerNetworkOptions
  readonly #events: EventLimiter<PeerEvent>
  readonly #knownPeers: KnownPeers
  readonly #local: LocalPeer
  readonly #listener: PeerListener
  readonly #connections = new Map<number, PeerConnections>()
  readonly #watch: PeerWatch
  readonly #admissionCalls = new AbortController()
  readonly #checkMs: number
  #timer: Timer | null = null
  #checkDueMs = 0
  #isClosed = false

  constructor(options: PeerNetworkOptions) {
    const { world, directory, levels, secret, settings, inbox, onEvent } = options
    const { clock, random } = world
    this.#options = options
    this.#events = new EventLimiter({ clock, onEvent, countMax: 1, intervalMs: eventIntervalMs })
    this.#knownPeers = new KnownPeers(inbox, options.image)
    const knownPeers = this.#knownPeers
    this.#local = new LocalPeer({
      directory,
      levels,
      secret,
      frameBytesMax: settings.frameBytesMax,
      random,
      knownPeers,
      expectedClusterId: options.expectedClusterId ?? '',
      judgeRun: (id, runId, address) => this.#connections.get(id)?.judgeRun(runId, address) ?? 'accepted',
    })
    this.#listener = new PeerListener({
      owner: this,
      world,
      settings,
      local: this.#local,
      knownPeers,
      inbox,
      events: this.#events,
    })
    this.#watch = new PeerWatch({
      network: this,
      connections: this.#connections,
      neighbors: options.neighbors,
      hasController: options.hasController,
    })
    this.#checkMs = Math.min(checkMsMax, settings.idleTimeoutMs / 4)
    this.#scheduleCheck()
  }

  /**
   * Accepts connections of peers. `at.port` 0 picks a free port. `advertised`: where peers reach this broker,
   * if not at the address that it listens on.
   * @throws Faulted when the address is not available
   */
  async listen(at: PeerAddress, advertised: PeerAddress | null = null): Promise<PeerAddress> {
    const address = await this.#listener.listen(at)
    this.#local.address = advertised ?? (isWildcard(address.host) ? null : address)
    return address
  }

  /** Connects to these peers, and disconnects from all others. */
  setPeers(peers: readonly Peer[]): void {
    assert(!this.#isClosed, 'peers are set before the network closes')
    const others = peers.filter(({ id }) => id !== this.#options.directory.identity.nodeId)
    const unchanged = new Set(
      others.filter((peer) => !this.#knownPeers.hasOtherDisk(peer)).map(({ id }) => id),
    )
    for (const id of this.#connections.keys()) if (!unchanged.has(id)) this.#disconnect(id)
    this.#knownPeers.set(others)
    for (const peer of others) {
      const connections = this.#connections.get(peer.id)
      if (connections === undefined) this.#connections.set(peer.id, this.#connect(peer))
      else connections.peer = peer
    }
    this.#listener.identifyPeers()
  }

  /** Sends messages, or drops them if the peer is unknown, disconnected or too slow; see `PeerInbox.connectionLost`. */
  send(to: number, messages: readonly PeerMessage[]): void {
    this.#connections.get(to)?.send(messages)
  }

  sendBrokerHeartbeat(to: number, heartbeat: BrokerHeartbeat): void {
    this.#connections.get(to)?.sendBrokerHeartbeat(heartbeat)
  }

  /**
   * Sends a request to a peer and returns its response. protocol/peer/call-kinds.ts declares the kinds.
   * @throws Refused with the error of the peer; REQUEST_TIMED_OUT when the outcome is unknown;
   * BROKER_NOT_AVAILABLE, THROTTLING_QUOTA_EXCEEDED or MESSAGE_TOO_LARGE when the request was not sent
   */
  async call(nodeId: number, kind: number, payload: Buffer, timeoutMs: number): Promise<Buffer> {
    const connections = this.#connections.get(nodeId)
    if (connections === undefined) throw new Refused('BROKER_NOT_AVAILABLE', `node ${nodeId} is not known`)
    return await connections.call(kind, payload, timeoutMs)
  }

  /**
   * Sets the handler for one kind of requests. `allowUnknownPeers`: brokers that are not in the cluster yet
   * may send them.
   */
  handle(kind: number, handler: PeerRequestHandler, { allowUnknownPeers = false } = {}): void {
    this.#listener.handle(kind, handler, allowUnknownPeers)
  }

  /** Makes the calls without a handler fail as they do while this broker is down. Callers would take it for an old release. */
  refuseOtherCalls(reason: string): void {
    this.#listener.fallback = () => Promise.reject(new Refused('BROKER_NOT_AVAILABLE', reason))
  }

  /**
   * Sends one of the calls of an admission to whichever broker has this address.
   * @throws Refused with the error of that broker; Faulted('net')
   */
  async callForAdmission(address: PeerAddress, kind: number, payload: Buffer): Promise<Buffer> {
    const { world, settings } = this.#options
    const { host, port } = address
    const connection = await world.net.connect({ host, port, timeoutMs: settings.connectTimeoutMs })
    return await callForAdmission(connection, {
      world,
      local: this.#local,
      kind,
      payload,
      signal: this.#admissionCalls.signal,
    })
  }

  /** Returns the run id of broker `nodeId` of this cluster, if it is at this address; '' if it does not tell. */
  async runAt({ host, port }: PeerAddress, nodeId: number, connectMs: number): Promise<string | null> {
    const { world, settings } = this.#options
    const timeoutMs = settings.connectTimeoutMs
    try {
      const connection = await world.net.connect({ host, port, timeoutMs: connectMs })
      return await probeRun(connection, { clock: world.clock, local: this.#local, nodeId, timeoutMs })
    } catch (error) {
      if (error instanceof Faulted) return null
      throw error
    }
  }

  /** The run of the peer that this broker is connected to. */
  runOf(nodeId: number): string | undefined {
    return this.#connections.get(nodeId)?.reached?.handshake.identity.runId
  }

  /** The run of a peer that has dialed this broker last, even if it is not connected now. */
  latestRunOf(nodeId: number): string | undefined {
    return this.#local.callerRuns.get(nodeId)
  }

  async forward(peer: number, origin: RequestOrigin): Promise<Connection> {
    const { world, settings } = this.#options
    const connections = this.#connections.get(peer)
    const reached = connections?.reached
    if (connections === undefined || reached == null)
      throw new Faulted('net', `node ${peer} is not connected`)
    const timeoutMs = settings.connectTimeoutMs
    const connection = connections.forwarded.track(await world.net.connect({ ...reached.address, timeoutMs }))
    return await beginForwarded(connection, { world, local: this.#local, peer, origin, timeoutMs })
  }

  serveForwarded(target: ForwardingTarget): void {
    this.#listener.serveForwarded(target)
  }

  /** Whether both connections to the peer are open. */
  isConnected(nodeId: number): boolean {
    return this.#connections.get(nodeId)?.isConnected === true
  }

  /** Whether the peer has opened a connection to this broker. That shows it to be running before the opposite one is open. */
  hasConnectionFrom(nodeId: number): boolean {
    return this.#listener.hasConnectionFrom(nodeId)
  }

  /** The time since the peer was last connected, or since it became known; Infinity for an unknown one. */
  disconnectedMs(nodeId: number): number {
    return this.#connections.get(nodeId)?.disconnectedMs ?? Number.POSITIVE_INFINITY
  }

  responsivenessOf(nodeId: number): Responsiveness | undefined {
    return this.#connections.get(nodeId)?.responsiveness
  }

  /** The disk by which the peer is recognised; null while it is unknown. */
  diskIdOf(nodeId: number): string | null {
    return this.#knownPeers.diskIdOf(nodeId)
  }

  get peers(): readonly PeerStatus[] {
    return [...this.#connections.values()].map(({ peer, isConnected, waitingBytes, droppedMessages }) => {
      return { id: peer.id, isConnected, waitingBytes, droppedMessages }
    })
  }

  /** The number of connections from other brokers, including unknown ones. */
  get accepted(): number {
    return this.#listener.accepted
  }

  /** The number of received messages for replicas that are not hosted here. */
  get unknownReplicas(): number {
    return this.#listener.unknownReplicas
  }

  /** Closes all connections, which may lose the last messages. */
  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#timer?.cancel()
    this.#admissionCalls.abort()
    await this.#listener.stopListening()
    const closing = [...this.#connections.values()].map((connections) => connections.close())
    await Promise.all([...closing, this.#listener.closeConnections()])
  }

  peerConnected(peer: number): void {
    const reached = this.#connections.get(peer)?.reached
    if (reached) this.#listener.keepOnlyRun(reached.handshake.identity)
    this.#options.onConnected?.(peer)
  }

  dialed(peer: number, outcome: DialOutcome): void {
    this.#options.onDialed?.(peer, outcome)
  }

  connectionRefused(peer: number): void {
    // Report the peer as ended only if it has no connection to this broker: it may be alive at a different address.
    if (!this.#listener.hasConnectionFrom(peer)) this.#options.inbox.connectionRefused(peer)
  }

  connectionLost(peer: number): void {
    this.#options.inbox.connectionLost(peer)
  }

  peerHeard(peer: number, address: PeerAddress | null): void {
    this.#connections.get(peer)?.peerHeard(address)
  }

  unknownSender(peer: number): void {
    this.#options.onUnknownSender?.(peer)
  }

  refusedByCaller(peer: number, address: PeerAddress | null): void {
    this.#options.onRefusedByCaller?.(peer, address)
  }

  #connect(peer: Peer): PeerConnections {
    const { world, settings } = this.#options
    return new PeerConnections({
      owner: this,
      peer,
      local: this.#local,
      knownPeers: this.#knownPeers,
      world,
      settings,
      events: this.#events,
    })
  }

  #disconnect(id: number): void {
    void this.#connections.get(id)?.close()
    this.#connections.delete(id)
    this.#listener.disconnect(id, `node ${id} is no longer a broker of this cluster`)
  }

  #scheduleCheck(): void {
    const { clock } = this.#options.world
    this.#checkDueMs = clock.monotonic() + this.#checkMs
    this.#timer = clock.setTimer(this.#checkMs, () => this.#checkTimeouts())
  }

  #checkTimeouts(): void {
    const nowMs = this.#options.world.clock.monotonic()
    // Restart the timeouts after a stall of the event loop, because what peers have sent meanwhile still waits in the
    // sockets.
    const stoodStill = nowMs - this.#checkDueMs > this.#options.settings.idleTimeoutMs / 4
    this.#watch.check()
    for (const one of [...this.#connections.values(), this.#listener]) {
      if (stoodStill) one.restartTimeouts(nowMs)
      one.checkTimeouts(nowMs)
    }
    this.#scheduleCheck()
  }
}
