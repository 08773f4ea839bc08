/**
 * A producer checkpoint lets crash recovery start scanning in the middle of the active segment. A checkpoint is two
 * files: a snapshot of the producer states at some offset, and the segment's index up to that offset.
 *
 * Recovery uses a checkpoint only if the log's recovery point is at or after that offset. Both files are caches:
 * without them recovery just reads more.
 * @see docs/internals/storage.md#what-a-start-reads
 */
import { OutOfResources } from '../../base/errors.ts'
import type { LogParts } from '../log-parts.ts'
import type { ProducerSnapshot } from './producer-snapshots.ts'

/**
 * A sync also writes a producer checkpoint if enough bytes were appended since the last checkpoint. These factors scale
 * that threshold. The threshold is lower for background syncs, because no producer waits for them.
 */
const shares = { foreground: 1, background: 1 / 8 }
export type SyncKind = keyof typeof shares

/**
 * A checkpoint stores one state per producer and per aborted transaction. With more states than this, checkpoints are
 * written proportionally less often, because each one is larger.
 */
const statesPerInterval = 512

export class ProducerCheckpoints {
  readonly #parts: LogParts
  /** The bytes that were appended since the last checkpoint. */
  bytes = 0

  constructor(parts: LogParts, isClean: boolean) {
    this.#parts = parts
    const { segments, snapshots } = parts
    const { last } = segments
    if (!isClean) this.invalidate()
    else if (last !== undefined) {
      // Estimate how many bytes were appended after the last producer snapshot. An exact count would need the index.
      const share = (last.endOffset - snapshots.lastOffset) / (last.endOffset - last.baseOffset)
      this.bytes = Math.round(share * last.bytes)
    }
  }

  /** Requests a new checkpoint. Called after a truncation or a repair, which may have made the last one unusable. */
  invalidate(): void {
    this.bytes = Infinity
  }

  isDue(kind: SyncKind): boolean {
    const { context, producers, segments } = this.#parts
    const { settings, space } = context
    const states = producers.size + producers.transactions.aborted.list.length
    const interval = (settings().recoveryPointBytes ?? Infinity) * Math.max(1, states / statesPerInterval)
    return (
      (this.#dependsOnDeleted ||
        Math.min(this.bytes, segments.active?.bytes ?? 0) >= interval * shares[kind]) &&
      (space?.allowance('optional') ?? Infinity) >= interval
    )
  }

  /** Whether recovery would read deleted batches. If one of them were damaged, no peer could supply it. */
  get #dependsOnDeleted(): boolean {
    const { segments, snapshots, controlLog } = this.#parts
    return segments.active !== null && snapshots.lastOffset < controlLog.controlEntries.base.offset
  }

  /** The producer states at the end of the log. */
  capture(): ProducerSnapshot {
    const { controlLog, producers, positions } = this.#parts
    const end = positions.endOffset
    return {
      offset: end,
      epoch: controlLog.controlEntries.epochAt(end - 1),
      entries: [...producers.entries()],
    }
  }

  /**
   * Writes a checkpoint. Does nothing if `offset` is outside the active segment or the disk is full.
   * @throws Faulted after any other disk error
   */
  write({ offset, epoch, entries }: ProducerSnapshot): void {
    const { segments, snapshots, durability } = this.#parts
    const { active } = segments
    if (active === null || offset <= active.baseOffset || offset > active.endOffset) return
    this.bytes = 0
    try {
      active.index.flush()
      snapshots.add({ offset, epoch, entries, lastAppendMs: active.lastAppendMs })
    } catch (error) {
      if (error instanceof OutOfResources) return
      throw error
    }
    durability.markSegmentDirty(active, true)
    durability.markDirectoryDirty()
  }
}
