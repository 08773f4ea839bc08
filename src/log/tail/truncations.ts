/**
 * Truncates the segments of a log. The state in memory changes at once. The files change in this crash-safe order:
 *
 * 1. The recovery point is lowered. Otherwise recovery after a power loss would report the missing bytes as damage.
 * 2. The segment files are truncated.
 * 3. The segment files are synced, if the truncation removes a control entry (a Raft entry that is not a record).
 * 4. The removal of the control entry is written.
 *
 * Without step 3, a power loss could bring back the truncated batches but not the control entry before them. Those
 * batches would then get wrong positions in the Raft log. Step 3 is skipped for an entry that starts an epoch, because
 * recovery recognizes the batches after such an entry by their epoch.
 */
import { OutOfResources } from '../../base/errors.ts'
import type { LogParts } from '../log-parts.ts'

export interface Truncation {
  readonly truncateFiles: () => void
  /**
   * Whether to sync the segment files right after truncating them. This is needed if the truncation also removes a Raft
   * entry such as a change of voters. Otherwise a power loss could restore the later batches without that entry.
   */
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

  /**
   * Truncates the segments to `offset` in memory. The files stay unchanged until the returned truncation is applied.
   * @throws Faulted if the last remaining segment cannot be read
   */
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
        durability.markSegmentDirty(last, last.index.trim())
      }
      snapshots.removeAbove(offset)
      durability.markDirectoryDirty()
    }
    return { truncateFiles, mustSync }
  }

  /**
   * Truncates the files at once. If the disk is full or no file descriptor is available, queues the truncation for
   * `apply` instead.
   * @throws Faulted after any other disk error
   */
  applyOrQueue(truncation: Truncation): void {
    try {
      truncation.truncateFiles()
    } catch (error) {
      if (!(error instanceof OutOfResources)) throw error
      this.pending.push(truncation)
    }
  }

  /**
   * Lowers the recovery point, then applies the pending truncations to the files. If another truncation arrives during
   * the first step, returns without truncating; the caller must then call again. No flush may be running.
   * @throws Faulted if a file cannot be written or synced
   */
  async apply(): Promise<void> {
    const { diskQueue, durability } = this.#parts
    const { pending } = this
    const count = pending.length
    await diskQueue.guard(() => durability.lowerRecoveryPoint())
    await diskQueue.guard(() => this.#completeLastSnapshot())
    if (pending.length !== count) return // the new truncation needs a lower recovery point
    for (const { truncateFiles } of pending) diskQueue.guardSync(truncateFiles)
    const mustSync = pending.some((truncation) => truncation.mustSync)
    // Leave a placeholder in `pending`, so that new batches stay queued until the sync has ended.
    pending.splice(0, count, { ...noFiles, mustSync })
    if (mustSync) await diskQueue.guard(() => durability.syncSegments())
    pending.shift()
  }

  /** Makes the producer states durable in a snapshot that stays, because the only complete ones may be deleted next. */
  async #completeLastSnapshot(): Promise<void> {
    const { snapshots, recoveryPoint, durability } = this.#parts
    const completed = snapshots.completedBelow(recoveryPoint.durable.offset)
    if (completed === null) return
    try {
      await snapshots.replaceAtomically(completed)
    } catch (error) {
      // A full disk must not stop the truncation, which frees space. `removeAbove` then writes the snapshot.
      if (!(error instanceof OutOfResources)) throw error
    }
    await durability.syncDirectory()
  }
}
