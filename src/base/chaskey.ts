/**
 * Chaskey, a keyed hash of 128 bits for 32-bit words, which JavaScript computes fast: about 60 ns for a short
 * message. Without the key, nobody can find two messages with the same hash.
 * @source N. Mouha et al., "Chaskey: an efficient MAC algorithm for 32-bit microcontrollers" (SAC 2014);
 *   ISO/IEC 29192-6
 */
export const chaskeyKeySize = 16

const rounds = 8

export class Chaskey {
  /** The hash of the last message, as four words. */
  h0 = 0
  h1 = 0
  h2 = 0
  h3 = 0
  readonly #key: Int32Array
  /** The key times two and times four in GF(2^128), for a last block that is whole and for one that is not. */
  readonly #wholeKey: Int32Array
  readonly #partKey: Int32Array

  /** @param key 16 bytes */
  constructor(key: Buffer) {
    this.#key = Int32Array.of(wordAt(key, 0), wordAt(key, 4), wordAt(key, 8), wordAt(key, 12))
    this.#wholeKey = doubled(this.#key)
    this.#partKey = doubled(this.#wholeKey)
  }

  /** Hashes the bytes in [from, end) of `bytes`. */
  hash(bytes: Buffer, from: number, end: number): void {
    const key = this.#key
    let h0 = key[0]!
    let h1 = key[1]!
    let h2 = key[2]!
    let h3 = key[3]!
    let last = key
    for (let at = from; last === key; at += 16) {
      h0 ^= paddedWordAt(bytes, at, end)
      h1 ^= paddedWordAt(bytes, at + 4, end)
      h2 ^= paddedWordAt(bytes, at + 8, end)
      h3 ^= paddedWordAt(bytes, at + 12, end)
      if (end - at <= 16) {
        last = end - at === 16 ? this.#wholeKey : this.#partKey
        h0 ^= last[0]!
        h1 ^= last[1]!
        h2 ^= last[2]!
        h3 ^= last[3]!
      }
      for (let round = 0; round < rounds; round++) {
        h0 = (h0 + h1) | 0
        h1 = ((h1 << 5) | (h1 >>> 27)) ^ h0
        h0 = (h0 << 16) | (h0 >>> 16)
        h2 = (h2 + h3) | 0
        h3 = ((h3 << 8) | (h3 >>> 24)) ^ h2
        h0 = (h0 + h3) | 0
        h3 = ((h3 << 13) | (h3 >>> 19)) ^ h0
        h2 = (h2 + h1) | 0
        h1 = ((h1 << 7) | (h1 >>> 25)) ^ h2
        h2 = (h2 << 16) | (h2 >>> 16)
      }
    }
    this.h0 = h0 ^ last[0]!
    this.h1 = h1 ^ last[1]!
    this.h2 = h2 ^ last[2]!
    this.h3 = h3 ^ last[3]!
  }
}

/** A word in little-endian order. */
function wordAt(bytes: Buffer, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
}

/** A word of the message, which is followed by a byte 1 and then by zeros. */
function paddedWordAt(bytes: Buffer, at: number, end: number): number {
  if (at + 4 <= end) return wordAt(bytes, at)
  if (at > end) return 0
  let word = 1
  for (let i = end - 1; i >= at; i--) word = (word << 8) | bytes[i]!
  return word
}

function doubled(words: Int32Array): Int32Array {
  const [w0 = 0, w1 = 0, w2 = 0, w3 = 0] = words
  return Int32Array.of(
    (w0 << 1) ^ (w3 < 0 ? 0x87 : 0),
    (w1 << 1) | (w0 >>> 31),
    (w2 << 1) | (w1 >>> 31),
    (w3 << 1) | (w2 >>> 31),
  )
}
