/** The bounds of the listener (see server.ts), of which only the numbers of connections change at run time. Sizes in bytes, times in ms. */
import type { Settings } from '../config/settings.ts'

export interface Limits {
  readonly frameBytesMax: number
  readonly frameTimeoutMs: number
  /** Pipelined requests in progress: of one connection, and of all beyond the first of each. */
  readonly connectionRequestsMax: number
  readonly pipelinedRequestsMax: number
  /** The requests and bytes of one connection in one turn of the event loop. */
  readonly connectionTurnRequestsMax: number
  readonly connectionTurnBytesMax: number
  readonly requestBytesMax: number
  readonly connectionOutboundBytesMax: number
  readonly responseBytesMax: number
  readonly stalledMs: number
  readonly idleMs: number
  /** Connections that are served. */
  readonly connectionsMax: number
  /** Connections that are open, those included that wait to be served. */
  readonly descriptorsMax: number
}

/** How long an incomplete request may go without progress (client-connection.ts). */
const frameTimeoutMs = 30_000

/** What this process may use: the defaults of the limits depend on it. */
export interface ProcessResources {
  readonly memoryBytes: number
  /** Descriptors for connections of clients. All others are for files and other brokers. */
  readonly connectionsMax: number
}

/** The part of the memory that one request, all requests, and all responses each use by default at most. */
const memoryShare = 1 / 8

export function limitsOf(settings: Settings, { memoryBytes, connectionsMax }: ProcessResources): Limits {
  const { knobs } = settings
  return {
    frameBytesMax: settings.getWithin('socket.request.max.bytes', memoryBytes * memoryShare),
    frameTimeoutMs,
    connectionRequestsMax: knobs.connectionRequestsMax,
    pipelinedRequestsMax: settings.get('queued.max.requests'),
    connectionTurnRequestsMax: knobs.connectionTurnRequestsMax,
    connectionTurnBytesMax: knobs.connectionTurnBytesMax,
    requestBytesMax: settings.getWithin('lograft.requests.bytes.max', memoryBytes * memoryShare),
    connectionOutboundBytesMax: knobs.connectionOutboundBytesMax,
    responseBytesMax: settings.getWithin('lograft.responses.bytes.max', memoryBytes * memoryShare),
    stalledMs: settings.get('lograft.connection.stalled.ms'),
    idleMs: settings.get('connections.max.idle.ms'),
    get connectionsMax() {
      return Math.min(settings.get('max.connections'), connectionsMax)
    },
    descriptorsMax: connectionsMax,
  }
}
