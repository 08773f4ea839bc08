/** A transport with which a test refuses requests, and changes or loses the responses of any real broker. */
import { defaultTransport, type Stream, type Transport } from '../../client/base/transport.ts'
import { ClientFrameDecoder } from '../../client/connection/frame-decoder.ts'
import { Reader } from '../../src/base/bytes.ts'
import { type ErrorName, errorCode } from '../../src/base/error-codes.ts'
import { Writer } from '../../src/base/writer.ts'
import { ApiVersions } from '../../src/protocol/apis/api-versions.ts'
import type { Produce } from '../../src/protocol/apis/produce.ts'
import {
  decodeRequestHeader,
  decodeResponseHeader,
  encodeResponseHeader,
  peekApi,
} from '../../src/protocol/header.ts'
import type { AnyApi, RequestOf, ResponseInput, ResponseOf } from '../../src/protocol/notation.ts'
import { hangUp } from './scripted-broker.ts'

type Reply<A extends AnyApi> = ResponseInput<A> | ResponseOf<A> | typeof hangUp
/** To keep the order of requests, call `forward` before any await. It sends `changed` instead of the request. */
type Handler<A extends AnyApi> = (
  request: RequestOf<A>,
  forward: (changed?: RequestOf<A>) => Promise<ResponseOf<A>>,
) => Promise<Reply<A>>
type Exchange = (
  frame: Buffer,
  forward: (frame: Buffer) => Promise<Buffer>,
) => Promise<Buffer | typeof hangUp>

export class Interceptor {
  readonly transport: Transport
  readonly #exchanges = new Map<number, Exchange>()

  constructor() {
    const base = defaultTransport()
    this.transport = {
      ...base,
      net: { connect: async (options) => this.#wrap(await base.net.connect(options)) },
    }
  }

  on<A extends AnyApi>(api: A, handle: Handler<A>): void {
    this.#exchanges.set(api.key, async (frame, forward) => {
      const version = peekApi(frame).apiVersion
      const request = new Reader(frame)
      const { correlationId } = decodeRequestHeader(request, api.requestHeaderVersion(version))
      const header = frame.subarray(0, request.position)
      const frameOf = (changed: RequestOf<A>): Buffer => {
        const body = new Writer()
        api.encodeRequest(body, changed as never, version)
        return Buffer.concat([header, body.toBuffer()])
      }
      const reply = await handle(api.decodeRequest(request, version) as RequestOf<A>, async (changed) => {
        const response = new Reader(await forward(changed === undefined ? frame : frameOf(changed)))
        decodeResponseHeader(response, api.responseHeaderVersion(version))
        return api.decodeResponse(response, version) as ResponseOf<A>
      })
      if (reply === hangUp) return hangUp
      const writer = new Writer()
      encodeResponseHeader(writer, { correlationId }, api.responseHeaderVersion(version))
      api.encodeResponse(writer, reply as never, version)
      return writer.toBuffer()
    })
  }

  /** Makes the client use the protocol of this `transaction.version`. Brokers serve both. */
  reportTransactionVersion(level: number): void {
    const finalizedFeatures = [
      { name: 'transaction.version', minVersionLevel: level, maxVersionLevel: level },
    ]
    this.on(ApiVersions, async (_, forward) => ({ ...(await forward()), finalizedFeatures }))
  }

  #wrap(far: Stream): Stream {
    const requests = new ClientFrameDecoder(2 ** 30)
    const responses = new ClientFrameDecoder(2 ** 30)
    const forwarded: ((frame: Buffer) => void)[] = []
    let replies = Promise.resolve()
    let isOpen = true
    const close = (): void => {
      if (!isOpen) return
      near.destroy()
      near.onClose(null)
    }
    const onRequest = (frame: Buffer): void => {
      const forward = (sent: Buffer) =>
        new Promise<Buffer>((resolve) => {
          forwarded.push(resolve)
          far.write([withSize(sent)])
        })
      const pending = this.#exchanges.get(peekApi(frame).apiKey)?.(frame, forward) ?? forward(frame)
      replies = replies.then(async () => {
        const reply = await pending
        if (reply === hangUp) close()
        else if (isOpen) near.onData(withSize(reply))
      })
    }
    const near: Stream = {
      onData() {},
      onClose() {},
      onDrain() {},
      write(buffers) {
        requests.decode(Buffer.concat(buffers), onRequest)
        return true
      },
      destroy() {
        isOpen = false
        far.destroy()
      },
    }
    far.onData = (chunk) => responses.decode(chunk, (frame) => forwarded.shift()?.(frame))
    far.onClose = close
    return near
  }
}

/** A response with the same error for every partition. */
export function refusal(
  { topicData }: RequestOf<typeof Produce>,
  error: ErrorName,
): ResponseInput<typeof Produce> {
  const row = { errorCode: errorCode(error), baseOffset: -1, errorMessage: null }
  return {
    responses: topicData.map(({ name, partitionData }) => ({
      name,
      partitionResponses: partitionData.map(({ index }) => ({ index, ...row })),
    })),
  }
}

function withSize(frame: Buffer): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(4), frame])
  bytes.writeInt32BE(frame.length)
  return bytes
}
