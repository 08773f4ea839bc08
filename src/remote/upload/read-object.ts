/** Builds the next object of a partition from its local log. */
import { releaseAll } from '../../base/buffer-pool.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import * as batch from '../../records/batch.ts'
import { emptyBatch } from '../../records/empty-batch.ts'
import { type BuiltObject, RecordsObjectBuilder } from '../object-format.ts'
import type { TieredPartition } from './tiered-partition.ts'

export interface ObjectSource {
  readonly partition: TieredPartition
  /** The object begins with the batch that holds `from`, and ends at or below `to`. */
  readonly from: number
  readonly to: number
  readonly bytesMax: number
  readonly lastAppendMs: number
  readonly loopBudget: LoopBudget
  /** Throws if the log may no longer be read. */
  checkLeads(): void
}

export interface ReadObject extends BuiltObject {
  /** Returns the content's memory to the pool. Call it only when the store can no longer read the content. */
  release(): void
}

/** How much is read and checksummed in one turn of the event loop. */
const pieceBytes = 1024 * 1024

/**
 * Returns null if retention has passed `from` meanwhile, or the leader has not written the records yet.
 * @throws Refused, Faulted
 */
export async function readObject(source: ObjectSource): Promise<ReadObject | null> {
  const { partition, from, to, bytesMax, lastAppendMs, loopBudget } = source
  const { log } = partition.replica
  const builder = new RecordsObjectBuilder()
  const buffers: Buffer[] = []
  let offset = from
  for (let bytes = 0; offset < to && bytes < bytesMax;) {
    await loopBudget.yieldIfSpent()
    source.checkLeads()
    if (from < log.start) return null
    const maxBytes = Math.min(pieceBytes, bytesMax - bytes)
    let read = await log.read(offset, { boundOffset: to, maxBytes, minOne: bytes === 0 })
    // A batch that is larger than a piece may still fit into the object.
    if (read.bytes === 0 && maxBytes < bytesMax - bytes)
      read = await log.read(offset, { boundOffset: to, maxBytes: bytesMax - bytes, minOne: false })
    if (read.bytes === 0) break
    for (const run of read.batches) {
      for (const part of buffers.length === 0 ? withoutEmptyBelow(run, from) : [run]) builder.add(part)
      buffers.push(run)
    }
    bytes += read.bytes
    offset = read.nextOffset
  }
  if (offset === from) return null
  source.checkLeads()
  const aborted = await log.abortedTransactions(from, offset)
  // The log forgets the aborted transactions below its start, so the list may be incomplete.
  if (from < log.start) return null
  const built = builder.finish({ topicId: partition.topic.id, index: partition.index, aborted, lastAppendMs })
  return { ...built, release: () => releaseAll(buffers) }
}

/**
 * Cuts a leading empty batch at `offset`. If the topic was compacted once, this replica may have merged removed batches
 * into one that spans the end of what another has uploaded.
 */
function withoutEmptyBelow(run: Buffer, offset: number): Buffer[] {
  if (batch.baseOffset(run, 0) >= offset || batch.recordCount(run, 0) > 0) return [run]
  const rest = run.subarray(batch.batchSize(run, 0))
  const cut = emptyBatch(offset, batch.nextOffset(run, 0), batch.leaderEpoch(run, 0))
  return rest.length > 0 ? [cut, rest] : [cut]
}
