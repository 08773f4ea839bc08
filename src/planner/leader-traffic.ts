/**
 * Spreads the preferred leaders by traffic. Pure. Each change lowers the sum of the squares of the brokers' loads, so
 * it ends; and only a clear gain counts, so noise in the measurement changes nothing.
 */

import type { Steps } from '../base/steps.ts'
import { lowest, type PartitionDraft, type PlannedLayout, Tally } from './layout.ts'

/** What leading a partition costs without traffic, in bytes per second. It spreads idle partitions by their number. */
const idleLoad = 1024
/** The least gain of a change, as a share of the mean load of a broker. */
const tolerance = 0.1

const loadOf = ({ traffic }: PartitionDraft): number => traffic + idleLoad

export function preferLeader(draft: PartitionDraft, leader: number): void {
  draft.to = [leader, ...draft.to.filter((id) => id !== leader)]
}

export function* evenOutTraffic(layout: PlannedLayout): Steps<void> {
  const loads = new Tally<number>()
  // The busiest partitions go first, because that takes the fewest changes. Sorting them all would be one long step.
  const byMagnitude: PartitionDraft[][] = Array.from({ length: 33 }, () => [])
  let total = 0
  for (const draft of layout.drafts) {
    loads.add(draft.to[0] ?? -1, loadOf(draft))
    total += loadOf(draft)
    if (!draft.isPinned) byMagnitude[Math.clz32(loadOf(draft) / idleLoad)]?.push(draft)
    yield
  }
  const gainMin = (tolerance * total) / layout.brokers.length
  const improve = (draft: PartitionDraft): boolean => {
    const [from = -1] = draft.to
    const candidates = draft.to.filter((id) => layout.isStaying(id))
    const to = lowest(candidates, (a, b) => loads.of(a) - loads.of(b)) ?? from
    if (loads.of(from) - (loads.of(to) + loadOf(draft)) <= gainMin) return false
    loads.add(from, -loadOf(draft))
    loads.add(to, loadOf(draft))
    preferLeader(draft, to)
    return true
  }
  for (let hasChanged = true; hasChanged;) {
    hasChanged = false
    for (const drafts of byMagnitude) {
      for (const draft of drafts) {
        if (improve(draft)) hasChanged = true
        yield
      }
    }
  }
}
