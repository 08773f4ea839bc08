import type { ServerResponse } from 'node:http'
import type { Socket } from 'node:net'

/** The callbacks for each connection's unfinished responses, of which pipelining can cause thousands. */
const unfinished = new WeakMap<Socket, Set<() => void>>()

/** Calls `listener` once, when the response is complete or its connection has closed. */
export function onResponseEnd(response: ServerResponse, listener: () => void): void {
  const { socket } = response.req
  const ends = unfinished.get(socket) ?? watch(socket)
  const end = (): void => {
    if (ends.delete(end)) listener()
  }
  ends.add(end)
  if (response.destroyed || socket.destroyed) end()
  else response.once('close', end)
}

/** A pipelined response that is still queued gets no `close` event, so the socket is watched too. */
function watch(socket: Socket): Set<() => void> {
  const ends = new Set<() => void>()
  unfinished.set(socket, ends)
  socket.once('close', () => {
    for (const end of ends) end()
  })
  return ends
}
