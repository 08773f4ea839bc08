/** Finds the restored records that retention will delete soon. Restored records keep their original age. */
import { sumOf } from '../../src/base/sum.ts'
import type { PartitionRetention } from './admin-retention.ts'
import { forecastOf } from './retention-forecast.ts'

export interface RestoreExpiry {
  /** The number of offsets that retention deletes at once or within an hour. */
  readonly records: number
  /** The time until the first of these records expires; 0 if some have expired already. */
  readonly inMs: number
  /** The topic configs that cause the deletion. Set each to -1 to keep the records. */
  readonly configs: readonly string[]
}

interface RestoredRange {
  readonly partition: number
  readonly logStart: number
  readonly endOffset: number
}

const limitNames = ['retention.ms', 'retention.bytes']

/**
 * Returns how many restored records retention will delete soon, and when. Restored records that retention has already
 * deleted count too. Returns null if the count is 0.
 * @param restored the offset range that was restored in each partition
 * @param described each partition's segments and their expiry times, as reported by the partition's leader
 */
export function expiryOf(
  restored: readonly RestoredRange[],
  described: readonly PartitionRetention[],
): RestoreExpiry | null {
  const ranges = new Map(restored.map((range) => [range.partition, range]))
  const expiries = described.flatMap((retention): RestoreExpiry[] => {
    const { logStart = 0, endOffset = 0 } = ranges.get(retention.partition) ?? {}
    const expiredEnd = Math.min(endOffset, forecastOf(retention).held.logStart)
    if (expiredEnd <= logStart) return []
    const records = expiredEnd - logStart
    // Retention has already deleted some segments. The cause may have been their age or the partition's size, so report
    // both retention.ms and retention.bytes.
    if (retention.logStart > logStart) return [{ records, inMs: 0, configs: limitNames }]
    const due = retention.segments.filter(({ baseOffset }) => baseOffset < expiredEnd)
    const isTooLarge = due.some(({ bytesLeft }) => bytesLeft === 0)
    const isTooOld = due.some(({ rule }) => rule !== 'retention.bytes')
    const configs = [...(isTooOld ? ['retention.ms'] : []), ...(isTooLarge ? ['retention.bytes'] : [])]
    return [{ records, inMs: due[0]?.rule === null ? (due[0].expiresInMs ?? 0) : 0, configs }]
  })
  if (expiries.length === 0) return null
  return {
    records: sumOf(expiries, ({ records }) => records),
    inMs: expiries.reduce((least, { inMs }) => Math.min(least, inMs), Infinity),
    configs: limitNames.filter((name) => expiries.some(({ configs }) => configs.includes(name))),
  }
}
