/** What a partition must hold, and which of its records may be missing from the store. */

export interface Entry {
  readonly offset: number
  readonly value: string
}

/** What all logs share that descend from one topic. */
export interface Family {
  /** One of them has given up its objects below this offset. */
  releasedEnd: number
}

export interface LogModel {
  readonly family: Family
  readonly start: number
  /** The committed records, also those below `start`. */
  readonly records: readonly Entry[]
  readonly snapshot: Entry | null
  readonly isTiered: boolean
  /** How far the broker may advance the log start by itself. */
  readonly startMax: number
  /** The objects below this offset come from a different log, which may have deleted them. */
  readonly borrowedEnd: number
  /** What the store held of this log when it last worked; null for nothing. */
  readonly archive: Archive | null
}

export interface Archive {
  readonly topic: string
  readonly clusterId: string
  readonly topicId: string
  readonly history: number
  readonly end: number
  readonly log: LogModel
}

export function newLog(): LogModel {
  const family = { releasedEnd: 0 }
  return {
    family,
    start: 0,
    records: [],
    snapshot: null,
    isTiered: true,
    startMax: 0,
    borrowedEnd: 0,
    archive: null,
  }
}

/** Every record from this offset on must be readable while the store is. */
export function intactFrom({ start, borrowedEnd, family }: LogModel): number {
  return Math.max(start, Math.min(borrowedEnd, family.releasedEnd))
}

export const mayLackObjects = (log: LogModel): boolean => intactFrom(log) > log.start

export function recordsFrom({ records }: LogModel, from: number): Entry[] {
  return records.filter(({ offset }) => offset >= from)
}

/** The log that `topic restore` makes of an archive. */
export function restoredFrom({ log, end }: Archive): LogModel {
  return {
    ...log,
    records: log.records.filter(({ offset }) => offset < end),
    borrowedEnd: end,
    archive: null,
  }
}
