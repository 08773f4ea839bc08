/** What `/metrics` shows of quotas. Clients choose their ids, so those are in the log (quota.throttled) and not in labels. */
import type { HttpContext } from '../context.ts'
import type { Exposition } from './exposition.ts'

export function addQuotas(out: Exposition, { quotas: { throttles, muted } }: HttpContext): void {
  out.add(
    'counter',
    'lograft_throttles_total',
    'Times that a client was delayed or rejected for exceeding a quota.',
    throttles.map(({ quota, count }) => [{ quota }, count] as const),
  )
  out.add(
    'counter',
    'lograft_throttle_seconds_total',
    'Time for which connections were told to wait for exceeding a quota.',
    throttles.map(({ quota, ms }) => [{ quota }, ms / 1000] as const),
  )
  out.add('gauge', 'lograft_connections_muted', 'Connections that wait for a quota.', muted)
}
