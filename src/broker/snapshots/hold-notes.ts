/**
 * Finds the names that keep a log from shrinking (docs/internals/storage.md#snapshots). A series records its own use. What it
 * cannot record is a note in the catalog: since when it holds the log without any use, or why it saves no snapshot.
 */
import { isSameSeries } from '../../protocol/snapshot-series.ts'
import type { StalledHold } from '../../protocol/stalled-holds.ts'
import {
  findSeries,
  type HoldNote,
  type Series,
  type SeriesCatalog,
  type SeriesHold,
  type UseTerms,
} from './series.ts'

/** A name counts as abandoned after this long. An application that is stopped over a holiday does not. */
const abandonedMs = 7 * 86_400_000
/** A version has stopped once others have been in use without it for this long. */
const stoppedMs = 2 * 3_600_000

/** Returns the catalog with the notes that a hold implies, or the same object if they are unchanged. */
export function withNotes(catalog: SeriesCatalog, hold: SeriesHold, { use, nowMs }: UseTerms): SeriesCatalog {
  if (!Number.isFinite(nowMs)) return catalog
  const notes = catalog.series.flatMap((series): HoldNote[] => {
    const { name, version, usedAtMs } = series
    const known = findSeries(catalog.notes, series)
    // Only a running application has read the log, so only its renewals tell who has written there.
    const isTelling = use === 'continued' && isSameSeries(series, hold)
    const laterVersion = (isTelling ? hold.laterVersion : known?.laterVersion) ?? 0
    if (laterVersion <= version && usedAtMs > 0) return []
    if (known?.laterVersion === laterVersion) return [known]
    // The later version wrote its events no later than during its last use.
    const later =
      laterVersion > version ? findSeries(catalog.series, { name, version: laterVersion }) : undefined
    const writtenAtMs = later?.usedAtMs || nowMs
    return [{ name, version, laterVersion, sinceMs: Math.floor(Math.min(nowMs, writtenAtMs)) }]
  })
  const isSame = notes.length === catalog.notes.length && notes.every((one) => catalog.notes.includes(one))
  return isSame ? catalog : { ...catalog, notes }
}

export interface HoldFacts {
  /** All series of the partition, the most recently used last. */
  readonly series: readonly Series[]
  readonly notes: readonly HoldNote[]
}

/**
 * @param nowMs -Infinity while the clocks disagree
 * @param highWatermark that of the application's partition; 0 if unknown
 */
export function stalledHolds(facts: HoldFacts, nowMs: number, highWatermark: number): StalledHold[] {
  const names = [...Map.groupBy(facts.series, ({ name }) => name).values()].map((versions) => {
    const usedAtMs = Math.max(...versions.map((one) => lastUseOf(one, facts.notes)))
    const unusedMs = usedAtMs === 0 ? 0 : Math.floor(Math.max(0, nowMs - usedAtMs))
    return { versions, unusedMs, neededFrom: Math.min(...versions.map(neededFromOf)) }
  })
  const inUse = names.filter(({ unusedMs }) => unusedMs < abandonedMs)
  const savedEnd = inUse.length === 0 ? highWatermark : Math.min(...inUse.map(({ neededFrom }) => neededFrom))
  return names.flatMap(({ versions, unusedMs, neededFrom }): StalledHold[] => {
    if (unusedMs < abandonedMs) return versions.flatMap((one) => blockedHold(one, facts.notes))
    const { name, version, usedAtMs } = versions.at(-1) as Series
    // Without a name in use to compare with, only an application that records its use is known to have stopped.
    if (neededFrom >= savedEnd || (inUse.length === 0 && usedAtMs === 0)) return []
    const cause = inUse.length === 0 ? 'all unused' : 'unused'
    return [{ name, version, cause, laterVersion: 0, stalledMs: unusedMs }]
  })
}

/** Returns 0 if nothing is known. */
function lastUseOf(series: Series, notes: readonly HoldNote[]): number {
  const savedAtMs = series.snapshots.at(-1)?.savedAtMs ?? 0
  return Math.max(series.usedAtMs, savedAtMs, findSeries(notes, series)?.sinceMs ?? 0)
}

function neededFromOf({ keepsHistory, snapshots }: Series): number {
  return keepsHistory ? 0 : (snapshots.at(-1)?.offset ?? 0)
}

/** A series that keeps its history holds the log whether or not it saves snapshots. */
function blockedHold(series: Series, notes: readonly HoldNote[]): StalledHold[] {
  const { name, version, keepsHistory, usedAtMs, unusedMs } = series
  const { laterVersion = 0, sinceMs = 0 } = findSeries(notes, series) ?? {}
  if (laterVersion <= version || keepsHistory || unusedMs >= stoppedMs) return []
  return [{ name, version, cause: 'later version', laterVersion, stalledMs: Math.max(0, usedAtMs - sinceMs) }]
}
