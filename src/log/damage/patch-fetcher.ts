/** Asks the peers for the batches of a hole, and returns those that the rules in patch.ts allow. */
import { sizeOf } from '../../base/bytes.ts'
import * as batch from '../../records/batch.ts'
import { emptyBatch, emptyBatchOffsetsMax, withoutRecords } from '../../records/empty-batch.ts'
import { type EndTransactionMarker, readEndTransactionMarker } from '../../records/end-transaction-marker.ts'
import type { CompactedLog } from '../compaction/cleaning-round.ts'
import type { LogCompaction } from '../compaction/compaction.ts'
import { readAroundBadSectorsAsync } from '../files/bad-sectors.ts'
import type { DamagedRange, Patch, PatchRequest, PatchSource } from '../log.ts'
import { type Hole, type Segment, SegmentDamaged } from '../segment/segment.ts'
import type { ProducerSnapshots } from '../state/producer-snapshots.ts'
import {
  agreeOnRemovals,
  hadTransactionalFlags,
  isCompacted,
  type KnownTransactions,
  matchingBatches,
  needsMarker,
  patchBytesMax,
  rangeOf,
  sharesHistory,
  withoutUnknownAborts,
} from './patch.ts'

export interface PatchFetcherOptions {
  readonly log: CompactedLog
  readonly compaction: Pick<LogCompaction, 'cleanOffset' | 'removalOffset' | 'storeCleanOffset'>
  readonly snapshots: Pick<ProducerSnapshots, 'unknownFrom'>
  readonly sources: readonly PatchSource[]
}

/** A large hole is fetched in pieces of this size, so that replication on the same connection is not held up. */
const pieceBytes = 1024 * 1024

/** No round of compaction may run between a fetch and the write of its batches. Every method may throw Faulted. */
export class PatchFetcher {
  readonly #options: PatchFetcherOptions

  constructor(options: PatchFetcherOptions) {
    this.#options = options
  }

  /** Returns batches with exactly the offsets and the size of `hole`; none if no peer has them. */
  async exactFit(segment: Segment, { from, to }: Hole): Promise<Buffer[]> {
    const { log, compaction, sources } = this.#options
    const request = { offset: from.offset, endOffset: to.offset, bytesMax: to.position - from.position }
    if (request.bytesMax > patchBytesMax || from.offset < log.controlEntries.base.offset) return []
    for (const source of sources) {
      const fitting = await this.#fetch(source, request, async (batches, patch) => {
        const { offset, endOffset } = rangeOf(batches)
        const fits = offset === from.offset && endOffset === to.offset && sizeOf(batches) === request.bytesMax
        if (!fits) return []
        // Equal sizes mean equal records. But compaction also clears the transactional flag, which changes no size.
        if (!batches.some(needsMarker) || agreeOnRemovals(compaction, patch, offset)) return batches
        const remains = Buffer.alloc(request.bytesMax)
        await readAroundBadSectorsAsync(segment, remains, from.position)
        return hadTransactionalFlags(remains, batches) ? batches : []
      })
      if (fitting.length > 0) return fitting
    }
    return []
  }

  /** Returns the first consecutive batches in `range` that any peer has, whatever their size. */
  async firstPiece(range: DamagedRange): Promise<Buffer[]> {
    const { log, compaction, snapshots, sources } = this.#options
    const { offset, endOffset } = range
    const { base } = log.controlEntries
    const deletedEnd = Math.min(endOffset, base.offset, offset + emptyBatchOffsetsMax)
    // Deleted records need no peer, unless the producer states have yet to be rebuilt from them.
    if (offset < deletedEnd && deletedEnd <= snapshots.unknownFrom)
      return [emptyBatch(offset, deletedEnd, base.epoch)]
    let first: Buffer[] = []
    for (const source of sources) {
      const piece = await this.#fetch(
        source,
        { offset, endOffset, bytesMax: pieceBytes },
        async (batches, patch) => {
          if (!agreeOnRemovals(compaction, patch, offset)) return []
          if (!sharesHistory(patch, log) && batches.some(isCompacted)) return []
          if (!batches.some(needsMarker)) return batches
          const decided = withoutUnknownAborts(batches, patch, await this.#transactionsIn(range))
          return decided.length > 0 ? decided : await this.#decideByMarker(batches[0] as Buffer)
        },
      )
      if (rangeOf(piece).offset < rangeOf(first).offset) first = piece
      if (rangeOf(first).offset === offset) break
    }
    return first
  }

  /**
   * Fetches from one peer. If the peer has compacted less, this log first lowers its own clean offset, because compaction
   * would never remove the old values that return below it. It then fetches again: other replicas that still saw the
   * higher offset must have seen the peer's too.
   */
  async #fetch(
    source: PatchSource,
    request: PatchRequest,
    select: (matching: Buffer[], patch: Patch) => Buffer[] | Promise<Buffer[]>,
  ): Promise<Buffer[]> {
    const { log, compaction } = this.#options
    for (let attempt = 0; attempt < 2; attempt++) {
      const patch = await source(request)
      const batches = await select(matchingBatches(patch, request, log.controlEntries), patch)
      const cleanOffset = Math.max(
        patch.cleanOffset,
        patch.removalOffset,
        request.offset,
        compaction.removalOffset,
        log.start,
      )
      if (batches.length === 0 || compaction.cleanOffset <= cleanOffset) return batches
      await compaction.storeCleanOffset(cleanOffset)
    }
    return []
  }

  /** Does what `withoutUnknownAborts` does, for a batch whose peer has lost its marker or has yet to receive it. */
  async #decideByMarker(bytes: Buffer): Promise<Buffer[]> {
    const [producerId, range] = [batch.producerId(bytes, 0), rangeOf([bytes])]
    const marker = await this.#nextMarker(producerId, range.endOffset)
    if (marker === null) return []
    const { aborted } = await this.#transactionsIn(range)
    const isKnown = marker.isCommit || aborted.some((one) => one.producerId === producerId)
    return [isKnown ? bytes : withoutRecords(bytes, 0)]
  }

  /** Searches all replicas. Returns null if the marker may have been removed, or may be a batch that none of them has. */
  async #nextMarker(producerId: number, from: number): Promise<EndTransactionMarker | null> {
    const { log, sources } = this.#options
    for (let offset = from; offset < log.end;) {
      const request = { offset, endOffset: log.end, bytesMax: pieceBytes }
      let next: Buffer[] = []
      for (const source of sources) {
        const patch = await source(request)
        if (patch.removalOffset > from) return null
        const batches = matchingBatches(patch, request, log.controlEntries)
        if (rangeOf(batches).offset === offset) next = batches
      }
      const marker = next.find((one) => batch.isControl(one, 0) && batch.producerId(one, 0) === producerId)
      if (marker !== undefined) return readEndTransactionMarker(marker, 0)
      offset = rangeOf(next).endOffset
    }
    return null
  }

  async #transactionsIn({ offset, endOffset }: DamagedRange): Promise<KnownTransactions> {
    const { log, snapshots } = this.#options
    const awaitsMarker = (bytes: Buffer): boolean => {
      const start = log.producers.transactionStart(batch.producerId(bytes, 0), batch.producerEpoch(bytes, 0))
      return batch.baseOffset(bytes, 0) >= Math.min(snapshots.unknownFrom, start < 0 ? Infinity : start)
    }
    try {
      return { aborted: await log.abortedTransactions(offset, endOffset), awaitsMarker }
    } catch (error) {
      // The index of aborted transactions may have to be rebuilt from the damaged batches.
      if (error instanceof SegmentDamaged) return { aborted: [], awaitsMarker }
      throw error
    }
  }
}
