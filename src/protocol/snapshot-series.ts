/**
 * A series is the snapshots of one version of one name in a partition. Each series holds the log, as a consumer group
 * holds its offset (docs/internals/storage.md#snapshots).
 */
import { array, bool, int64, string, uint32 } from './notation.ts'

export interface SeriesId {
  readonly name: string
  readonly version: number
}

/** The name of snapshots that are saved without one. */
export const defaultName = 'default'
/** The name that holds the log in place of those that were lost (broker/snapshots/lost-holds.ts). */
export const lostHoldsName = 'lost-holds'
export const nameRule =
  '1 to 100 letters, digits, dots, underscores and hyphens, beginning with a letter or digit'

export function isSnapshotName(name: unknown): name is string {
  return typeof name === 'string' && /^[a-z\d][\w.-]{0,99}$/i.test(name)
}

export function seriesLabel({ name, version }: SeriesId): string {
  return `${name}/${version}`
}

/** Parses NAME or NAME/VERSION; returns null for any other text. */
export function parseSeriesLabel(label: string): { name: string; version?: number } | null {
  const [, name, version] = /^([^/]+)(?:\/(\d{1,16}))?$/.exec(label) ?? []
  if (!isSnapshotName(name)) return null
  return version === undefined ? { name } : { name, version: Number(version) }
}

export function isSameSeries(one: SeriesId, other: SeriesId): boolean {
  return one.name === other.name && one.version === other.version
}

/** The fields of a `SnapshotDescription`, and the key of the snapshot's chunks. */
export const uploadFields = {
  uploadId: string,
  offset: int64,
  sizeBytes: int64,
  checksum: uint32,
  firstChunk: int64,
  savedAtMs: int64,
}

/** Catalogs on disk have these fields too, so only tagged ones may be added. */
export const seriesFields = {
  name: string,
  version: int64,
  /** Identifies the code that saves the series; empty until an application has stated it. */
  fingerprint: string,
  /** The series needs every record, whatever its snapshots contain. */
  keepsHistory: bool,
  /** Instances disagree about the snapshots from this offset on, which therefore replace nothing; -1 if they agree. */
  disputedFrom: int64,
  /** When an application last used the series, by the brokers' clocks; 0 if unknown. */
  usedAtMs: int64,
  /** For how long other versions of the name have been in use since then. */
  unusedMs: int64,
  /** The kept snapshots, the oldest first. The chunks of each lie between its offsets `firstChunk` and `at`. */
  snapshots: array({ ...uploadFields, at: int64 }),
}
