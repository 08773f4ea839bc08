import { assert } from '../base/assert.ts'
import { type Faulted, isError, messageOf } from '../base/errors.ts'
import type { EventLimiter } from '../io/event-limiter.ts'
import type { Connection, ListeningPort, World } from '../io/world.ts'
import type { BrokerHeartbeat, PeerMessage } from '../replica/outbox.ts'
import { type BrokerIdentity, HandshakeRefused, type PeerAddress } from './broker-identity.ts'
import type { ForwardingTarget } from './forwarding.ts'
import type { HandshakeResult } from './handshake.ts'
import {
  InboundConnection,
  type InboundConnectionOwner,
  type PeerRequestHandler,
} from './inbound-connection.ts'
import type { KnownPeers } from './known-peers.ts'
import type { LocalPeer } from './local-peer.ts'
import type { PeerEvent } from './peer-event.ts'
import type { PeerInbox } from './peer-inbox.ts'
import type { PeerSettings } from './settings.ts'

/**
 * Advice for a broker of a different cluster that dials this one. The handshake checks the node id before the cluster
 * id, so that cluster has a member with this broker's id.
 */
const lostDataAdvice =
  ". That cluster expects this broker's node id at this address. If this broker has lost its data directory and was " +
  'started without --voters, it serves a new, empty cluster: stop it, and see "Founding" in docs/operations.md'

/** Receives the events of the listener. `PeerNetwork` implements it. */
export interface PeerListenerOwner {
  /** Called when a peer has connected. `address` is where the peer itself listens; null if it gave none. */
  peerHeard(peer: number, address: PeerAddress | null): void
  /** Called when messages were dropped, because their sender is not a known peer. */
  unknownSender(peer: number): void
  /** Called when an unknown member of a cluster has dialed this broker, and expected a different disk here. */
  refusedByCaller(peer: number, address: PeerAddress | null): void
}

export interface PeerListenerOptions {
  readonly owner: PeerListenerOwner
  readonly world: Pick<World, 'clock' | 'net' | 'buffers'>
  readonly settings: PeerSettings
  readonly local: LocalPeer
  readonly knownPeers: KnownPeers
  readonly inbox: PeerInbox
  readonly events: EventLimiter<PeerEvent>
}

/** Accepts the connections of peers, delivers their messages, and dispatches their requests. */
export class PeerListener implements InboundConnectionOwner {
  readonly #options: PeerListenerOptions
  /** The open connections, in the order in which they were accepted. */
  readonly #connections = new Set<InboundConnection>()
  /** See `PeerNetwork.refuseOtherCalls`. */
  fallback: PeerRequestHandler | undefined
  readonly #handlers = new Map<number, PeerRequestHandler>()
  /** The kinds of requests that unknown peers may send. */
  readonly #openKinds = new Set<number>()
  #listener: ListeningPort | null = null
  #forwardingTarget: ForwardingTarget | null = null
  #isClosed = false
  #onEmpty: (() => void) | null = null
  /** The number of received messages for replicas that are not hosted here. */
  unknownReplicas = 0

  constructor(options: PeerListenerOptions) {
    this.#options = options
  }

  /** The number of open connections, including those of unknown peers. */
  get accepted(): number {
    return this.#connections.size
  }

  /** Returns the address that is listened on. @throws Faulted when it is not available */
  async listen(at: PeerAddress): Promise<PeerAddress> {
    const listener = await this.#options.world.net.listen(
      at,
      (connection) => this.#accept(connection),
      (fault) => this.#reportNotAccepted(fault.operation),
    )
    if (this.#isClosed) await listener.close()
    this.#listener = listener
    return { host: listener.host, port: listener.port }
  }

  handle(kind: number, handler: PeerRequestHandler, allowUnknownPeers: boolean): void {
    assert(!this.#handlers.has(kind), `requests of kind ${kind} have one handler`)
    this.#handlers.set(kind, handler)
    if (allowUnknownPeers) this.#openKinds.add(kind)
  }

  serveForwarded(target: ForwardingTarget): void {
    this.#forwardingTarget = target
  }

  /** Identifies the peers of all open connections again: some may have been unknown when they connected. */
  identifyPeers(): void {
    for (const { handshake } of this.#connections) {
      if (handshake !== null && handshake.kind !== 'admission')
        this.#options.knownPeers.identified(handshake.identity)
    }
  }

  hasConnectionFrom(peer: number): boolean {
    return this.#connectionsOf(peer).length > 0
  }

  disconnect(peer: number, reason: string): void {
    for (const connection of this.#connectionsOf(peer)) connection.destroy(reason)
  }

  /** Closes the connections of all runs of a peer but one. */
  keepOnlyRun({ nodeId, runId }: BrokerIdentity): void {
    for (const connection of this.#connectionsOf(nodeId))
      if (connection.handshake?.identity.runId !== runId)
        connection.destroy('the peer is a different process now')
  }

  restartTimeouts(nowMs: number): void {
    for (const connection of this.#connections) connection.restartTimeouts(nowMs)
  }

  checkTimeouts(nowMs: number): void {
    for (const connection of this.#connections) connection.checkTimeouts(nowMs)
  }

  /** Accepts no more connections. */
  async stopListening(): Promise<void> {
    this.#isClosed = true
    await this.#listener?.close()
  }

  /** Resolves when all connections are closed. */
  async closeConnections(): Promise<void> {
    for (const connection of this.#connections) connection.destroy('this broker is closing')
    if (this.#connections.size > 0) await new Promise<void>((resolve) => (this.#onEmpty = resolve))
  }

  connectionOpened(connection: InboundConnection, { identity, kind, address }: HandshakeResult): void {
    const { knownPeers, owner } = this.#options
    const { nodeId } = identity
    knownPeers.identified(identity)
    // Close the peer's older connection. A peer reconnects only when that one is broken, even if this side has not
    // noticed yet.
    for (const other of this.#connectionsOf(nodeId)) {
      const isReplaced =
        other.handshake?.kind === kind || other.handshake?.identity.diskId !== identity.diskId
      if (other !== connection && isReplaced) other.destroy('the peer has connected again')
    }
    owner.peerHeard(nodeId, address)
  }

  messagesReceived(from: number, messages: readonly PeerMessage[]): void {
    const { inbox } = this.#options
    if (!this.#acceptsMessages(from)) return
    for (const message of messages) {
      if (!inbox.receive(from, message)) this.unknownReplicas++
    }
  }

  brokerHeartbeatReceived(from: number, heartbeat: BrokerHeartbeat): void {
    if (this.#acceptsMessages(from)) this.#options.inbox.receiveBrokerHeartbeat(from, heartbeat)
  }

  handlerOf(from: number, kind: number): PeerRequestHandler | undefined {
    const isAllowed = this.#options.knownPeers.isKnown(from) || this.#openKinds.has(kind)
    return (isAllowed ? this.#handlers.get(kind) : undefined) ?? this.fallback
  }

  forwardingTarget(from: number): ForwardingTarget | null {
    return this.#options.knownPeers.isKnown(from) ? this.#forwardingTarget : null
  }

  requestFailed(from: number, kind: number, error: unknown): void {
    this.#options.events.report({
      level: 'error',
      event: 'peer.call.failed',
      message:
        `a request of kind ${kind} from node ${from} has failed because of a bug in this broker: ` +
        `${messageOf(error)}; please report it with the stack`,
      peer: from,
      stack: isError(error) ? error.stack : undefined,
    })
  }

  connectionClosed(connection: InboundConnection, reason: string, fault: Faulted | null): void {
    this.#connections.delete(connection)
    if (this.#connections.size === 0) this.#onEmpty?.()
    if (fault === null || this.#isClosed) return
    const { remote, handshake, caller } = connection
    if (fault instanceof HandshakeRefused && fault.reason === 'disk' && caller !== null) {
      const { nodeId, clusterId } = caller.identity
      const { knownPeers, owner } = this.#options
      if (clusterId !== '' && !knownPeers.isKnown(nodeId)) owner.refusedByCaller(nodeId, caller.address)
    }
    const host = remote.slice(0, remote.lastIndexOf(':'))
    const subject = `${host} ${reason}`
    const { events } = this.#options
    if (!(fault instanceof HandshakeRefused)) {
      const message = `a connection from ${host} was closed, because it sent invalid bytes: ${reason}`
      const details = handshake === null ? { remote } : { remote, peer: handshake.identity.nodeId }
      events.reportLimited(subject, { level: 'warn', event: 'peer.frame', message, ...details })
    } else if (!fault.isByPeer) {
      // Log only this broker's own refusals. A refusal by the peer is logged when this broker connects to the peer.
      const isExpectedElsewhere = fault.reason === 'cluster' && this.#options.local.identity.clusterId !== ''
      const message = `this broker refuses a broker at ${host}: ${reason}${isExpectedElsewhere ? lostDataAdvice : ''}`
      const level = isExpectedElsewhere ? 'error' : 'warn'
      events.reportLimited(subject, { level, event: 'peer.refused', message, remote })
    }
  }

  #acceptsMessages(from: number): boolean {
    const { knownPeers, owner } = this.#options
    if (knownPeers.isKnown(from)) return true
    owner.unknownSender(from)
    return false
  }

  /** Returns the connections from a peer. Admission connections do not count: their sender only claims that id. */
  #connectionsOf(peer: number): InboundConnection[] {
    return [...this.#connections].filter(
      ({ handshake }) => handshake?.identity.nodeId === peer && handshake.kind !== 'admission',
    )
  }

  #accept(connection: Connection): void {
    if (this.#isClosed) connection.destroy()
    else if (this.#hasCapacity()) {
      const { local, world, settings } = this.#options
      const { clock, buffers } = world
      this.#connections.add(
        new InboundConnection(connection, { owner: this, local, clock, buffers, settings }),
      )
    } else {
      this.#reportNotAccepted(`${this.#connections.size} connections are open, which is the limit`)
      connection.destroy()
    }
  }

  /** Whether a new connection fits. At the limit, closes the oldest one with an incomplete handshake to make it fit. */
  #hasCapacity(): boolean {
    if (this.#connections.size < this.#options.settings.connectionsMax) return true
    for (const connection of this.#connections) {
      if (connection.handshake !== null) continue
      connection.destroy('too many connections are open')
      return true
    }
    return false
  }

  #reportNotAccepted(reason: string): void {
    const message = `a connection to the port for brokers was not accepted: ${reason}`
    this.#options.events.reportLimited('', { level: 'warn', event: 'peer.connection.refused', message })
  }
}
