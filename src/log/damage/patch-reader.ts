/** Reads the patch for a hole in a peer's log from an open log. */
import { releaseAll } from '../../base/buffer-pool.ts'
import { Faulted } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'
import type { LogView, Patch, PatchRequest } from '../log.ts'
import { noPatch, patchBytesMax } from './patch.ts'

/** Returns the first intact batches that `log` has in the range. @throws Faulted; Refused if it is trimmed meanwhile */
export async function readPatch(log: LogView, request: PatchRequest): Promise<Patch> {
  let offset = Math.max(request.offset, log.start)
  for (const hole of log.damage) if (hole.offset <= offset) offset = Math.max(offset, hole.endOffset)
  if (offset >= Math.min(request.endOffset, log.end)) return noPatch
  // Compaction may run during the read. So the clean offset is taken before it, and the removal offset after it.
  const { cleanOffset } = log
  const transactions = await transactionsIn(log, offset, request.endOffset)
  const maxBytes = Math.min(request.bytesMax, patchBytesMax)
  const read = await log.read(offset, { boundOffset: log.end, maxBytes, minOne: true })
  const bytes = Buffer.concat(read.batches)
  releaseAll(read.batches)
  let end = 0
  while (end < bytes.length && batch.baseOffset(bytes, end) < request.endOffset)
    end += batch.batchSize(bytes, end)
  return {
    batches: bytes.subarray(0, end),
    lastEpoch: log.lastEpoch,
    // The clean offset is too low during a round of compaction, and after an interrupted one.
    historyEnd: log.end,
    cleanOffset: Math.min(cleanOffset, log.cleanOffset),
    removalOffset: log.removalOffset,
    ...transactions,
  }
}

async function transactionsIn(
  log: LogView,
  from: number,
  to: number,
): Promise<Pick<Patch, 'stableOffset' | 'aborted'>> {
  const unknown = { stableOffset: 0, aborted: [] }
  if (log.lacksProducerStates) return unknown
  const stableOffset = log.producers.lastStableOffset(log.end)
  try {
    return { stableOffset, aborted: await log.abortedTransactions(from, Math.min(to, log.end)) }
  } catch (error) {
    if (error instanceof Faulted) return unknown
    throw error
  }
}
