/** Warns once of an application that keeps leaving its loop at the same record, and so never gets past it. */
import type { Logger } from '../base/settings.ts'
import type { PartitionReader } from './partition-reader.ts'

const returnsMax = 3

interface Returns {
  readonly offset: number
  readonly seeks: number
  readonly count: number
}

export class RepeatWatch {
  readonly #logger: Logger
  readonly #returns = new WeakMap<PartitionReader, Returns>()
  #hasWarned = false

  constructor(logger: Logger) {
    this.#logger = logger
  }

  /** A loop was left, and the reader has gone back to its record. */
  returned(reader: PartitionReader): void {
    const { topic, partition, name, delivered: offset, seeks } = reader
    const last = this.#returns.get(reader)
    const count = last?.offset === offset && last.seeks === seeks ? last.count + 1 : 1
    this.#returns.set(reader, { offset, seeks, count })
    if (count < returnsMax || this.#hasWarned) return
    this.#hasWarned = true
    this.#logger.warn(
      { topic, partition, offset },
      `consumer: a loop was left ${count} times at offset ${offset} of ${name}, and each next loop gets that record ` +
        'again; if it is processed, call await consumer.commit() before break or return, also without a group',
    )
  }
}
