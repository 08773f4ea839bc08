/**
 * Reads one partition from the object cache. A read keeps no state while it waits: after each download it starts again
 * from the current manifest, so retention and indexing cannot leave it with an object that is gone.
 */
import type { BufferPool } from '../base/buffer-pool.ts'
import { sizeOf } from '../base/bytes.ts'
import { Faulted, Refused } from '../base/errors.ts'
import type { AbortedTransaction, FetchLimits, RecordPlace } from '../log/log.ts'
import type { RemoteBatches, RemoteLog, RemoteLogOptions } from '../log/remote-log.ts'
import type { RemoteRange } from '../log/state/manifest.ts'
import * as batch from '../records/batch.ts'
import type { ObjectCache, Pending, PlacedBlock, RecordsObject } from './object-cache.ts'
import { firstIndexWhere, type RangeSummary } from './object-format.ts'
import { downloadBytesMax, type ReadAhead, type ReadWindow } from './read-ahead.ts'
import { restoredIdsOf } from './restored-transactions.ts'
import { TimeSearch, type TimeTarget } from './time-search.ts'

export interface RemoteReadContext {
  readonly cache: ObjectCache
  readonly readAhead: ReadAhead
  readonly buffers: BufferPool
  /** Reports a fault that has reached a reader, and returns the error for its client. */
  readonly refusalOf: (partition: string, fault: Faulted) => Refused
}

/** Bounds the requests of one reader for small objects. */
const objectsAheadMax = 32

export class RemotePartition implements RemoteLog {
  readonly #context: RemoteReadContext
  readonly #options: RemoteLogOptions
  /** The downloads whose end is going to be announced. */
  readonly #announced = new WeakSet<Pending>()

  constructor(context: RemoteReadContext, options: RemoteLogOptions) {
    this.#context = context
    this.#options = options
  }

  prepare(offset: number, maxBytes: number): boolean {
    let pending: Pending | null
    try {
      pending = this.#demand(offset, maxBytes)
    } catch (error) {
      if (error instanceof Faulted || error instanceof Refused) return true
      throw error
    }
    if (pending === null) return true
    if (!this.#announced.has(pending)) void pending.then(this.#options.onDownloaded)
    this.#announced.add(pending)
    return false
  }

  readCached(offset: number, limits: FetchLimits): RemoteBatches {
    const read = this.#refusing(() => this.#read(offset, limits))
    return read instanceof Promise ? noBatches(offset) : read
  }

  read(offset: number, limits: FetchLimits): Promise<RemoteBatches> {
    return until(() => this.#refusing(() => this.#read(offset, limits)))
  }

  async abortedTransactions(from: number, to: number): Promise<readonly AbortedTransaction[]> {
    // A transaction that spans objects is listed in each of them.
    const byFirstOffset = new Map<number, AbortedTransaction>()
    for (let offset = from; offset < to;) {
      const object = await until(() => this.#refusing(() => this.#objectOf(offset)))
      for (const aborted of this.#abortedIn(object, from, to)) byFirstOffset.set(aborted.firstOffset, aborted)
      offset = object.range.endOffset
    }
    return [...byFirstOffset.values()]
  }

  offsetForTime(timestamp: number, from: number, to: number): Promise<RecordPlace | null> {
    return this.#find({ wanted: 'first', floor: timestamp }, from, to)
  }

  offsetOfMaxTimestamp(floor: number, from: number, to: number): Promise<RecordPlace | null> {
    return this.#find({ wanted: 'largest', floor }, from, to)
  }

  #refusing<Result>(attempt: () => Result): Result {
    try {
      return attempt()
    } catch (error) {
      throw error instanceof Faulted ? this.#context.refusalOf(this.#options.name, error) : error
    }
  }

  #objectOf(offset: number): RecordsObject | Pending {
    const { cache } = this.#context
    const { start, entries } = this.#options.log.manifest
    let range = offset < start ? undefined : holding(entries, offset)
    while (range?.kind === 'index') {
      const listed = cache.index(range)
      if (listed instanceof Promise) return listed
      range = holding(listed, offset)
    }
    if (range === undefined)
      throw new Refused('OFFSET_OUT_OF_RANGE', `offset ${offset} is not in the remote log`)
    return cache.footer(range)
  }

  #demand(offset: number, maxBytes: number): Pending | null {
    const window = this.#context.readAhead.windowAt(this.#options.name, offset)
    const object = this.#objectOf(offset)
    if (object instanceof Promise) return object
    const block = holding(object.blocks, offset) as PlacedBlock
    const pending = this.#context.cache.demandBlock(object, block, demandedBytes(window, maxBytes))
    if (pending !== null) this.#prefetch(offset, window)
    return pending
  }

  #read(offset: number, limits: FetchLimits): RemoteBatches | Pending {
    const { cache, readAhead } = this.#context
    const { name } = this.#options
    if (offset >= limits.boundOffset) return noBatches(offset)
    const window = readAhead.windowAt(name, offset)
    const object = this.#objectOf(offset)
    if (object instanceof Promise) return object
    const first = holding(object.blocks, offset) as PlacedBlock
    const bytes = cache.block(object, first, demandedBytes(window, limits.maxBytes))
    if (bytes instanceof Promise) return bytes
    const selection = new BatchSelection(offset, {
      ...limits,
      maxBytes: Math.min(limits.maxBytes, downloadBytesMax),
    })
    for (let next: Buffer | null = bytes, at = first.number; next !== null && selection.add(next);)
      next = cache.intactBlock(object, ++at)
    const { runs, nextOffset } = selection
    if (runs.length === 0) return noBatches(offset)
    const copy = this.#copy(runs, nextOffset)
    this.#stampProducerIds(object, copy)
    for (const block of object.blocks.slice(first.number, first.number + runs.length))
      cache.markRead(object, block)
    readAhead.advance(name, offset, nextOffset, copy.length)
    this.#prefetch(nextOffset, readAhead.windowAt(name, nextOffset))
    return {
      batches: [copy],
      bytes: copy.length,
      nextOffset,
      aborted: this.#abortedIn(object, offset, nextOffset),
    }
  }

  /** Leaves out transactions that ended before `from`. A consumer would discard their producer's next one in their place. */
  #abortedIn({ range, aborted }: RecordsObject, from: number, to: number): AbortedTransaction[] {
    const idOf = restoredIdsOf(range, this.#options.topicId)
    return aborted
      .filter(({ firstOffset, markerOffset }) => markerOffset >= from && firstOffset < to)
      .map(({ producerId, firstOffset }) => ({ producerId: idOf?.(producerId) ?? producerId, firstOffset }))
  }

  /** Replaces the producer ids in a restored object, which this cluster may have issued too. */
  #stampProducerIds({ range }: RecordsObject, batches: Buffer): void {
    const idOf = restoredIdsOf(range, this.#options.topicId)
    if (idOf === null) return
    for (let at = 0; at < batches.length; at += batch.batchSize(batches, at)) {
      const id = batch.producerId(batches, at)
      if (idOf(id) !== id) batch.setProducerId(batches, at, idOf(id))
    }
  }

  /** Copies the batches out of the cache, so that a slow client does not keep whole chunks in memory. */
  #copy(runs: readonly Buffer[], nextOffset: number): Buffer {
    const copy = this.#context.buffers.take(sizeOf(runs))
    let at = 0
    for (const run of runs) at += run.copy(copy, at)
    this.#stampEpochs(copy, nextOffset)
    return copy
  }

  /**
   * Gives the batches the epochs that this log has for their offsets, or -1. The stored ones may be those of a
   * different cluster, or ones that the log has forgotten, and consumers would then fail to validate their position.
   */
  #stampEpochs(batches: Buffer, nextOffset: number): void {
    const { log } = this.#options
    const lastEpoch = log.epochOf(nextOffset - 1)
    let epoch: number | null = null
    for (let at = 0; at < batches.length; at += batch.batchSize(batches, at)) {
      if (epoch !== lastEpoch) epoch = log.epochOf(batch.lastOffset(batches, at))
      batch.setLeaderEpoch(batches, at, epoch)
    }
  }

  /** Starts the downloads for the window from `offset` on, as far as there are resources. */
  #prefetch(offset: number, { aheadBytes, chunkBytes }: ReadWindow): void {
    const { cache } = this.#context
    const { manifest, start: localStart } = this.#options.log
    let left = aheadBytes
    let objects = 0
    for (const range of this.#rangesFrom(manifest.entries, offset)) {
      if (left <= 0 || range.baseOffset >= localStart || ++objects > objectsAheadMax) return
      const object = cache.prefetchFooter(range)
      // Continue with the next footers meanwhile. Otherwise small objects would be downloaded one at a time.
      if (object === null) {
        left -= range.bytes
        continue
      }
      let reached = 0
      for (const block of object.blocks.slice(firstEndingAbove(object.blocks, offset))) {
        if (left <= 0 || block.baseOffset >= localStart) return
        left -= block.bytes
        if (block.position < reached) continue
        const end = cache.prefetchBlock(object, block, chunkBytes)
        if (end === null) return
        reached = end
      }
    }
  }

  /** The objects of records from the one that holds `offset` on. Returns false at an index that is not in memory. */
  *#rangesFrom(ranges: readonly RemoteRange[], offset: number): Generator<RemoteRange, boolean, void> {
    for (let at = firstEndingAbove(ranges, offset); at < ranges.length; at++) {
      const range = ranges[at] as RemoteRange
      if (range.kind === 'records') {
        yield range
        continue
      }
      const listed = this.#context.cache.prefetchIndex(range)
      if (listed === null || !(yield* this.#rangesFrom(listed, offset))) return false
    }
    return true
  }

  async #find(target: TimeTarget, from: number, boundOffset: number): Promise<RecordPlace | null> {
    const { log, name, expandedBytesMax } = this.#options
    for (;;) {
      const { manifest } = log
      const start = Math.max(from, manifest.start)
      const search = new TimeSearch(target, { start, boundOffset, expandedBytesMax: expandedBytesMax() })
      try {
        await this.#search(manifest.entries, search)
        return search.best && { ...search.best, epoch: log.epochOf(search.best.offset) }
      } catch (error) {
        if (!(error instanceof Faulted)) throw error
        // Search again if the manifest has changed, because it may no longer name the object.
        if (log.manifest === manifest) throw this.#context.refusalOf(name, error)
      }
    }
  }

  async #search(ranges: readonly RemoteRange[], search: TimeSearch): Promise<void> {
    const { cache } = this.#context
    for (const range of search.candidates(ranges)) {
      if (range.kind === 'index') {
        await this.#search(await until(() => cache.index(range)), search)
        continue
      }
      const object = await until(() => cache.footer(range))
      for (const block of search.candidates(object.blocks)) {
        await until(() => {
          const bytes = cache.block(object, block, 0)
          if (bytes instanceof Promise) return bytes
          search.scan(bytes)
          return cache.markRead(object, block)
        })
      }
    }
  }
}

/** Collects whole batches from consecutive blocks, within the limits of a read. */
class BatchSelection {
  readonly runs: Buffer[] = []
  nextOffset: number
  readonly #limits: FetchLimits
  #bytes = 0

  constructor(offset: number, limits: FetchLimits) {
    this.nextOffset = offset
    this.#limits = limits
  }

  /** Returns whether the limits leave room for batches of the next block. */
  add(block: Buffer): boolean {
    const { maxBytes, minOne, boundOffset } = this.#limits
    let at = 0
    while (batch.nextOffset(block, at) <= this.nextOffset) at += batch.batchSize(block, at)
    const from = at
    while (at < block.length && batch.nextOffset(block, at) <= boundOffset) {
      const size = batch.batchSize(block, at)
      if (this.#bytes + size > maxBytes && !(minOne && this.#bytes === 0)) break
      this.nextOffset = batch.nextOffset(block, at)
      this.#bytes += size
      at += size
    }
    if (at > from) this.runs.push(block.subarray(from, at))
    return at === block.length && this.#bytes < maxBytes && this.nextOffset < boundOffset
  }
}

function demandedBytes(window: ReadWindow, maxBytes: number): number {
  return Math.min(Math.max(maxBytes, window.chunkBytes), window.chunkBytesMax)
}

function noBatches(offset: number): RemoteBatches {
  return { batches: [], bytes: 0, nextOffset: offset, aborted: [] }
}

async function until<Value>(attempt: () => Value | Pending): Promise<Value> {
  for (;;) {
    const result = attempt()
    if (!(result instanceof Promise)) return result
    await result
  }
}

function holding<Part extends RangeSummary>(parts: readonly Part[], offset: number): Part | undefined {
  const part = parts[firstEndingAbove(parts, offset)]
  return part !== undefined && part.baseOffset <= offset ? part : undefined
}

function firstEndingAbove(parts: readonly RangeSummary[], offset: number): number {
  return firstIndexWhere(parts, ({ endOffset }) => endOffset > offset)
}
