/** Reads the patch for a hole in a peer's log from the files of a replica that was set aside, and cannot be opened. */
import type { Disk } from '../../io/world.ts'
import * as batch from '../../records/batch.ts'
import { readEndTransactionMarker } from '../../records/end-transaction-marker.ts'
import { readCleanerOffset } from '../compaction/cleaner-offset.ts'
import { FilePool } from '../files/file-pool.ts'
import { offsetsIn, removalOffsetName, segmentSuffixes, snapshotSuffix } from '../files/names.ts'
import type { AbortedTransaction, Patch, PatchRequest } from '../log.ts'
import type { LogFiles } from '../log-context.ts'
import { type SegmentFile, segmentFiles } from '../recovery/dump.ts'
import { inspectSegment } from '../recovery/inspection.ts'
import { controlLogFlaw, inspectState } from '../recovery/state-inspection.ts'
import type { ScanOptions } from '../segment/scan.ts'
import { isDamage } from '../segment/segment.ts'
import { needsMarker, noPatch, patchBytesMax } from './patch.ts'

/** Returns the first consecutive intact batches in the range that `directory` has. @throws Faulted */
export async function readKeptPatch(disk: Disk, directory: string, request: PatchRequest): Promise<Patch> {
  const segments = segmentFiles(disk, directory)
  const collector = new PatchCollector(request)
  for (const segment of segmentsFrom(segments, request.offset)) {
    await scanIntactBatches(disk, segment, collector.add)
    const mayFollow =
      collector.batches.length === 0 && (segment.nextBaseOffset ?? Infinity) < request.endOffset
    if (!collector.awaitsMarker && !mayFollow) break
  }
  if (collector.batches.length === 0) return noPatch
  const log = { disk, directory, files: new FilePool({ disk, openMax: 2 }) }
  const cleanOffset = readCleanerOffset(log)
  // Compaction may have read all closed segments, because a patch or an interrupted round leaves the clean offset too
  // low. It never reads the active one, whose last batches may be uncommitted.
  const historyEnd = Math.max(cleanOffset, endOfClosedSegments(disk.list(directory)))
  return {
    batches: Buffer.concat(collector.batches),
    lastEpoch: epochInControlLog(log, historyEnd - 1) ?? (await epochOf(disk, segments, historyEnd - 1)),
    historyEnd,
    cleanOffset,
    removalOffset: readCleanerOffset(log, removalOffsetName),
    stableOffset: collector.stableOffset,
    aborted: collector.aborted,
  }
}

/** Collects the requested batches, and learns the outcomes of their transactions from the markers that follow. */
class PatchCollector {
  readonly batches: Buffer[] = []
  readonly aborted: AbortedTransaction[] = []
  readonly #request: PatchRequest
  /** The first collected offset of each transaction whose marker is still to come, by producer id, oldest first. */
  readonly #open = new Map<number, number>()
  #bytesLeft: number
  #nextOffset: number | null = null
  /** Whether batches were skipped. A marker may be among them, so a later one may belong to another transaction. */
  #hasMetHole = false

  constructor(request: PatchRequest) {
    this.#request = request
    this.#bytesLeft = Math.min(request.bytesMax, patchBytesMax)
  }

  get awaitsMarker(): boolean {
    return this.#open.size > 0 && !this.#hasMetHole
  }

  get stableOffset(): number {
    const [oldest = this.#request.endOffset] = this.#open.values()
    return oldest
  }

  readonly add = (buffer: Buffer, at: number): void => {
    const bytes = buffer.subarray(at, at + batch.batchSize(buffer, at))
    const offset = batch.baseOffset(bytes, 0)
    this.#hasMetHole ||= offset !== (this.#nextOffset ?? offset)
    if (this.#hasMetHole || batch.nextOffset(bytes, 0) <= this.#request.offset) return
    this.#nextOffset = batch.nextOffset(bytes, 0)
    if (batch.isControl(bytes, 0)) this.#endTransaction(bytes)
    if (offset >= this.#request.endOffset || this.#bytesLeft <= 0) return
    this.batches.push(Buffer.from(bytes))
    this.#bytesLeft -= bytes.length
    const producerId = batch.producerId(bytes, 0)
    if (needsMarker(bytes) && !this.#open.has(producerId)) this.#open.set(producerId, offset)
  }

  #endTransaction(bytes: Buffer): void {
    const marker = readEndTransactionMarker(bytes, 0)
    if (marker === null) return
    const { producerId, isCommit } = marker
    const firstOffset = this.#open.get(producerId)
    this.#open.delete(producerId)
    if (firstOffset !== undefined && !isCommit) this.aborted.push({ producerId, firstOffset })
  }
}

/** A roll writes a producer snapshot at once, but creates the next segment only with its first batch. */
function endOfClosedSegments(fileNames: readonly string[]): number {
  const lastOffset = (suffix: string): number => offsetsIn(fileNames, suffix).at(-1) ?? 0
  return Math.max(lastOffset(segmentSuffixes.batches), lastOffset(snapshotSuffix))
}

/** Returns the segment that holds `offset`, and all later ones. */
function segmentsFrom(segments: readonly SegmentFile[], offset: number): SegmentFile[] {
  const first = segments.findLastIndex(({ baseOffset }) => baseOffset <= offset)
  return first < 0 ? [] : segments.slice(first)
}

/** Returns null if the control log may be incomplete, which can be the reason why the replica was set aside. */
function epochInControlLog(log: LogFiles, offset: number): number | null {
  const { disk, files, directory } = log
  try {
    const state = inspectState(log, disk.list(directory), true)
    const { flaws, durableEnd, controlLog } = state
    if (flaws.length > 0 || controlLogFlaw(state, directory, durableEnd?.offset ?? 0) !== null) return null
    return Math.max(0, controlLog.controlEntries.epochOf(offset))
  } catch (error) {
    if (isDamage(error)) return null
    throw error
  } finally {
    files.releaseDirectory(directory)
  }
}

/** Returns the epoch of the batch that holds `offset`; 0 if that batch is damaged or missing. */
async function epochOf(disk: Disk, segments: readonly SegmentFile[], offset: number): Promise<number> {
  const [segment] = segmentsFrom(segments, offset)
  if (segment === undefined) return 0
  let epoch = 0
  await scanIntactBatches(disk, segment, (buffer, at) => {
    if (batch.baseOffset(buffer, at) <= offset && offset < batch.nextOffset(buffer, at))
      epoch = batch.leaderEpoch(buffer, at)
  })
  return epoch
}

async function scanIntactBatches(
  disk: Disk,
  segment: SegmentFile,
  onBatch: ScanOptions['onBatch'],
): Promise<void> {
  await inspectSegment(disk, segment, { baseOffset: 0, durableOffset: null }, onBatch)
}
