/**
 * Proves that lost offsets held no transaction marker. A record takes an offset and a sequence number, and a marker
 * takes only an offset. So if a producer's sequence skips as many numbers between two batches of one epoch as there are
 * unexplained offsets between them, all of those offsets were its records.
 */
import * as batch from '../../records/batch.ts'
import type { OffsetRange } from './survey.ts'

interface LastBatch {
  readonly epoch: number
  readonly sequence: number
  readonly endOffset: number
  /** The number of unexplained offsets in the log before it. */
  readonly unexplained: number
}

const sequenceModulus = 2 ** 31

export class SequenceProof {
  /** By producer id. */
  readonly #last = new Map<number, LastBatch>()
  readonly #unproven: Set<OffsetRange>
  #explained = 0

  constructor(gaps: readonly OffsetRange[]) {
    this.#unproven = new Set(gaps)
  }

  /** Takes each intact batch, in the order of the log. */
  add(buffer: Buffer, at: number): void {
    // An empty batch explains nothing, because it may replace records of any producer.
    if (batch.recordCount(buffer, at) === 0) return
    const [offset, endOffset] = [batch.baseOffset(buffer, at), batch.nextOffset(buffer, at)]
    const unexplained = offset - this.#explained
    this.#explained += endOffset - offset
    const [producerId, first] = [batch.producerId(buffer, at), batch.baseSequence(buffer, at)]
    if (producerId < 0 || first < 0 || batch.isControl(buffer, at)) return
    const epoch = batch.producerEpoch(buffer, at)
    const last = this.#last.get(producerId)
    this.#last.set(producerId, { epoch, sequence: batch.lastSequence(buffer, at), endOffset, unexplained })
    if (last?.epoch !== epoch) return
    const skipped = (first - last.sequence - 1 + sequenceModulus) % sequenceModulus
    if (skipped === 0 || skipped !== unexplained - last.unexplained) return
    for (const gap of this.#unproven)
      if (last.endOffset <= gap.from && gap.to <= offset) this.#unproven.delete(gap)
  }

  /** @param gap one of those that the constructor was given */
  mayHoldMarker(gap: OffsetRange): boolean {
    return this.#unproven.has(gap)
  }
}
