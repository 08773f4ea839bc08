/** Reports the requests and responses on a client's connection to a broker, so that a crash can be timed by them. */
import { ClientFrameDecoder } from '../../../../client/internal.ts'
import type { Connection } from '../../../io/world.ts'

/** Called before a request is sent, and after its response has arrived but before the client reads it. */
export type RequestObserver = (moment: 'before' | 'after', apiKey: number) => void

/** A request begins with its size, API key, version and correlation id. A response begins with that id. */
const header = { apiKey: 4, correlationId: 8, bytes: 12 }

/** @param isAlive whether the client's process runs; the observer may end it */
export function observed(inner: Connection, observer: RequestObserver, isAlive: () => boolean): Connection {
  const decoder = new ClientFrameDecoder(Infinity)
  const apiKeys = new Map<number, number>()
  const outer: Connection = Object.assign(Object.create(inner) as Connection, {
    onData: () => {},
    onClose: () => {},
    onDrain: () => {},
    write: (frame: readonly Buffer[]) => {
      const head = Buffer.concat(frame, header.bytes)
      const apiKey = head.readInt16BE(header.apiKey)
      apiKeys.set(head.readInt32BE(header.correlationId), apiKey)
      if (isAlive()) observer('before', apiKey)
      return inner.write(frame)
    },
  })
  inner.onData = (chunk) => {
    decoder.decode(chunk, (response) => {
      const correlationId = response.readInt32BE(0)
      const apiKey = apiKeys.get(correlationId)
      apiKeys.delete(correlationId)
      if (apiKey !== undefined) observer('after', apiKey)
    })
    if (isAlive()) outer.onData(chunk)
  }
  inner.onClose = (fault) => outer.onClose(fault)
  inner.onDrain = () => outer.onDrain()
  return outer
}
