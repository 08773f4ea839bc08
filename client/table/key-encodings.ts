/**
 * Warns when writers disagree about the partition of a key with a serde. `partitionOf` gets its bytes, which may contain
 * the id of a schema, so two instances can create the same key in two partitions without a conflict.
 */
import { unpooledCopy } from '../../src/base/buffer-pool.ts'
import type { EncodedKey, TableModel } from './table-model.ts'

const samplesMax = 16

const warning =
  'its writers encode the same key differently, as after any edit of a key schema, so concurrent writes can put a new key ' +
  'into two partitions, which fails it. Give all running writers the same key schema and order of properties, or a ' +
  'partitionOf that ignores the difference: see "Keys with a serde" in docs/reference/tables.md'

export class KeyEncodings {
  readonly #model: TableModel
  readonly #partitionCount: number
  /** The keys that the table has gained last. Only a write encodes them again, because that may register a schema. */
  readonly #samples: EncodedKey[] = []

  constructor(model: TableModel, partitionCount: number) {
    this.#model = model
    this.#partitionCount = partitionCount
  }

  note({ id, bytes }: EncodedKey): void {
    // Without a copy, a sample would keep a whole Fetch response in memory.
    if (this.#samples.push({ id, bytes: unpooledCopy(bytes) }) > samplesMax) this.#samples.shift()
  }

  /** Compares this instance's encoding with the stored one, for the key of a write and for the samples. Never rejects. */
  async check(own: Buffer, stored: Buffer): Promise<void> {
    try {
      this.#compare(own, stored)
      for (const { id, bytes } of this.#samples.splice(0)) {
        const again = await this.#model.reencodeKey(bytes)
        if (again.id === id) this.#compare(again.bytes, bytes)
      }
    } catch {
      // A serde need not accept the keys that it returns.
    }
  }

  #compare(own: Buffer, stored: Buffer): void {
    const count = this.#partitionCount
    if (count === 1 || own.equals(stored)) return
    // The default rule hashes every byte, so it could agree only by chance.
    const { partitionOf } = this.#model.settings
    if (partitionOf === undefined || partitionOf(own, count) !== partitionOf(stored, count))
      this.#model.warnOnce(warning)
  }
}
