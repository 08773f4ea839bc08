/** Reads the log for consumers, some of which mishandle the empty batches that compaction leaves. */
import { releaseAll } from '../../base/buffer-pool.ts'
import type { FetchLimits, LogView, ReadBatches } from '../../log/log.ts'
import type { RemoteBatches, RemoteLog } from '../../log/remote-log.ts'
import * as batch from '../../records/batch.ts'
import { emptyBatch, emptyBatchOffsetsMax } from '../../records/empty-batch.ts'
import { batchPositions } from '../../records/scan.ts'

/**
 * Like `Log.read`, but skips empty batches if the result would hold nothing else. Otherwise kafkajs fetches the same
 * offset forever. At the end of the log the empty batches are returned, because other clients learn from them that
 * they have reached the end.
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

const isEmpty = (run: Buffer, at: number): boolean => batch.recordCount(run, at) === 0

function hasRecords({ batches }: ReadBatches): boolean {
  for (const run of batches) {
    for (const at of batchPositions(run)) if (!isEmpty(run, at)) return true
  }
  return false
}

/**
 * Replaces adjacent empty batches by one. A log keeps them apart at control entries and for their producers, which means
 * nothing to a consumer, and kafka-go panics on the second. The result shares memory with `runs`.
 * @param runs whole batches in the order of their offsets; a buffer may hold several
 */
export function joinEmptyBatches(runs: readonly Buffer[]): Buffer[] {
  const joined: Buffer[] = []
  /** The first offset of the empty batches that were seen last; -1 after a batch with records. */
  let emptyFrom = -1
  for (const run of runs) {
    let from = 0
    for (let at = 0, size = 0; run.length - at >= batch.batchHeaderSize; at += size) {
      size = batch.batchSize(run, at)
      if (size > batch.batchHeaderSize || !isEmpty(run, at)) emptyFrom = -1
      else if (emptyFrom < 0) emptyFrom = batch.baseOffset(run, at)
      else {
        const before = at > from ? run.subarray(from, at) : (joined.pop() as Buffer)
        if (before.length > size) joined.push(before.subarray(0, -size))
        const end = batch.nextOffset(run, at)
        joined.push(
          emptyBatch(Math.max(emptyFrom, end - emptyBatchOffsetsMax), end, batch.leaderEpoch(run, at)),
        )
        from = at + size
      }
    }
    if (from < run.length) joined.push(from === 0 ? run : run.subarray(from))
  }
  return joined
}
