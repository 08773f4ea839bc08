import { scanFileNow } from '../segment/scan.ts'
import { damaged } from '../segment/segment.ts'
import type { Segments } from '../segment/segments.ts'
import type { Marks } from './marks.ts'
import type { ProducerSnapshots } from './producer-snapshots.ts'
import type { Producers } from './producers.ts'

export interface ReplayOptions {
  readonly producers: Producers
  readonly snapshots: ProducerSnapshots
  readonly segments: Segments
  readonly marks: Marks
  /** The batches that are not in a segment yet. */
  readonly queued: Iterable<Buffer>
}

/**
 * Rebuilds the producer states at `end` from the newest snapshot and the batches after it, after a
 * truncation that `Producers.rollBack` cannot undo. It reads synchronously, because the next append needs the
 * states. @throws Faulted
 */
export function rebuildProducers(options: ReplayOptions, end: number): void {
  const { producers, snapshots, segments, marks } = options
  const snapshot = snapshots.newest(end, marks)
  const from = snapshot?.offset ?? segments.list[0]?.baseOffset ?? marks.base.offset
  producers.restore(snapshot?.entries ?? [], from, snapshot?.aborted)
  for (const segment of segments.list) {
    if (segment.endOffset <= from) continue
    const { problem } = scanFileNow(segment, {
      ...segment.locate(Math.max(from, segment.baseOffset)),
      fileSize: segment.bytes,
      misplaced: () => null,
      onBatch: (bytes, at) => producers.append(bytes, at),
    })
    if (problem !== null) throw damaged(segment.file.path, problem.position, problem.detail)
  }
  for (const bytes of options.queued) producers.append(bytes, 0)
}
