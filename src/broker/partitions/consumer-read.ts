/** Reads the log for consumers, some of which stall on a response whose batches hold no records. */
import { releaseAll } from '../../base/buffer-pool.ts'
import type { FetchLimits, LogView, ReadBatches } from '../../log/log.ts'
import type { RemoteBatches, RemoteLog } from '../../log/remote-log.ts'
import { recordCount } from '../../records/batch.ts'
import { batchPositions } from '../../records/scan.ts'

/**
 * Like `Log.read`, but skips the empty batches that compaction leaves if the result would hold nothing else. Otherwise
 * kafkajs fetches the same offset forever. At the end of the log the empty batches are returned, because other clients
 * learn from them that they have reached the end.
 */
export function readForConsumer(
  log: Pick<LogView, 'read'>,
  offset: number,
  limits: FetchLimits,
): ReadBatches | Promise<ReadBatches> {
  let read = log.read(offset, limits)
  // Loop instead of recursing: with small limits, each empty batch may take a read of its own.
  while (!(read instanceof Promise) && isSkipped(read, limits)) {
    releaseAll(read.batches)
    read = log.read(read.nextOffset, limits)
  }
  if (!(read instanceof Promise)) return read
  return read.then((found) => {
    if (!isSkipped(found, limits)) return found
    releaseAll(found.batches)
    return readForConsumer(log, found.nextOffset, limits)
  })
}

/**
 * Likewise for `RemoteLog.readCached`. Empty batches are returned if what follows is not downloaded yet, so that the
 * reader moves on to the offset at which it has to wait.
 */
export function readCachedForConsumer(remote: RemoteLog, offset: number, limits: FetchLimits): RemoteBatches {
  let read = remote.readCached(offset, limits)
  while (isSkipped(read, limits)) {
    const next = remote.readCached(read.nextOffset, limits)
    if (next.bytes === 0) break
    releaseAll(read.batches)
    read = next
  }
  return read
}

/** Whether the batches hold no records, and more follow. */
export function isSkipped(read: ReadBatches, { boundOffset }: FetchLimits): boolean {
  return read.bytes > 0 && read.nextOffset < boundOffset && !hasRecords(read)
}

function hasRecords({ batches }: ReadBatches): boolean {
  for (const run of batches) {
    for (const at of batchPositions(run)) if (recordCount(run, at) > 0) return true
  }
  return false
}
