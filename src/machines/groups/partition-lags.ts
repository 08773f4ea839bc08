/** The lag of a group in the partitions of a topic, from which every total is summed. */
import { lagOf, type ShareProgress } from '../share-state/state.ts'

/** Except in share groups, `endOffset` is the committed offset. */
type Position = ShareProgress & { readonly index: number }

/** Undefined while no leader responds. */
type Log = { readonly logStart: number; readonly highWatermark: number } | undefined

/** Returns null while the log is unknown. As in Kafka, only share groups omit deleted records. */
export function lagAt(groupType: string, position: Position, log: Log): number | null {
  if (log === undefined) return null
  return lagOf(position, groupType === 'share' ? log : { logStart: 0, highWatermark: log.highWatermark })
}

/**
 * Returns the lag in each partition, or nothing if the group has not started in the topic. Once it has, it reads a
 * partition without a position from its beginning, so all records there count.
 * @param logs has an entry for each partition of the topic
 */
export function partitionLags(
  groupType: string,
  positions: readonly Position[],
  logs: readonly Log[],
): (number | null)[] {
  if (positions.length === 0) return []
  const lags = Array.from(logs, (log) => (log === undefined ? null : log.highWatermark - log.logStart))
  for (const position of positions) lags[position.index] = lagAt(groupType, position, logs[position.index])
  return Array.from(lags, (lag) => lag ?? null)
}
