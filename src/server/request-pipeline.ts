/**
 * The requests of one connection in their order of arrival. Responses are sent in the same order, whichever is
 * ready first.
 *
 * A request starts when all requests before it are complete, or when it and all those in progress are
 * pipelined. Only produce requests are pipelined, because their order is fixed before their responses are known.
 * Any other request could take effect before an earlier one.
 *
 * A producer asks for metadata between its batches, several times a second while leaders move. If that drained the
 * pipeline, the connection would fall behind by one commit each time. So such a request is deferred: it only takes its
 * place in the order, and is handled when it has reached the front.
 */
import { sizeOf } from '../base/bytes.ts'
import { discardAll, type ResponsePart } from '../io/deferred-bytes.ts'
import type { EncodedResponse, Route } from './dispatch.ts'

export interface PendingRequest {
  readonly route: Route
  readonly frameBytes: number
  /** Resolves when a deferred request may be handled; null for any other request. */
  readonly turn: PromiseWithResolvers<void> | null
  /** undefined while the request is in progress. */
  response: EncodedResponse | undefined
}

/** The number of requests beyond the first of each connection, over all connections. */
export interface PipelinedCount {
  count: number
}

/** A deferred request is decoded without waiting for heap, so it must be small. */
const deferredBytesMax = 16 * 1024

const isPipelined = (route: Route): boolean => route.handler.ordering === 'pipelined'

export class RequestPipeline {
  readonly #requestsMax: number
  readonly #pipelinedMax: number
  readonly #pipelined: PipelinedCount
  readonly #requests: PendingRequest[] = []
  #inProgress = 0
  #responseBytes = 0
  /** The waits during which no request starts. */
  readonly pauses = new Set<Promise<unknown>>()

  constructor(limits: { requestsMax: number; pipelinedMax: number }, pipelined: PipelinedCount) {
    this.#requestsMax = limits.requestsMax
    this.#pipelinedMax = limits.pipelinedMax
    this.#pipelined = pipelined
  }

  get size(): number {
    return this.#requests.length
  }
  get isEmpty(): boolean {
    return this.#requests.length === 0
  }

  /** The size of the responses that wait for earlier ones. */
  get responseBytes(): number {
    return this.#responseBytes
  }

  /** Whether a request and an earlier one, whose response has not been sent, are both pipelined. */
  overlaps(route: Route): boolean {
    return isPipelined(route) && this.#requests.some((earlier) => isPipelined(earlier.route))
  }

  get #isOpenAtEnd(): boolean {
    const last = this.#requests.at(-1)
    return last !== undefined && (isPipelined(last.route) || last.turn !== null)
  }

  #defers(route: Route, frameBytes: number): boolean {
    return route.handler.ordering === 'deferrable' && frameBytes <= deferredBytesMax && this.#isOpenAtEnd
  }

  mayStart(route: Route, frameBytes: number): boolean {
    if (this.isEmpty) return true
    if (this.#requests.length >= this.#requestsMax || this.pauses.size > 0) return false
    if (this.#inProgress === 0) return true
    const joins = isPipelined(route) ? this.#isOpenAtEnd : this.#defers(route, frameBytes)
    return joins && this.#pipelined.count < this.#pipelinedMax
  }

  start(route: Route, frameBytes: number): PendingRequest {
    const turn = this.#defers(route, frameBytes) ? Promise.withResolvers<void>() : null
    const request: PendingRequest = { route, frameBytes, turn, response: undefined }
    if (this.#requests.push(request) > 1) this.#pipelined.count++
    this.#inProgress++
    return request
  }

  /** Lets a deferred request be handled if it has reached the front. */
  resumeDeferred(): void {
    this.#requests[0]?.turn?.resolve()
  }

  /** Stores the response of a request. Returns false when the request has been dropped. */
  complete(request: PendingRequest, response: EncodedResponse): boolean {
    if (!this.#requests.includes(request)) {
      discardAll(response?.buffers ?? [])
      return false
    }
    request.response = response
    this.#inProgress--
    this.#responseBytes += bytesOf(response)
    return true
  }

  /** Removes the complete requests at the front, and returns their responses and the size of their frames. */
  takeCompleted(): { buffers: ResponsePart[]; references: Buffer[]; frameBytes: number } {
    const buffers: ResponsePart[] = []
    const references: Buffer[] = []
    let frameBytes = 0
    for (let first = this.#requests[0]; first?.response !== undefined; first = this.#requests[0]) {
      if (first.response !== null) {
        for (const buffer of first.response.buffers) buffers.push(buffer)
        for (const reference of first.response.references) references.push(reference)
      }
      this.#responseBytes -= bytesOf(first.response)
      frameBytes += first.frameBytes
      this.#requests.shift()
      if (this.#requests.length > 0) this.#pipelined.count--
    }
    return { buffers, references, frameBytes }
  }

  /** Drops a request and all after it, because the client would mistake their responses for the missing one. */
  drop(request: PendingRequest | undefined = this.#requests[0]): void {
    const at = request === undefined ? -1 : this.#requests.indexOf(request)
    if (at < 0) return
    for (const dropped of this.#requests.splice(at)) {
      if (dropped.response === undefined) this.#inProgress--
      else this.#responseBytes -= bytesOf(dropped.response)
      discardAll(dropped.response?.buffers ?? [])
      this.#pipelined.count--
    }
    if (at === 0) this.#pipelined.count++ // the first request of a connection is not counted
  }
}

function bytesOf(response: EncodedResponse): number {
  return response === null ? 0 : sizeOf(response.buffers)
}
