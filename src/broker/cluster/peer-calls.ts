/**
 * Sends and serves the calls of protocol/peer/call-kinds.ts. A call to this broker goes straight to its handler,
 * without encoding or timeout, so a caller need not know where a partition is led.
 */
import { assert } from '../../base/assert.ts'
import { OutOfResources, Refused } from '../../base/errors.ts'
import type { PeerNetwork } from '../../peers/peer-network.ts'
import type { PeerCall } from '../../protocol/peer/peer-call.ts'
import type { Leaders } from './leaders.ts'

export interface PeerCallsOptions {
  readonly nodeId: number
  /** null for a single broker. */
  readonly network: Pick<PeerNetwork, 'call' | 'handle'> | null
  readonly leaders: Pick<Leaders, 'leaderOf'>
}

/** Handles one call. A `bytes` field of the request is a view of the received frame: copy it to keep it. */
type CallHandler<Request, Response> = (request: Request, from: number) => Response | Promise<Response>

export interface PartitionId {
  readonly topicId: string
  readonly index: number
}

export class PeerCalls {
  readonly #options: PeerCallsOptions
  /** The handlers, by the kind of call. */
  readonly #handlers = new Map<number, unknown>()

  constructor(options: PeerCallsOptions) {
    this.#options = options
  }

  /** Sets the handler of a call. A `Refused` that it throws reaches the caller, and so does a shortage, as a retriable one. */
  serve<Request, Response>(
    call: PeerCall<Request, Response>,
    handler: NoInfer<CallHandler<Request, Response>>,
  ): void {
    assert(!this.#handlers.has(call.kind), `calls of kind ${call.kind} have one handler`)
    const handle: CallHandler<Request, Response> = async (request, from) => {
      try {
        return await handler(request, from)
      } catch (error) {
        throw error instanceof OutOfResources ? new Refused('KAFKA_STORAGE_ERROR', error.message) : error
      }
    }
    this.#handlers.set(call.kind, handle)
    const respond = async (from: number, payload: Buffer): Promise<Buffer> => {
      const request = call.decodeRequest(payload)
      return call.encodeResponse(await handle(request, from), request)
    }
    this.#options.network?.handle(call.kind, respond, { allowUnknownPeers: call.allowUnknownPeers ?? false })
  }

  /**
   * @throws Refused with the error of the handler; REQUEST_TIMED_OUT when the outcome is unknown;
   *   BROKER_NOT_AVAILABLE, THROTTLING_QUOTA_EXCEEDED or MESSAGE_TOO_LARGE when the request was not sent;
   *   `UnsupportedCall`, a `Refused`, when the peer runs a release without this call
   */
  async call<Request, Response>(
    to: number,
    call: PeerCall<Request, Response>,
    request: NoInfer<Request>,
    timeoutMs = call.timeoutMs,
  ): Promise<Response> {
    const { nodeId, network } = this.#options
    if (to === nodeId) {
      const handler = this.#handlers.get(call.kind) as CallHandler<Request, Response> | undefined
      assert(handler !== undefined, `calls of kind ${call.kind} have a handler`)
      return await handler(request, nodeId)
    }
    if (network === null) throw new Refused('BROKER_NOT_AVAILABLE', 'this broker has no peers')
    const payload = await network.call(to, call.kind, call.encodeRequest(request), timeoutMs)
    return call.decodeResponse(payload, request)
  }

  /** Calls the partition's leader (see `leaderOrSelf`) without retrying. @throws as `call` */
  callLeader<Request, Response>(
    partition: PartitionId,
    call: PeerCall<Request, Response>,
    request: NoInfer<Request>,
    timeoutMs = call.timeoutMs,
  ): Promise<Response> {
    return this.call(this.leaderOrSelf(partition), call, request, timeoutMs)
  }

  /** Returns the partition's leader or, while none is known, this broker, which may be about to lead. */
  leaderOrSelf({ topicId, index }: PartitionId): number {
    const { leaders, nodeId } = this.#options
    return leaders.leaderOf(topicId, index) ?? nodeId
  }
}
