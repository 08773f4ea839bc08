/**
 * The pure rules of a partition's series: how they begin, are used, and lapse (docs/internals/storage.md#snapshots).
 *
 * A series is the snapshots of one version of one name. It holds the log: the records that it needs are not deleted.
 * The catalog lists all series of a partition. One version of the default name is the indexed series. Its snapshots
 * are published by description records instead of the catalog, because that is how clients without names find them.
 */
import { Refused } from '../../base/errors.ts'
import type { Decoded } from '../../protocol/notation.ts'
import {
  defaultName,
  isSameSeries,
  type SeriesId,
  type seriesFields,
  seriesLabel,
} from '../../protocol/snapshot-series.ts'
import type { StoredSnapshot } from './stored-snapshots.ts'

export interface Series<S = StoredSnapshot>
  extends Readonly<Omit<Decoded<typeof seriesFields>, 'snapshots'>> {
  readonly snapshots: readonly S[]
}

/** See hold-notes.ts. */
export interface HoldNote extends SeriesId {
  /** The version whose events keep this one from saving snapshots; 0 for a series that has never recorded a use. */
  readonly laterVersion: number
  readonly sinceMs: number
}

export interface SeriesCatalog {
  /** The version of the default name whose snapshots have descriptions in the log. The catalog does not list those. */
  readonly indexedVersion: number
  /** The series are ordered by their last use, with the most recent one at the end. */
  readonly series: readonly Series[]
  /** The chunks of all snapshots that the catalog has dropped lie below this offset, so a trim to it removes them. */
  readonly garbageEnd: number
  readonly compactedAtMs: number
  /**
   * The labels of the last series that were removed on purpose. An object store or a standby deletes its copy of
   * these, and treats any other missing series as lost.
   */
  readonly retired: readonly string[]
  readonly notes: readonly HoldNote[]
}

export interface SeriesHold
  extends Pick<Series, 'name' | 'version' | 'fingerprint' | 'keepsHistory' | 'disputedFrom'> {
  readonly adoptsIndexed?: boolean
  readonly laterVersion?: number
}

/**
 * What a hold says about its application: 'none' if it only reserves the records, as a migration does; 'begun' if the
 * application has just started or saved; 'continued' if it has been running since its last request.
 */
export type Use = 'none' | 'begun' | 'continued'

export interface UseTerms {
  readonly use: Use
  /** The present by the brokers' clocks; -Infinity while they disagree. */
  readonly nowMs: number
  /** True after the test kit has advanced the clock, whose jumps stand for time that has really passed. */
  readonly isTimeCertain: boolean
  readonly rollbackMs: number
}

export const emptyCatalog: SeriesCatalog = {
  indexedVersion: 1,
  series: [],
  garbageEnd: 0,
  compactedAtMs: 0,
  retired: [],
  notes: [],
}

export const partitionSeriesMax = 64
const retiredMax = 2 * partitionSeriesMax
const useIntervalMsMax = 3_600_000
/** An instance that is running renews its series within this time, for example after an outage of the brokers. */
const renewalMs = 30_000
/**
 * When an application starts, the whole service may have been down since its last use. So that gap counts against its
 * other versions only up to this share of the rollback period.
 */
const downtimeShare = 1 / 7

export function newSeries({ name, version }: SeriesId): Series {
  return {
    name,
    version,
    fingerprint: '',
    keepsHistory: false,
    disputedFrom: -1,
    usedAtMs: 0,
    unusedMs: 0,
    snapshots: [],
  }
}

export function indexedId({ indexedVersion }: SeriesCatalog): SeriesId {
  return { name: defaultName, version: indexedVersion }
}

export function isIndexed(catalog: SeriesCatalog, id: SeriesId): boolean {
  return isSameSeries(id, indexedId(catalog))
}

export function findSeries<S extends SeriesId>(all: readonly S[], id: SeriesId): S | undefined {
  return all.find((one) => isSameSeries(one, id))
}

/** The highest offset of any snapshot; 0 without one. */
export function newestOffsetOf(all: readonly Series[]): number {
  return Math.max(0, ...all.map(({ snapshots }) => snapshots.at(-1)?.offset ?? 0))
}

/** Changes a series, and creates it if necessary. */
export function withSeries(catalog: SeriesCatalog, id: SeriesId, change: Partial<Series>): SeriesCatalog {
  const all = findSeries(catalog.series, id) ? catalog.series : [newSeries(id), ...catalog.series]
  return { ...catalog, series: all.map((one) => (isSameSeries(one, id) ? { ...one, ...change } : one)) }
}

export function withoutSeries(catalog: SeriesCatalog, ids: readonly SeriesId[]): SeriesCatalog {
  return {
    ...catalog,
    series: catalog.series.filter((one) => !findSeries(ids, one)),
    notes: catalog.notes.filter((one) => !findSeries(ids, one)),
    retired: [...catalog.retired, ...ids.map(seriesLabel)].slice(-retiredMax),
  }
}

/**
 * Returns the catalog's series, with the snapshots that have descriptions added to the indexed one. While a version is
 * being promoted to the indexed series, its newer snapshots are still listed only in the catalog.
 */
export function allSeries(catalog: SeriesCatalog, indexed: readonly StoredSnapshot[]): readonly Series[] {
  const newest = indexed.at(-1)
  if (newest === undefined) return catalog.series
  const id = indexedId(catalog)
  const undescribed =
    findSeries(catalog.series, id)?.snapshots.filter(({ offset }) => offset > newest.offset) ?? []
  return withSeries(catalog, id, { snapshots: [...indexed, ...undescribed] }).series
}

/**
 * Returns the catalog with the hold, or the same object if nothing is worth a write. A hold only adds to the terms of a
 * series, so that an instance with other options cannot release records.
 * @throws Refused POLICY_VIOLATION
 */
export function withHold(stored: SeriesCatalog, hold: SeriesHold, terms: UseTerms): SeriesCatalog {
  const catalog = hold.adoptsIndexed === true ? withIndexedAs(stored, hold) : stored
  const present = findSeries(catalog.series, hold)
  if (present === undefined && catalog.series.length >= partitionSeriesMax)
    throw new Refused(
      'POLICY_VIOLATION',
      `a partition may have ${partitionSeriesMax} names and versions of snapshots: retire one`,
    )
  const before = present ?? newSeries(hold)
  const fingerprint = before.fingerprint || hold.fingerprint
  if (hold.fingerprint !== '' && hold.fingerprint !== fingerprint)
    throw new Refused('POLICY_VIOLATION', `the snapshots ${seriesLabel(hold)} belong to other code`)
  const keepsHistory = before.keepsHistory || hold.keepsHistory
  const disputes = [before.disputedFrom, hold.disputedFrom].filter((offset) => offset >= 0)
  const disputedFrom = disputes.length === 0 ? -1 : Math.min(...disputes)
  const isSame =
    fingerprint === present?.fingerprint &&
    keepsHistory === present.keepsHistory &&
    disputedFrom === present.disputedFrom
  return withUse(
    isSame ? catalog : withSeries(catalog, hold, { fingerprint, keepsHistory, disputedFrom }),
    hold,
    terms,
  )
}

/**
 * Relabels the indexed series as version `id`. Clients without names state no version, so their snapshots count as
 * version 1 until a table has read one and recognized it as its own.
 */
function withIndexedAs(catalog: SeriesCatalog, id: SeriesId): SeriesCatalog {
  const isClaimed = Boolean(findSeries(catalog.series, indexedId(catalog))?.fingerprint)
  if (id.name !== defaultName || isIndexed(catalog, id) || isClaimed || findSeries(catalog.series, id))
    return catalog
  const renamed = withSeries(catalog, indexedId(catalog), { version: id.version })
  return { ...withoutSeries(renamed, [indexedId(catalog)]), indexedVersion: id.version }
}

/**
 * Records a use of `id`, and adds the time since the name's last use to `unusedMs` of its other versions. Frequent
 * uses return the catalog unchanged, because each change is a write.
 */
function withUse(catalog: SeriesCatalog, id: SeriesId, terms: UseTerms): SeriesCatalog {
  const { use, nowMs, rollbackMs } = terms
  const versions = catalog.series.filter(({ name }) => name === id.name)
  const [own, last] = [findSeries(versions, id), versions.at(-1)]
  if (use === 'none' || own === undefined || last === undefined || !Number.isFinite(nowMs)) return catalog
  const elapsedMs = nowMs - last.usedAtMs
  const isOverdue = versions.some(({ unusedMs }) => unusedMs >= rollbackMs)
  const intervalMs = isOverdue ? renewalMs : useIntervalMs(rollbackMs)
  if (own === last && Math.abs(elapsedMs) < intervalMs) return catalog
  const countedMs =
    last.usedAtMs === 0 ? 0 : Math.floor(Math.max(0, Math.min(elapsedMs, countedMsMax(terms))))
  const others = catalog.series
    .filter((one) => one !== own)
    .map((one) => (one.name === id.name ? { ...one, unusedMs: one.unusedMs + countedMs } : one))
  return { ...catalog, series: [...others, { ...own, usedAtMs: Math.floor(nowMs), unusedMs: 0 }] }
}

/** How often the use of a running version is written to the catalog. */
function useIntervalMs(rollbackMs: number): number {
  return Math.min(useIntervalMsMax, rollbackMs * downtimeShare)
}

/**
 * The most time that one use may count against the other versions. A running application is recorded once per interval,
 * so a longer gap is an outage or a jump of the clocks, during which nobody could have rolled back.
 */
function countedMsMax({ use, isTimeCertain, rollbackMs }: UseTerms): number {
  if (use !== 'continued') return rollbackMs * downtimeShare
  return isTimeCertain ? Infinity : useIntervalMs(rollbackMs) + renewalMs
}

/**
 * Returns the other versions of the name whose rollback period is over. One that has snapshots stays until `id` has
 * saved one too, because it may have the only copy of the state.
 */
export function lapsedVersions(all: readonly Series[], id: SeriesId, rollbackMs: number): Series[] {
  const own = findSeries(all, id)
  if (own === undefined || own.disputedFrom >= 0) return []
  return all
    .filter((one) => one !== own && one.name === id.name && one.unusedMs >= rollbackMs)
    .filter(({ snapshots }) => snapshots.length === 0 || own.snapshots.length > 0)
}

/** The version of the default name that is to be indexed: the present one while it exists, else the last one used. */
export function versionToIndex(catalog: SeriesCatalog, all: readonly Series[]): number {
  const successor = findSeries(all, indexedId(catalog)) ?? all.findLast(({ name }) => name === defaultName)
  return (successor ?? indexedId(emptyCatalog)).version
}
