/** The files of a log other than its segments: how the scrubber checks each, and how it is stored again. */
import { barrierName, journalName, snapshotPath } from '../files/names.ts'
import type { StoredFile } from '../files/stored-file.ts'
import type { LogParts } from '../log-parts.ts'
import type { LogWriter } from '../log-writer.ts'
import type { Segment } from '../segment/segment.ts'
import { isIndexIntact } from '../segment/segment-index.ts'
import { rebuildSnapshot } from './producer-replay.ts'
import { decodeSnapshot } from './producer-snapshots.ts'

export class StateFiles {
  readonly #parts: LogParts
  readonly #writer: LogWriter

  constructor(parts: LogParts, writer: LogWriter) {
    this.#parts = parts
    this.#writer = writer
  }

  /** See `LogMaintenance.storedFiles`. */
  between(from: number, to: number): StoredFile[] {
    const { segments, snapshots } = this.#parts
    const begun = segments.list.slice(segments.indexOf(from - 1) + 1, segments.indexOf(to - 1) + 1)
    return [
      ...(from === 0 ? [this.#journal(), this.#barrier()] : []),
      ...snapshots.offsetsBetween(from, to).map((offset) => this.#snapshot(offset)),
      ...begun.map((segment) => this.#index(segment)),
    ]
  }

  #journal(): StoredFile {
    const { context, controlLog } = this.#parts
    return {
      path: `${context.directory}/${journalName}`,
      isRequired: controlLog.bytes > 0,
      isIntact: (read) => controlLog.isIntact(read),
      storeAgain: () => this.#change(() => controlLog.compact()),
    }
  }

  #barrier(): StoredFile {
    const { context, recoveryPoint } = this.#parts
    return {
      path: `${context.directory}/${barrierName}`,
      isIntact: (read) => recoveryPoint.file.isIntact(read),
      storeAgain: () => this.#change(() => recoveryPoint.file.replace()),
    }
  }

  #snapshot(offset: number): StoredFile {
    const { context, snapshots, segments } = this.#parts
    const changes = (): number => this.#writer.truncations + segments.replacements
    return {
      path: snapshotPath(context.directory, offset),
      isIntact: async (read) => decodeSnapshot(await read(), context.directory)?.offset === offset,
      storeAgain: async () => {
        const before = changes()
        const snapshot = await rebuildSnapshot(this.#parts, offset)
        const isCurrent = () =>
          changes() === before && snapshots.offsetsBetween(offset, offset + 1).length > 0
        return await this.#change(() => {
          snapshots.replace(snapshot)
          return snapshots.sync()
        }, isCurrent)
      },
    }
  }

  #index(segment: Segment): StoredFile {
    const { segments, diskQueue, durability } = this.#parts
    const { tail } = this.#writer
    return {
      path: segments.path(segment.baseOffset, 'index'),
      // A full disk may leave a part of the active segment's last block, which the next write completes.
      isIntact: async (read) =>
        isIndexIntact(await read(), segment.baseOffset) ||
        segment.isRemoved ||
        (segment === segments.active && tail.isStalled),
      // Rebuilding fails if the batches are damaged too. That is no fault of the log, so the action is not guarded.
      storeAgain: () =>
        diskQueue.enqueue(async () => {
          if (!this.#isOpen || tail.hasTruncation || !segments.hasRun([segment])) return false
          segment.rebuildIndex('the scrubber has found it damaged')
          durability.markSegmentDirty(segment, true)
          durability.markDirectoryDirty()
          return true
        }),
    }
  }

  get #isOpen(): boolean {
    const { tail } = this.#writer
    return !tail.isClosed && !tail.isFaulted
  }

  /** Replaces a file between two syncs of the log, durably. Resolves with false if the log cannot be changed now. */
  #change(replace: () => Promise<void>, isCurrent = () => true): Promise<boolean> {
    const { diskQueue, durability, cleanMarker } = this.#parts
    const { tail } = this.#writer
    return diskQueue.enqueue(async () => {
      await tail.flushed()
      // The journal may record a truncation only after the recovery point has been lowered.
      if (!this.#isOpen || tail.hasTruncation || !isCurrent()) return false
      await diskQueue.guard(async () => {
        cleanMarker.remove()
        durability.markDirectoryDirty()
        await replace()
        await durability.syncDirectory()
      })
      return true
    })
  }
}
