import { Deque } from '../base/deque.ts'

/**
 * Counts the bytes that a leader has accepted and that are not committed yet. It keeps the sum of
 * all accepted bytes, and what that sum was at the end of each turn whose batches are not committed: one
 * entry per turn, not per batch.
 */
export class UncommittedBytes {
  /** The limit for uncommitted bytes. A single batch may exceed it. */
  bytesMax = Infinity
  #accepted = 0
  #committed = 0
  /** The end offset and the sum of accepted bytes, for each turn that is not committed. */
  readonly #turns = new Deque<{ readonly endOffset: number; readonly accepted: number }>()

  get bytes(): number {
    return this.#accepted - this.#committed
  }

  accepts(bytes: number): boolean {
    return this.bytes === 0 || this.bytes + bytes <= this.bytesMax
  }

  add(bytes: number): void {
    this.#accepted += bytes
  }

  /** Records that all bytes accepted so far lie below `endOffset`. */
  endTurn(endOffset: number): void {
    const accepted = this.#accepted
    if (accepted !== (this.#turns.last?.accepted ?? this.#committed))
      this.#turns.push({ endOffset, accepted })
  }

  commit(highWatermark: number): void {
    const turns = this.#turns
    for (; turns.first !== undefined && turns.first.endOffset <= highWatermark; turns.shift())
      this.#committed = turns.first.accepted
  }

  reset(): void {
    this.#committed = this.#accepted
    this.#turns.clear()
  }
}
