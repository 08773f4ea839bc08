/** Deletes the segments below the log start, once the files of the log say that it begins there. */
import { OutOfResources } from '../base/errors.ts'
import type { LogParts } from './log-parts.ts'
import { sealActive } from './tail/active-segment.ts'
import { rollStalledTail } from './tail/stalled-roll.ts'
import type { UnwrittenTail } from './tail/tail.ts'

/**
 * Makes the new log start offset durable, deletes the segments below it, and returns that offset. Call this function
 * inside `diskQueue.enqueue`, so that no sync of the log runs at the same time.
 * @throws Faulted if a file cannot be written or deleted
 */
export async function deleteObsolete(parts: LogParts, tail: UnwrittenTail): Promise<number> {
  const { controlLog, segments, diskQueue, durability, cleanMarker } = parts
  await tail.flushed()
  while (tail.hasTruncation) await tail.applyTruncations()
  tail.stage()
  const { offset, start } = controlLog.controlEntries.base
  await diskQueue.guard(async () => {
    cleanMarker.remove()
    controlLog.write()
    // Later syncs and deletions rely on the new name, so a shortage must not skip the sync of the directory.
    if (controlLog.isWorthCompacting && (await compactControlLog(parts)))
      await diskQueue.complete(() => durability.syncDirectory())
    else if (controlLog.isDirty) await controlLog.sync()
  })
  // Delete closed segments first. On a full disk that frees space for the active segment's producer snapshot.
  const { active } = segments
  if (active !== null && active.baseOffset < offset) await deleteBelow(parts, tail, active.baseOffset)
  await deleteBelow(parts, tail, offset)
  return start
}

/**
 * Rewrites the control log (the file of Raft entries that are not records) without its obsolete entries. Returns false
 * if there is no disk space for the new file. The old file then stays valid.
 * @throws Faulted on any other disk error
 */
async function compactControlLog({ controlLog }: LogParts): Promise<boolean> {
  try {
    await controlLog.compact()
    return true
  } catch (error) {
    if (error instanceof OutOfResources) return false
    throw error
  }
}

async function deleteBelow(parts: LogParts, tail: UnwrittenTail, offset: number): Promise<void> {
  const { context, segments, snapshots, diskQueue, durability } = parts
  // Make the producer snapshots durable before deleting the batches they summarize. If all batches of the active
  // segment are to be deleted, seal the segment first, which writes its snapshot.
  await diskQueue.guard(async () => {
    rollStalledTail(parts, tail, offset)
    const next = tail.queue.first
    const isComplete = next?.producersBefore !== null && tail.flushStatus === 'done'
    if (isComplete && (segments.active?.endOffset ?? Infinity) <= offset) {
      sealActive(parts, next?.producersBefore ?? null, true)
      tail.queue.continueActive()
    }
    if (!snapshots.isDirty) return
    await snapshots.sync()
    await diskQueue.complete(() => durability.syncDirectory())
  })
  // Apply pending truncations first, because they may change a segment that is about to be deleted.
  while (tail.hasTruncation) await tail.applyTruncations()
  diskQueue.guardSync(() => {
    for (const segment of segments.takeBelow(offset)) {
      context.wal?.erase(segment.lastAppendMs)
      segments.remove(segment, { isGarbage: true })
    }
    // Keep the producer snapshot at the first segment's base offset. Compaction needs that snapshot, and so does the
    // index of aborted transactions.
    snapshots.removeBelow(Math.min(offset, segments.list[0]?.baseOffset ?? offset))
  })
}
