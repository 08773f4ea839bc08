import type { ServerResponse } from 'node:http'

/** Calls `listener` once, when the response is complete or its connection has closed. */
export function onResponseEnd(response: ServerResponse, listener: () => void): void {
  // A pipelined response that is still queued gets no `close` event, so the socket is watched too.
  const emitters = [response, response.req.socket]
  let hasEnded = false
  const end = (): void => {
    // The socket's `close` event closes the response, and then still calls a listener that was removed meanwhile.
    if (hasEnded) return
    hasEnded = true
    for (const emitter of emitters) emitter.off('close', end)
    listener()
  }
  if (emitters.some(({ destroyed }) => destroyed)) end()
  else for (const emitter of emitters) emitter.once('close', end)
}
