/** Deletes the segments below the log start, once the files of the log say that it begins there. */
import { OutOfResources } from '../base/errors.ts'
import type { Durability } from './durability.ts'
import type { FileTruncations } from './file-truncations.ts'
import type { DiskQueue } from './files/disk-queue.ts'
import type { Recovered } from './recovery/recovery.ts'
import type { SegmentWriter } from './segment-writer.ts'
import type { WriteAheadLog } from './wal/write-ahead-log.ts'

export interface ObsoleteSegmentsOptions {
  readonly recovered: Recovered
  readonly diskQueue: DiskQueue
  readonly durability: Durability
  readonly writer: SegmentWriter
  readonly fileTruncations: FileTruncations
  readonly wal: Pick<WriteAheadLog, 'erase'> | undefined
}

export class ObsoleteSegments {
  readonly #options: ObsoleteSegmentsOptions
  /** Whether a deletion is outstanding: the log start has advanced, and a full disk may have delayed the deletion. */
  isDue = false

  constructor(options: ObsoleteSegmentsOptions) {
    this.#options = options
  }

  /**
   * Makes the new base durable and deletes the segments below it. Call it from an action in the disk queue, when no
   * truncation is pending. @throws Faulted
   */
  async delete(): Promise<void> {
    const { recovered, diskQueue, durability, writer } = this.#options
    const { journal } = recovered
    const base = journal.marks.base.offset // a later advance deletes the rest
    await diskQueue.guard(async () => {
      journal.write()
      if (journal.isWorthCompacting && (await this.#compactJournal())) await durability.syncDirectory()
      else if (journal.isDirty) await journal.sync()
    })
    // Delete closed segments first, which on a full disk frees the space for the snapshot that the active one needs.
    const { active } = writer
    if (active !== null && active.baseOffset < base) await this.#deleteBelow(active.baseOffset)
    await this.#deleteBelow(base)
    this.isDue = base < journal.marks.base.offset
  }

  /** To be called when all segments have been replaced. */
  eraseAll(): void {
    this.#options.wal?.erase(Infinity)
  }

  /**
   * Compacts the journal. Returns false if there is no disk space for that; the old journal then stays valid.
   * @throws Faulted
   */
  async #compactJournal(): Promise<boolean> {
    try {
      await this.#options.recovered.journal.compact()
      return true
    } catch (error) {
      if (error instanceof OutOfResources) return false
      throw error
    }
  }

  async #deleteBelow(offset: number): Promise<void> {
    const { recovered, diskQueue, writer, fileTruncations, wal } = this.#options
    const { segments, snapshots } = recovered
    await diskQueue.guard(() => writer.preserveProducers(offset))
    // Apply truncations that came meanwhile first, because they may change a segment that is deleted here.
    while (!fileTruncations.isEmpty) await fileTruncations.apply()
    diskQueue.guardSync(() => {
      for (const segment of segments.takeBelow(offset, writer.active)) {
        wal?.erase(segment.lastAppendMs)
        segments.remove(segment)
      }
      // Keep the snapshot at the start of the first segment, which compaction and the index of aborted transactions need.
      snapshots.removeBelow(Math.min(offset, segments.list[0]?.baseOffset ?? offset))
    })
  }
}
