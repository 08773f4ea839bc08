/**
 * The probes of process supervisors. They are served without fastify, from before the broker opens its logs until
 * it has closed them. Live means that the event loop responds; src/broker/readiness decides what ready means.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Readiness } from '../broker/readiness/readiness.ts'
import { protectiveHeaders } from './access/cross-site.ts'
import type { HttpContext } from './context.ts'
import { problemDocument, problemMediaType } from './problem-document.ts'

export type Probe = 'live' | 'ready'

export function probeOf({ method, url = '' }: IncomingMessage): Probe | null {
  if (method !== 'GET' && method !== 'HEAD') return null
  return (/^\/health\/(live|ready)\/?(?:\?|$)/.exec(url)?.[1] as Probe | undefined) ?? null
}

export function readinessOf({
  authorizer,
  status,
  host,
}: Pick<HttpContext, 'authorizer' | 'status' | 'host'>): Readiness {
  const ofHost = host?.readiness()
  if (ofHost?.isReady === false) return ofHost
  if (authorizer?.isLoaded === false) return { isReady: false, status: 'the ACLs are not loaded yet' }
  return status.readiness()
}

export function sendLiveness(response: ServerResponse): void {
  sendJson(response, 200, 'application/json', { status: 'live' })
}

export function sendReadiness(response: ServerResponse, { isReady, status }: Readiness): void {
  sendJson(response, isReady ? 200 : 503, 'application/json', { status })
}

/** The response to all other requests while the broker starts or stops. */
export function sendUnavailable(response: ServerResponse, phase: 'starting' | 'stopping'): void {
  const [title, detail] =
    phase === 'starting'
      ? ['Starting', 'this broker is waiting for its cluster or opening its logs: try again']
      : ['Stopping', 'this broker is shutting down: try another one']
  response.setHeader('retry-after', 1).setHeader('connection', 'close')
  sendJson(response, 503, problemMediaType, problemDocument(503, title, detail))
}

function sendJson(response: ServerResponse, status: number, type: string, value: object): void {
  const body = JSON.stringify(value)
  const content = { 'content-type': `${type}; charset=utf-8`, 'content-length': Buffer.byteLength(body) }
  response.writeHead(status, { ...protectiveHeaders, ...content }).end(body)
}
