/**
 * The two connections from this broker to one peer. Large messages have their own connection, so they never delay a
 * heartbeat:
 *
 *     control   votes, broker heartbeats, heartbeats, replies, probes, small requests
 *     data      appends with their batches, in order; chunks of images; large requests
 *
 * Messages are dropped while a connection is closed or its queue is full. The replicas are told when it makes
 * sense to send them again: when the connections have opened, when the queue has emptied, and when a
 * connection has closed, which may have lost messages on the way.
 */
import type { EventLimiter } from '../io/event-limiter.ts'
import type { World } from '../io/world.ts'
import type { BrokerHeartbeat, PeerMessage } from '../replica/outbox.ts'
import {
  type ConnectionKind,
  HandshakeRefused,
  isSameAddress,
  isVersionRefusal,
  type PeerAddress,
} from './broker-identity.ts'
import type { DialOutcome } from './dial-outcome.ts'
import { ForwardedConnections } from './forwarded-connections.ts'
import type { HandshakeResult } from './handshake.ts'
import type { KnownPeers, Peer } from './known-peers.ts'
import type { LocalPeer } from './local-peer.ts'
import {
  type ClosedConnection,
  OutboundConnection,
  type OutboundConnectionOwner,
} from './outbound-connection.ts'
import type { PeerEvent } from './peer-event.ts'
import { PeerRuns, type RunStanding } from './peer-runs.ts'
import type { PeerSettings } from './settings.ts'

/** Receives the events of the connections to a peer. `PeerNetwork` implements it. */
export interface PeerConnectionsOwner {
  /** Both connections to the peer are open. */
  peerConnected(peer: number): void
  dialed(peer: number, outcome: DialOutcome): void
  /** No process listens at the peer's address. */
  connectionRefused(peer: number): void
  /** Called when messages to the peer may have been lost, and should be sent again now. */
  connectionLost(peer: number): void
}

export interface PeerConnectionsOptions {
  readonly owner: PeerConnectionsOwner
  readonly peer: Peer
  readonly local: LocalPeer
  readonly knownPeers: KnownPeers
  readonly world: Pick<World, 'clock' | 'net' | 'random'>
  readonly settings: PeerSettings
  readonly events: EventLimiter<PeerEvent>
}

/** How promptly a peer responds. */
export interface Responsiveness {
  /** The round trip of a ping that queues behind the records for the peer; null without a connection. */
  readonly roundTripMs: number | null
  /** Whether its host accepts connections on which the process then says nothing. */
  readonly isSilent: boolean
}

/** Requests up to this size are sent on the control connection. */
const smallBytesMax = 4096

export class PeerConnections implements OutboundConnectionOwner {
  readonly forwarded = new ForwardedConnections()
  readonly #options: PeerConnectionsOptions
  readonly #control: OutboundConnection
  readonly #data: OutboundConnection
  readonly #runs = new PeerRuns()
  /** Whether the control connection has failed or closed before. Until then the peer may be at its known address. */
  #wasMissed = false
  #peer: Peer
  /** The address from the peer's own handshake. The peer may have moved since the cluster learned its address. */
  #toldAddress: PeerAddress | null = null
  #hasDropped = false
  #isConnected = false
  #isSilent = false
  #disconnectedAtMs: number
  #onClosed: (() => void) | null = null
  /** The total number of messages to this peer that were dropped. */
  droppedMessages = 0

  constructor(options: PeerConnectionsOptions) {
    this.#options = options
    this.#disconnectedAtMs = options.world.clock.monotonic()
    this.#peer = options.peer
    const { dataQueueBytesMax, controlQueueBytesMax } = options.settings
    this.#control = this.#open('control', controlQueueBytesMax)
    this.#data = this.#open('data', dataQueueBytesMax)
  }

  get peer(): Peer {
    return this.#peer
  }
  /** For how long the peer has not been connected; 0 while it is. */
  get disconnectedMs(): number {
    return this.#isConnected ? 0 : this.#options.world.clock.monotonic() - this.#disconnectedAtMs
  }

  get isConnected(): boolean {
    return this.#isConnected
  }
  get reached(): OutboundConnection['reached'] {
    return this.#control.reached
  }
  /** Whether the peer is disconnected, or has yet to answer a ping. */
  get isSuspect(): boolean {
    return !this.#control.isOpen || this.#control.awaitsPong
  }
  get responsiveness(): Responsiveness {
    return { roundTripMs: this.#data.roundTripMs, isSilent: this.#isSilent && !this.#control.isOpen }
  }
  get waitingBytes(): number {
    return this.#control.waitingBytes + this.#data.waitingBytes
  }

  /** Updates the peer's address and disk. Open connections stay open. */
  set peer(peer: Peer) {
    if (!isSameAddress(peer, this.#peer)) this.#toldAddress = null
    this.#peer = peer
  }

  send(messages: readonly PeerMessage[]): void {
    const data = select(messages, isData)
    const control = select(messages, isControl)
    let dropped = 0
    if (control.length > 0) dropped += this.#control.send(control)
    if (data.length > 0) dropped += this.#data.send(data)
    if (dropped > 0) this.#dropped(dropped)
  }

  sendBrokerHeartbeat(heartbeat: BrokerHeartbeat): void {
    this.#control.sendBrokerHeartbeat(heartbeat)
  }

  /** @throws Refused when the request was not sent; see `PeerNetwork.call` */
  call(kind: number, payload: Buffer, timeoutMs: number): Promise<Buffer> {
    const connection = payload.length <= smallBytesMax ? this.#control : this.#data
    return connection.call(kind, payload, timeoutMs)
  }

  /** Decides whether a run that has dialed this broker, and listens at `address`, counts as this peer. */
  judgeRun(runId: string, address: PeerAddress | null): RunStanding {
    const { incumbent } = this.#control
    // Only a ping can tell whether the incumbent still runs.
    if (incumbent !== null && incumbent.runId !== runId) this.probe()
    // Try the known address before believing in a move, or a copy could get in first after a start of this broker.
    const hasMoved = address !== null && !isSameAddress(address, this.#peer)
    if (hasMoved && incumbent === null && !this.#wasMissed) return 'contested'
    return this.#runs.judge(runId, incumbent, this.#options.world.clock.monotonic())
  }

  /** Reconnects without back-off when the peer has connected to this broker, and notes the address that it gave. */
  peerHeard(address: PeerAddress | null): void {
    const isNew = address !== null && !isSameAddress(address, this.#toldAddress ?? this.#peer)
    if (address !== null) this.#toldAddress = address
    for (const connection of [this.#control, this.#data]) {
      // Do not wait for an attempt at the old address, which lasts until its timeout if that machine is gone.
      if (isNew) connection.redirect(address)
      else connection.connectNow()
    }
  }

  /** Has the next check ping the peer. */
  probe(): void {
    this.#control.probe()
    this.#data.probe()
  }

  restartTimeouts(nowMs: number): void {
    this.#control.restartTimeouts(nowMs)
    this.#data.restartTimeouts(nowMs)
  }

  checkTimeouts(nowMs: number): void {
    if (this.forwarded.size > 0) this.#control.probe()
    // Close both connections when the control connection times out: nothing large can delay its responses, so the peer
    // is gone.
    if (this.#control.checkTimeouts(nowMs))
      this.#data.disconnect('the control connection received no response')
    else this.#data.checkTimeouts(nowMs)
  }

  /** Resolves when both connections are closed. */
  close(): Promise<void> {
    this.#control.close()
    this.#data.close()
    if (this.#areClosed) return Promise.resolve()
    return new Promise((resolve) => (this.#onClosed = resolve))
  }

  /** Alternates between the address that the cluster knows and the one from the peer's handshake. */
  addressFor(attempt: number): PeerAddress {
    const { host, port } = this.#peer
    return attempt % 2 === 0 && this.#toldAddress !== null ? this.#toldAddress : { host, port }
  }

  connectionOpened({ identity }: HandshakeResult): void {
    const { knownPeers, events, owner } = this.#options
    knownPeers.identified(identity)
    owner.dialed(this.#peer.id, identity.clusterId === '' ? 'accepted' : 'acceptedByMember')
    if (!this.#control.isOpen || !this.#data.isOpen) return
    this.#isConnected = true
    const { id } = this.#peer
    events.report({ level: 'info', event: 'peer.connected', message: `connected to node ${id}`, peer: id })
    this.queueDrained()
    owner.peerConnected(id)
  }

  connectionClosed(kind: ConnectionKind, closed: ClosedConnection): void {
    const { owner } = this.#options
    const { id } = this.#peer
    // Whatever has broken one connection may have left the other half-open.
    this.probe()
    if (kind === 'control') this.#wasMissed = true
    if (kind === 'control') this.#isSilent = closed.isSilent
    if (kind === 'control' && closed.wasOpen) this.forwarded.closeAll(closed.reason)
    if (closed.isRefused) owner.connectionRefused(id)
    const wasConnected = this.#isConnected
    this.#isConnected = false
    if (wasConnected) this.#disconnectedAtMs = this.#options.world.clock.monotonic()
    if (this.#onClosed !== null) {
      if (this.#areClosed) this.#onClosed()
      return
    }
    this.#report(kind, closed, wasConnected)
    if (!closed.wasOpen) {
      owner.dialed(id, outcomeOf(closed))
      return
    }
    this.#hasDropped = false
    owner.connectionLost(id)
  }

  queueDrained(): void {
    if (!this.#hasDropped) return
    this.#hasDropped = false
    this.#options.owner.connectionLost(this.#peer.id)
  }

  messageTooLarge({ replica }: PeerMessage, bytes: number): void {
    const { id } = this.#peer
    this.droppedMessages++
    this.#options.events.reportLimited(`${id} ${replica}`, {
      level: 'error',
      event: 'peer.oversized',
      message:
        `a batch of ${bytes} bytes of '${replica}' is larger than node ${id} accepts, ` +
        'so its replica stays behind: raise socket.request.max.bytes there',
      peer: id,
      replica,
    })
  }

  get #areClosed(): boolean {
    return !this.#control.hasChannel && !this.#data.hasChannel
  }

  #open(kind: ConnectionKind, queueBytesMax: number): OutboundConnection {
    const { local, world, settings, peer } = this.#options
    return new OutboundConnection({
      owner: this,
      kind,
      peer: peer.id,
      local,
      world,
      settings,
      queueBytesMax,
    })
  }

  #report(kind: ConnectionKind, closed: ClosedConnection, wasConnected: boolean): void {
    const { events } = this.#options
    const { wasOpen, remote, reason, fault } = closed
    const { id } = this.#peer
    const subject = `${id} ${reason}`
    const details = { peer: id, remote }
    if (fault instanceof HandshakeRefused) {
      const what = fault.isByPeer
        ? `node ${id} at ${remote} refuses this broker`
        : `this broker refuses node ${id} at ${remote}`
      const message = `${what}: ${reason}`
      events.reportLimited(subject, { level: 'warn', event: 'peer.refused', message, ...details })
    } else if (fault !== null) {
      const message = `the ${kind} connection to node ${id} is being reopened, because it received ${reason}`
      events.reportLimited(subject, { level: 'warn', event: 'peer.frame', message, ...details })
    } else if (wasConnected) {
      const message = `the ${kind} connection to node ${id} was lost, and is being reopened: ${reason}`
      events.report({ level: 'info', event: 'peer.disconnected', message, ...details })
    } else if (!wasOpen) {
      const message = `node ${id} at ${remote} cannot be reached, and will be retried: ${reason}`
      events.reportLimited(subject, { level: 'info', event: 'peer.unreachable', message, ...details })
    }
  }

  #dropped(count: number): void {
    this.droppedMessages += count
    this.#hasDropped = true
    if (!this.#isConnected) return
    const { id } = this.#peer
    this.#options.events.reportLimited(String(id), {
      level: 'warn',
      event: 'peer.slow',
      message:
        `node ${id} is too slow: ${this.waitingBytes} bytes are queued for it, and further messages are dropped ` +
        'until the queue drains; check its disk, its CPU and the network',
      peer: id,
    })
  }
}

function outcomeOf({ fault, isSilent }: ClosedConnection): DialOutcome {
  if (isVersionRefusal(fault)) return 'versionRefused'
  const refusal = fault instanceof HandshakeRefused && fault.isByPeer ? fault.reason : null
  if (refusal === 'disk') return 'diskRefused'
  if (refusal === 'duplicate') return 'duplicate'
  return isSilent ? 'silent' : 'unreachable'
}

function isData({ message }: PeerMessage): boolean {
  return message.type === 'installRequest' || (message.type === 'appendRequest' && message.entries !== null)
}

const isControl = (message: PeerMessage): boolean => !isData(message)

/** Like `filter`, but returns `messages` itself in the usual case that all of them match. */
function select(messages: readonly PeerMessage[], matches: typeof isData): readonly PeerMessage[] {
  return messages.every(matches) ? messages : messages.filter(matches)
}
