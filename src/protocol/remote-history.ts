/** The choice among the histories of a partition in the object store, on which brokers and clients must agree. */

interface Extent {
  readonly endOffset: number
  readonly damage: string | null
}

/**
 * Returns the history with the highest end offset, or the latest of several. A damaged one counts as the longest,
 * because it may be. @param histories oldest first
 */
export function longestHistory<Found extends Extent>(histories: readonly Found[]): Found | undefined {
  return (
    histories.findLast(({ damage }) => damage !== null) ??
    histories.toSorted((a, b) => a.endOffset - b.endOffset).at(-1)
  )
}
