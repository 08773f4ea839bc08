/** Decides from which earlier version a table or a group converts its state. */
import type { SeriesId } from '../../src/protocol/snapshot-series.ts'
import type { NamedSnapshot, StoredSeries } from './series.ts'

/** The snapshots that the log can continue, and that no instance disputes. The oldest is first. */
export function usableSnapshots(series: StoredSeries | undefined): NamedSnapshot[] {
  const { snapshots = [], disputedFrom = -1 } = series ?? {}
  return snapshots.filter(({ hasTail, offset }) => hasTail && (disputedFrom < 0 || offset < disputedFrom))
}

/**
 * The series to migrate: the version up to `id` that was used last, so that a version which was rolled back is skipped.
 * @param all ordered by their last use
 */
export function predecessorOf(all: readonly StoredSeries[], id: SeriesId): StoredSeries | undefined {
  const earlier = usableVersions(all, id).filter(({ version }) => version <= id.version)
  // A standby does not know when each version last ran, so the highest version counts as the latest.
  if (earlier.every(({ usedAtMs }) => usedAtMs === 0)) earlier.sort((a, b) => a.version - b.version)
  return earlier.at(-1)
}

/** The remedy for a version that cannot start although a later one could; null if there is no such version. */
export function describeLateRollback(all: readonly StoredSeries[], id: SeriesId): string | null {
  const later = usableVersions(all, id).findLast(({ version }) => version > id.version)
  return later === undefined
    ? null
    : `It is too late to roll back: deploy version ${later.version}, or a later one whose migrate corrects its states, or restore a backup`
}

function usableVersions(all: readonly StoredSeries[], { name }: SeriesId): StoredSeries[] {
  return all.filter((one) => one.name === name && usableSnapshots(one).length > 0)
}
