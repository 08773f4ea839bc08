import { DiskHung } from '../base/errors.ts'

/**
 * The reads for which clients wait. A connection responds in order, so one read from a hung disk would hold all its
 * requests. Only the wait ends: the read continues, and keeps its buffers.
 */
export class PendingReads {
  readonly #rejecters = new Set<(error: DiskHung) => void>()

  /** Settles as `read` does, unless `abandonAll` comes first. */
  waitFor<Value>(read: Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      this.#rejecters.add(reject)
      void read.then(resolve, reject).then(() => this.#rejecters.delete(reject))
    })
  }

  abandonAll(): void {
    for (const reject of this.#rejecters) reject(new DiskHung('read records'))
    this.#rejecters.clear()
  }
}
