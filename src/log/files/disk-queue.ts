import { Faulted, OutOfResources } from '../../base/errors.ts'
import type { Clock } from '../../io/world.ts'

const retryMs = 100

/**
 * Runs the disk operations of one log one after the other and stops for good at the first fault. A failed
 * operation is never retried: after a failed fdatasync the kernel may have dropped the dirty pages, and the
 * next sync would report success (R-15 in docs/internals/consensus.md#rules). OutOfResources is no fault: the caller may
 * try again.
 */
export class DiskQueue {
  #fault: Faulted | null = null
  #last: Promise<unknown> = Promise.resolve()
  readonly #clock: Pick<Clock, 'setTimer'>
  readonly #onFault: (fault: Faulted) => void

  constructor(clock: Pick<Clock, 'setTimer'>, onFault: (fault: Faulted) => void) {
    this.#clock = clock
    this.#onFault = onFault
  }

  get fault(): Faulted | null {
    return this.#fault
  }

  /** @throws Faulted the first fault, if there was one */
  throwIfFaulted(): void {
    if (this.#fault !== null) throw this.#fault
  }

  /** Runs a synchronous operation at once. If it throws Faulted, the log accepts no further operation. */
  guardSync(action: () => void): void {
    try {
      action()
    } catch (error) {
      throw this.recordFault(error)
    }
  }

  /**
   * As `guardSync`, for a change that can be neither undone nor repeated. Even a shortage then stops the log, so that no
   * half of the change reaches the files. The caller still gets the shortage, and may open the log again.
   */
  guardIndivisible(action: () => void): void {
    try {
      this.guardSync(action)
    } catch (cause) {
      if (cause instanceof OutOfResources)
        this.#fault ??= new Faulted('disk', 'a change of the log was interrupted', { cause })
      throw cause
    }
  }

  /**
   * Runs an asynchronous disk operation, and records a disk fault if it fails. After an earlier fault it throws without
   * starting the operation. Call it only from a task passed to `enqueue`, so that operations do not overlap.
   */
  async guard<Value>(action: () => Promise<Value>): Promise<Value> {
    this.throwIfFaulted()
    try {
      return await action()
    } catch (error) {
      throw this.recordFault(error)
    }
  }

  /**
   * As `guard`, but repeats the action as long as it lacks a file descriptor or disk space. For a change of several
   * files that must complete once it has begun.
   */
  async complete<Value>(action: () => Promise<Value>): Promise<Value> {
    for (;;) {
      try {
        return await this.guard(action)
      } catch (error) {
        if (!(error instanceof OutOfResources)) throw error
        await new Promise<void>((resolve) => this.#clock.setTimer(retryMs, resolve))
      }
    }
  }

  /** Runs `action` once everything enqueued before it has ended. */
  enqueue<Value>(action: () => Promise<Value>): Promise<Value> {
    const result = this.#last.then(action)
    this.#last = result.catch(() => {}) // the caller handles the error of `result`
    return result
  }

  /** Enqueues an action that no caller awaits: a fault is reported by `fault` and by `onFault`. */
  enqueueInBackground(action: () => Promise<void>): void {
    this.enqueue(action).catch((error: unknown) => {
      if (!(error instanceof Faulted)) throw error
    })
  }

  /** Marks the log as failed if `error` is a disk fault other than OutOfResources. Returns `error`. */
  recordFault(error: unknown): unknown {
    if (!(error instanceof Faulted) || error instanceof OutOfResources || this.#fault !== null) return error
    this.#fault = error
    this.#onFault(error)
    return error
  }
}
