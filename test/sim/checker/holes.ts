/** offset-hole: at the end, every offset from the log start to the high watermark holds a record. */
import type { Anomaly } from './history.ts'
import { anomaly, type HistoryIndex } from './history-index.ts'

export function* offsetHoles({ keys, history }: HistoryIndex): Generator<Anomaly> {
  for (const { key, final } of keys.values()) {
    if (final === null || history.startedOver?.has(key) === true) continue
    for (let offset = final.start; offset < final.highWatermark; offset++) {
      if (final.offsets.has(offset) || history.gaps?.has(`${key} ${offset}`) === true) continue
      yield anomaly('offset-hole', key, `nothing at ${offset}, log [${final.start}, ${final.highWatermark})`)
      break // one report for each log is enough
    }
  }
}
