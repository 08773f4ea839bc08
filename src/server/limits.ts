/** The limits that server.ts lists. Only those on connections change at run time. Sizes are in bytes, times in ms. */
import { memoryShares } from '../config/memory-budget.ts'
import type { Settings } from '../config/settings.ts'

export interface Limits {
  readonly frameBytesMax: number
  readonly frameTimeoutMs: number
  /** The limits on pipelined requests in progress: for one connection, and for all, not counting the first of each. */
  readonly connectionRequestsMax: number
  readonly pipelinedRequestsMax: number
  /** The most requests that one connection starts, and bytes that it reads, in one turn of the event loop. */
  readonly connectionTurnRequestsMax: number
  readonly connectionTurnBytesMax: number
  readonly requestBytesMax: number
  readonly connectionOutboundBytesMax: number
  readonly responseBytesMax: number
  readonly stalledMs: number
  readonly idleMs: number
  /** The limit on connections that are being served. */
  readonly connectionsMax: number
  /** The limit on open connections, including those that wait to be served. */
  readonly descriptorsMax: number
}

/** How long an incomplete request may go without progress (client-connection.ts). */
const frameTimeoutMs = 30_000

/** What this process may use: the defaults of the limits depend on it. */
export interface ProcessResources {
  readonly memoryBytes: number
  /** The file descriptors available for client connections. The rest are reserved for files and other brokers. */
  readonly connectionsMax: number
}

export function limitsOf(settings: Settings, { memoryBytes, connectionsMax }: ProcessResources): Limits {
  const { knobs } = settings
  return {
    frameBytesMax: settings.getWithin(
      'socket.request.max.bytes',
      memoryBytes * memoryShares.requests.fraction,
    ),
    frameTimeoutMs,
    connectionRequestsMax: knobs.connectionRequestsMax,
    pipelinedRequestsMax: settings.get('queued.max.requests'),
    connectionTurnRequestsMax: knobs.connectionTurnRequestsMax,
    connectionTurnBytesMax: knobs.connectionTurnBytesMax,
    requestBytesMax: settings.bufferShare('requests', memoryBytes),
    connectionOutboundBytesMax: knobs.connectionOutboundBytesMax,
    responseBytesMax: settings.bufferShare('responses', memoryBytes),
    stalledMs: settings.get('lograft.connection.stalled.ms'),
    idleMs: settings.get('connections.max.idle.ms'),
    get connectionsMax() {
      return Math.min(settings.get('max.connections'), connectionsMax)
    },
    descriptorsMax: connectionsMax,
  }
}
