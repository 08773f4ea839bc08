/**
 * replica-equal: all replicas of a partition hold the same records below the lowest of their high watermarks.
 */
import type { Anomaly, Copy } from './history.ts'
import { anomaly, type HistoryIndex } from './history-index.ts'

export function* replicaDifferences({ history }: HistoryIndex): Generator<Anomaly> {
  for (const [key, copies] of Map.groupBy(history.copies, (copy) => copy.key)) {
    const [first, ...others] = copies
    if (first === undefined) continue
    const bound = Math.min(...copies.map(({ highWatermark }) => highWatermark))
    const mayBeGap = (offset: number): boolean =>
      history.startedOver?.has(key) === true || history.gaps?.has(`${key} ${offset}`) === true
    for (const other of others) {
      const offset = differenceBelow(bound, first, other, mayBeGap)
      if (offset !== null)
        yield anomaly('replica-equal', key, `${first.node} and ${other.node} differ at ${offset}`)
    }
  }
}

function differenceBelow(
  bound: number,
  a: Copy,
  b: Copy,
  mayBeGap: (offset: number) => boolean,
): number | null {
  for (let offset = Math.max(a.start, b.start); offset < bound; offset++) {
    const left = a.records.get(offset)
    if ((left === undefined && !mayBeGap(offset)) || left !== b.records.get(offset)) return offset
  }
  return null
}
