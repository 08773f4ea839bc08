/**
 * One of the two connections that this broker opens to a peer, and opens again whenever it breaks.
 *
 *     waiting --- back-off ---> connecting --- connected ---> handshake --- complete ---> open
 *        ^--------------------------|---- failed, refused, late --|------------------------|
 *
 * It sends messages and requests, and receives responses and pongs. A ping follows whatever was sent: a connection on
 * which the peer does not respond is closed, even if the socket reports no error.
 */
import { Reader } from '../base/bytes.ts'
import { Faulted, isError, Refused } from '../base/errors.ts'
import { exponentialBackoff } from '../io/task-scope.ts'
import type { Connection, Timer, World } from '../io/world.ts'
import { brokerHeartbeat } from '../protocol/peer/broker-heartbeat.ts'
import { frameKinds } from '../protocol/peer/frame.ts'
import type { BrokerHeartbeat, PeerMessage } from '../replica/outbox.ts'
import { type ConnectionKind, HandshakeRefused, type PeerAddress } from './broker-identity.ts'
import { Channel, type ChannelOwner } from './channel.ts'
import { beginFrame, emptyFrame, endFrame, headBytesMax, type ReceivedFrame } from './frames.ts'
import { Dialer, type HandshakeResult, refusalFrame } from './handshake.ts'
import type { LocalPeer } from './local-peer.ts'
import { MessageEncoder } from './message-codec.ts'
import { bulkBytes } from './message-sections.ts'
import type { Incumbent } from './peer-runs.ts'
import { PendingCalls } from './pending-calls.ts'
import type { PeerSettings } from './settings.ts'

/** Receives the events of an outbound connection. `PeerConnections` implements it. */
export interface OutboundConnectionOwner {
  /** Where to connect. Attempts are numbered from 1. */
  addressFor(attempt: number): PeerAddress
  connectionOpened(result: HandshakeResult): void
  /** Called when an open connection has closed, or an attempt to open one has failed. */
  connectionClosed(kind: ConnectionKind, closed: ClosedConnection): void
  /** Called when the queue has drained after it was full. */
  queueDrained(): void
  /** The message is larger than the peer accepts, and was dropped. */
  messageTooLarge(message: PeerMessage, bytes: number): void
}

export interface ClosedConnection {
  readonly wasOpen: boolean
  readonly remote: string
  readonly reason: string
  /** What was wrong with the peer or its bytes; null when nothing was. */
  readonly fault: Faulted | null
  /** The host reported that no process listens at the address. */
  readonly isRefused: boolean
  /** The connection was established, but the peer did not complete the handshake in time. */
  readonly isSilent: boolean
}

export interface OutboundConnectionOptions {
  readonly owner: OutboundConnectionOwner
  readonly kind: ConnectionKind
  readonly peer: number
  readonly local: LocalPeer
  readonly world: Pick<World, 'clock' | 'net' | 'random'>
  readonly settings: PeerSettings
  readonly queueBytesMax: number
}

const handshakeTimedOut = 'the handshake was not completed in time'

interface Open {
  readonly result: HandshakeResult
  readonly encoder: MessageEncoder
  readonly sinceMs: number
  /** When the last answered ping was sent. The handshake counts as the first. */
  aliveAtMs: number
  /** How long that ping has taken. */
  roundTripMs: number
}

export class OutboundConnection implements ChannelOwner {
  readonly #options: OutboundConnectionOptions
  readonly #calls: PendingCalls
  /** The attempts that have failed since the last connection that lasted. */
  #failures = 0
  #channel: Channel | null = null
  #dialer: Dialer | null = null
  #open: Open | null = null
  /** The number of the current attempt, by which late results of earlier ones are ignored; -1 after `close`. */
  #attempt = 0
  /** The back-off timer, which starts the next attempt. */
  #timer: Timer | null = null
  #attemptSinceMs = 0
  /** The address of the last attempt. */
  #address: PeerAddress = { host: '', port: 0 }
  /** When the unanswered ping was sent; null if there is none. */
  #pingSentMs: number | null = null
  /** Whether the next ping is due although `quietMs` have not passed. */
  #isPingDue = false
  /** The end of the last stall of the event loop, before which no time counts against the peer. */
  #resumedMs = 0

  constructor(options: OutboundConnectionOptions) {
    this.#options = options
    this.#calls = new PendingCalls(options.world.clock)
    this.#connect()
  }

  get isOpen(): boolean {
    return this.#open !== null
  }
  /** The address at which the peer was reached, and the result of the handshake; null while not open. */
  get reached(): { readonly address: PeerAddress; readonly handshake: HandshakeResult } | null {
    return this.#open === null ? null : { address: this.#address, handshake: this.#open.result }
  }
  /** The run of the peer that was reached; null while not open. */
  get incumbent(): Incumbent | null {
    return this.#open && { runId: this.#open.result.identity.runId ?? '', aliveAtMs: this.#open.aliveAtMs }
  }
  get awaitsPong(): boolean {
    return this.#open !== null && this.#pingSentMs !== null
  }
  /** The duration of the last ping, or the age of an unanswered one if that is more; null while not open. */
  get roundTripMs(): number | null {
    const nowMs = this.#options.world.clock.monotonic()
    return this.#open && Math.max(this.#open.roundTripMs, nowMs - (this.#pingSentMs ?? nowMs))
  }
  get hasChannel(): boolean {
    return this.#channel !== null
  }
  get waitingBytes(): number {
    return this.#channel?.waitingBytes ?? 0
  }

  /**
   * Sends messages and returns how many were dropped: all if the connection is not open, the last if the queue is full.
   */
  send(messages: readonly PeerMessage[]): number {
    const channel = this.#channel
    const open = this.#open
    if (channel === null || open === null) return messages.length
    this.probe()
    const accepted = this.#withoutTooLarge(messages, open.result.frameBytesMax)
    let at = 0
    while (at < accepted.length && channel.hasCapacity) {
      const { frame, next } = open.encoder.frame(accepted, at)
      channel.send(frame)
      at = next
    }
    return accepted.length - at
  }

  /** Sends the heartbeat ahead of all queued frames. Drops it when the connection is not open or its queue is full. */
  sendBrokerHeartbeat(heartbeat: BrokerHeartbeat): void {
    const channel = this.#channel
    if (channel === null || this.#open === null || !channel.hasCapacity) return
    this.probe()
    const writer = beginFrame(frameKinds.brokerHeartbeat)
    brokerHeartbeat.encode(writer, heartbeat, this.#open.result.version)
    channel.sendFirst(endFrame(writer))
  }

  /** @throws Refused when the request was not sent; see `PeerNetwork.call` */
  call(kind: number, payload: Buffer, timeoutMs: number): Promise<Buffer> {
    const channel = this.#channel
    const open = this.#open
    const { peer, settings } = this.#options
    if (channel === null || open === null) {
      throw new Refused('BROKER_NOT_AVAILABLE', `node ${peer} is not connected`)
    }
    if (payload.length + headBytesMax > open.result.frameBytesMax) {
      throw new Refused('MESSAGE_TOO_LARGE', `a request of ${payload.length} bytes to node ${peer}`)
    }
    if (this.#calls.size >= settings.callsMax || !channel.hasCapacity) {
      throw new Refused(
        'THROTTLING_QUOTA_EXCEEDED',
        `${this.#calls.size} requests to node ${peer} are pending`,
      )
    }
    this.probe()
    const { version } = open.result
    const { frame, response } = this.#calls.add({ kind, payload, timeoutMs, version })
    channel.send(frame)
    return response
  }

  /** Has the next check send a ping. */
  probe(): void {
    this.#isPingDue = true
  }

  /** Closes the connection if a timeout has passed, else sends a ping if one is due. Returns whether it closed an open one. */
  checkTimeouts(nowMs: number): boolean {
    const channel = this.#channel
    if (channel === null) return false
    const { settings, kind } = this.#options
    if (this.#open === null) {
      if (nowMs - Math.max(this.#attemptSinceMs, this.#resumedMs) > settings.connectTimeoutMs) {
        channel.destroy(handshakeTimedOut)
      }
      return false
    }
    if (this.#pingSentMs === null) {
      if (this.#calls.size > 0) this.probe()
      if (!this.#isPingDue && nowMs - this.#open.aliveAtMs < settings.quietMs) return false
      this.#isPingDue = false
      this.#pingSentMs = nowMs
      channel.sendFirst(emptyFrame(frameKinds.ping))
      return false
    }
    // On the data connection a ping may wait behind megabytes, so the socket accepting more bytes counts as a sign of
    // life. On the control connection it does not, because a socket also accepts some bytes after the cable was pulled.
    const aliveMs = kind === 'data' ? Math.max(this.#pingSentMs, channel.drainedMs) : this.#pingSentMs
    if (nowMs - Math.max(aliveMs, this.#resumedMs) <= settings.idleTimeoutMs) return false
    this.disconnect(`no response for ${settings.idleTimeoutMs} ms`)
    return true
  }

  /** Restarts the handshake and ping timeouts, after a stall of the event loop. */
  restartTimeouts(nowMs: number): void {
    this.#resumedMs = nowMs
  }

  /** Closes the connection, which is then opened again. */
  disconnect(reason: string): void {
    this.#channel?.destroy(reason)
  }

  /** Skips the rest of the back-off, if one is running. */
  connectNow(): void {
    if (this.#timer !== null) this.#connect()
  }

  /** Gives up an attempt that has no connection yet, and dials `address` at once. */
  redirect(address: PeerAddress): void {
    if (this.#channel === null && this.#attempt !== -1) this.#connect(address)
  }

  close(): void {
    this.#attempt = -1
    this.#timer?.cancel()
    this.#timer = null
    this.#channel?.destroy('this broker is closing')
  }

  frameReceived(frame: ReceivedFrame): void {
    if (this.#open === null) this.#continueHandshake(frame)
    else this.#received(frame, this.#open)
  }

  channelClosed(reason: string, fault: Faulted | null): void {
    const { world, settings } = this.#options
    const remote = this.#channel?.remote ?? ''
    const wasOpen = this.#open !== null
    // A connection that breaks as soon as it is open must not be retried without delay.
    const openMs = this.#open === null ? 0 : world.clock.monotonic() - this.#open.sinceMs
    if (openMs >= settings.backoffMaxMs) this.#failures = 0
    this.#channel = this.#dialer = this.#open = null
    this.#calls.rejectAll()
    this.#closed({ wasOpen, remote, reason, fault, isRefused: false, isSilent: reason === handshakeTimedOut })
  }

  queueDrained(): void {
    this.#options.owner.queueDrained()
  }

  #withoutTooLarge(messages: readonly PeerMessage[], frameBytesMax: number): readonly PeerMessage[] {
    const fits = ({ message }: PeerMessage): boolean => bulkBytes(message) + headBytesMax <= frameBytesMax
    if (messages.every(fits)) return messages
    for (const one of messages) {
      if (!fits(one)) this.#options.owner.messageTooLarge(one, bulkBytes(one.message))
    }
    return messages.filter(fits)
  }

  #connect(address?: PeerAddress): void {
    const { world, settings, owner } = this.#options
    const attempt = ++this.#attempt
    this.#timer?.cancel()
    this.#timer = null
    this.#address = address ?? owner.addressFor(attempt)
    const { host, port } = this.#address
    this.#attemptSinceMs = world.clock.monotonic()
    void world.net.connect({ host, port, timeoutMs: settings.connectTimeoutMs }).then(
      (connection) => {
        if (attempt === this.#attempt) this.#beginHandshake(connection)
        else connection.destroy()
      },
      (error: unknown) => {
        if (!(error instanceof Faulted)) throw error
        if (attempt !== this.#attempt) return
        const reason = isError(error.cause) ? error.cause.message : error.operation
        const isRefused = isConnectionRefused(error)
        this.#closed({
          wasOpen: false,
          remote: `${host}:${port}`,
          reason,
          fault: null,
          isRefused,
          isSilent: false,
        })
      },
    )
  }

  #beginHandshake(connection: Connection): void {
    const { world, local, peer, kind, queueBytesMax } = this.#options
    this.#dialer = new Dialer(local, peer, kind, connection.sessionKey)
    this.#channel = new Channel(connection, { owner: this, clock: world.clock, queueBytesMax })
    this.#channel.send(this.#dialer.hello())
  }

  #continueHandshake({ head }: ReceivedFrame): void {
    const channel = this.#channel
    const dialer = this.#dialer
    if (channel === null || dialer === null) return
    try {
      const { send, result } = dialer.receive(head)
      for (const frame of send) channel.send(frame)
      if (result === null) return
      channel.frameBytesMax = this.#options.settings.frameBytesMax
      this.#pingSentMs = null
      const sinceMs = this.#options.world.clock.monotonic()
      this.#open = {
        result,
        encoder: new MessageEncoder(result.version),
        sinceMs,
        aliveAtMs: this.#attemptSinceMs,
        roundTripMs: 0,
      }
      this.#options.owner.connectionOpened(result)
    } catch (error) {
      if (!(error instanceof HandshakeRefused)) throw error
      channel.end(error.explanation, error.asFault, error.isByPeer ? null : refusalFrame(error))
    }
  }

  /** @throws Malformed */
  #received({ head }: ReceivedFrame, open: Open): void {
    const reader = new Reader(head)
    const kind = reader.int8('kind of frame')
    if (kind === frameKinds.pong) {
      open.aliveAtMs = this.#pingSentMs ?? open.aliveAtMs
      open.roundTripMs = this.#options.world.clock.monotonic() - open.aliveAtMs
      this.#pingSentMs = null
    } else if (kind === frameKinds.response) this.#calls.onResponse(reader, open.result.version)
    else reader.fail('a response of unknown kind', String(kind))
  }

  #closed(closed: ClosedConnection): void {
    const { world, settings, owner, kind } = this.#options
    if (this.#attempt !== -1) {
      // Use the longest back-off after a refused handshake, which keeps failing until an operator intervenes.
      const isHandshakeRefused = closed.fault instanceof HandshakeRefused
      const delayMs = isHandshakeRefused ? settings.backoffMaxMs : this.#nextBackoffMs()
      this.#timer = world.clock.setTimer(delayMs, () => this.#connect())
    }
    owner.connectionClosed(kind, closed)
  }

  /** Half of the delay is random, so that brokers do not retry in step. */
  #nextBackoffMs(): number {
    const { settings, world } = this.#options
    const delayMs = exponentialBackoff(settings.backoffMs, settings.backoffMaxMs)(++this.#failures)
    return delayMs * (0.5 + world.random.float() / 2)
  }
}

function isConnectionRefused({ cause }: Faulted): boolean {
  return isError(cause) && 'code' in cause && cause.code === 'ECONNREFUSED'
}
