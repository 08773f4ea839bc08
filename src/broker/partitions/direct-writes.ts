/**
 * Admits the batches that clients produce directly to `_schemas`. Every broker holds their content in memory, so they
 * are bound by the registry's share of the heap. They take turns, and each is checked against all that precede it.
 */
import { messageOf, Refused } from '../../base/errors.ts'
import { registryFullMessage } from '../../protocol/schemas-topic.ts'
import { readRecords } from '../../records/records.ts'
import type { Partition } from './partition.ts'
import { type RegisteredSchemas, registryUnreadable } from './schema-validation.ts'

/** The decompression limit for batches of `_schemas`. It is low because they are decompressed on the event loop. */
export const schemasReadLimits = { maxExpandedBytes: 16 * 1024 * 1024 }

export class DirectWrites {
  readonly #schemas: RegisteredSchemas | undefined
  /** The tail of the queue of batches. Each belongs to a request in progress, so the request limits bound the queue. */
  #turn: Promise<void> = Promise.resolve()

  constructor(schemas: RegisteredSchemas | undefined) {
    this.#schemas = schemas
  }

  /**
   * Resolves in the order of the calls, with the reason to refuse the batch, if there is one.
   * @param settled resolves when the batch has been appended or given up, which ends its turn
   */
  admit(partition: Partition, batch: Buffer, settled: Promise<void>): Promise<Refused | null> {
    const refusal = this.#turn.then(() => this.#refusalOf(partition, batch))
    this.#turn = refusal.then(() => settled)
    return refusal
  }

  async #refusalOf(partition: Partition, batch: Buffer): Promise<Refused | null> {
    if (this.#schemas === undefined) return null
    if (partition.refusal(-1) !== null) return registryUnreadable('this broker does not lead its topic')
    const { replica } = partition
    // Wait until earlier batches are committed, because the registry counts only committed records.
    const refused = await new Promise<Refused | null>((resolve) =>
      replica.onCommitted(replica.log.end, replica.epoch, resolve),
    )
    if (refused !== null) return registryUnreadable(refused.detail)
    try {
      const fits = await this.#schemas.fitsInHeap(readRecords(batch, 0, schemasReadLimits))
      return fits ? null : new Refused('POLICY_VIOLATION', registryFullMessage)
    } catch (error) {
      return error instanceof Refused ? error : registryUnreadable(messageOf(error))
    }
  }
}
