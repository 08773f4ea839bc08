/**
 * A connection to one broker. A broker responds to requests in the order in which it received them, so pending
 * requests form a queue.
 *
 * Everything is bounded: `inFlightMax` requests on the wire, `queueMax` waiting after them, and a timeout for each.
 * When the oldest response is late, all others would be late as well. The connection is then closed: that
 * request fails with TimedOut, the others with ConnectionLost.
 *
 * A request without a response is pending until the operating system has accepted it. The system may still discard it
 * when the socket closes, so whoever closes in order calls `confirm` first.
 */

import { Reader } from '../../src/base/bytes.ts'
import { messageOf } from '../../src/base/errors.ts'
import { Writer } from '../../src/base/writer.ts'
import { ApiVersions } from '../../src/protocol/apis/api-versions.ts'
import { Metadata } from '../../src/protocol/apis/metadata.ts'
import { SaslAuthenticate } from '../../src/protocol/apis/sasl-authenticate.ts'
import { SaslHandshake } from '../../src/protocol/apis/sasl-handshake.ts'
import { decodeResponseHeader, encodeRequestHeader } from '../../src/protocol/header.ts'
import type { AnyApi, RequestInput, ResponseOf } from '../../src/protocol/notation.ts'
import { responseMs } from '../base/delay-warnings.ts'
import { channels } from '../base/diagnostics.ts'
import {
  asKafkaError,
  ConnectionLost,
  KafkaError,
  NotKafka,
  TimedOut,
  UnsupportedVersion,
} from '../base/errors.ts'
import type { Clock, RequestObserver, Stream, Timer } from '../base/transport.ts'
import { ClientFrameDecoder, describeProtocol, FrameTooLarge } from './frame-decoder.ts'

export interface ConnectionOptions {
  readonly address: string
  readonly clientId: string
  readonly clock: Clock
  readonly idleTimeoutMs?: number
  readonly inFlightMax: number
  readonly queueMax: number
  readonly responseBytesMax: number
  readonly onThrottled?: ((api: string, throttleTimeMs: number) => void) | undefined
  readonly requestObserver?: RequestObserver | undefined
}

/** A request, or a function that creates it for the version that both sides support. */
export type RequestForVersion<A extends AnyApi> = RequestInput<A> | ((version: number) => RequestInput<A>)

export interface VersionRange {
  readonly min: number
  readonly max: number
}

export interface PendingRequest {
  readonly api: AnyApi
  readonly version: number
  readonly request: unknown
  readonly hasResponse: boolean
  /** Monotonic milliseconds. Throttling postpones it. */
  deadline: number
  readonly timeoutMs: number
  /** Monotonic milliseconds. */
  readonly queuedAt: number
  readonly resolve: (response: unknown) => void
  readonly reject: (reason: KafkaError) => void
  correlationId: number
  /** Monotonic milliseconds; 0 before it is sent. */
  sentAt: number
}

/** The authentication of a connection, which the broker may limit in time (KIP-368). */
export interface SaslSession {
  /** Monotonic milliseconds. From then on no request is sent until `authenticate` has succeeded again. */
  readonly renewAt: number
  authenticate(): Promise<void>
}

/** Throttling postpones a timeout by at most this much at a time. */
const throttleGraceMaxMs = 300_000

/** A connection is silent when a request has waited this long, and no response has arrived meanwhile. */
const silenceMs = 2_000

/** Marks the correlation ids of requests that expect no response. Azure Event Hubs responds to them anyway. */
const noResponseBit = 0x4000_0000

const isSasl = ({ key }: AnyApi): boolean => key === SaslHandshake.key || key === SaslAuthenticate.key

export class Connection {
  readonly address: string
  /** The versions that the broker supports, by API key. The handshake sets them. */
  versions: ReadonlyMap<number, VersionRange> = new Map()
  /** The levels of the cluster's features when the connection was opened (KIP-584). */
  features: ReadonlyMap<string, number> = new Map()
  /** The highest feature level that the broker's release of lograft supports; 0 for any other broker. */
  levelMax = 0
  /** null without SASL. */
  session: SaslSession | null = null
  /** The broker closed it at the first request after ApiVersions, as it does when it requires SASL. */
  wasTurnedAway = false
  readonly #stream: Stream
  readonly #options: ConnectionOptions
  readonly #frames: ClientFrameDecoder
  /** Sent and awaiting a response, oldest first. */
  #inFlight: PendingRequest[] = []
  /** Requests without a response that wait in the stream's buffer, oldest first. */
  #buffered: PendingRequest[] = []
  /** Not sent yet, because `inFlightMax` requests are in flight, or during throttling or re-authentication. */
  #queue: PendingRequest[] = []
  /** The length of the queue that the observer knows. */
  #reportedLength = 0
  #correlationId = 0
  #timer: Timer | null = null
  #timerAt = Infinity
  #closed: KafkaError | null = null
  /** Monotonic milliseconds. The broker enforces a quota: nothing is sent before this time (KIP-219). */
  #throttledUntil = 0
  /** When the last request without a response was sent, monotonic milliseconds. */
  #unconfirmedAt = -Infinity
  /** The number of further responses that show that the broker has read that request. */
  #responsesToConfirm = 0
  /** The monotonic time of the last response, or of the last request that expects no response, in ms. */
  #usedAt: number
  /** The monotonic time of the last response, in ms. */
  #respondedAt = -Infinity
  #lastResponseKey: number | null = null
  #isReauthenticating = false
  /** Called once when the connection has closed. */
  onClose: (reason: KafkaError) => void = () => {}
  /** The same, for the share session that lives on this connection. */
  onSessionEnd: ((reason: KafkaError) => void) | null = null
  /** Called repeatedly while a request has waited `silenceMs` or longer and the broker sends no response. */
  onSilent: () => void = () => {}

  constructor(stream: Stream, options: ConnectionOptions) {
    this.address = options.address
    this.#stream = stream
    this.#options = options
    this.#usedAt = options.clock.monotonic()
    this.#frames = new ClientFrameDecoder(options.responseBytesMax)
    stream.onData = (chunk) => this.#handleData(chunk)
    stream.onClose = (fault) => this.#handleClose(fault)
    stream.onDrain = () => {
      const last = this.#buffered.at(-1)
      if (stream.flush === undefined && last !== undefined) this.#handleFlushed(last)
    }
  }

  get isOpen(): boolean {
    return this.#closed === null
  }

  /** Returns whether the connection can take a request. One that was idle for `idleTimeoutMs` is closed instead. */
  checkUsable(): boolean {
    const { clock, idleTimeoutMs = Infinity } = this.#options
    const isBusy = this.pendingCount > 0 || this.#isReauthenticating
    if (!isBusy && clock.monotonic() - Math.max(this.#usedAt, this.#throttledUntil) >= idleTimeoutMs)
      this.close(new ConnectionLost(this.address, `it was idle for ${idleTimeoutMs} ms (idleTimeoutMs)`))
    return this.isOpen
  }

  /** False until the first response: before that, the peer may be something other than a broker. */
  get hasResponded(): boolean {
    return this.#lastResponseKey !== null
  }

  get isThrottled(): boolean {
    return this.#options.clock.monotonic() < this.#throttledUntil
  }

  /**
   * Whether a request has waited `silenceMs` with no response arriving. The broker may be holding it, or may be dead.
   */
  get isSilent(): boolean {
    return this.#options.clock.monotonic() >= this.#silentAt
  }

  get #silentAt(): number {
    const oldest = this.#inFlight[0] ?? this.#buffered[0]
    return oldest === undefined ? Infinity : Math.max(oldest.sentAt, this.#respondedAt) + silenceMs
  }

  /** The number of requests that have not completed. */
  get pendingCount(): number {
    return this.#inFlight.length + this.#buffered.length + this.#queue.length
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
    return this.#enqueue(api, request, version, timeoutMs, true) as Promise<ResponseOf<A>>
  }

  /**
   * Sends a request that has no response, such as Produce with acks 0. Resolves when it has left the process.
   * @throws as `request`
   */
  sendWithoutResponse<A extends AnyApi>(
    api: A,
    request: RequestInput<A>,
    timeoutMs: number,
  ): Promise<undefined> {
    return this.#enqueue(api, request, this.versionOf(api), timeoutMs, false) as Promise<undefined>
  }

  #enqueue(
    api: AnyApi,
    request: unknown,
    version: number,
    timeoutMs: number,
    hasResponse: boolean,
  ): Promise<unknown> {
    if (this.#closed !== null) return Promise.reject(this.#closed)
    if (this.#queue.length >= this.#options.queueMax && !isSasl(api)) {
      const why = `${this.pendingCount} requests are pending on the connection to ${this.address} (inFlightMax, queueMax)`
      return Promise.reject(new KafkaError('BUFFER_EXHAUSTED', why, { retriable: true }))
    }
    return new Promise<unknown>((resolve, reject) => {
      const now = this.#options.clock.monotonic()
      const deadline = now + timeoutMs + Math.min(Math.max(this.#throttledUntil - now, 0), throttleGraceMaxMs)
      const pending = {
        api,
        version,
        request,
        hasResponse,
        deadline,
        timeoutMs,
        queuedAt: now,
        resolve,
        reject,
        correlationId: 0,
        sentAt: 0,
      }
      if (isSasl(api)) this.#queue.unshift(pending)
      else this.#queue.push(pending)
      this.#sendQueued()
    })
  }

  /** False while the broker may not have read a request without a response. */
  get isConfirmed(): boolean {
    return this.#responsesToConfirm === 0
  }

  /** True when the last request without a response is unconfirmed, and too recent to assume that it has arrived. */
  get mayLoseRequest(): boolean {
    return !this.isConfirmed && this.#options.clock.monotonic() - this.#unconfirmedAt < responseMs
  }

  /**
   * Resolves when the broker has read all earlier requests, which its response to one more shows.
   * @throws as `request`
   */
  async confirm(timeoutMs: number): Promise<void> {
    await this.request(Metadata, { topics: [] }, timeoutMs)
  }

  /** Closes the connection and rejects all pending requests with `reason`. */
  close(reason: KafkaError): void {
    if (this.#closed !== null) return
    this.#closed = reason
    this.#timer?.cancel()
    this.#timer = null
    this.#stream.destroy()
    const waiting = [...this.#inFlight, ...this.#buffered, ...this.#queue]
    this.#inFlight = []
    this.#buffered = []
    this.#queue = []
    for (const pending of waiting) this.#reject(pending, reason)
    this.onClose(reason)
    this.onSessionEnd?.(reason)
  }

  #nextCorrelationId(): number {
    this.#correlationId = (this.#correlationId + 1) % noResponseBit
    return this.#correlationId
  }

  #sendQueued(): void {
    const now = this.#options.clock.monotonic()
    while (this.isOpen && now >= this.#throttledUntil && this.#inFlight.length < this.#options.inFlightMax) {
      const pending = this.#queue[0]
      if (pending === undefined || (this.#isSessionDue() && !isSasl(pending.api))) break
      this.#queue.shift()
      this.#write(pending, now)
    }
    for (const pending of this.#queue) this.#scheduleTimer(pending.deadline)
    if (this.#queue.length > 0 && now < this.#throttledUntil) this.#scheduleTimer(this.#throttledUntil)
    if (this.#queue.length !== this.#reportedLength) {
      this.#reportedLength = this.#queue.length
      this.#options.requestObserver?.queueChanged(this.address, this.#reportedLength)
    }
    this.#updateAwaited()
    if (this.#queue.length > 0) this.#renewSession()
  }

  #updateAwaited(): void {
    const isAwaited = this.pendingCount > 0
    this.#stream.setAwaited?.(isAwaited)
    this.#timer?.setAwaited?.(isAwaited)
  }

  #isSessionDue(): boolean {
    return this.session !== null && this.#options.clock.monotonic() >= this.session.renewAt
  }

  /** Waits for the responses in flight first, so that a failure cannot leave their outcome unknown. */
  #renewSession(): void {
    if (this.#isReauthenticating || this.#inFlight.length > 0 || !this.#isSessionDue() || !this.isOpen) return
    this.#isReauthenticating = true
    this.session?.authenticate().then(
      () => {
        this.#isReauthenticating = false
        this.#sendQueued()
      },
      (cause: unknown) => this.close(asKafkaError(cause)),
    )
  }

  #write(pending: PendingRequest, now: number): void {
    const { api, version: apiVersion, hasResponse } = pending
    const correlationId = this.#nextCorrelationId() | (hasResponse ? 0 : noResponseBit)
    const header = { apiVersion, correlationId, clientId: this.#options.clientId }
    pending.correlationId = correlationId
    pending.sentAt = now
    let hasSpace: boolean
    try {
      hasSpace = this.#stream.write(requestFrame(api, pending.request as never, header))
    } catch (cause) {
      pending.reject(new KafkaError('INVALID_REQUEST', `${api.name}: ${messageOf(cause)}`, { cause }))
      return
    }
    this.#scheduleTimer(Math.min(pending.deadline, now + silenceMs))
    if (hasResponse) {
      this.#inFlight.push(pending)
      return
    }
    this.#buffered.push(pending)
    if (this.#stream.flush !== undefined) this.#stream.flush(() => this.#handleFlushed(pending))
    else if (hasSpace) this.#handleFlushed(pending)
    this.#responsesToConfirm = this.#inFlight.length + 1
  }

  /** Completes the requests without a response up to `last`, which have left the process. */
  #handleFlushed(last: PendingRequest): void {
    this.#usedAt = this.#unconfirmedAt = this.#options.clock.monotonic()
    for (const pending of this.#buffered.splice(0, this.#buffered.indexOf(last) + 1)) {
      this.#report(pending, 0, null)
      pending.resolve(undefined)
    }
    this.#updateAwaited()
  }

  #handleData(chunk: Buffer): void {
    if (this.#closed !== null) return
    try {
      this.#frames.decode(chunk, (frame) => this.#handleResponse(frame))
    } catch (cause) {
      if (!(cause instanceof FrameTooLarge)) throw cause
      this.close(new NotKafka(this.address, describeProtocol(cause, this.hasResponded), { cause }))
    }
  }

  #handleResponse(frame: Buffer): void {
    if (this.#closed !== null) return
    this.#usedAt = this.#respondedAt = this.#options.clock.monotonic()
    if (this.#unconfirmedAt > -Infinity && frame.length >= 4 && frame.readInt32BE(0) >= noResponseBit) return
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
        throw new Error(`it responded to request ${correlationId} instead of ${pending.correlationId}`)
      }
      response = api.decodeResponse(reader, version)
    } catch (cause) {
      this.close(new NotKafka(this.address, `${api.name} v${version}: ${messageOf(cause)}`, { cause }))
      return
    }
    this.#inFlight.shift()
    this.#lastResponseKey = api.key
    if (this.#responsesToConfirm > 0) this.#responsesToConfirm--
    this.#applyThrottle(api, response)
    if (channels.request.hasSubscribers) this.#publish(pending, null)
    this.#report(pending, frame.length + 4, null)
    pending.resolve(response)
    this.#sendQueued()
  }

  #reject(pending: PendingRequest, error: KafkaError): void {
    if (channels.request.hasSubscribers) this.#publish(pending, error)
    this.#report(pending, 0, error)
    pending.reject(error)
  }

  #report(request: PendingRequest, responseBytes: number, error: KafkaError | null): void {
    const { requestObserver, clock } = this.#options
    if (requestObserver === undefined) return
    const { api, version, correlationId, queuedAt } = request
    const sentAt = request.sentAt || clock.monotonic()
    requestObserver.requestEnded({
      address: this.address,
      api,
      version,
      correlationId,
      queuedAt,
      sentAt,
      responseBytes,
      error,
    })
  }

  #publish({ api, version, sentAt }: PendingRequest, error: KafkaError | null): void {
    const { address, clientId, clock } = this.#options
    const durationMs = sentAt === 0 ? 0 : clock.monotonic() - sentAt
    channels.request.publish({ clientId, address, api: api.name, version, durationMs, error })
  }

  /** The broker reads nothing while it throttles, so that time does not count towards timeouts. */
  #applyThrottle(api: AnyApi, response: unknown): void {
    const { throttleTimeMs = 0 } = response as { throttleTimeMs?: number }
    if (throttleTimeMs <= 0) return
    const { address, clientId, clock } = this.#options
    this.#throttledUntil = Math.max(this.#throttledUntil, clock.monotonic() + throttleTimeMs)
    for (const pending of [...this.#inFlight, ...this.#buffered, ...this.#queue])
      pending.deadline += Math.min(throttleTimeMs, throttleGraceMaxMs)
    this.#options.onThrottled?.(api.name, throttleTimeMs)
    if (channels.throttled.hasSubscribers)
      channels.throttled.publish({ clientId, address, api: api.name, throttleTimeMs })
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
    const sent = [...this.#inFlight, ...this.#buffered]
    const late = sent.find((pending) => pending.deadline <= now)
    if (late !== undefined) {
      this.#inFlight = this.#inFlight.filter((pending) => pending !== late)
      this.#buffered = this.#buffered.filter((pending) => pending !== late)
      this.#reject(late, this.#timeoutError(late))
      this.close(
        new ConnectionLost(
          this.address,
          `it did not ${late.hasResponse ? 'respond to' : 'read'} ${late.api.name} within ${Math.round(late.timeoutMs)} ms`,
        ),
      )
      return
    }
    this.#queue = this.#queue.filter((pending) => {
      if (pending.deadline > now) return true
      this.#reject(pending, this.#timeoutError(pending))
      return false
    })
    for (const pending of sent) this.#scheduleTimer(pending.deadline)
    const { isSilent } = this
    this.#scheduleTimer(isSilent ? now + silenceMs : this.#silentAt)
    this.#sendQueued()
    if (isSilent) this.onSilent()
  }

  #timeoutError(pending: PendingRequest): TimedOut {
    return new TimedOut(`${pending.api.name} to broker ${this.address}`, pending.timeoutMs)
  }

  #handleClose(fault: Error | null): void {
    if (this.#closed !== null) return
    this.wasTurnedAway = this.#lastResponseKey === ApiVersions.key && this.#inFlight.length > 0
    if (fault instanceof KafkaError) this.close(fault)
    else if (this.#frames.partialBytes > 0)
      this.close(new ConnectionLost(this.address, 'it ended in the middle of a response'))
    else this.close(new ConnectionLost(this.address, fault?.message ?? 'the broker closed it'))
  }
}

/** Encodes a request with its size and header. */
function requestFrame(
  api: AnyApi,
  request: never,
  header: { apiVersion: number; correlationId: number; clientId: string },
): readonly Buffer[] {
  const writer = new Writer()
  writer.int32(0)
  encodeRequestHeader(writer, { apiKey: api.key, ...header }, api.requestHeaderVersion(header.apiVersion))
  api.encodeRequest(writer, request, header.apiVersion)
  writer.patchInt32(0, writer.size - 4)
  return writer.finish()
}
