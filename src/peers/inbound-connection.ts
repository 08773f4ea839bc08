import { type BufferPool, release } from '../base/buffer-pool.ts'
import { Malformed, Reader } from '../base/bytes.ts'
import { type ErrorName, errorCode } from '../base/error-codes.ts'
import { type Faulted, Refused } from '../base/errors.ts'
import type { Clock, Connection } from '../io/world.ts'
import { brokerHeartbeat } from '../protocol/peer/broker-heartbeat.ts'
import { peerCalls } from '../protocol/peer/call-kinds.ts'
import * as wire from '../protocol/peer/calls.ts'
import { envelope } from '../protocol/peer/envelope.ts'
import { frameKinds } from '../protocol/peer/frame.ts'
import type { BrokerHeartbeat, PeerMessage } from '../replica/outbox.ts'
import { HandshakeRefused } from './broker-identity.ts'
import { Channel, type ChannelOwner } from './channel.ts'
import type { ForwardingTarget } from './forwarding.ts'
import { beginFrame, emptyFrame, endFrame, headBytesMax, type ReceivedFrame } from './frames.ts'
import { Acceptor, type HandshakeResult, type PeerCaller, refusalFrame } from './handshake.ts'
import type { LocalPeer } from './local-peer.ts'
import { MessageDecoder } from './message-codec.ts'
import type { PeerSettings } from './settings.ts'
import { UnsupportedCall } from './unsupported-call.ts'

/**
 * Handles requests of one kind. A `Refused` is passed on to the calling broker; any other error is reported as a bug.
 */
export type PeerRequestHandler = (from: number, payload: Buffer) => Promise<Buffer>

/** Receives the events of an inbound connection. `PeerListener` implements it. */
export interface InboundConnectionOwner {
  connectionOpened(connection: InboundConnection, result: HandshakeResult): void
  /**
   * Delivers messages in the order in which they were sent. To keep their pooled batches, the receiver retains them.
   */
  messagesReceived(from: number, messages: readonly PeerMessage[]): void
  brokerHeartbeatReceived(from: number, heartbeat: BrokerHeartbeat): void
  /** Returns the handler for a request; undefined if there is none that this peer may use. */
  handlerOf(from: number, kind: number): PeerRequestHandler | undefined
  requestFailed(from: number, kind: number, error: unknown): void
  /** Returns the target for forwarded requests; null if the peer may not forward any at present. */
  forwardingTarget(from: number): ForwardingTarget | null
  /** Called once. `fault`: what was wrong with the peer or its bytes; null when nothing was. */
  connectionClosed(connection: InboundConnection, reason: string, fault: Faulted | null): void
}

export interface InboundConnectionOptions {
  readonly owner: InboundConnectionOwner
  readonly local: LocalPeer
  readonly clock: Clock
  readonly buffers: BufferPool
  readonly settings: PeerSettings
}

/** Bounds the text that explains a refusal. */
const detailCharactersMax = 1000
const admissionCalls = [peerCalls.admit, peerCalls.replaceDisk, peerCalls.exchangeDisk, peerCalls.survey]
const nothing = Buffer.alloc(0)

/** A connection that a peer has opened: it sends messages and requests, and gets responses. */
export class InboundConnection implements ChannelOwner {
  readonly #options: InboundConnectionOptions
  readonly #channel: Channel
  readonly #acceptor: Acceptor
  /** The time from which the handshake and idle timeouts are counted. */
  #sinceMs: number
  #result: HandshakeResult | null = null
  #decoder: MessageDecoder | null = null
  #requestsInFlight = 0

  constructor(connection: Connection, options: InboundConnectionOptions) {
    const { local, clock, buffers, settings } = options
    this.#options = options
    this.#acceptor = new Acceptor(local, connection.sessionKey)
    this.#sinceMs = clock.monotonic()
    const queueBytesMax = settings.dataQueueBytesMax
    this.#channel = new Channel(connection, { owner: this, clock, buffers, queueBytesMax })
  }

  /** null until the handshake is complete. */
  get handshake(): HandshakeResult | null {
    return this.#result
  }
  get caller(): PeerCaller | null {
    return this.#acceptor.caller
  }
  get remote(): string {
    return this.#channel.remote
  }

  /** Closes the connection if a timeout has passed. */
  checkTimeouts(nowMs: number): void {
    const { connectTimeoutMs, idleTimeoutMs, quietMs } = this.#options.settings
    if (this.#result === null) {
      if (nowMs - this.#sinceMs > connectTimeoutMs) {
        this.destroy('the handshake was not completed in time')
      }
      return
    }
    const { kind } = this.#result
    const mayBeQuiet = kind === 'control' || kind === 'data'
    const timeoutMs = idleTimeoutMs + (mayBeQuiet ? quietMs : 0)
    if (nowMs - Math.max(this.#sinceMs, this.#channel.heardMs) > timeoutMs)
      this.destroy(`nothing was received for ${timeoutMs} ms`)
  }

  /** Restarts the handshake and idle timeouts, after a stall of the event loop. */
  restartTimeouts(nowMs: number): void {
    this.#sinceMs = nowMs
  }

  destroy(reason: string): void {
    this.#channel.destroy(reason)
  }

  frameReceived(frame: ReceivedFrame): void {
    if (this.#result === null) this.#continueHandshake(frame)
    else if (this.#result.kind === 'forwarded') this.#envelopeReceived(frame, this.#result)
    else if (this.#result.kind === 'admission') this.#admissionReceived(frame, this.#result)
    else this.#received(frame, this.#result)
  }

  channelClosed(reason: string, fault: Faulted | null): void {
    this.#options.owner.connectionClosed(this, reason, fault)
  }

  #continueHandshake({ head }: ReceivedFrame): void {
    try {
      const { send, result } = this.#acceptor.receive(head)
      for (const frame of send) this.#channel.send(frame)
      if (result === null) return
      this.#result = result
      if (result.kind === 'forwarded') return
      this.#decoder = new MessageDecoder(result.version)
      this.#channel.frameBytesMax = this.#options.settings.frameBytesMax
      if (result.kind !== 'admission') this.#options.owner.connectionOpened(this, result)
    } catch (error) {
      if (!(error instanceof HandshakeRefused)) throw error
      this.#channel.end(error.explanation, error.asFault, error.isByPeer ? null : refusalFrame(error))
    }
  }

  /** @throws Malformed */
  #received({ head, payload }: ReceivedFrame, { identity, version }: HandshakeResult): void {
    const { owner } = this.#options
    const reader = new Reader(head)
    const kind = reader.int8('kind of frame')
    switch (kind) {
      case frameKinds.messages: {
        const messages = this.#decoder?.messages(reader, payload) ?? []
        owner.messagesReceived(identity.nodeId, messages)
        release(payload)
        break
      }
      case frameKinds.brokerHeartbeat: {
        const heartbeat = brokerHeartbeat.decode(reader, version)
        reader.expectEnd('broker heartbeat')
        owner.brokerHeartbeatReceived(identity.nodeId, heartbeat)
        break
      }
      case frameKinds.ping:
        this.#channel.sendFirst(emptyFrame(frameKinds.pong))
        break
      case frameKinds.request:
        this.#requestReceived(reader, identity.nodeId, version)
        break
      default:
        throw new Malformed(`a frame of unknown kind ${kind}`)
    }
  }

  /** @throws Malformed */
  #envelopeReceived({ head }: ReceivedFrame, { identity }: HandshakeResult): void {
    const { owner } = this.#options
    const reader = new Reader(head)
    const kind = reader.int8('kind of frame')
    if (kind !== frameKinds.envelope) throw new Malformed(`frame ${kind} where an envelope was expected`)
    const origin = envelope.decode(reader, 0)
    reader.expectEnd('envelope')
    const target = owner.forwardingTarget(identity.nodeId)
    if (target === null) {
      this.destroy('its requests cannot be served')
      return
    }
    this.#channel.send(emptyFrame(frameKinds.envelopeAccepted))
    owner.connectionClosed(this, 'it carries Kafka requests now', null)
    target.acceptForwarded(this.#channel.detach(), origin)
  }

  /** @throws Malformed */
  #admissionReceived({ head }: ReceivedFrame, { identity, version }: HandshakeResult): void {
    const reader = new Reader(head)
    const kind = reader.int8('kind of frame')
    if (kind !== frameKinds.request) throw new Malformed(`frame ${kind} where a request was expected`)
    this.#requestReceived(reader, identity.nodeId, version)
  }

  #requestReceived(reader: Reader, from: number, version: number): void {
    const { id, kind, payload } = wire.request.decode(reader, version)
    reader.expectEnd('request')
    const { owner, settings } = this.#options
    const isAllowed = this.#result?.kind !== 'admission' || admissionCalls.some((call) => call.kind === kind)
    const handler = isAllowed ? owner.handlerOf(from, kind) : undefined
    if (handler === undefined) {
      const { code, detail } = new UnsupportedCall(kind)
      this.#refuse(id, code, detail)
    } else if (this.#requestsInFlight >= settings.callsMax) {
      this.#refuse(id, 'THROTTLING_QUOTA_EXCEEDED', `${this.#requestsInFlight} requests are in flight`)
    } else void this.#handle(handler, { from, id, kind, payload })
  }

  async #handle(
    handler: PeerRequestHandler,
    { from, id, kind, payload }: { from: number; id: number; kind: number; payload: Buffer },
  ): Promise<void> {
    this.#requestsInFlight++
    try {
      this.#succeed(id, await handler(from, payload))
    } catch (error) {
      if (error instanceof Refused) this.#refuse(id, error.code, error.detail)
      else {
        this.#options.owner.requestFailed(from, kind, error)
        const explanation = 'the broker that was asked has failed; see peer.call.failed in its log'
        this.#refuse(id, 'UNKNOWN_SERVER_ERROR', explanation)
      }
    } finally {
      this.#requestsInFlight--
    }
  }

  #succeed(id: number, payload: Buffer): void {
    if (this.#result !== null && payload.length + headBytesMax > this.#result.frameBytesMax) {
      this.#refuse(id, 'MESSAGE_TOO_LARGE', `a response of ${payload.length} bytes`)
    } else this.#respond({ id, error: 0, detail: '', payload })
  }

  #refuse(id: number, code: ErrorName, explanation: string): void {
    const detail = explanation.slice(0, detailCharactersMax)
    this.#respond({ id, error: errorCode(code), detail, payload: nothing })
  }

  /** Drops the response when the queue is full because the peer does not read. Its request then times out. */
  #respond(response: { id: number; error: number; detail: string; payload: Buffer }): void {
    if (this.#result === null || !this.#channel.hasCapacity) return
    const writer = beginFrame(frameKinds.response)
    wire.response.encode(writer, response, this.#result.version)
    this.#channel.send(endFrame(writer))
  }
}
