import { randomBytes } from 'node:crypto'

/** Larger than a batch, so that a codec finds no repetition in one. */
const poolBytes = 4 * 1024 * 1024

/** Values of random capital letters, which compress to about 60 %. */
export class Payloads {
  readonly #size: number
  readonly #pool: Buffer
  #at = 0

  constructor(size: number) {
    this.#size = size
    this.#pool = randomBytes(poolBytes + size)
    for (let at = 0; at < this.#pool.length; at++) this.#pool[at] = 65 + ((this.#pool[at] ?? 0) % 26)
  }

  /** The result shares memory with others, and must not be changed. */
  next(): Buffer {
    this.#at = (this.#at + this.#size) % poolBytes
    return this.#pool.subarray(this.#at, this.#at + this.#size)
  }
}
