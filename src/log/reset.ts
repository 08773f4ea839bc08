/**
 * Replaces a log by an empty log that begins at a later offset, when the leader has deleted the entries in between.
 *
 * The reset takes effect atomically, when the new file of Raft control entries is renamed into place. A crash before
 * the rename leaves the whole old log, with a lowered recovery point. A crash after the rename leaves old segments
 * below the new log start offset, and recovery deletes them.
 */
import { Faulted } from '../base/errors.ts'
import type { NewStart } from './log.ts'
import type { LogParts } from './log-parts.ts'
import { decodeSnapshot } from './state/producer-snapshots.ts'
import type { ProducerEntry } from './state/producers.ts'
import type { UnwrittenTail } from './tail/tail.ts'

/**
 * Replaces the log's files by those of an empty log. Retries while disk space or a file descriptor is lacking. Call it
 * inside `diskQueue.enqueue`, so that it overlaps no sync.
 * @param onReplaced called synchronously when the new log takes effect
 * @throws Faulted
 */
export async function resetFiles(
  parts: LogParts,
  tail: UnwrittenTail,
  start: NewStart,
  onReplaced: () => void,
): Promise<void> {
  const {
    context,
    controlLog,
    segments,
    producers,
    snapshots,
    positions,
    durability,
    diskQueue,
    cleanMarker,
  } = parts
  await diskQueue.complete(() => tail.applyTruncations())
  await tail.drain()
  diskQueue.guardSync(() => cleanMarker.remove())
  // Write the new log's snapshot first, so that after a crash recovery does not take the producer states from the old
  // log's snapshots. The old log ignores it, because its epoch at that offset differs.
  const entries = producersIn(start)
  snapshots.unknownFrom = Infinity
  await diskQueue.complete(async () => {
    snapshots.write({ offset: start.offset, epoch: start.epoch, entries })
    await Promise.all([snapshots.sync(), durability.syncDirectory()])
  })
  // Lower the recovery point first; otherwise recovery would report the missing end of the old log as damage.
  durability.truncate(controlLog.controlEntries.base)
  await diskQueue.complete(() => durability.lowerRecoveryPoint())
  const old = await diskQueue.complete(async () => {
    await controlLog.reset(start)
    const replaced = segments.takeFrom(0)
    segments.active?.dropUnflushed()
    segments.active = null
    positions.reset(start.offset, start.position)
    // If writes were paused, for example by a full disk, batches of the old log may still be queued.
    tail.queue.clear()
    tail.queue.continueActive()
    tail.recount()
    producers.restore(entries, start.offset)
    onReplaced()
    return replaced
  })
  await diskQueue.complete(() => durability.syncDirectory())
  for (const segment of old) segments.remove(segment)
  snapshots.removeAbove(start.offset)
  snapshots.removeBelow(start.offset)
  await diskQueue.complete(() => durability.sync())
  context.wal?.erase(Infinity)
}

function producersIn({ producers, offset }: NewStart): readonly ProducerEntry[] {
  if (producers.length === 0) return []
  const snapshot = decodeSnapshot(producers)
  if (snapshot === null)
    throw new Faulted('bytes', `the producer states below ${offset} were corrupted in transit`)
  return snapshot.entries
}
