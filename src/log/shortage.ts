/** Tracks and reports whether a log's writes are waiting for disk space or a free file descriptor. */
import { OutOfResources } from '../base/errors.ts'
import type { LogContext } from './log-context.ts'

export class Shortage {
  readonly #context: Pick<LogContext, 'directory' | 'onEvent'>
  /** Why the last attempt failed; null when it succeeded, or when the next one is under way. */
  cause: OutOfResources | null = null
  /** The cause of the last attempt, while the next one is under way. */
  #retried: OutOfResources | null = null
  #isReported = false

  constructor(context: Pick<LogContext, 'directory' | 'onEvent'>) {
    this.#context = context
  }

  /** As `cause`, but it lasts until an attempt has succeeded. */
  get lastingCause(): OutOfResources | null {
    return this.cause ?? this.#retried
  }

  /** Clears the cause, and repeats the write that has failed. */
  async retry(write: () => Promise<void>): Promise<void> {
    this.#retried = this.cause
    this.cause = null
    try {
      await write()
    } finally {
      this.#retried = null
    }
  }

  /** Runs `action`. @throws what it throws, except OutOfResources, which becomes the `cause` */
  guardSync(action: () => void): void {
    try {
      action()
    } catch (error) {
      this.#caught(error)
    }
  }

  /** As `guardSync`, for an asynchronous action. */
  async guard(action: () => Promise<void>): Promise<void> {
    try {
      await action()
    } catch (error) {
      this.#caught(error)
    }
  }

  begin(cause: OutOfResources): void {
    this.cause = cause
    if (this.#isReported) return
    this.#isReported = true
    const { directory, onEvent } = this.#context
    const message =
      `${directory}: ${cause.message}; reads are served, and writes resume automatically ` +
      'when disk space and file descriptors are available'
    onEvent({ level: 'warn', event: 'log.waiting', message, folder: directory })
  }

  /** Reports that writes have resumed, if a sync has ended without a shortage after one was reported. */
  endSync(): void {
    if (this.cause !== null || !this.#isReported) return
    this.#isReported = false
    const { directory, onEvent } = this.#context
    onEvent({
      level: 'info',
      event: 'log.resumed',
      message: `${directory}: writes have resumed`,
      folder: directory,
    })
  }

  #caught(error: unknown): void {
    if (!(error instanceof OutOfResources)) throw error
    this.begin(error)
  }
}
