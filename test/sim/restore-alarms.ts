/** Without an accident, no broker may tell its operator that it suspects a restore. */
import type { BrokerEvent } from '../../src/base/event.ts'
import type { Plan } from './plan.ts'
import type { Recorder } from './recorder.ts'
import type { StateChecker } from './state-checker.ts'

const restoreEvents = new Set([
  'partition.diverged',
  'partition.stranded',
  'partition.tail.kept',
  'partition.leftover.kept',
  'replica.follower.ahead',
  'folder.orphan',
  'remote.history.lost',
])

export function isRestoreAlarm({ event, level }: BrokerEvent): boolean {
  return restoreEvents.has(event) && (level === 'warn' || level === 'error')
}

/** Whether the run has really lost committed records, or the deletion of a topic, so that the event may be true. */
export function mayHaveLostHistory(
  plan: Plan,
  checker: StateChecker,
  recorder: Recorder,
  { event, message, partition }: BrokerEvent,
): boolean {
  if (checker.isRolledBack || checker.hasStartedOver || plan.disaster != null) return true
  if (recorder.startedOver.has(String(partition))) return true
  // An older copy of a disk is a restore, and may leave a moving partition without its voters (docs/concepts.md).
  const hasOlderCopy = plan.faults.some((fault) => fault.kind === 'loseReplica' && fault.what === 'olderCopy')
  if (event === 'partition.stranded' && hasOlderCopy) return true
  // Below feature level 4 the cluster does not remember deleted topics.
  if (event === 'folder.orphan') return plan.startsAtPreviousLevel
  // A power failure may take committed records from a topic that is not synced.
  const unsynced = plan.topics.filter(({ configs }) => configs['flush.messages'] !== undefined)
  return (
    unsynced.some(({ name }) => message.startsWith(`${name}-`)) ||
    (unsynced.length > 0 && event === 'replica.follower.ahead')
  )
}
