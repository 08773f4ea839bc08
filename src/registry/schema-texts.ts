/** The texts of a registry's schemas. Each is held once, however many versions of however many subjects have it. */
import { textBytes } from '../base/heap-bytes.ts'
import { textHashOf } from './stored-schema.ts'

/** The hash of a text, and its entry in the table. */
const entryBytes = 200

export class SchemaTexts {
  /** By hash, because V8 hashes a long string by its length alone. */
  readonly #texts = new Map<string, { readonly text: string; versions: number }>()
  heapBytes = 0

  /** Counts one more version with this text, and returns the copy that it is to keep. */
  hold(text: string): string {
    const hash = textHashOf(text)
    const held = this.#texts.get(hash) ?? { text, versions: 0 }
    if (held.versions++ === 0) {
      this.#texts.set(hash, held)
      this.heapBytes += entryBytes + textBytes(text)
    }
    return held.text
  }

  release(text: string): void {
    const hash = textHashOf(text)
    const held = this.#texts.get(hash)
    if (held === undefined || --held.versions > 0) return
    this.#texts.delete(hash)
    this.heapBytes -= entryBytes + textBytes(text)
  }

  /** The heap of each text, by its hash. */
  *sizes(): Generator<[hash: string, bytes: number], void, void> {
    for (const [hash, { text }] of this.#texts) yield [hash, entryBytes + textBytes(text)]
  }

  has(hash: string): boolean {
    return this.#texts.has(hash)
  }

  clear(): void {
    this.#texts.clear()
    this.heapBytes = 0
  }
}
