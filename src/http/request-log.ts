/**
 * The log of HTTP requests, with the field names of fastify's. Fastify's own logger stays off, because it logs query
 * strings and error messages, which can hold secrets.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { findCaller } from './access/caller.ts'
import type { HttpContext } from './context.ts'
import { onResponseEnd } from './response-end.ts'

const pathLengthMax = 1024

/** Logs the request when its response ends. Call it before routing, which rewrites the URL. */
export function logHttpRequest(
  { clock, onEvent }: HttpContext,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  const startedAt = clock.monotonic()
  const req = { method: request.method, url: pathOf(request), remoteAddress: request.socket.remoteAddress }
  onResponseEnd(response, () => {
    const aborted = !response.writableFinished
    onEvent({
      level: 'info',
      event: 'http.request',
      message: aborted ? 'request aborted' : 'request completed',
      req,
      res: { statusCode: response.headersSent ? response.statusCode : null },
      responseTime: clock.monotonic() - startedAt,
      principal: findCaller(request)?.identity.principal ?? null,
      aborted,
    })
  })
}

/** Removes what can hold a password: the query, an absolute URL's authority, and the userinfo of a URL in the path. */
function pathOf({ url = '/' }: IncomingMessage): string {
  return url
    .replace(/^\w+:\/\/[^/?#]*|[?#].*/g, '')
    .replace(/\/\/[^/]*@/g, '//')
    .slice(0, pathLengthMax)
}
