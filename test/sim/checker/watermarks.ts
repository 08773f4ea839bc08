/**
 * hw-regress: the high watermark and the log start that one process sees never go back. stale-hw: the end
 * offset includes every record that was acknowledged with acks=all before the request.
 */
import type { Anomaly, Bound, Poll } from './history.ts'
import { anomaly, type HistoryIndex } from './history-index.ts'
import { type Observation, regressions } from './sweep.ts'

type Told = Observation & { readonly key: string; readonly process: string; readonly what: string }

export function* watermarkRegressions({ operations, history }: HistoryIndex): Generator<Anomaly> {
  const told: Told[] = []
  for (const operation of operations) {
    if (operation.outcome !== 'ok' || history.unsynced.has(keyOf(operation))) continue
    if (operation.kind === 'poll') told.push(...ofPoll(operation))
    else if (operation.kind === 'bound') told.push(ofBound(operation))
  }
  for (const same of Map.groupBy(told, ({ key, process, what }) => `${key} ${process} ${what}`).values()) {
    const lasting = same.filter(
      ({ key, what, value }) => what !== 'log start' || history.earlyStarts?.has(`${key} ${value}`) !== true,
    )
    for (const { reader, known } of regressions(lasting, same)) {
      yield anomaly(
        'hw-regress',
        reader.key,
        `${reader.process}: ${reader.what} ${reader.value} after ${known}`,
      )
    }
  }
}

export function* staleHighWatermarks({ operations, keys, history }: HistoryIndex): Generator<Anomaly> {
  const bounds = operations.filter((one): one is Bound => one.kind === 'bound' && one.outcome === 'ok')
  for (const [key, asked] of Map.groupBy(bounds, (bound) => bound.key)) {
    if (history.unsynced.has(key)) continue
    const known = (keys.get(key)?.sends ?? [])
      .filter((send) => send.outcome === 'ok' && send.acks === -1 && send.offset !== null)
      .map(({ began, ended, offset }) => ({ began, ended, value: (offset ?? 0) + 1 }))
    const latest = asked
      .filter(({ which }) => which === 'latest')
      .map(({ began, ended, offset }) => ({ began, ended, value: offset }))
    for (const { reader, known: end } of regressions(known, latest)) {
      yield anomaly('stale-hw', key, `the end was ${reader.value} when ${end - 1} had been acknowledged`)
    }
  }
}

function keyOf(operation: { kind: string; key: string }): string {
  return operation.key
}

function ofPoll({ key, process, began, ended, highWatermark, logStart, mayBeBehind }: Poll): Told[] {
  const told: Told[] = []
  if (mayBeBehind !== true)
    told.push({ key, process, began, ended, what: 'high watermark', value: highWatermark })
  if (logStart >= 0) told.push({ key, process, began, ended, what: 'log start', value: logStart })
  return told
}

function ofBound({ key, process, began, ended, which, offset }: Bound): Told {
  return {
    key,
    process,
    began,
    ended,
    what: which === 'latest' ? 'high watermark' : 'log start',
    value: offset,
  }
}
