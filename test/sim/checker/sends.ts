/**
 * nonmonotonic-send: the records of an ordered process have the order in which they were sent.
 * realtime-order: so have records of different processes, if one was acknowledged before the other was sent.
 */
import type { Anomaly, Send } from './history.ts'
import { anomaly, type HistoryIndex, stableKeys } from './history-index.ts'

export function* sendOrder(view: HistoryIndex): Generator<Anomaly> {
  for (const { key, sends } of stableKeys(view)) {
    const last = new Map<string, Send>()
    for (const send of sends) {
      if (!send.isOrdered || !isPlaced(send) || view.history.repeatable?.has(send.value) === true) continue
      const before = last.get(send.process)
      if (before !== undefined && (before.offset ?? 0) > (send.offset ?? 0)) {
        yield anomaly(
          'nonmonotonic-send',
          key,
          `${before.value} at ${before.offset}, then ${send.value} at ${send.offset}`,
        )
      }
      last.set(send.process, send)
    }
  }
}

export function* realtimeOrder(view: HistoryIndex): Generator<Anomaly> {
  for (const { key, sends } of stableKeys(view)) {
    const placed = sends.filter(isPlaced).sort((a, b) => (b.offset ?? 0) - (a.offset ?? 0))
    let earliest: Send | null = null
    for (const send of placed) {
      if (earliest !== null && send.began > earliest.ended && (send.offset ?? 0) < (earliest.offset ?? 0)) {
        yield anomaly(
          'realtime-order',
          key,
          `${send.value} was sent after ${earliest.value} was acknowledged at ${earliest.offset}, and lies at ${send.offset}`,
        )
      }
      if (earliest === null || send.ended < earliest.ended) earliest = send
    }
  }
}

/** With acks=1 another record may take the offset after a change of leaders. */
function isPlaced(send: Send): boolean {
  return send.outcome === 'ok' && send.acks === -1 && send.offset !== null
}
