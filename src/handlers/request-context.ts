import type { Broker } from '../broker/broker.ts'
import type { Permissions } from '../machines/security/authorizer.ts'
import type { ProduceOrder } from './produce-order.ts'

/**
 * The client software name and version from the connection's ApiVersions request; '' before that request.
 * @source KIP-511
 */
export interface ClientSoftware {
  name: string
  version: string
}

export const unknownSoftware = (): ClientSoftware => ({ name: '', version: '' })

/** The client that sent a request, and what its handler may use. */
export interface RequestContext {
  readonly broker: Broker
  readonly version: number
  /** See `RequestOrigin`. */
  readonly listener: string
  readonly principal: string
  /** What the sender may do; null on a broker without an authorizer. */
  readonly permissions: Permissions | null
  readonly clientId: string | null
  /** The client's address in the form of Kafka's group descriptions: '/127.0.0.1'. */
  readonly clientHost: string
  /** The id of the connection, for fetches that wait and for the log. */
  readonly connection: string
  readonly software: ClientSoftware
  readonly produceOrder: ProduceOrder
  readonly arrivedMs: number
  /** How far the test kit has advanced the broker's clock beyond the one that has stamped the request's records. */
  readonly producerClockLagMs?: number
  readonly quota: RequestQuota
  /**
   * Reserves memory for a large response until it has been sent, and returns how many bytes were granted.
   * This bounds the memory of all responses that wait for slow clients. A fetch returns at least one batch,
   * whatever it was granted.
   */
  readonly reserve: (bytes: number) => number
  /** Returns null unless the memory for responses is short. */
  readonly memoryShortage?: (() => MemoryShortage | null) | undefined
  /**
   * Counts entries for a response whose rows are much larger than those of the request (config/request-entries.ts).
   * @throws Refused INVALID_REQUEST if one request may not have as many
   */
  readonly chargeEntries: (entries: number) => void
  /**
   * Runs `build` when few other responses of this kind are being built, and memory for responses is free. It is for
   * a response that grows with the broker's state, so that the entries of the request do not account for it.
   * @throws Refused if the connection has closed meanwhile
   */
  readonly buildWide: <T>(kind: string, build: () => T | Promise<T>) => Promise<T>
  /**
   * Whether the request may stay in memory for as long as its client chooses. If not, it must respond now. A fetch
   * without records then calls `delayResponse`, or its client would ask again at once.
   */
  readonly admitWait: () => boolean
  /** Holds the encoded response back for at most this long. */
  readonly delayResponse: (maxWaitMs: number) => void
  /**
   * Transfers the caller's references to these buffers to the response, which contains them. They are
   * released when it has been sent (base/buffer-pool.ts).
   */
  readonly transfer: (buffers: readonly Buffer[]) => void
}

/** The limits on a response while memory is short (server/response-memory.ts). */
export interface MemoryShortage {
  /** How many bytes the response should hold in memory at most. */
  readonly windowBytes: number
  /** To be awaited before a large batch is read into memory. Resolves with false if no memory became free in time. */
  admitBatch(): true | Promise<boolean>
}

/** The result of a request that gets no response (acks=0). */
export const noResponse: unique symbol = Symbol('no response')
export type NoResponse = typeof noResponse

/**
 * What happens to a mutation beyond the quota. 'mute' carries it out, for clients that do not know
 * THROTTLING_QUOTA_EXCEEDED. 'reject' does not mute, for connections that also carry records.
 */
export type WhenExceeded = 'mute' | 'reject' | 'rejectAndMute'

/** The quota checks that handlers make themselves. All others are in src/server/quotas. */
export interface RequestQuota {
  /** Whether the client has a consumer_byte_rate. Only fetches may then give it records, because only they are charged. */
  readonly limitsFetchedBytes: boolean
  /** The bytes that a fetch may return, or null when it is throttled and must return nothing. */
  admitFetch(): number | null
  /**
   * Runs `act`, which creates or deletes this many partitions, and charges them unless it is refused.
   * @throws Refused THROTTLING_QUOTA_EXCEEDED
   * @source KIP-599
   */
  mutate<T>(partitions: number, whenExceeded: WhenExceeded, act: () => Promise<T>): Promise<T>
}

/** @param since the first version of the API whose clients know THROTTLING_QUOTA_EXCEEDED */
export function rejectSince(since: number, version: number): WhenExceeded {
  return version >= since ? 'rejectAndMute' : 'mute'
}
