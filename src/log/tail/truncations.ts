/**
 * Truncates the segments of a log. Memory changes at once, and the files change in this crash-safe order:
 *
 * 1. The recovery point is lowered. Otherwise recovery after a power loss would report the missing bytes as damage.
 * 2. The files are truncated.
 * 3. If a Raft control entry was removed, the segment files are synced before its removal is written. Otherwise a power
 *    loss could restore the later batches without that entry, which would shift their positions. An entry that starts
 *    an epoch needs no such sync, because recovery recognizes those batches by their epoch.
 */
import { OutOfResources } from '../../base/errors.ts'
import type { LogParts } from '../log-parts.ts'

export interface Truncation {
  readonly truncateFiles: () => void
  /** Whether the truncated segment files must be synced before the removal of Raft control entries is written. */
  readonly mustSync: boolean
}

/** A truncation that changes no segment file. */
export const noFiles: Truncation = { truncateFiles: () => {}, mustSync: false }

export class Truncations {
  readonly #parts: LogParts
  /** The truncations that have not reached the files yet. While there are any, new batches stay queued. */
  readonly pending: Truncation[] = []

  constructor(parts: LogParts) {
    this.#parts = parts
  }

  /** Truncates the segments to `offset` in memory, and returns the remaining work on their files. @throws Faulted */
  truncateSegments(offset: number, mustSync: boolean): Truncation {
    const { segments, snapshots, durability } = this.#parts
    const removed = segments.takeFrom(offset)
    for (const segment of removed) segment.dropUnflushed()
    const last = segments.last ?? null
    const truncatesLast = last !== null && last.endOffset > offset
    if (truncatesLast) last.truncate(last.locate(offset))
    // Do not reactivate a sealed segment that was not truncated, because compaction may be replacing it.
    segments.active = truncatesLast || last === segments.active ? last : null
    const truncateFiles = (): void => {
      for (const segment of removed) segments.remove(segment)
      if (truncatesLast) {
        last.file.truncate(last.flushedEnd.position)
        durability.markSegmentDirty(last, last.trimIndex())
      }
      snapshots.removeAbove(offset)
      durability.markDirectoryDirty()
    }
    return { truncateFiles, mustSync }
  }

  /** Truncates the files at once. Without disk space or a file descriptor, defers that to `apply`. @throws Faulted */
  applyOrQueue(truncation: Truncation): void {
    try {
      truncation.truncateFiles()
    } catch (error) {
      if (!(error instanceof OutOfResources)) throw error
      this.pending.push(truncation)
    }
  }

  /**
   * Applies the pending truncations to the files. Returns early if another truncation arrives while the recovery point
   * is being lowered. The caller must not have a flush running. @throws Faulted
   */
  async apply(): Promise<void> {
    const { diskQueue, durability } = this.#parts
    const { pending } = this
    const count = pending.length
    await diskQueue.guard(() => durability.lowerRecoveryPoint())
    if (pending.length !== count) return // the new truncation needs a lower recovery point
    for (const { truncateFiles } of pending) diskQueue.guardSync(truncateFiles)
    const mustSync = pending.some((truncation) => truncation.mustSync)
    // Leave a placeholder in `pending`, so that new batches stay queued until the sync has ended.
    pending.splice(0, count, { ...noFiles, mustSync })
    if (mustSync) await diskQueue.guard(() => durability.syncTruncations())
    pending.shift()
  }
}
