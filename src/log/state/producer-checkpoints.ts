/**
 * A producer checkpoint is an offset in the active segment from which recovery can scan, skipping the earlier batches.
 * It consists of a producer snapshot and an index that reaches the offset. Recovery uses a checkpoint only if the
 * recovery point has reached it. Both files are caches: without them recovery just reads more.
 * @see docs/internals/durability.md
 */
import { OutOfResources } from '../../base/errors.ts'
import type { LogParts } from '../log-parts.ts'
import type { ProducerSnapshot } from './producer-snapshots.ts'

/**
 * The fraction of the checkpoint interval after which a sync also writes a checkpoint. Background syncs write one
 * sooner, because no producer waits for them.
 */
const shares = { foreground: 1, background: 1 / 8 }
export type SyncKind = keyof typeof shares

/** Above this many producers and aborted transactions, the checkpoint interval grows with the snapshot's size. */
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
      // Estimate the bytes since the last snapshot from the offsets, to avoid reading the index.
      const share = (last.endOffset - snapshots.lastOffset) / (last.endOffset - last.baseOffset)
      this.bytes = Math.round(share * last.bytes)
    }
  }

  /** Makes a new checkpoint due, because a truncation or a repair may have invalidated the last checkpoint. */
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

  /** Writes a checkpoint, unless its offset is outside the active segment or the disk is full. @throws Faulted */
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
