/**
 * Batches that a fetch response announces by their size, and that are read while it is sent. Each piece is looked up
 * by offset, so no segment is pinned, and recovered batches are verified before they leave.
 *
 * The size cannot be taken back. If the log no longer yields exactly these bytes, the read fails and the connection is
 * closed, so the client discards the response and fetches again.
 */
import { releaseAll } from '../../base/buffer-pool.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import type { DeferredBytes, Piece } from '../../io/deferred-bytes.ts'
import type { RawSocket } from '../../io/world.ts'
import type { FetchLimits, IndexedExtent, Log, SentBatches } from '../../log/log.ts'
import { recordCount } from '../../records/batch.ts'
import { batchPositions } from '../../records/scan.ts'

export interface RecordSource {
  /** Of the partition, for messages. */
  readonly name: string
  /** @throws Refused when the partition has left this broker */
  log(): Pick<Log, 'read' | 'fileRecords' | 'epochOf'>
  /** Called when the batches cannot be sent as announced, and announcing them again would fail in the same way. */
  onUnfit(cause: unknown): void
}

export class DeferredRecords implements DeferredBytes {
  readonly length: number
  readonly isCached: boolean
  readonly #source: RecordSource
  readonly #endOffset: number
  readonly #lastEpoch: number
  #offset: number
  #bytesLeft: number
  #followsEmptyBatch = false

  /** @param preceding the batches that the response has just before the extent */
  constructor(source: RecordSource, extent: IndexedExtent, preceding: readonly Buffer[]) {
    this.#source = source
    this.#offset = extent.offset
    this.#endOffset = extent.nextOffset
    this.#lastEpoch = extent.lastEpoch
    this.isCached = extent.isCached
    this.length = this.#bytesLeft = extent.bytes
    this.#hasAdjacentEmptyBatches(preceding)
  }

  async next(bytesMax: number, socket: RawSocket | undefined): Promise<Piece> {
    const maxBytes = Math.min(bytesMax, this.#bytesLeft)
    const limits = { boundOffset: this.#endOffset, maxBytes, minOne: true }
    try {
      if (socket !== undefined && (await this.#prefetch(limits))) {
        const sent = this.#isReplaced
          ? null
          : this.#source.log().fileRecords(this.#offset, limits)?.sendTo(socket)
        if (sent != null) {
          this.#followsEmptyBatch = false
          return this.#accept(sent)
        }
      }
      const { batches: unsent, bytes, nextOffset } = await this.#source.log().read(this.#offset, limits)
      const piece = this.#accept({ unsent, bytes, nextOffset })
      if (this.#hasAdjacentEmptyBatches(unsent)) this.#reject(piece, 'include adjacent empty batches')
      return piece
    } catch (error) {
      // A refusal, such as for a deleted segment, reaches the next fetch before any record is read.
      if (!(error instanceof Refused)) this.#source.onUnfit(error)
      throw error
    }
  }

  /** Resolves with whether the next batches are ready to be sent from their file. */
  async #prefetch(limits: FetchLimits): Promise<boolean> {
    try {
      return (await this.#source.log().fileRecords(this.#offset, limits)?.prefetch()) === true
    } catch (error) {
      // The read that follows tells a deleted segment from a fault that matters.
      if (error instanceof Faulted) return false
      throw error
    }
  }

  /** Whether a new leader has replaced committed batches, perhaps by uncommitted ones of the same size. */
  get #isReplaced(): boolean {
    return this.#source.log().epochOf(this.#endOffset - 1) !== this.#lastEpoch
  }

  #accept(piece: SentBatches): Piece {
    const { bytes, nextOffset } = piece
    this.#offset = nextOffset
    this.#bytesLeft -= bytes
    const hasAnnouncedSize =
      nextOffset === this.#endOffset ? this.#bytesLeft === 0 : bytes > 0 && this.#bytesLeft > 0
    if (!hasAnnouncedSize || this.#isReplaced) this.#reject(piece, 'have changed')
    return piece
  }

  #reject({ unsent }: Piece, problem: string): never {
    releaseAll(unsent)
    const error = new Refused(
      'KAFKA_STORAGE_ERROR',
      `the records of ${this.#source.name} below ${this.#endOffset} ${problem}`,
    )
    this.#source.onUnfit(error)
    throw error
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
