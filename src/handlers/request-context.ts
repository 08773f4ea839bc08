import type { Permissions } from '../base/authorizer.ts'
import type { Broker } from '../broker/broker.ts'
import type { RequestQuota } from './request-quota.ts'

/** The client that sent a request, and what its handler may use. */
export interface RequestContext {
  readonly broker: Broker
  readonly version: number
  /** See `RequestOrigin`. */
  readonly listener: string
  readonly principal: string
  /** null on a broker without an authorizer. */
  readonly permissions: Permissions | null
  readonly clientId: string | null
  /** The client's address in the form of Kafka's group descriptions: '/127.0.0.1'. */
  readonly clientHost: string
  /** The id of the connection, for fetches that wait and for the log. */
  readonly connection: string
  readonly arrivedMs: number
  readonly quota: RequestQuota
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
