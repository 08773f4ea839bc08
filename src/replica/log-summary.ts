/**
 * What the consensus core has to know of a log: its configurations, its epochs, and how far it is durable.
 */
import { noItems } from '../base/short-list.ts'
import type { Log, PlacedControlEntry } from '../log/log.ts'
import type { EpochStart, LogStateAtOpen } from '../raft/log-state.ts'
import type { Membership, PlacedMembership } from '../raft/membership.ts'

/** Returns the sets of voters that these log entries define, in log order. */
export function membershipsIn(controlEntries: readonly PlacedControlEntry[]): PlacedMembership[] {
  if (controlEntries.length === 0) return noItems
  const memberships: PlacedMembership[] = []
  for (const { controlEntry, position } of controlEntries) {
    if (controlEntry.kind !== 'voters') continue
    const { kind, ...membership } = controlEntry
    memberships.push({ position, ...membership })
  }
  return memberships
}

/**
 * Returns `initial`, followed by each set of voters that the log defines. This includes the set that was in force at
 * the log start.
 */
export function membershipsOf(log: Log, initial: Membership): PlacedMembership[] {
  return [{ position: -1, ...initial }, ...membershipsIn(log.controlEntriesBetween(0, log.endPosition))]
}

/**
 * The position below which the files themselves show that the log is committed. The stored high watermark may be lower,
 * but a truncation would not undo a compaction or an image.
 * @throws Faulted
 */
export function committedPositionOf(log: Log, hasMachine: boolean): number {
  const image = hasMachine ? log.images.newestId() : null
  // An image whose installation was interrupted says nothing about this log.
  const isOwn = image !== null && image.offset <= log.end && log.epochOf(image.offset - 1) === image.epoch
  const offset = Math.min(log.end, Math.max(log.cleanOffset, isOwn ? image.offset : 0))
  return offset > log.start ? log.positionOf(offset - 1) + 1 : 0
}

/** The state of a log that was just opened. */
export function logStateOf(log: Log): LogStateAtOpen {
  const { position: start } = log.base
  const epochs: EpochStart[] = []
  for (const { controlEntry, epoch, position } of log.controlEntriesBetween(start, log.endPosition)) {
    if (controlEntry.kind === 'epochStart') epochs.push({ epoch, from: position })
  }
  return {
    start,
    startEpoch: log.epochBefore(start),
    end: log.endPosition,
    durable: log.durablePosition,
    epochs,
  }
}

/**
 * Returns the log position below which compaction may have removed tombstones. Returns 0 if all such removals lie
 * before the log start.
 * @throws Faulted if the log cannot be read
 */
export function removalPositionOf(log: Log): number {
  const offset = Math.min(log.removalOffset, log.end)
  return offset > log.start ? log.positionOf(offset - 1) + 1 : 0
}
