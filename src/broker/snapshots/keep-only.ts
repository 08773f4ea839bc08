/**
 * Removes records from the middle or the end of a partition of snapshots. A log can only be trimmed at its start, so
 * the snapshots that stay are copied to the end first:
 *
 *     before    snapshot | unwanted records |
 *     after                                 | snapshot
 *
 * A look-up by time finds the first description with an offset, so readers see the originals until the log start
 * advances and the copies from then on. A copy that is interrupted is an abandoned upload.
 */
import { Refused } from '../../base/errors.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { TaskScope } from '../../io/task-scope.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import type { SettledLog } from './settled-log.ts'
import { appendSnapshot, checkedChunks, type StoredSnapshot } from './stored-snapshots.ts'

export interface SnapshotCopying {
  readonly loopBudget: LoopBudget
  readonly space: Pick<DiskSpace, 'allowance'>
  readonly scope: TaskScope
}

/**
 * Removes all records below `horizon`, except for these snapshots. No description may lie beyond it.
 * @throws Refused, Faulted
 */
export async function keepOnly(
  context: SnapshotCopying,
  log: SettledLog,
  snapshots: readonly StoredSnapshot[],
  horizon = log.partition.highWatermark,
): Promise<void> {
  const bytes = snapshots.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  if (bytes > context.space.allowance('snapshot'))
    throw new Refused('KAFKA_STORAGE_ERROR', `a copy of the snapshots needs ${bytes} bytes of disk space`)
  for (const snapshot of snapshots) {
    const chunks = checkedChunks(log.partition, snapshot, snapshot.at, context.loopBudget)
    await appendSnapshot(log, snapshot, chunks, () => yieldOrStop(context))
  }
  await log.trim(horizon)
}

/** @throws Refused NOT_LEADER_OR_FOLLOWER when the broker is stopping */
export async function yieldOrStop({ loopBudget, scope }: SnapshotCopying): Promise<void> {
  await loopBudget.yieldIfSpent()
  if (scope.isCancelled) throw new Refused('NOT_LEADER_OR_FOLLOWER', 'this broker is stopping')
}
