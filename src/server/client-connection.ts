/**
 * One client: its requests are handled in their order of arrival, and the responses are sent in the same order.
 *
 *     socket -> decoder -> pipeline -> responses -> socket
 *
 * When no request may start (earlier ones are in progress, there are too many, the client does not read its responses,
 * memory is short, a batch waits for its partition, or its share of the event loop's turn is used up), the socket is
 * not read. TCP then slows the client down, and nothing accumulates here.
 *
 * Bytes that are not a request close the connection, after the responses to the requests before them.
 */

import { type BufferPool, release } from '../base/buffer-pool.ts'
import { Malformed, sizeOf } from '../base/bytes.ts'
import { Faulted, isError, messageOf, Refused } from '../base/errors.ts'
import { type BrokerEvent, brokerEvent, type EventLevel, type EventName } from '../base/event.ts'
import type { RequestOrigin } from '../base/request-origin.ts'
import type { Purgatory } from '../broker/partitions/purgatory.ts'
import type { Listener } from '../config/listeners.ts'
import { ProduceOrder, type ProducerConnection } from '../handlers/produce-order.ts'
import { type MemoryShortage, unknownSoftware } from '../handlers/request-context.ts'
import { isInMemory } from '../io/deferred-bytes.ts'
import type { LoopBudget } from '../io/loop-budget.ts'
import type { Connection } from '../io/world.ts'
import type { SaslListener } from '../security/authentication/sasl-listener.ts'
import type { WaitingRequest } from './decoded-requests.ts'
import type { Caller, Dispatch, EncodedResponse, Route } from './dispatch.ts'
import { IncomingRequest } from './incoming-request.ts'
import type { Limits } from './limits.ts'
import type { QuotaLedger } from './quotas/quota-ledger.ts'
import { Throttle } from './quotas/throttle.ts'
import type { ReadLines } from './read-slots.ts'
import { InvalidRequestFrame, RequestFrameDecoder } from './request-frame-decoder.ts'
import type { RequestBudget, RequestMemory, WaitingReader } from './request-memory.ts'
import type { RequestMetrics } from './request-metrics.ts'
import { type PendingRequest, type PipelinedCount, RequestPipeline } from './request-pipeline.ts'
import type { ResponseMemory } from './response-memory.ts'
import { ResponseStream } from './response-stream.ts'
import { SaslSession, type SessionContext } from './session.ts'
import type { Spool } from './spool.ts'
import { TurnShare } from './turn-share.ts'

/** What all connections of a listener share. */
export interface ListenerContext extends SessionContext {
  readonly limits: Limits
  readonly buffers: BufferPool
  readonly metrics: RequestMetrics
  readonly quotas: QuotaLedger
  readonly requestMemory: RequestMemory
  readonly responseMemory: ResponseMemory
  readonly readLines: ReadLines
  readonly spool: Spool
  readonly pipelined: PipelinedCount
  readonly loopBudget: LoopBudget
  readonly purgatory: Pick<Purgatory, 'hurry'>
  report(event: BrokerEvent): void
  onClosed(connection: ClientConnection): void
}

type ConnectionState =
  | { readonly kind: 'open' }
  /** No more requests start. Those in progress still get their responses. */
  | { readonly kind: 'finishing' }
  /** The broker has ended its side, and waits for the client to do the same. */
  | { readonly kind: 'ended'; readonly sinceMs: number }
  | { readonly kind: 'closed' }

interface NextRequest {
  readonly frame: Buffer
  readonly route: Route
  /** Counted only while the heap for requests is short. */
  entries?: number
}

/** Bytes that a client may send after the end of its connection, before the connection is destroyed. */
const discardedBytesMax = 1024 * 1024
/** While the broker stops: the bounds on how long an ended connection must be silent before it is closed. */
export const lingerMsMin = 100
const lingerMsMax = 2000
/** A client without a request for this long is idle. Consumers fetch twice a second by default. */
const activeMs = 1000
/** Responses up to this size are written even when the turn's budget is spent: writing costs less than waiting. */
const shortBytes = 64 * 1024
const prefixBytes = 4
/** A connection whose requests are smaller than this is read even while request memory is full. */
const smallRequestBytes = 16 * 1024

export class ClientConnection implements Caller, ProducerConnection, WaitingReader, WaitingRequest {
  readonly id: string
  /** The listener that has accepted the connection; undefined for a connection of the gateway. */
  readonly acceptedBy: Listener | undefined
  readonly throttle: Throttle
  readonly software = unknownSoftware()
  readonly produceOrder: ProduceOrder
  isPipelining = false
  readonly #origin: RequestOrigin
  readonly #connection: Connection
  readonly #listener: ListenerContext
  /** null on a listener without SASL. */
  readonly #session: SaslSession | null
  readonly #dispatch: Pick<Dispatch, 'route' | 'run'>
  readonly #memory: RequestBudget
  readonly #decoder: RequestFrameDecoder
  readonly #incoming: IncomingRequest
  readonly #responses: ResponseStream
  readonly #pipeline: RequestPipeline
  readonly #share: TurnShare
  /** The next request, when it is decoded but not allowed to start yet. */
  #nextRequest: NextRequest | null = null
  #isSending = false
  #isReading = true
  /** The bytes that this connection has charged to `#memory`. */
  #requestBytes = 0
  #lastFrameBytes = 0
  /**
   * The part of `#requestBytes` in frames that handlers still read. They count even after the connection has closed.
   */
  #heldBytes = 0
  /** The bytes reserved in `responseMemory` for a response whose records are being read from the log. */
  #reservedBytes = 0
  #lastActiveMs: number
  #state: ConnectionState = { kind: 'open' }
  /** How many more bytes the client may send after the end of its connection. */
  #discardableBytes = discardedBytesMax

  constructor(
    connection: Connection,
    client: {
      id: string
      origin: RequestOrigin
      listener?: Listener | undefined
      sasl?: SaslListener | undefined
    },
    listener: ListenerContext,
  ) {
    this.id = client.id
    this.#origin = client.origin
    this.acceptedBy = client.listener
    this.#connection = connection
    this.#listener = listener
    this.#session = client.sasl === undefined ? null : new SaslSession(client.origin, client.sasl, listener)
    this.#dispatch = this.#session ?? listener.dispatch
    this.#memory = this.#session?.memory ?? listener.requestMemory
    this.#decoder = new RequestFrameDecoder(listener.limits.frameBytesMax, listener.buffers, this.#session)
    this.#incoming = new IncomingRequest(this.#decoder, listener, {
      charge: (bytes) => this.#charge(bytes),
      onLoaded: () => this.#startRequests(),
      onFailure: (error) => this.#fail(error, null),
    })
    this.#pipeline = new RequestPipeline(
      {
        requestsMax: listener.limits.connectionRequestsMax,
        pipelinedMax: listener.limits.pipelinedRequestsMax,
      },
      listener.pipelined,
    )
    this.#responses = new ResponseStream(connection, listener, {
      onProgress: () => this.#continue(),
      onFailure: (error) => this.#abort(error),
    })
    this.#share = new TurnShare(listener.loopBudget, listener.limits, () => this.#resume())
    this.throttle = new Throttle(listener.quotas, () => this.#resume())
    this.produceOrder = new ProduceOrder(this, listener.clock)
    this.#lastActiveMs = listener.clock.monotonic()
    connection.onData = (chunk) => this.#received(chunk)
    connection.readInto = () => this.#decoder.readInto
    connection.onDrain = () => this.#drained()
    connection.onClose = () => this.#closed()
  }

  get isClosed(): boolean {
    return this.#state.kind === 'closed'
  }

  get origin(): RequestOrigin {
    return this.#session?.origin ?? this.#origin
  }

  /**
   * Reserves response memory for the request in progress, and returns the bytes granted. One counter is enough, because
   * pipelined requests have small responses and reserve nothing.
   */
  readonly reserve = (bytes: number): number => {
    if (this.#state.kind === 'closed') return 0
    const { granted, charged } = this.#listener.responseMemory.reserve(bytes)
    this.#reservedBytes += charged
    return granted
  }

  readonly memoryShortage = (): MemoryShortage | null => {
    const { isShort, isFull } = this.#listener.responseMemory
    if (!isShort && !isFull) return null
    return { windowBytes: this.#responses.windowBytes, admitBatch: () => this.#admitBatch() }
  }

  /** A request gives up its reservation while it waits, or the waiting requests would keep each other out. */
  #admitBatch(): true | Promise<boolean> {
    const memory = this.#listener.responseMemory
    const bytes = this.#reservedBytes
    const admit = (): true => {
      this.reserve(bytes)
      return true
    }
    this.#releaseReserved()
    if (memory.admitsBatch) return admit()
    return memory.untilAdmitted().then((isAdmitted) => isAdmitted && this.#state.kind !== 'closed' && admit())
  }

  /** Closes the connection when the requests in progress are complete. No other request starts. */
  finish(): void {
    if (this.#state.kind === 'open') this.#state = { kind: 'finishing' }
    this.#nextRequest = null
    this.#maybeEnd()
    this.#updateReading()
  }

  /** Like `finish`, but discards any amount of input, because the server's deadline bounds the wait. */
  finishForStop(): void {
    this.#discardableBytes = Infinity
    this.finish()
  }

  /**
   * Closes an ended connection without waiting for an idle client to close its side. The kernel still delivers what it
   * has been given, unless the client sends more: that causes a reset, which drops the rest (RFC 9112 9.6). So the
   * client must have been silent for as long as a slow one would take to read its responses. One that keeps
   * sending gets that time too, and no more.
   */
  closeIfDelivered(nowMs: number): void {
    const state = this.#state
    if (state.kind !== 'ended' || this.#connection.pendingBytes > 0) return
    const { slowReadMs } = this.#responses
    const endedMs = nowMs - state.sinceMs
    const isSilent = nowMs - this.#lastActiveMs >= Math.min(Math.max(slowReadMs, lingerMsMin), lingerMsMax)
    if (endedMs >= (isSilent ? lingerMsMin : Math.max(slowReadMs, lingerMsMax))) this.destroy()
  }

  isActive(nowMs: number): boolean {
    return nowMs - this.#lastActiveMs < activeMs
  }

  async pauseUntil(wait: Promise<unknown>): Promise<void> {
    this.#pipeline.pauses.add(wait)
    await wait
    // Stay paused for the rest of the turn, in which the connection's next batch may begin to wait.
    this.#listener.clock.soon(() => {
      this.#pipeline.pauses.delete(wait)
      this.#startRequests()
    })
  }

  destroy(): void {
    this.#connection.destroy()
  }

  readAgain(): void {
    this.#updateReading()
  }

  startAgain(): void {
    this.#startRequests()
  }

  /** Closes the connection when one of its timeouts has passed. Called at regular intervals. */
  check(nowMs: number): void {
    if (this.#enforceSessionLimits(nowMs)) return
    const { limits } = this.#listener
    const state = this.#state
    const stalledSinceMs = this.#responses.stalledSinceMs ?? (state.kind === 'ended' ? state.sinceMs : null)
    if (stalledSinceMs !== null && nowMs - stalledSinceMs > limits.stalledMs) {
      const what = state.kind === 'ended' ? 'did not close its side' : 'read none of its responses'
      this.#report('info', 'connection.stalled', `${what} for ${limits.stalledMs} ms`)
      this.destroy()
      return
    }
    if (this.throttle.isMuted) {
      this.#lastActiveMs = nowMs
      this.throttle.check()
      return
    }
    if (state.kind !== 'open' || !this.#pipeline.isEmpty || stalledSinceMs !== null) return
    if (this.#incoming.phase === 'complete' || this.#incoming.phase === 'loading') return
    if (this.#decoder.partialBytes > 0) this.#checkPartial(nowMs)
    else if (nowMs - this.#lastActiveMs > limits.idleMs) {
      this.#report('debug', 'connection.idle', `idle for ${limits.idleMs} ms`)
      this.finish()
    }
  }

  #checkPartial(nowMs: number): void {
    const { frameTimeoutMs } = this.#listener.limits
    if (!this.#decoder.isLate(nowMs, frameTimeoutMs)) return
    const received = `${this.#decoder.partialBytes} bytes were received`
    this.#report('warn', 'frame.late', `a request was incomplete after ${frameTimeoutMs} ms: ${received}`)
    this.finish()
  }

  #enforceSessionLimits(nowMs: number): boolean {
    const isExceeded = this.#session?.enforceLimits(nowMs) === true
    if (isExceeded) this.destroy()
    return isExceeded
  }

  #received(chunk: Buffer): void {
    this.#lastActiveMs = this.#listener.clock.monotonic()
    if (this.#state.kind !== 'open') {
      this.#discardableBytes -= chunk.length
      if (this.#discardableBytes < 0) this.destroy()
      return
    }
    this.#charge(chunk.length)
    if (this.#enforceSessionLimits(this.#lastActiveMs)) return
    this.#share.countRead(chunk.length)
    this.#decoder.push(chunk)
    this.#startRequests()
    this.#decoder.copyRemainder()
    // A client that has not authenticated must not write to the disk.
    if (this.#session?.isReady !== false) this.#incoming.maybeSpool(this.#lastActiveMs)
  }

  #charge(bytes: number): void {
    this.#requestBytes += bytes
    if (bytes >= 0) this.#memory.take(bytes)
    else this.#memory.release(-bytes)
  }

  #startRequests(): void {
    // The responses behind a deferred request do not count, because they cannot leave before its own.
    if (!this.#isTooMuchUnread(this.#responses.waitingBytes)) this.#pipeline.resumeDeferred()
    try {
      while (this.#state.kind === 'open' && !this.throttle.isMuted && !this.#isBlocked()) {
        const next = this.#nextRequest ?? this.#decodeNext()
        this.#nextRequest = next
        if (next === null) break
        this.isPipelining ||= this.#pipeline.overlaps(next.route)
        if (!this.#pipeline.mayStart(next.route, prefixBytes + next.frame.length)) break
        if (!this.#hasHeapFor(next) || !this.#share.tryStart()) break
        this.#nextRequest = null
        this.#start(next.frame, next.route)
      }
    } catch (error) {
      this.#fail(error, null)
    }
    this.#updateReading()
  }

  #decodeNext(): NextRequest | null {
    const frame = this.#incoming.next()
    if (frame === null) return null
    const route = this.#dispatch.route(frame)
    if (route.handler.hurriesFetch === true) this.#listener.purgatory.hurry(this.id)
    return { frame, route }
  }

  /** Whether the request may be decoded now. If not, the connection waits in line and is notified. */
  #hasHeapFor(next: NextRequest): boolean {
    const { dispatch } = this.#listener
    // An entry takes at least one byte. Requests before authentication have no lists.
    if (dispatch.decoded.admits(next.frame.length) || this.#session?.isReady === false) return true
    next.entries ??= dispatch.entriesOf(next.frame, next.route)
    if (dispatch.decoded.admits(next.entries)) return true
    dispatch.decoded.join(this, next.entries)
    return false
  }

  /**
   * Whether new requests must wait, because the client has too many unread responses. While response memory is full,
   * any unread response blocks. During SASL authentication, a request in progress blocks too.
   */
  #isBlocked(): boolean {
    if (this.#session?.isReady === false && (this.#session.isClosed || !this.#pipeline.isEmpty)) return true
    return this.#isTooMuchUnread(this.#responses.waitingBytes + this.#pipeline.responseBytes)
  }

  #isTooMuchUnread(bytes: number): boolean {
    return (
      bytes >= this.#listener.limits.connectionOutboundBytesMax ||
      (bytes > 0 && this.#listener.responseMemory.isFull)
    )
  }

  #start(frame: Buffer, route: Route): void {
    const { clock, metrics } = this.#listener
    const startedMs = clock.monotonic()
    this.#lastFrameBytes = frame.length
    const request = this.#pipeline.start(route, prefixBytes + frame.length)
    try {
      const response =
        request.turn?.promise.then(() => this.#dispatch.run(frame, route, this)) ??
        this.#dispatch.run(frame, route, this)
      const complete = (encoded: EncodedResponse): void => {
        const bytes = sizeOf(encoded?.buffers ?? [])
        metrics.count(route.handler.api, clock.monotonic() - startedMs, frame.length, bytes)
        if (route.handler.releasesFrame) release(frame)
        // A deferred request gets no response if its session has expired, but those behind it may have started in time.
        if (encoded === null && request.turn !== null) this.#finishBefore(request)
        else if (this.#hasMemoryFor(route, encoded, bytes)) this.#complete(request, encoded)
        else this.#fail(unreadResponses(bytes), request)
      }
      if (response instanceof Promise) {
        response.then(complete, (error: unknown) => this.#fail(error, request))
        if (route.handler.releasesFrame) this.#hold(request.frameBytes, response)
      } else complete(response)
    } catch (error) {
      this.#fail(error, request)
    }
  }

  /** Charges a large response that its handler has not limited to the free memory, as a fetch does. */
  #hasMemoryFor({ handler }: Route, response: EncodedResponse, bytes: number): boolean {
    if (bytes <= shortBytes || handler.ordering === 'pipelined' || this.#reservedBytes > 0 || this.isClosed)
      return true
    if (response === null || response.references.length > 0 || !response.buffers.every(isInMemory))
      return true
    if (!this.#listener.responseMemory.tryCharge(bytes)) return false
    this.#reservedBytes = bytes
    return true
  }

  /**
   * Keeps a frame counted against the request memory until its handler completes, even if the connection closes first.
   * Otherwise clients that send and disconnect could queue any number of batches for validation.
   */
  #hold(bytes: number, until: Promise<unknown>): void {
    this.#heldBytes += bytes
    const end = (): void => {
      this.#heldBytes -= bytes
      if (this.#state.kind === 'closed') this.#memory.release(bytes)
    }
    until.then(end, end)
  }

  /**
   * Sends the response after the current callback. Those that the callback has completed with it, as a commit round
   * does, share the write, which costs more than a small response.
   */
  #complete(request: PendingRequest, response: EncodedResponse): void {
    if (!this.#pipeline.complete(request, response) || this.#isSending) return
    this.#isSending = true
    // Use a promise instead of queueMicrotask, which jest's fake timers replace.
    void Promise.resolve().then(() => this.#sendCompleted())
  }

  #sendCompleted(): void {
    this.#isSending = false
    if (this.#state.kind === 'closed') return
    const { buffers, references, frameBytes } = this.#pipeline.takeCompleted()
    const nowMs = this.#listener.clock.monotonic()
    this.#lastActiveMs = nowMs
    this.#requestBytes -= frameBytes
    this.#releaseReserved() // from here on the response counts with its actual size
    this.#responses.add(buffers, references)
    if (this.#responses.waitingBytes <= shortBytes || this.#share.mayWrite()) this.#responses.flush(nowMs)
    this.#memory.release(frameBytes)
    if (this.#session?.isClosed === true) this.finish()
    this.#maybeEnd()
    this.#startRequests()
  }

  #releaseReserved(): void {
    this.#listener.responseMemory.release(this.#reservedBytes)
    this.#reservedBytes = 0
  }

  #drained(): void {
    this.#lastActiveMs = this.#listener.clock.monotonic()
    this.#responses.drained(this.#lastActiveMs)
    if (this.#share.mayWrite()) this.#resume()
  }

  /** Continues with waiting responses, then with requests. */
  #resume(): void {
    this.#responses.flush(this.#listener.clock.monotonic())
    this.#continue()
  }

  #continue(): void {
    this.#maybeEnd()
    this.#startRequests()
  }

  /** Closes the connection in the middle of a response, which is the only way to take back its announced size. */
  #abort(error: unknown): void {
    if (error instanceof Refused || error instanceof Faulted) {
      const cause = error instanceof Faulted ? error.description : error.message
      this.#report(
        'info',
        'response.aborted',
        `a fetch was not completed, and the client will repeat it: ${cause}`,
      )
    } else this.#fail(error, null)
    this.destroy()
  }

  /**
   * Closes the connection after an error.
   * @param request the request that failed; null when the error is in the byte stream
   */
  #fail(error: unknown, request: PendingRequest | null): void {
    if (this.#state.kind === 'closed') return
    const { level, event, message, ...details } = failureEvent(error, request?.route)
    this.#report(level, event, message, details)
    if (request === null) this.finish()
    else this.#finishBefore(request)
  }

  /** Closes the connection after the responses to the requests before this one. */
  #finishBefore(request: PendingRequest): void {
    this.#pipeline.drop(request)
    this.#releaseReserved()
    this.finish()
  }

  #maybeEnd(): void {
    if (this.#state.kind !== 'finishing' || !this.#pipeline.isEmpty || this.#responses.waitingBytes > 0)
      return
    this.#state = { kind: 'ended', sinceMs: this.#listener.clock.monotonic() }
    this.#connection.end()
    this.#updateReading()
  }

  /**
   * Pauses or resumes the socket, so that it is read only while requests may start. Once the broker has ended its side,
   * the socket is read again, to notice when the client closes.
   */
  #updateReading(): void {
    if (this.#state.kind === 'closed') return
    // A connection that waits for its next turn keeps its place in the line for memory.
    const mayRead = this.#wantsMore() && this.#hasMemory() && !this.#share.isWaiting
    if (mayRead && this.#incoming.phase === 'complete') {
      this.#incoming.load()
      this.#memory.leave(this)
    }
    const isReading = this.#state.kind === 'ended' || (mayRead && this.#incoming.phase !== 'loading')
    if (isReading === this.#isReading) return
    this.#isReading = isReading
    if (isReading) this.#connection.resume()
    else this.#connection.pause()
  }

  /** Heartbeats, fetches and small records never wait in line behind large requests. */
  #hasMemory(): boolean {
    const isSmall =
      Math.max(this.#lastFrameBytes, this.#requestBytes) < smallRequestBytes &&
      this.#incoming.phase === 'in memory'
    if (!isSmall) return this.#memory.mayRead(this)
    this.#memory.leave(this)
    return true
  }

  #wantsMore(): boolean {
    // A muted connection is read until its next request begins, to notice a client that leaves.
    const isHeld = this.#nextRequest !== null || (this.throttle.isMuted && this.#decoder.partialBytes > 0)
    const isFree =
      this.#state.kind === 'open' && !isHeld && this.#incoming.phase !== 'loading' && !this.#isBlocked()
    // While request memory is full, a connection with requests in progress stays out of the line for memory: completing
    // its requests frees some.
    if (isFree && (this.#pipeline.isEmpty || !this.#memory.isFull)) return true
    this.#memory.leave(this)
    return false
  }

  #closed(): void {
    this.#state = { kind: 'closed' }
    this.#pipeline.drop()
    this.#releaseReserved()
    this.#responses.close()
    this.#incoming.close()
    this.#share.close()
    this.throttle.close()
    this.#session?.close()
    this.#listener.dispatch.decoded.leave(this)
    this.#memory.leave(this)
    this.#memory.release(this.#requestBytes - this.#heldBytes)
    this.#requestBytes = 0
    this.#listener.onClosed(this)
  }

  #report<Level extends EventLevel>(
    level: Level,
    event: EventName<Level>,
    message: string,
    details: object = {},
  ): void {
    this.#listener.report({
      ...brokerEvent(level, event, `${this.origin.address}: ${message}`),
      connection: this.id,
      ...details,
    })
  }
}

function unreadResponses(bytes: number): Refused {
  return new Refused(
    'BROKER_NOT_AVAILABLE',
    `no memory is free for a response of ${bytes} bytes, because clients do not read theirs (lograft.responses.bytes.max)`,
  )
}

/** The event for an error that closes a connection. @param route undefined when the stream itself is at fault */
function failureEvent(error: unknown, route: Route | undefined): BrokerEvent {
  const api = route === undefined ? '' : `${route.handler.api.name} v${route.version}: `
  const cause = error instanceof Faulted ? error.operation : messageOf(error)
  if (error instanceof InvalidRequestFrame)
    return { level: 'warn', event: error.reason === 'size' ? 'frame.size' : 'frame.foreign', message: cause }
  const message = api + cause
  if (error instanceof Malformed) return { level: 'warn', event: 'request.malformed', message }
  if (error instanceof Refused) return { level: 'warn', event: 'request.refused', message }
  return { level: 'error', event: 'request.failed', message, stack: isError(error) ? error.stack : undefined }
}
