/**
 * Batches that a fetch response announces by their size, and that are read while it is sent. Each piece comes from
 * the log while the log has it, and otherwise from the pinned files.
 *
 * The size cannot be taken back. If neither yields exactly these bytes, the read fails and the connection is closed, so
 * the client discards the response and fetches again.
 */
import { releaseAll } from '../../base/buffer-pool.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import type { DeferredBytes } from '../../io/deferred-bytes.ts'
import { EvictedBytes } from '../../io/evicted-bytes.ts'
import type { FetchLimits, LogView, PinnedExtent, ReadBatches } from '../../log/log.ts'
import { recordCount } from '../../records/batch.ts'
import { batchPositions } from '../../records/scan.ts'

export interface RecordSource {
  /** Of the partition, for messages. */
  readonly name: string
  readonly log: Pick<LogView, 'read'>
  /** Waits for a read, but not for a hung disk. */
  waitFor<Value>(read: Value | Promise<Value>): Promise<Value>
  /** Called when the batches cannot be sent as announced, and announcing them again would fail in the same way. */
  onUnfit(cause: unknown): void
}

/** A piece may exceed its limit by this much, rather than have its batch read twice. */
const slackBytes = 4096
/** A caller that accepts pieces of this size is not short of memory, and gets whole batches. */
const ampleBytes = 1024 * 1024

export class DeferredRecords implements DeferredBytes {
  readonly length: number
  readonly isCached: boolean
  readonly #source: RecordSource
  readonly #endOffset: number
  readonly #pinned: PinnedExtent
  #offset: number
  #bytesLeft: number
  #followsEmptyBatch = false
  /** The batch before `#offset`, while it is sent in several pieces. */
  #largeBatch: EvictedBytes | null = null

  /** @param preceding the batches that the response has just before the extent */
  constructor(source: RecordSource, pinned: PinnedExtent, preceding: readonly Buffer[]) {
    const { extent } = pinned
    this.#source = source
    this.#offset = extent.offset
    this.#endOffset = extent.nextOffset
    this.#pinned = pinned
    this.isCached = extent.isCached
    this.length = this.#bytesLeft = extent.bytes
    this.#hasAdjacentEmptyBatches(preceding)
  }

  async next(bytesMax: number): Promise<readonly Buffer[]> {
    if (this.#largeBatch === null) {
      const start = this.length - this.#bytesLeft
      const { batches, bytes } = await this.#nextBatches(bytesMax)
      if (bytes <= bytesMax + slackBytes || bytesMax >= ampleBytes) {
        this.#releaseIfRead()
        return batches
      }
      this.#largeBatch = this.#evict(batches, start)
    }
    return await this.#largeBatch.next(bytesMax)
  }

  /** Frees a batch that has passed all checks of a read, so that a slow client holds only a piece of it. */
  #evict(batch: readonly Buffer[], start: number): EvictedBytes {
    const evicted = new EvictedBytes(batch, {
      isCached: this.isCached,
      read: (at, length) => this.#source.waitFor(this.#pinned.readBytes(start + at, length)),
      release: () => {
        this.#largeBatch = null
        this.#releaseIfRead()
      },
    })
    releaseAll(batch)
    return evicted
  }

  #releaseIfRead(): void {
    if (this.#bytesLeft === 0) this.#pinned.release()
  }

  /** The result exceeds `bytesMax` only if it is a single batch. */
  async #nextBatches(bytesMax: number): Promise<ReadBatches> {
    const maxBytes = Math.min(bytesMax, this.#bytesLeft)
    const limits = { boundOffset: this.#endOffset, maxBytes, minOne: true }
    try {
      return this.#accept((await this.#readLog(limits)) ?? (await this.#readPinned(maxBytes)))
    } catch (error) {
      // Batches that have left the log cannot be announced again, and their faults are not the partition's.
      if (this.#isInLog) this.#source.onUnfit(error)
      throw error
    }
  }

  discard(): void {
    this.#pinned.release()
  }

  get #isInLog(): boolean {
    return this.#pinned.isInLog(this.#offset)
  }

  /** Resolves with null if the batches have left the log, before or during the read. */
  async #readLog(limits: FetchLimits): Promise<ReadBatches | null> {
    if (!this.#isInLog) return null
    try {
      const read = await this.#source.waitFor(this.#source.log.read(this.#offset, limits))
      if (this.#isInLog) return read
      releaseAll(read.batches)
    } catch (error) {
      if (this.#isInLog) throw error
    }
    return null
  }

  async #readPinned(maxBytes: number): Promise<ReadBatches> {
    try {
      return await this.#source.waitFor(
        this.#pinned.read(this.#offset, this.length - this.#bytesLeft, maxBytes),
      )
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      throw this.#refusal(`were deleted or replaced, and can no longer be read: ${error.description}`)
    }
  }

  #accept(piece: ReadBatches): ReadBatches {
    const { bytes, nextOffset } = piece
    this.#offset = nextOffset
    this.#bytesLeft -= bytes
    const hasAnnouncedSize =
      nextOffset === this.#endOffset ? this.#bytesLeft === 0 : bytes > 0 && this.#bytesLeft > 0
    if (!hasAnnouncedSize) this.#reject(piece, 'have changed')
    if (this.#hasAdjacentEmptyBatches(piece.batches)) this.#reject(piece, 'include adjacent empty batches')
    return piece
  }

  #reject({ batches }: ReadBatches, problem: string): never {
    releaseAll(batches)
    throw this.#refusal(problem)
  }

  #refusal(problem: string): Refused {
    return new Refused(
      'KAFKA_STORAGE_ERROR',
      `the records of ${this.#source.name} below ${this.#endOffset} ${problem}`,
    )
  }

  /** Some clients fail on those, and joining them (records/empty-batch.ts) would change the size. */
  #hasAdjacentEmptyBatches(runs: readonly Buffer[]): boolean {
    for (const run of runs) {
      for (const at of batchPositions(run)) {
        const isEmpty = recordCount(run, at) === 0
        if (isEmpty && this.#followsEmptyBatch) return true
        this.#followsEmptyBatch = isEmpty
      }
    }
    return false
  }
}
