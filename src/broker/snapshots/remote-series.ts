/** How the series of a partition appear in the manifest of a tiered topic. */
import { crc32c } from '../../base/crc32c.ts'
import { catalogLabel, type RemoteSnapshot } from '../../log/state/manifest.ts'
import { isSameSeries, parseSeriesLabel, type SeriesId, seriesLabel } from '../../protocol/snapshot-series.ts'
import type { SavedSnapshot } from '../../remote/upload/tiered-partition.ts'
import { encodeCatalog } from './catalog-record.ts'
import { emptyCatalog, findSeries, indexedId, type Series, type SeriesCatalog } from './series.ts'

interface SavedSeries extends Pick<SeriesCatalog, 'series' | 'indexedVersion' | 'retired'> {
  readonly hasCatalog: boolean
}

/** Returns a series' label in the manifest. It is empty for `default/1`, as in the manifests of brokers without names. */
export function remoteLabel(id: SeriesId): string {
  return isSameSeries(id, indexedId(emptyCatalog)) ? '' : seriesLabel(id)
}

export function seriesOf({ series = '' }: RemoteSnapshot): SeriesId {
  return { ...indexedId(emptyCatalog), ...parseSeriesLabel(series) }
}

/** The uploaded snapshots of the series that the brokers lack, although nobody has retired them. */
export function lostSnapshots(
  saved: SavedSeries,
  uploaded: readonly RemoteSnapshot[] = [],
): RemoteSnapshot[] {
  const isLost = (id: SeriesId) => !findSeries(saved.series, id) && !saved.retired.includes(seriesLabel(id))
  // Without a catalog, a missing unnamed series does not count as lost: its only snapshot may have been discarded.
  return uploaded
    .filter(({ series = '' }) => series !== catalogLabel && (series !== '' || saved.hasCatalog))
    .filter((one) => isLost(seriesOf(one)))
}

/**
 * Presents the catalog to the uploader as one more snapshot. Times of use and lists of snapshots are left out, so that
 * it is uploaded again only when the holds change.
 */
export function catalogUpload({ series, indexedVersion }: SavedSeries): SavedSnapshot {
  const holds = series.map((one) => ({ ...one, usedAtMs: 0, unusedMs: 0, snapshots: [] }))
  holds.sort((a, b) => a.version - b.version || (a.name < b.name ? -1 : 1))
  const encoded = encodeCatalog({ ...emptyCatalog, indexedVersion, series: holds })
  return {
    series: catalogLabel,
    offset: 0,
    sizeBytes: encoded.length,
    checksum: crc32c(encoded),
    savedAtMs: 0,
    async *content() {
      yield encoded
    },
  }
}

/**
 * Chooses the snapshots to restore for the records from `logStart` to `logEnd`. One above the end makes the log skip to
 * its offset, and no earlier state can be continued across that gap. So it is left out if all series can do without it,
 * unless it is the whole state.
 */
export function restorable(
  all: readonly Series[],
  snapshots: readonly RemoteSnapshot[],
  { logStart, logEnd }: { readonly logStart: number; readonly logEnd: number },
): RemoteSnapshot[] {
  const within = snapshots.filter(({ offset }) => offset <= logEnd)
  const canContinue = (id: SeriesId): boolean =>
    logStart === 0 || within.some(({ series, offset }) => series === remoteLabel(id) && offset >= logStart)
  const needsRecords = all.length > 1 || all.some(({ keepsHistory }) => keepsHistory)
  if (within.length === snapshots.length || (needsRecords && all.every(canContinue))) return within
  return snapshots.filter((one) => one === snapshots.findLast(({ series }) => series === one.series))
}
