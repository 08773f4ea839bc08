import type { LogParts } from '../log-parts.ts'
import { scanFile, scanFileNow } from '../segment/scan.ts'
import { damaged } from '../segment/segment.ts'
import type { ProducerSnapshot } from './producer-snapshots.ts'
import { type ProducerEntry, Producers } from './producers.ts'

/**
 * Rebuilds the producer states at `end` from the newest snapshot and the batches after it, after a
 * truncation that `Producers.rollBack` cannot undo. It reads synchronously, because the next append needs the
 * states. `queued` are the batches that are not staged yet. @throws Faulted
 */
export function rebuildProducers(parts: LogParts, queued: Iterable<Buffer>, end: number): void {
  const { producers, snapshots, segments } = parts
  const { controlEntries } = parts.controlLog
  const snapshot = snapshots.restorable(end, controlEntries)
  const from = snapshot?.offset ?? segments.list[0]?.baseOffset ?? controlEntries.base.offset
  producers.restore(snapshot?.entries ?? [], from, snapshot?.aborted)
  if (snapshots.unknownFrom < Infinity) {
    // The log lacks producer states anyway, and rebuilds them when it is opened after its repair.
    snapshots.unknownFrom = Math.min(snapshots.unknownFrom, from)
    return
  }
  for (const segment of segments.list) {
    if (segment.endOffset <= from) continue
    const { problem } = scanFileNow(segment, {
      ...segment.locate(Math.max(from, segment.baseOffset)),
      fileSize: segment.bytes,
      onBatch: (bytes, at) => producers.append(bytes, at),
    })
    if (problem !== null) throw damaged(segment.file.path, problem.position, problem.detail)
  }
  for (const bytes of queued) producers.append(bytes, 0)
}

/**
 * Computes the producer states at offset `end`, without changing the log. The segment files must end at `end`.
 * @throws Faulted if a file cannot be read
 */
export function producersAt(parts: LogParts, end: number): ProducerEntry[] {
  const producers = new Producers(parts.context.settings(), parts.context.clock)
  rebuildProducers({ ...parts, producers }, [], end)
  return [...producers.entries()]
}

/**
 * Returns the content for a damaged snapshot: from the page cache if that still has it, or else from an earlier snapshot
 * and the batches in between. The result is wrong if the log is truncated or compacted meanwhile. @throws Faulted
 */
export async function rebuildSnapshot(parts: LogParts, offset: number): Promise<ProducerSnapshot> {
  const { context, snapshots, segments } = parts
  const { controlEntries } = parts.controlLog
  const cached = snapshots.newest(offset, controlEntries)
  if (cached?.offset === offset) return cached
  const epoch = controlEntries.epochAt(offset - 1)
  const last = segments.holding(offset - 1)
  // The batches below the first segment are deleted, so only memory knows their producers.
  if (last === undefined)
    return {
      offset,
      epoch,
      entries: parts.producers.entriesBelow(offset),
      aborted: { from: offset, list: [] },
    }
  const earlier = snapshots.restorable(last.baseOffset, controlEntries)
  const from = earlier?.offset ?? 0
  const producers = new Producers(context.settings(), context.clock)
  producers.restore(earlier?.entries ?? [], from, { from, list: [] })
  for (const segment of segments.list.filter((one) => one.endOffset > from && one.baseOffset < offset)) {
    const start = segment.locate(Math.max(from, segment.baseOffset))
    const onBatch = (bytes: Buffer, at: number) => producers.append(bytes, at)
    const { problem } = await scanFile(segment, {
      ...start,
      fileSize: segment.locate(offset).position,
      onBatch,
    })
    if (problem !== null) throw damaged(segment.file.path, problem.position, problem.detail)
  }
  const { aborted } = producers.transactions
  return { offset, epoch, entries: [...producers.entries()], aborted, lastAppendMs: last.lastAppendMs }
}
