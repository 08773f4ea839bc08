import type { LogParts } from '../log-parts.ts'
import { scanFileNow } from '../segment/scan.ts'
import { damaged } from '../segment/segment.ts'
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
