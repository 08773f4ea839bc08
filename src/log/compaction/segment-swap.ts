/**
 * How a cleaned segment takes the place of others, so that a crash at any moment leaves the old ones or the new
 * one, whole:
 *
 * 1. The new file is complete and durable under a temporary name, which recovery deletes.
 * 2. It is renamed to `<base offset>-<end offset>.swap`, durably. From now on recovery completes the swap.
 * 3. The old files are deleted, durably.
 * 4. The new file gets the name of a segment.
 *
 * @see Kafka's UnifiedLog#replaceSegments, whose suffix this is
 */
import * as names from '../files/names.ts'
import type { LogParts } from '../log-parts.ts'
import type { Segment } from '../segment/segment.ts'
import type { ProducerSnapshot } from '../state/producer-snapshots.ts'
import type { AbortedTransactions, EndedTransaction } from '../state/transactions.ts'
import type { CleanedSegment } from './cleaned-segment.ts'

/** The abort markers that a cleaned segment has kept, and those that it has left out. */
interface CleanedMarkers {
  /** null if the transactions were not collected, because no segments are joined. */
  readonly aborted: readonly EndedTransaction[] | null
  readonly removedMarkers: ReadonlySet<number>
}

export class SegmentSwap {
  readonly #parts: LogParts
  /**
   * Whether a swap is in progress. Meanwhile the log's base must not advance, because it has to lie between two batches
   * of the new segment.
   */
  isUnderWay = false

  constructor(parts: LogParts) {
    this.#parts = parts
  }

  /** Prepares the directory for new files, and deletes those that an earlier round could not. @throws Faulted */
  begin(): void {
    const { context, diskQueue, cleanMarker } = this.#parts
    const { disk, directory } = context
    diskQueue.throwIfFaulted()
    diskQueue.guardSync(() => cleanMarker.remove())
    for (const name of disk.list(directory))
      if (name.endsWith(names.cleanedSuffix)) disk.remove(`${directory}/${name}`)
  }

  /**
   * The ids of the producers whose transaction is open at `offset`, where a segment begins; null when the producer
   * snapshot there is missing.
   */
  openProducersAt(offset: number): ReadonlySet<number> | null {
    const { snapshots, controlLog } = this.#parts
    const snapshot = snapshots.newest(offset, controlLog.controlEntries)
    if (offset > 0 && snapshot?.offset !== offset) return null
    const open = (snapshot?.entries ?? []).filter(({ transactionStart }) => transactionStart >= 0)
    return new Set(open.map(({ producerId }) => producerId))
  }

  /** Returns the offsets in [from, end) at which the log's index of aborted transactions expects a marker. */
  abortMarkersBetween(from: number, end: number): number[] {
    const { snapshots, producers, controlLog } = this.#parts
    const lists = [producers.transactions.aborted.list]
    for (let offset = from; offset < end;) {
      const part = snapshots.transactionsAbove(offset, controlLog.controlEntries)
      lists.push(part?.aborted.list ?? [])
      offset = part?.offset ?? end
    }
    return lists
      .flat()
      .map(({ markerOffset }) => markerOffset)
      .filter((offset) => offset >= from && offset < end)
  }

  /**
   * Replaces `sources` by the finished segment. Returns false, without a change, when that is not possible any
   * more. @throws Faulted
   */
  async replace(
    sources: readonly Segment[],
    cleaned: CleanedSegment,
    markers: CleanedMarkers,
  ): Promise<boolean> {
    const { context, segments, diskQueue, durability, snapshots } = this.#parts
    return await diskQueue.enqueue(async () => {
      diskQueue.throwIfFaulted()
      if (!this.#mayReplace(sources, cleaned.segment)) return false
      this.isUnderWay = true
      try {
        // The log may have been marked as clean during the round.
        diskQueue.guardSync(() => this.#parts.cleanMarker.remove())
        const { baseOffset, endOffset } = cleaned.segment
        if (this.openProducersAt(baseOffset) !== null || markers.removedMarkers.size > 0) {
          await diskQueue.guard(() => this.#updateSnapshots(baseOffset, endOffset, markers))
          await diskQueue.guard(() => snapshots.sync())
        }
        diskQueue.guardSync(() =>
          cleaned.rename(`${context.directory}/${names.swapName(baseOffset, endOffset)}`),
        )
        await diskQueue.complete(() => durability.syncDirectory())
        segments.replace(sources, cleaned.segment)
        await diskQueue.complete(async () => {
          for (const segment of sources) segments.remove(segment)
          await durability.syncDirectory()
        })
        await diskQueue.complete(async () => cleaned.moveInPlace())
        durability.markDirectoryDirty()
      } finally {
        this.isUnderWay = false
      }
      return true
    })
  }

  async ended(): Promise<void> {
    while (this.isUnderWay) await this.#parts.diskQueue.enqueue(async () => {})
  }

  /** Makes the closed segments and their names durable. @throws Faulted */
  async sync(): Promise<void> {
    const { diskQueue, durability } = this.#parts
    await diskQueue.enqueue(() => diskQueue.guard(() => durability.syncSegments()))
  }

  /**
   * Updates the aborted transactions in the producer snapshots for the cleaned segment [from, end). A consumer that is
   * told of an aborted transaction expects its marker; if compaction had removed that, the consumer would skip all
   * later records of the producer. The snapshots are durable after `snapshots.sync`. @throws Faulted
   */
  async #updateSnapshots(
    from: number,
    end: number,
    { aborted, removedMarkers }: CleanedMarkers,
  ): Promise<void> {
    const { snapshots, producers, controlLog } = this.#parts
    const { controlEntries } = controlLog
    // Remove the snapshots inside the range: one may list a transaction as open whose marker is gone, so that it would
    // never end.
    snapshots.removeBetween(from, end)
    let part = snapshots.transactionsAbove(end - 1, controlEntries)
    for (; part !== null; part = snapshots.transactionsAbove(part.offset, controlEntries)) {
      const { offset } = part
      const reachesFar = aborted === null || part.aborted.from <= from || offset > end
      const known: AbortedTransactions = reachesFar ? part.aborted : { from, list: aborted }
      const list = known.list.filter(({ markerOffset }) => !removedMarkers.has(markerOffset))
      const snapshot = snapshots.newest(offset, controlEntries)
      if (snapshot?.offset === offset && (!reachesFar || list.length < known.list.length))
        await this.#replaceSnapshot({ ...snapshot, aborted: { ...known, list } })
      if (removedMarkers.size === 0) break
    }
    producers.transactions.forgetAborted(removedMarkers)
  }

  /** A snapshot up to the recovery point may be the only complete one, so a crash must not tear it. */
  async #replaceSnapshot(snapshot: ProducerSnapshot): Promise<void> {
    const { snapshots, recoveryPoint, durability } = this.#parts
    if (snapshot.offset > recoveryPoint.durable.offset) return snapshots.replace(snapshot)
    await snapshots.replaceAtomically(snapshot)
    await durability.syncDirectory()
  }

  #mayReplace(sources: readonly Segment[], cleaned: Segment): boolean {
    const { segments, controlLog } = this.#parts
    const { offset } = controlLog.controlEntries.base
    // Where writes are not synced, even committed batches can be truncated, which makes their segment the active one.
    const last = sources.at(-1)
    if (!segments.hasRun(sources) || last === segments.active || last?.endOffset !== cleaned.endOffset)
      return false
    return (
      offset <= cleaned.baseOffset || offset >= cleaned.endOffset || cleaned.locate(offset).offset === offset
    )
  }
}
