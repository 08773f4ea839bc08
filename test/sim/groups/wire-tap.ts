/** Shows a checker the requests and responses of a real client. */
import { Reader } from '../../../src/base/bytes.ts'
import type { Clock, Connection } from '../../../src/io/world.ts'
import { decodeRequestHeader, decodeResponseHeader } from '../../../src/protocol/header.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../../src/protocol/notation.ts'

export interface Tap {
  readonly api: AnyApi
  /** Returns the function that receives the response, before the client does. */
  sent(request: unknown, sentMs: number): (response: unknown) => void
}

export function tap<A extends AnyApi>(
  api: A,
  sent: (request: RequestOf<A>, sentMs: number) => (response: ResponseOf<A>) => void,
): Tap {
  return { api, sent: sent as Tap['sent'] }
}

export function tapConnection(connection: Connection, taps: readonly Tap[], clock: Clock): void {
  /** By correlation id. */
  const pending = new Map<number, (frame: Buffer) => void>()
  const requests = frameSplitter((frame) => {
    const found = taps.find(({ api }) => api.key === frame.readInt16BE(0))
    if (found === undefined) return
    const { api } = found
    const version = frame.readInt16BE(2)
    const reader = new Reader(frame)
    const { correlationId } = decodeRequestHeader(reader, api.requestHeaderVersion(version))
    const received = found.sent(api.decodeRequest(reader, version), clock.monotonic())
    pending.set(correlationId, (response) => {
      const reader = new Reader(response)
      pending.delete(decodeResponseHeader(reader, api.responseHeaderVersion(version)).correlationId)
      received(api.decodeResponse(reader, version))
    })
  })
  const responses = frameSplitter((frame) => pending.get(frame.readInt32BE(0))?.(frame))
  const write = connection.write.bind(connection)
  connection.write = (buffers) => {
    for (const buffer of buffers) requests(buffer)
    return write(buffers)
  }
  let { onData } = connection
  const tapped = (chunk: Buffer): void => {
    responses(chunk)
    onData(chunk)
  }
  Object.defineProperty(connection, 'onData', {
    get: () => tapped,
    set: (handler: Connection['onData']) => {
      onData = handler
    },
  })
}

function frameSplitter(onFrame: (frame: Buffer) => void): (chunk: Buffer) => void {
  let rest = Buffer.alloc(0)
  return (chunk) => {
    rest = Buffer.concat([rest, chunk])
    while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE(0)) {
      const frame = rest.subarray(4, 4 + rest.readInt32BE(0))
      rest = rest.subarray(4 + frame.length)
      onFrame(frame)
    }
  }
}
