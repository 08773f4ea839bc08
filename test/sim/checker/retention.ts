/**
 * retention-legal: the log start is 0 unless DeleteRecords raised it or the retention of the topic did. Age
 * is counted from when a record was sent, and the size is estimated from above, so that a legal removal is
 * never reported. The log start is never above the high watermark.
 */
import type { Anomaly, Policy, Trim } from './history.ts'
import { anomaly, type HistoryIndex, type KeyIndex } from './history-index.ts'

interface Start {
  readonly key: string
  readonly start: number
  readonly ended: number
  readonly endedMs: number
}

export function* retention({ operations, keys, history }: HistoryIndex): Generator<Anomaly> {
  const starts: Start[] = []
  const trims: Trim[] = []
  for (const operation of operations) {
    if (operation.kind === 'trim' && operation.outcome !== 'fail') trims.push(operation)
    if (operation.outcome !== 'ok') continue
    const { key, ended } = operation
    if (operation.kind === 'poll') {
      const { logStart, highWatermark, endedMs } = operation
      starts.push({ key, ended, endedMs, start: logStart })
      if (logStart > highWatermark)
        yield anomaly(
          'retention-legal',
          key,
          `the log starts at ${logStart}, above its high watermark ${highWatermark}`,
        )
    } else if (operation.kind === 'bound' && operation.which === 'earliest') {
      starts.push({ key, ended, endedMs: operation.endedMs, start: operation.offset })
    }
  }
  const trimsOf = Map.groupBy(trims, ({ key }) => key)
  for (const [key, seen] of Map.groupBy(starts, (one) => one.key)) {
    const view = keys.get(key)
    const policy = history.policies.get(key)
    for (const one of firstOfEach(seen)) {
      const isAsked =
        trimsOf.get(key)?.some(({ offset, began }) => offset >= one.start && began < one.ended) ?? false
      if (isAsked || (policy !== undefined && view !== undefined && isExpired(one, view, policy))) continue
      yield anomaly('retention-legal', key, `the log starts at ${one.start}, and nothing allows it`)
    }
  }
}

/** Returns when each log start above 0 was seen first. */
function firstOfEach(seen: readonly Start[]): Iterable<Start> {
  const first = new Map<number, Start>()
  for (const one of seen) {
    const known = first.get(one.start)
    if (one.start > 0 && (known === undefined || one.endedMs < known.endedMs)) first.set(one.start, one)
  }
  return first.values()
}

function isExpired({ start, ended, endedMs }: Start, view: KeyIndex, policy: Policy): boolean {
  if (policy.retentionMs >= 0) {
    const sentMs = sentAt(view, start - 1)
    if (sentMs === null || sentMs + policy.retentionMs <= endedMs + policy.jumpedMs) return true
  }
  if (policy.retentionBytes < 0) return false
  const above = view.sends.filter(
    ({ began, offset, outcome }) => began < ended && outcome !== 'fail' && (offset ?? start) >= start,
  )
  return above.length * policy.recordBytesMax >= policy.retentionBytes
}

/** Returns when the record at this offset was sent; null when no value is known there. */
function sentAt(view: KeyIndex, offset: number): number | null {
  let earliest: number | null = null
  for (const value of view.valuesAt.get(offset) ?? []) {
    const sent = view.sendOf.get(value)?.beganMs
    if (sent !== undefined) earliest = Math.min(earliest ?? Infinity, sent)
  }
  return earliest
}
