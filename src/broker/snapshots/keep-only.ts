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
import { encodeDescription } from '../../protocol/snapshot-format.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { readCatalog, writeCatalog } from './catalog-record.ts'
import type { SettledLog } from './settled-log.ts'
import { appendChunks, checkedChunks, type StoredSnapshot } from './stored-snapshots.ts'

export interface SnapshotCopying {
  readonly loopBudget: LoopBudget
  readonly space: Pick<DiskSpace, 'allowance'>
  readonly scope: TaskScope
}

/**
 * Removes all records below `horizon`, except for these indexed snapshots, the catalog, and the snapshots that it lists.
 * If an indexed snapshot is copied, no description may lie beyond the horizon.
 * @throws Refused, Faulted
 */
export async function keepOnly(
  context: SnapshotCopying,
  log: SettledLog,
  snapshots: readonly StoredSnapshot[],
  horizon = log.partition.highWatermark,
): Promise<void> {
  const { catalog, at } = await readCatalog(log)
  const listed = catalog.series
    .flatMap((one) => one.snapshots)
    .filter(({ firstChunk }) => firstChunk < horizon)
  const bytes = [...snapshots, ...listed].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  if (bytes > context.space.allowance('snapshot'))
    throw new Refused('KAFKA_STORAGE_ERROR', `a copy of the snapshots needs ${bytes} bytes of disk space`)
  const copy = (snapshot: StoredSnapshot): Promise<StoredSnapshot> => {
    const chunks = checkedChunks(log.partition, snapshot, snapshot.at, context.loopBudget)
    return appendChunks(log, snapshot, chunks, () => yieldOrStop(context))
  }
  const copies = new Map<StoredSnapshot, StoredSnapshot>()
  for (const snapshot of listed) copies.set(snapshot, await copy(snapshot))
  for (const snapshot of snapshots)
    await log.append(snapshot.uploadId, encodeDescription(await copy(snapshot)), snapshot.offset)
  if (copies.size > 0 || at < horizon) {
    const series = catalog.series.map((one) => ({
      ...one,
      snapshots: one.snapshots.map((old) => copies.get(old) ?? old),
    }))
    await writeCatalog(log, { ...catalog, series })
  }
  await log.trim(horizon)
}

/** @throws Refused NOT_LEADER_OR_FOLLOWER when the broker is stopping */
export async function yieldOrStop({ loopBudget, scope }: SnapshotCopying): Promise<void> {
  await loopBudget.yieldIfSpent()
  if (scope.isCancelled) throw new Refused('NOT_LEADER_OR_FOLLOWER', 'this broker is stopping')
}
