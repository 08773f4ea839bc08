/** Joins millions of small strings without holding them all, as `+=` and a single `join` would. */
export class TextBuilder {
  #joined = ''
  #pieces: string[] = []

  add(piece: string): void {
    if (this.#pieces.push(piece) < 4096) return
    this.#joined += this.#pieces.join('')
    this.#pieces = []
  }

  toString(): string {
    return this.#joined + this.#pieces.join('')
  }
}
