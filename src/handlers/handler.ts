/**
 * The handler of an API: it gets the decoded request and returns the response. There is a file for each API,
 * and table.ts lists them all.
 */
import type { Broker } from '../broker/broker.ts'
import type { AnyApi, RequestOf, ResponseInput } from '../protocol/notation.ts'

/** The client that sent a request, and what its handler may use. */
export interface RequestContext {
  readonly broker: Broker
  readonly version: number
  /** See `RequestOrigin`. */
  readonly listener: string
  readonly principal: string
  readonly clientId: string | null
  /** The client's address in the form of Kafka's group descriptions: '/127.0.0.1'. */
  readonly clientHost: string
  /** The id of the connection, for fetches that wait and for the log. */
  readonly connection: string
  readonly arrivedMs: number
  /**
   * Reserves memory for a large response until it has been sent, and returns how many bytes were granted.
   * This bounds the memory of all responses that wait for slow clients. A fetch returns at least one batch,
   * whatever it was granted.
   */
  readonly reserve: (bytes: number) => number
  /**
   * Transfers the caller's references to these buffers to the response, which contains them. They are
   * released when it has been sent (base/buffer-pool.ts).
   */
  readonly transfer: (buffers: readonly Buffer[]) => void
}

/** The result of a request that gets no response (acks=0). */
export const noResponse: unique symbol = Symbol('no response')
export type NoResponse = typeof noResponse

export interface ApiHandler {
  readonly api: AnyApi
  /**
   * A pipelined handler does all that depends on the order of requests before its first await. So the
   * connection may start the next pipelined request while this one is in progress. All other requests wait
   * for those before them.
   */
  readonly isPipelined: boolean
  /**
   * The memory of the request is released when the request is complete. What is needed longer must be
   * retained.
   */
  readonly releasesFrame: boolean
  handle(request: never, context: RequestContext): unknown
}

/**
 * Declares the handler of an API. `handle` returns the response, a promise of it, or `noResponse`. An error
 * that it throws closes the connection, so that refusals have to become error codes of the response.
 */
export function handler<A extends AnyApi>(
  api: A,
  handle: (
    request: RequestOf<A>,
    context: RequestContext,
  ) => ResponseInput<A> | NoResponse | Promise<ResponseInput<A> | NoResponse>,
  options: { isPipelined?: boolean; releasesFrame?: boolean } = {},
): ApiHandler {
  return {
    api,
    isPipelined: options.isPipelined ?? false,
    releasesFrame: options.releasesFrame ?? false,
    handle,
  }
}
