/** inconsistent-offsets: an offset has two values. duplicate: a value has two offsets. */
import type { Anomaly } from './history.ts'
import { anomaly, type HistoryIndex, stableKeys } from './history-index.ts'

export function* inconsistentOffsets(view: HistoryIndex): Generator<Anomaly> {
  for (const { key, valuesAt } of stableKeys(view)) {
    for (const [offset, values] of valuesAt) {
      if (values.size > 1)
        yield anomaly('inconsistent-offsets', key, `offset ${offset} held ${[...values].join(' and ')}`)
    }
  }
}

/** Without idempotence, a retry may store a record twice. */
export function* duplicates(view: HistoryIndex): Generator<Anomaly> {
  for (const { key, offsetsOf, sendOf } of stableKeys(view)) {
    for (const [value, offsets] of offsetsOf) {
      if (offsets.size < 2 || sendOf.get(value)?.isOrdered === false) continue
      if (view.history.repeatable?.has(value) === true) continue
      yield anomaly('duplicate', key, `${value} lies at ${[...offsets].join(' and ')}`)
    }
  }
}
