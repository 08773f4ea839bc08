/**
 * The batches that wait until a leader accepts proposals again (`Replica.isBusy`). They take turns in order of arrival,
 * so small batches cannot starve a large one. A connection has at most one batch here.
 */
import type { ValidBatch, Verdict } from '../../records/produce-rules.ts'
import type { Replica } from '../../replica/replica.ts'

export class ProposalQueue {
  readonly #partition: { readonly replica: Replica; readonly isClosed: boolean }
  /** Each batch with the function that wakes it; null while none waits, as in nearly all partitions. */
  #waiting: Map<ValidBatch, () => void> | null = null

  constructor(partition: { readonly replica: Replica; readonly isClosed: boolean }) {
    this.#partition = partition
  }

  mustWait(batch: ValidBatch): boolean {
    const { replica, isClosed } = this.#partition
    return (this.#first() ?? batch) !== batch || (!isClosed && replica.isBusy(batch.records.length))
  }

  /** Resolves when it is the batch's turn. It keeps its place until it leaves. */
  wait(batch: ValidBatch): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting ??= new Map()
      this.#waiting.set(batch, resolve)
    })
  }

  leave(batch: Verdict): void {
    if ('code' in batch || this.#waiting?.delete(batch) !== true) return
    if (this.#waiting.size === 0) this.#waiting = null
    this.wakeFirst()
  }

  /** To be called when the partition has changed. */
  wakeFirst(): void {
    const first = this.#first()
    if (first !== undefined && !this.mustWait(first)) this.#waiting?.get(first)?.()
  }

  #first(): ValidBatch | undefined {
    return this.#waiting?.keys().next().value
  }
}
