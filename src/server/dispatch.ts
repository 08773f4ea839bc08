/**
 * Finds the handler of a request, and turns the handler's response into bytes.
 *
 * As in Kafka, a request for an API or version that is not served closes the connection, because the client
 * could not read an error without knowing the API. The exception is ApiVersions, with which a client finds
 * out what is served: a request of any version gets a response of version 0 (KIP-511).
 */

import { Malformed, Reader, sizeOf } from '../base/bytes.ts'
import { Refused } from '../base/errors.ts'
import type { RequestOrigin } from '../base/request-origin.ts'
import { Writer } from '../base/writer.ts'
import type { Broker } from '../broker/broker.ts'
import { type EntryLimits, entryLimitsOf } from '../config/request-entries.ts'
import { unsupportedApiVersions } from '../handlers/cluster/api-versions.ts'
import { type ApiHandler, noResponse, type RequestContext } from '../handlers/handler.ts'
import type { RequestQuota } from '../handlers/request-context.ts'
import { errorFields } from '../handlers/request-parts.ts'
import type { ResponsePart } from '../io/deferred-bytes.ts'
import { Semaphore } from '../io/waiting.ts'
import { ApiVersions } from '../protocol/apis/api-versions.ts'
import { decodeRequestHeader, encodeResponseHeader, peekApi } from '../protocol/header.ts'
import type { AnyApi } from '../protocol/notation.ts'
import { DecodedRequests } from './decoded-requests.ts'
import type { Throttle } from './quotas/throttle.ts'

/** The client that a request came from. */
export interface Caller {
  readonly id: string
  readonly origin: RequestOrigin
  readonly reserve: RequestContext['reserve']
  readonly memoryShortage?: RequestContext['memoryShortage']
  readonly software: RequestContext['software']
  readonly produceOrder: RequestContext['produceOrder']
  readonly throttle?: Pick<Throttle, 'meter'>
  readonly isClosed?: boolean
}

export interface Route {
  readonly handler: ApiHandler
  readonly version: number
}

/**
 * The chunks of a response, starting with its size prefix. `references` are the pooled buffers among them, which are
 * released when the response has been sent. null when there is no response (acks=0).
 */
export type EncodedResponse = {
  readonly buffers: readonly ResponsePart[]
  readonly references: readonly Buffer[]
} | null

const noQuota: RequestQuota = {
  limitsFetchedBytes: false,
  admitFetch: () => Infinity,
  mutate: (_partitions, _whenExceeded, act) => act(),
}

/** The wide responses of one kind that are built at a time. One of them can take a tenth of the heap. */
const wideResponsesMax = 2

export class Dispatch {
  readonly decoded: DecodedRequests
  readonly #broker: Broker
  readonly #byKey: ReadonlyMap<number, ApiHandler>
  /** Each kind has its own line, so that one whose coordinator or leader is down delays no other. */
  readonly #wideLines = new Map<string, Semaphore>()

  constructor(broker: Broker, handlers: readonly ApiHandler[]) {
    this.#broker = broker
    this.#byKey = new Map(handlers.map((handler) => [handler.api.key, handler]))
    this.decoded = new DecodedRequests(broker.world.clock, () => this.#limits)
  }

  get #limits(): EntryLimits {
    return entryLimitsOf(this.#broker.settings, this.#broker.image.topics.partitions)
  }

  /** @throws Malformed; Refused UNSUPPORTED_VERSION with what was requested and what is served */
  route(frame: Buffer): Route {
    const { apiKey, apiVersion } = peekApi(frame)
    const handler = this.#byKey.get(apiKey)
    if (handler === undefined) throw new Refused('UNSUPPORTED_VERSION', `API ${apiKey} is not served`)
    const { api } = handler
    if (!isServed(api, apiVersion) && api.key !== ApiVersions.key) {
      throw new Refused(
        'UNSUPPORTED_VERSION',
        `${api.name} v${apiVersion} is not served, only v${api.min} to v${api.max}`,
      )
    }
    return { handler, version: apiVersion }
  }

  /** Counts the entries of a request without keeping them. Returns 0 for a request that `run` will reject. */
  entriesOf(frame: Buffer, { handler: { api }, version }: Route): number {
    if (!isServed(api, version)) return 0
    const reader = this.#readerOf(frame)
    try {
      decodeRequestHeader(reader, api.requestHeaderVersion(version))
      api.decodeRequest(reader, version)
      return reader.entries
    } catch (error) {
      if (error instanceof Refused || error instanceof Malformed) return 0
      throw error
    }
  }

  #readerOf(frame: Buffer): Reader {
    const reader = new Reader(frame)
    reader.entriesMax = this.#limits.request
    return reader
  }

  /**
   * Decodes and handles a request. Everything that depends on the order of requests is done before this returns.
   * @throws Malformed, Refused INVALID_REQUEST, and what the handler throws
   */
  run(
    frame: Buffer,
    { handler, version }: Route,
    caller: Caller,
  ): EncodedResponse | Promise<EncodedResponse> {
    const { api } = handler
    const reader = this.#readerOf(frame)
    if (!isServed(api, version))
      return encode(ApiVersions, 0, correlationIdOf(reader), unsupportedApiVersions(), [])
    const header = decodeRequestHeader(reader, api.requestHeaderVersion(version))
    const { origin } = caller
    const meter = caller.throttle?.meter({
      api,
      principal: origin.principal,
      clientId: header.clientId,
      bytes: frame.length,
    })
    const broker = this.#broker
    let request: unknown
    try {
      request = api.decodeRequest(reader, version)
    } catch (error) {
      if (!(error instanceof Refused) || handler.refuse === undefined) throw error
      return encode(api, version, header.correlationId, handler.refuse(errorFields(error)), [])
    }
    const { decoded } = this
    const charge = decoded.charge(reader.entries)
    const references: Buffer[] = []
    let delayMs = 0
    const context: RequestContext = {
      broker,
      version,
      listener: origin.listener,
      principal: origin.principal,
      permissions: broker.authorizer?.permissionsOf(origin, api.name) ?? null,
      clientId: header.clientId,
      clientHost: `/${origin.address}`,
      connection: caller.id,
      software: caller.software,
      produceOrder: caller.produceOrder,
      arrivedMs: broker.world.clock.now(),
      quota: meter ?? noQuota,
      reserve: caller.reserve,
      memoryShortage: caller.memoryShortage,
      chargeEntries: (entries) => decoded.increase(charge, entries),
      buildWide: (kind, build) => this.#buildWide(kind, caller, build),
      admitWait: () => decoded.moveToWaiting(charge),
      delayResponse: (maxWaitMs) => {
        delayMs = maxWaitMs
      },
      transfer: (buffers) => void references.push(...buffers),
    }
    const toBytes = (settled: unknown) => encode(api, version, header.correlationId, settled, references)
    // No closure refers to the request or its context, so only bytes remain while a response is delayed.
    const respond = (settled: unknown): EncodedResponse | Promise<EncodedResponse> => {
      decoded.release(charge)
      const encoded = meter === undefined ? toBytes(settled) : meter.respond(settled, toBytes)
      return delayMs > 0 ? this.#delay(encoded, charge.entries, delayMs, caller) : encoded
    }
    const fail = (error: unknown): never => {
      decoded.release(charge)
      throw error
    }
    let response: unknown
    try {
      // The request has the type that the handler expects, since both belong to the same API.
      response = handler.handle(request as never, context)
    } catch (error) {
      fail(error)
    }
    meter?.handled()
    return response instanceof Promise ? response.then(respond, fail) : respond(response)
  }

  #buildWide<T>(kind: string, caller: Caller, build: () => T | Promise<T>): Promise<T> {
    const line = this.#wideLines.get(kind) ?? new Semaphore(wideResponsesMax)
    this.#wideLines.set(kind, line)
    return line.run(async () => {
      if (caller.isClosed === true) throw new Refused('NETWORK_EXCEPTION', 'the client has disconnected')
      // Wait for a callback of its own: by then the previous response is encoded and counted, and other work has had a turn.
      await this.#broker.loopBudget.admit()
      await caller.memoryShortage?.()?.admitBatch()
      return await build()
    })
  }

  /** The purgatory ends the delay early when the connection closes or the broker stops. */
  async #delay(
    response: EncodedResponse,
    entries: number,
    maxWaitMs: number,
    { id: connection, reserve }: Caller,
  ): Promise<EncodedResponse> {
    reserve(sizeOf(response?.buffers ?? []))
    await this.decoded.delay(entries, maxWaitMs, (ms) =>
      this.#broker.purgatory.park({ connection, maxWaitMs: ms }),
    )
    return response
  }
}

function isServed(api: AnyApi, version: number): boolean {
  return version >= api.min && version <= api.max
}

/** Reads the correlation id, which has the same position in every version of the header, even an unknown one. */
function correlationIdOf(reader: Reader): number {
  reader.skip(4, 'apiKey')
  return reader.int32('correlationId')
}

function encode(
  api: AnyApi,
  version: number,
  correlationId: number,
  response: unknown,
  references: readonly Buffer[],
): EncodedResponse {
  if (response === noResponse) return null
  const writer = new Writer()
  writer.int32(0)
  encodeResponseHeader(writer, { correlationId }, api.responseHeaderVersion(version))
  api.encodeResponse(writer, response as never, version)
  writer.patchInt32(0, writer.size - 4)
  // The only placeholders that handlers use are deferred bytes.
  return { buffers: writer.finishWithPlaceholders() as ResponsePart[], references }
}
