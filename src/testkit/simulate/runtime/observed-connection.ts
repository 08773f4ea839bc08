/** Reports the requests and responses on a client's connection to a broker, so that a crash can be timed by them. */
import { ClientFrameDecoder } from '../../../../client/internal.ts'
import type { Connection } from '../../../io/world.ts'
import type { CoverageCounter, ResponseCounter } from '../coverage.ts'

/** Called before a request is sent, and after its response has arrived but before the client reads it. */
export type RequestObserver = (moment: 'before' | 'after', apiKey: number) => void

/** A request begins with its size, API key, version and correlation id. A response begins with that id. */
const header = { apiKey: 4, version: 6, correlationId: 8, bytes: 12 }

/** @param isAlive whether the client's process runs; the observer may end it */
export function observed(
  inner: Connection,
  observer: RequestObserver,
  coverage: CoverageCounter,
  isAlive: () => boolean,
): Connection {
  const decoder = new ClientFrameDecoder(Infinity)
  const pending = new Map<number, { readonly apiKey: number; readonly count: ResponseCounter | null }>()
  const outer: Connection = Object.assign(Object.create(inner) as Connection, {
    onData: () => {},
    onClose: () => {},
    onDrain: () => {},
    write: (frame: readonly Buffer[]) => {
      const head = Buffer.concat(frame, header.bytes)
      const apiKey = head.readInt16BE(header.apiKey)
      if (isAlive()) observer('before', apiKey)
      const count = isAlive() ? coverage.countRecords(apiKey, head.readInt16BE(header.version), frame) : null
      pending.set(head.readInt32BE(header.correlationId), { apiKey, count })
      return inner.write(frame)
    },
  })
  inner.onData = (chunk) => {
    decoder.decode(chunk, (response) => {
      const correlationId = response.readInt32BE(0)
      const request = pending.get(correlationId)
      pending.delete(correlationId)
      if (request === undefined) return
      request.count?.(response)
      observer('after', request.apiKey)
    })
    if (isAlive()) outer.onData(chunk)
  }
  inner.onClose = (fault) => outer.onClose(fault)
  inner.onDrain = () => outer.onDrain()
  return outer
}
