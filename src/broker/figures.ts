/** What a running broker reports about itself: metrics, and an event when its event loop has stalled. */

import type { BrokerEvent } from '../base/event.ts'
import type { Delay, LoopWindow } from '../io/loop-delay.ts'
import type { RemoteMetrics } from '../remote/remote-metrics.ts'
import type { CertificateExpiry } from '../security/tls/certificate-expiry.ts'
import type { DeadLetterMetrics } from './dead-letters/dead-letter-metrics.ts'
import type { FetchSessionMetrics } from './fetch/session-metrics.ts'
import type { ShareMetrics } from './share/share-metrics.ts'

/** The metrics of a running broker. Sizes are in bytes, times in milliseconds. */
export interface Figures {
  /** Connected clients. */
  readonly connections: number
  /** The size of the requests that have arrived, completely or in part, and have no response yet. */
  readonly requestBytes: number
  /** The size of the responses that are being built or wait for slow clients. */
  readonly outboundBytes: number
  /** Fetches that wait for records. */
  readonly fetchesParked: number
  readonly fetchSessions?: FetchSessionMetrics
  /** Deliveries to share groups from the partitions that this broker leads. */
  readonly shareGroups?: ShareMetrics
  /** The dead letters of those deliveries. */
  readonly deadLetters?: DeadLetterMetrics
  /** Absent without tiered storage. */
  readonly remote?: RemoteMetrics
  /** The memory that the ring has used, which holds the newest batches of all logs. */
  readonly tailBytes: number
  /** When the certificates of the listeners with TLS expire; absent without such a listener. */
  readonly certificates?: readonly CertificateExpiry[]
  /** The delays of the event loop, in the last window and since the start; null on a simulated clock. */
  readonly loop: { readonly recent: Delay; readonly sinceStart: Delay } | null
}

/** The event for a window with a delay above `warnMs`, else null. 0 switches the event off. */
export function stallEvent({ maxMs, p99Ms, ownMaxMs, cpu }: LoopWindow, warnMs: number): BrokerEvent | null {
  if (warnMs === 0 || maxMs <= warnMs) return null
  const usedMs = Math.round(cpu.usedMs)
  const waitedMs = Math.round(cpu.waitedMs)
  let cause =
    `it worked for ${usedMs} ms of that, and was otherwise paused, or waited for its disk or another of its threads: ` +
    'unless the machine was asleep or the process suspended, check the disk'
  if (cpu.waitedMs > maxMs / 2) {
    cause = `for ${waitedMs} ms of that, other processes had the CPU: give the broker more CPU`
  } else if (cpu.usedMs > maxMs / 2) {
    cause = `it worked for ${usedMs} ms of that without a pause, on a garbage collection or one long task`
  }
  const message = `this broker responded to no request for ${Math.round(maxMs)} ms; ${cause}`
  return { level: 'warn', event: 'loop.stalled', message, maxMs, p99Ms, ownMaxMs, usedMs, waitedMs }
}
