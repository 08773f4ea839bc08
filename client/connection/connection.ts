/**
 * A connection to one broker. A broker answers requests in the order in which it received them, so pending
 * requests form a queue.
 *
 * Everything is bounded: `inFlightMax` requests on the wire, `queueMax` behind them, and a time-out for each.
 * When the oldest response is late, all others would be late as well. The connection is then closed: that
 * request fails with TimedOut, the others with ConnectionLost.
 */

import { Reader } from '../../src/base/bytes.ts'
import { messageOf } from '../../src/base/errors.ts'
import { Writer } from '../../src/base/writer.ts'
import { decodeResponseHeader, encodeRequestHeader } from '../../src/protocol/header.ts'
import type { AnyApi, RequestInput, ResponseOf } from '../../src/protocol/notation.ts'
import { responseMs } from '../base/delay-warnings.ts'
import { channels } from '../base/diagnostics.ts'
import { ConnectionLost, KafkaError, NotKafka, TimedOut, UnsupportedVersion } from '../base/errors.ts'
import type { Clock, Stream, Timer } from '../base/transport.ts'
import { FrameDecoder, FrameTooLarge } from './frame-decoder.ts'

export interface ConnectionOptions {
  readonly address: string
  readonly clientId: string
  readonly clock: Clock
  readonly inFlightMax: number
  readonly queueMax: number
  readonly responseBytesMax: number
}

/** A request, or a function that creates it for the version that both sides support. */
export type RequestForVersion<A extends AnyApi> = RequestInput<A> | ((version: number) => RequestInput<A>)

export interface VersionRange {
  readonly min: number
  readonly max: number
}

interface PendingRequest {
  readonly api: AnyApi
  readonly version: number
  readonly request: unknown
  readonly deadline: number
  readonly timeoutMs: number
  readonly resolve: (response: unknown) => void
  readonly reject: (reason: KafkaError) => void
  correlationId: number
  /** Monotonic milliseconds; 0 before it is sent. */
  sentAt: number
}

export class Connection {
  readonly address: string
  /** The versions that the broker supports, by API key. The handshake sets them. */
  versions: ReadonlyMap<number, VersionRange> = new Map()
  /** The levels of the cluster's features when the connection was opened (KIP-584). */
  features: ReadonlyMap<string, number> = new Map()
  readonly #stream: Stream
  readonly #options: ConnectionOptions
  readonly #frames: FrameDecoder
  /** Sent and not answered, oldest first. */
  #inFlight: PendingRequest[] = []
  /** Not sent yet, because `inFlightMax` requests are in flight or the broker throttles this client. */
  #queue: PendingRequest[] = []
  #correlationId = 0
  #timer: Timer | null = null
  #timerAt = Infinity
  #closed: KafkaError | null = null
  /**
   * Monotonic milliseconds. The broker enforces a quota, and the client must not send before this time
   * (KIP-219).
   */
  #throttledUntil = 0
  /** When the last request without a response was sent, monotonic milliseconds. */
  #unconfirmedAt = -Infinity
  #hasResponded = false
  #needsDrain = false
  #drainCallbacks: (() => void)[] = []
  /** Called once when the connection has closed. */
  onClose: (reason: KafkaError) => void = () => {}

  constructor(stream: Stream, options: ConnectionOptions) {
    this.address = options.address
    this.#stream = stream
    this.#options = options
    this.#frames = new FrameDecoder(options.responseBytesMax)
    stream.onData = (chunk) => this.#handleData(chunk)
    stream.onClose = (fault) => this.#handleClose(fault)
    stream.onDrain = () => this.#handleDrain()
  }

  get isOpen(): boolean {
    return this.#closed === null
  }

  /** False until the first response: before that, the peer may be something other than a broker. */
  get hasResponded(): boolean {
    return this.#hasResponded
  }

  /**
   * True when the socket's buffer is full. This matters for requests without a response; all others are
   * bounded by `inFlightMax`.
   */
  get needsDrain(): boolean {
    return this.#needsDrain && this.isOpen
  }

  /** Calls back once the socket accepts more data or the connection has closed. */
  onDrain(callback: () => void): void {
    if (this.needsDrain) this.#drainCallbacks.push(callback)
    else callback()
  }

  /** The number of requests without a response so far. */
  get pendingCount(): number {
    return this.#inFlight.length + this.#queue.length
  }

  /**
   * Returns the highest version that both sides support, at most `maxVersion`.
   * @throws UnsupportedVersion
   */
  versionOf(api: AnyApi, maxVersion = Infinity): number {
    const served = this.versions.get(api.key)
    if (served === undefined) {
      throw new UnsupportedVersion(this.address, api.name, 'it does not support this API')
    }
    const version = Math.min(api.clientMax, served.max, maxVersion)
    if (version < api.min || version < served.min) {
      const ranges = `it supports versions ${served.min} to ${served.max}, this client ${api.min} to ${api.clientMax}`
      throw new UnsupportedVersion(this.address, api.name, ranges)
    }
    return version
  }

  /**
   * Sends a request in the highest version that both sides support.
   * @throws UnsupportedVersion, or as `send`
   */
  async request<A extends AnyApi>(
    api: A,
    request: RequestForVersion<A>,
    timeoutMs: number,
    maxVersion?: number,
  ): Promise<ResponseOf<A>> {
    const version = this.versionOf(api, maxVersion)
    const value =
      typeof request === 'function' ? (request as (v: number) => RequestInput<A>)(version) : request
    return this.send(api, value as RequestInput<A>, version, timeoutMs)
  }

  /**
   * Sends a request and resolves with its response.
   * @throws KafkaError: TimedOut, ConnectionLost, NotKafka
   */
  send<A extends AnyApi>(
    api: A,
    request: RequestInput<A>,
    version: number,
    timeoutMs: number,
  ): Promise<ResponseOf<A>> {
    if (this.#closed !== null) return Promise.reject(this.#closed)
    if (this.#queue.length >= this.#options.queueMax) {
      const why = `${this.pendingCount} requests are pending on the connection to ${this.address} (inFlightMax, queueMax)`
      return Promise.reject(new KafkaError('BUFFER_EXHAUSTED', why, { retriable: true }))
    }
    return new Promise<unknown>((resolve, reject) => {
      const deadline = this.#options.clock.monotonic() + timeoutMs
      this.#queue.push({
        api,
        version,
        request,
        deadline,
        timeoutMs,
        resolve,
        reject,
        correlationId: 0,
        sentAt: 0,
      })
      this.#sendQueued()
    }) as Promise<ResponseOf<A>>
  }

  /** Sends a request that has no response, such as Produce with acks 0. */
  sendWithoutResponse<A extends AnyApi>(api: A, request: RequestInput<A>, version: number): void {
    if (this.#closed !== null) throw this.#closed
    this.#write(api, request, version, this.#nextCorrelationId())
    this.#unconfirmedAt = this.#options.clock.monotonic()
  }

  /** True when a request without a response was sent so recently that the broker may not have carried it out. */
  get hasUnconfirmedRequest(): boolean {
    return this.#options.clock.monotonic() - this.#unconfirmedAt < responseMs
  }

  /** Closes the connection and rejects all pending requests with `reason`. */
  close(reason: KafkaError): void {
    if (this.#closed !== null) return
    this.#closed = reason
    this.#timer?.cancel()
    this.#timer = null
    this.#stream.destroy()
    const waiting = [...this.#inFlight, ...this.#queue]
    this.#inFlight = []
    this.#queue = []
    for (const pending of waiting) this.#reject(pending, reason)
    this.#handleDrain()
    this.onClose(reason)
  }

  #handleDrain(): void {
    this.#needsDrain = false
    const callbacks = this.#drainCallbacks
    this.#drainCallbacks = []
    for (const callback of callbacks) callback()
  }

  #nextCorrelationId(): number {
    this.#correlationId = (this.#correlationId + 1) & 0x7fffffff
    return this.#correlationId
  }

  #sendQueued(): void {
    const now = this.#options.clock.monotonic()
    while (
      this.#closed === null &&
      now >= this.#throttledUntil &&
      this.#inFlight.length < this.#options.inFlightMax
    ) {
      const pending = this.#queue.shift()
      if (pending === undefined) break
      pending.correlationId = this.#nextCorrelationId()
      pending.sentAt = now
      try {
        this.#write(pending.api, pending.request as never, pending.version, pending.correlationId)
      } catch (cause) {
        pending.reject(
          new KafkaError('INVALID_REQUEST', `${pending.api.name}: ${messageOf(cause)}`, { cause }),
        )
        continue
      }
      this.#inFlight.push(pending)
      this.#scheduleTimer(pending.deadline)
    }
    for (const pending of this.#queue) this.#scheduleTimer(pending.deadline)
    if (this.#queue.length > 0 && now < this.#throttledUntil) this.#scheduleTimer(this.#throttledUntil)
    const isAwaited = this.pendingCount > 0
    this.#stream.setAwaited?.(isAwaited)
    this.#timer?.setAwaited?.(isAwaited)
  }

  #write(api: AnyApi, request: never, apiVersion: number, correlationId: number): void {
    const writer = new Writer()
    writer.int32(0)
    const header = { apiKey: api.key, apiVersion, correlationId, clientId: this.#options.clientId }
    encodeRequestHeader(writer, header, api.requestHeaderVersion(apiVersion))
    api.encodeRequest(writer, request, apiVersion)
    writer.patchInt32(0, writer.size - 4)
    if (!this.#stream.write(writer.finish())) this.#needsDrain = true
  }

  #handleData(chunk: Buffer): void {
    if (this.#closed !== null) return
    try {
      this.#frames.push(chunk, (frame) => this.#handleResponse(frame))
    } catch (cause) {
      if (!(cause instanceof FrameTooLarge)) throw cause
      this.close(new NotKafka(this.address, describeProtocol(cause, this.#hasResponded), { cause }))
    }
  }

  #handleResponse(frame: Buffer): void {
    if (this.#closed !== null) return
    const pending = this.#inFlight[0]
    if (pending === undefined) {
      this.close(new NotKafka(this.address, 'it sent a response without a request'))
      return
    }
    const { api, version } = pending
    let response: unknown
    try {
      const reader = new Reader(frame)
      const { correlationId } = decodeResponseHeader(reader, api.responseHeaderVersion(version))
      if (correlationId !== pending.correlationId) {
        throw new Error(`it answered request ${correlationId} instead of ${pending.correlationId}`)
      }
      response = api.decodeResponse(reader, version)
    } catch (cause) {
      this.close(new NotKafka(this.address, `${api.name} v${version}: ${messageOf(cause)}`, { cause }))
      return
    }
    this.#inFlight.shift()
    this.#hasResponded = true
    this.#applyThrottle(response)
    if (channels.request.hasSubscribers) this.#publish(pending, null)
    pending.resolve(response)
    this.#sendQueued()
  }

  #reject(pending: PendingRequest, error: KafkaError): void {
    if (channels.request.hasSubscribers) this.#publish(pending, error)
    pending.reject(error)
  }

  #publish({ api, version, sentAt }: PendingRequest, error: KafkaError | null): void {
    const { address, clientId, clock } = this.#options
    const durationMs = sentAt === 0 ? 0 : clock.monotonic() - sentAt
    channels.request.publish({ clientId, address, api: api.name, version, durationMs, error })
  }

  #applyThrottle(response: unknown): void {
    const { throttleTimeMs } = response as { throttleTimeMs?: number }
    if (throttleTimeMs !== undefined && throttleTimeMs > 0) {
      this.#throttledUntil = this.#options.clock.monotonic() + throttleTimeMs
    }
  }

  /** Makes the timer fire at `at` or earlier. */
  #scheduleTimer(at: number): void {
    if (at >= this.#timerAt || this.#closed !== null) return
    this.#timer?.cancel()
    this.#timerAt = at
    const delay = Math.max(0, at - this.#options.clock.monotonic())
    this.#timer = this.#options.clock.setTimer(Math.ceil(delay), () => this.#handleTimer())
  }

  /** A response does not cancel the timer, because that would cost more than a timer that fires early. */
  #handleTimer(): void {
    this.#timer = null
    this.#timerAt = Infinity
    const now = this.#options.clock.monotonic()
    const late = this.#inFlight.find((pending) => pending.deadline <= now)
    if (late !== undefined) {
      this.#inFlight = this.#inFlight.filter((pending) => pending !== late)
      this.#reject(late, this.#timeoutError(late))
      this.close(
        new ConnectionLost(this.address, `it did not answer ${late.api.name} within ${late.timeoutMs} ms`),
      )
      return
    }
    this.#queue = this.#queue.filter((pending) => {
      if (pending.deadline > now) return true
      this.#reject(pending, this.#timeoutError(pending))
      return false
    })
    for (const pending of this.#inFlight) this.#scheduleTimer(pending.deadline)
    this.#sendQueued()
  }

  #timeoutError(pending: PendingRequest): TimedOut {
    return new TimedOut(`${pending.api.name} to broker ${this.address}`, pending.timeoutMs)
  }

  #handleClose(fault: Error | null): void {
    if (this.#closed !== null) return
    if (fault instanceof KafkaError) this.close(fault)
    else if (this.#frames.isMidFrame)
      this.close(new ConnectionLost(this.address, 'it ended in the middle of a response'))
    else this.close(new ConnectionLost(this.address, fault?.message ?? 'the broker closed it'))
  }
}

function describeProtocol(fault: FrameTooLarge, hasResponded: boolean): string {
  if (hasResponded) return fault.message
  const head = fault.head.toString('latin1')
  if (head.startsWith('HTTP')) return 'it is an HTTP server'
  if (head.startsWith('SSH')) return 'it is an SSH server'
  if (fault.head[0] === 0x15 || fault.head[0] === 0x16) return 'it speaks TLS'
  return `it answered ${fault.message}`
}
