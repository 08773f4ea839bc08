/**
 * What read_committed must never show of a compacted topic. Each key has one writer, whose numbers grow.
 *
 * - table-phantom: a value that nobody sent
 * - table-aborted: a value of an aborted transaction
 * - table-order: a value follows a newer one of its key
 * - table-resurrected: a deleted key has a value in the end
 * - table-lost: a key has an older value in the end than its last acknowledged one, or none
 */
import type { Outcome } from './history.ts'

export interface TableWrite {
  readonly key: string
  /** The value, unless the write is a tombstone. */
  readonly number: number
  readonly isTombstone: boolean
  /** For a write in a transaction, the outcome of the transaction. */
  readonly outcome: Outcome
  /** null when the producer does not know it. */
  readonly offset: number | null
}

export interface TableRead {
  readonly process: string
  /** In the order of the log. The number of a tombstone is null. */
  readonly records: readonly {
    readonly offset: number
    readonly key: string
    readonly number: number | null
  }[]
}

/** A read from the log start offset to the end, after the last write was decided. */
export interface FinalTableRead extends TableRead {
  readonly logStart: number
  /** The read may have taken longer than `delete.retention.ms`, so that tombstones were removed ahead of it. */
  readonly mayMissTombstones: boolean
}

/** @param mayRepeat whether a retry may be stored twice, because brokers forget producers early */
export function* readAnomalies(
  writes: readonly TableWrite[],
  { process, records }: TableRead,
  mayRepeat: boolean,
): Generator<string> {
  const sent = new Map(writes.map((write) => [`${write.key} ${write.number}`, write]))
  const newest = new Map<string, number>()
  for (const { offset, key, number } of records) {
    if (number === null) continue
    const where = `${process} read ${number} of ${key} at ${offset}`
    const write = sent.get(`${key} ${number}`)
    if (write === undefined || write.isTombstone) yield `table-phantom: ${where}`
    else if (write.outcome === 'fail') yield `table-aborted: ${where}`
    const before = newest.get(key) ?? 0
    if (number < before || (number === before && !mayRepeat)) yield `table-order: ${where}, after ${before}`
    newest.set(key, number)
  }
}

/** @param writes in the order in which each key was written */
export function* finalAnomalies(writes: readonly TableWrite[], read: FinalTableRead): Generator<string> {
  const table = new Map(read.records.map(({ key, number }) => [key, number]))
  for (const [key, ofKey] of Map.groupBy(writes, (write) => write.key)) {
    const at = ofKey.findLastIndex(({ outcome }) => outcome === 'ok')
    const last = ofKey[at]
    if (last === undefined) continue
    const found = table.get(key) ?? null
    const possible = ofKey.slice(at).filter(({ outcome }) => outcome !== 'fail')
    if (possible.some(({ isTombstone, number }) => found === (isTombstone ? null : number))) continue
    if (found === null && (last.offset ?? 0) < read.logStart) continue
    if (found !== null && read.mayMissTombstones && possible.some(({ isTombstone }) => isTombstone)) continue
    const where = `${read.process} has ${found ?? 'no value'} for ${key}`
    if (last.isTombstone) yield `table-resurrected: ${where}, which was deleted at ${last.offset}`
    else yield `table-lost: ${where}, and ${last.number} was acknowledged at ${last.offset}`
  }
}
