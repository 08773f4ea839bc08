/**
 * Scans the committed records of local logs, and caches one number for each record, so that a repeated count reads only
 * what is new. It never downloads from the object store.
 */
import { partitionPoint } from '../../../base/binary-search.ts'
import { releaseAll } from '../../../base/buffer-pool.ts'
import { Faulted, Refused } from '../../../base/errors.ts'
import { sumOf } from '../../../base/sum.ts'
import type { LoopBudget } from '../../../io/loop-budget.ts'
import { TaskScope } from '../../../io/task-scope.ts'
import { Semaphore } from '../../../io/waiting.ts'
import type { Clock } from '../../../io/world.ts'
import type { LogView } from '../../../log/log.ts'
import { isControl, nextOffset } from '../../../records/batch.ts'
import { batchPositions } from '../../../records/scan.ts'
import { expandedBytesMaxOf } from '../../partitions/component-settings.ts'
import type { IsolationLevel, Partition } from '../../partitions/partition.ts'
import { AbortedFilter } from '../../share/acquire-batches.ts'

/** Receives the consecutive records in [from, to), which have the same value. */
export type RunVisitor = (from: number, to: number, value: number) => void

/** Maps each record to a number. */
export interface Projection {
  readonly name: string
  /** Visits the records of the batch at `at` in order. @throws Refused if they cannot be read */
  project(batches: Buffer, at: number, expandedBytesMax: number, visit: RunVisitor): void
}

/** What the scans of one call may still read. */
export interface ScanBudget {
  bytes: number
  /** By the monotonic clock. */
  readonly deadlineMs: number
}

export interface RecordScan {
  readonly partition: Partition
  readonly isolation: IsolationLevel
  readonly projection: Projection
  readonly from: number
  /** Exclusive, and at most the partition's readable end. */
  readonly to: number
  readonly budget: ScanBudget
}

/** The scanned offsets [from, to). */
interface Chunk {
  readonly from: number
  readonly to: number
  /** Three numbers for each run, as `RunVisitor` takes them. */
  readonly runs: Float64Array
  isUsed: boolean
}

const readBytesMax = 1024 * 1024
/** Bounds the reads that pile up on a stalled disk. */
const readsMax = 32
/** A chunk is dropped after a whole interval without use. That also covers retention, and lost or deleted partitions. */
const sweepMs = 150_000
/** Smaller chunks are extended, because frequent scans of a slow topic would each add one. */
const chunkBytesMin = 16 * 1024
const sizeOf = ({ runs }: Chunk): number => 300 + runs.byteLength
const indexOf = (chunks: readonly Chunk[], offset: number): number =>
  partitionPoint(chunks.length, (at) => (chunks[at]?.to ?? Infinity) <= offset)

/** Unlike `cleanOffset`, it does not follow the local start when retention or tiering moves that. */
export const compactedEndOf = ({ cleanOffset, start }: Pick<LogView, 'cleanOffset' | 'start'>): number =>
  cleanOffset > start ? cleanOffset : 0

export class ScanCache {
  readonly #clock: Clock
  readonly #loopBudget: LoopBudget
  readonly #scope: TaskScope
  readonly #reads = new Semaphore(readsMax)
  /** Each list is ascending and disjoint. */
  readonly #chunks = new Map<Partition, Map<string, Chunk[]>>()
  #freeBytes: number

  constructor(clock: Clock, loopBudget: LoopBudget, bytesMax: number) {
    this.#clock = clock
    this.#loopBudget = loopBudget
    this.#scope = new TaskScope(clock)
    this.#freeBytes = bytesMax
  }

  /** Visits the records that a consumer would get. Returns false if it had to leave some out. @throws Faulted */
  async scan(scan: RecordScan, visit: RunVisitor): Promise<boolean> {
    const { partition, to } = scan
    const { epoch, log } = partition.replica
    // Within a leader epoch, only compaction changes committed records.
    const key = `${scan.projection.name} ${scan.isolation} ${epoch} ${compactedEndOf(log)}`
    let isComplete = true
    for (let offset = scan.from; offset < to;) {
      if (this.#loopBudget.isSpent) await this.#loopBudget.yieldIfSpent()
      const chunks = this.#chunks.get(partition)?.get(key) ?? []
      const next = chunks[indexOf(chunks, offset)]
      const gapEnd = Math.min(to, next?.from ?? to, offset < log.start ? log.start : to)
      const chunk = gapEnd <= offset ? next : await this.#read(scan, offset, gapEnd)
      if (chunk === undefined) isComplete = false
      else {
        chunk.isUsed = true
        if (chunk !== next) this.#store(partition, key, chunk)
        visitWithin(chunk, offset, to, visit)
      }
      offset = chunk?.to ?? gapEnd
    }
    return isComplete
  }

  close(): void {
    this.#scope.cancel()
  }

  /** Reads a prefix of [from, end), if the records are local and readable, and the budget allows it. */
  async #read(scan: RecordScan, from: number, end: number): Promise<Chunk | undefined> {
    const { partition, isolation, projection, budget } = scan
    const isLate = () => this.#clock.monotonic() >= budget.deadlineMs
    if (partition.isClosed || from < partition.replica.log.start) return undefined
    if (budget.bytes <= 0 || isLate() || !this.#reads.tryAcquire()) return undefined
    const runs: number[] = []
    const add: RunVisitor = (first, after, value) => {
      const [runFrom, runTo] = [Math.max(first, from), Math.min(after, end)]
      if (runFrom >= runTo) return
      if (runs.at(-2) === runFrom && runs.at(-1) === value) runs[runs.length - 2] = runTo
      else runs.push(runFrom, runTo, value)
    }
    let batches: readonly Buffer[] = []
    let to = from
    try {
      const boundOffset = partition.readableEnd(isolation)
      const read = await partition.readLocal(from, { maxBytes: readBytesMax, minOne: true, boundOffset })
      batches = read.batches
      budget.bytes -= read.bytes
      const filter = new AbortedFilter(
        isolation === 'read_committed' ? await partition.localAbortedTransactions(from, read.nextOffset) : [],
      )
      for (const buffer of batches) {
        for (const at of batchPositions(buffer)) {
          if (to === end || (to > from && isLate())) break
          if (this.#loopBudget.isSpent) await this.#loopBudget.yieldIfSpent()
          if (!filter.isAborted(buffer, at) && !isControl(buffer, at))
            projection.project(buffer, at, expandedBytesMaxOf(partition.settings), add)
          to = Math.min(end, nextOffset(buffer, at))
        }
      }
    } catch (error) {
      if (!(error instanceof Refused || error instanceof Faulted)) throw error
      return undefined
    } finally {
      releaseAll(batches)
      this.#reads.release()
    }
    return to > from ? { from, to, runs: Float64Array.from(runs), isUsed: true } : undefined
  }

  /** Keeps a chunk, unless the cache is full or a concurrent scan has stored some of its offsets. */
  #store(partition: Partition, key: string, chunk: Chunk): void {
    const chunks = this.#chunks.get(partition)?.get(key) ?? []
    const at = indexOf(chunks, chunk.from)
    if (sizeOf(chunk) > this.#freeBytes || (chunks[at]?.from ?? Infinity) < chunk.to) return
    if (this.#chunks.size === 0) this.#scope.setTimer(sweepMs, () => this.#sweep())
    this.#chunks.getOrInsertComputed(partition, () => new Map()).set(key, chunks)
    const previous = chunks[at - 1]
    if (previous?.to === chunk.from && sizeOf(previous) + sizeOf(chunk) < chunkBytesMin) {
      chunks[at - 1] = {
        ...chunk,
        from: previous.from,
        runs: Float64Array.of(...previous.runs, ...chunk.runs),
      }
      this.#freeBytes -= chunk.runs.byteLength
    } else {
      chunks.splice(at, 0, chunk)
      this.#freeBytes -= sizeOf(chunk)
    }
  }

  #sweep(): void {
    for (const [partition, lists] of this.#chunks) {
      for (const [key, chunks] of lists) {
        const used = chunks.filter(({ isUsed }) => isUsed)
        this.#freeBytes += sumOf(chunks, sizeOf) - sumOf(used, sizeOf)
        for (const chunk of used) chunk.isUsed = false
        if (used.length > 0) lists.set(key, used)
        else lists.delete(key)
      }
      if (lists.size === 0) this.#chunks.delete(partition)
    }
    if (this.#chunks.size > 0) this.#scope.setTimer(sweepMs, () => this.#sweep())
  }
}

function visitWithin({ runs }: Chunk, from: number, to: number, visit: RunVisitor): void {
  for (let at = 0; at < runs.length; at += 3) {
    const runFrom = Math.max(from, runs[at] ?? 0)
    const runTo = Math.min(to, runs[at + 1] ?? 0)
    if (runFrom < runTo) visit(runFrom, runTo, runs[at + 2] ?? 0)
  }
}
