/**
 * A producer checkpoint is an offset inside the active segment from which recovery can continue without the batches before
 * it. It consists of what the end of a sealed segment has: a producer snapshot, and an index that reaches that far.
 * It counts once the recovery point has reached it. Both files are caches, so without them recovery only reads more.
 * @see docs/internals/durability.md
 */
import { OutOfResources } from '../../base/errors.ts'
import type { LogParts } from '../log-parts.ts'
import type { ProducerSnapshot } from './producer-snapshots.ts'

/** The share of `recoveryPointBytes` after which a checkpoint is due. It is lower when no acknowledgement waits for it. */
const shares = { foreground: 1, background: 1 / 8 }
export type SyncKind = keyof typeof shares

/** With more producers and aborted transactions than this, snapshots are large, and checkpoints are further apart in proportion. */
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
      // Estimate the bytes from the offsets, which saves a read of the index.
      const share = (last.endOffset - snapshots.lastOffset) / (last.endOffset - last.baseOffset)
      this.bytes = Math.round(share * last.bytes)
    }
  }

  /** Stops counting on the last checkpoint, because a truncation or a repair may have removed a part of it. */
  invalidate(): void {
    this.bytes = Infinity
  }

  isDue(kind: SyncKind): boolean {
    const { context, producers, segments } = this.#parts
    const { settings, space } = context
    const states = producers.size + producers.transactions.aborted.list.length
    const interval = (settings().recoveryPointBytes ?? Infinity) * Math.max(1, states / statesPerInterval)
    return (
      Math.min(this.bytes, segments.active?.bytes ?? 0) >= interval * shares[kind] &&
      (space?.spareBytes ?? Infinity) >= interval
    )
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

  /** Writes a checkpoint for the next sync, unless it lies outside the active segment or the disk is full. @throws Faulted */
  write({ offset, epoch, entries }: ProducerSnapshot): void {
    const { segments, snapshots, durability } = this.#parts
    const { active } = segments
    if (active === null || offset <= active.baseOffset || offset > active.endOffset) return
    this.bytes = 0
    try {
      active.flushIndex()
      snapshots.add({ offset, epoch, entries, lastAppendMs: active.lastAppendMs })
    } catch (error) {
      if (error instanceof OutOfResources) return
      throw error
    }
    durability.markSegmentDirty(active, true)
    durability.markDirectoryDirty()
  }
}
