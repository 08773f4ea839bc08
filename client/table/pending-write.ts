import { onAbort } from '../base/abort.ts'
import { Aborted, asKafkaError, type KafkaError, OutcomeUnknown, TimedOut } from '../base/errors.ts'
import type { Awaitable } from '../base/is-promise.ts'
import type { Cluster } from '../connection/cluster.ts'
import { NotWritten } from './table-errors.ts'
import type { StateText } from './table-model.ts'
import type { TableCallOptions } from './table-settings.ts'

export interface Write {
  /** An update depends on the state. `put` and `delete` do not. */
  readonly isConditional: boolean
  /** Whether it is a `delete` of a key with a serde, which has to know all encodings of the key. */
  readonly needsEncodings?: boolean
  /** Returns the values of the records to write. */
  values(state: StateText): Awaitable<Buffer | null>[]
}

/** One call of `update`, `put` or `delete`. Its stage decides whether an interruption leaves the outcome unknown. */
export class PendingWrite {
  readonly write: Write
  stage: 'queued' | 'sent' | 'settled' = 'queued'
  conflicts = 0
  readonly result: Promise<StateText>
  /** Removes the write from its partition's queue. */
  dequeue = (): void => {}
  /** If set, the result is reported only after this has resolved. The call's timeout and signal still apply. */
  confirm: (() => Promise<void>) | null = null
  #resolve = (_: StateText): void => {}
  #reject = (_: unknown): void => {}
  readonly #release: () => void
  readonly #what: string

  constructor(cluster: Cluster, what: string, write: Write, options: TableCallOptions) {
    this.write = write
    const { signal, timeoutMs = cluster.settings.callTimeoutMs } = options
    this.#what = what
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
    const timer = cluster.clock.setTimer(timeoutMs, () => this.interrupt(this.#timedOut(timeoutMs)))
    const abort = (): void => this.interrupt(new Aborted(what, signal?.reason))
    const removeAbort = signal && onAbort(signal, abort)
    this.#release = () => {
      this.stage = 'settled'
      timer.cancel()
      removeAbort?.()
      this.dequeue()
    }
    if (signal?.aborted === true) abort()
  }

  #timedOut(timeoutMs: number): TimedOut {
    const advice = 'check that the brokers are reachable, and that no transaction stays open'
    if (this.conflicts === 0) return new TimedOut(this.#what, timeoutMs, { advice })
    return new TimedOut(this.#what, timeoutMs, {
      cause: new Error(`a conflict with another write (${this.conflicts} in all)`),
      advice: `allow more time, or avoid what makes every record conflict: a key serde, size, iteration, and watch. Otherwise ${advice}`,
    })
  }

  moveTo(stage: 'queued' | 'sent'): void {
    if (this.stage !== 'settled') this.stage = stage
  }

  resolve(text: StateText): void {
    const report = (): void => {
      this.#release()
      this.#resolve(text)
    }
    if (this.confirm === null || this.stage === 'settled') report()
    else {
      this.dequeue()
      this.confirm().then(report, (error: unknown) => this.interrupt(asKafkaError(error)))
    }
  }

  reject(error: unknown): void {
    this.#release()
    this.#reject(error)
  }

  /** Rejects with an error whose `mayHaveSucceeded` is true exactly if the records have been sent. */
  interrupt(error: KafkaError): void {
    const isSent = this.stage === 'sent'
    if (error.mayHaveSucceeded === isSent) this.reject(error)
    else this.reject(isSent ? new OutcomeUnknown(this.#what, error) : new NotWritten(error))
  }
}
