/**
 * Writes log lines to a pipe or a file. A line is written at once, so that a crash does not lose it. While the reader
 * lags, or the disk is full or hung, lines wait in memory instead of holding the event loop.
 */
import { fstatSync, writeSync } from 'node:fs'
import { Deque } from '../base/deque.ts'
import { DiskHung } from '../base/errors.ts'
import { FileCaller } from './file-caller.ts'
import type { Clock, Timer, WaitLimit } from './world.ts'

const unwrittenBytesMax = 1024 * 1024
const retryMs = 100
const fileWaitMs = 100
/** At its exit, the process waits about a second for a reader that lags. */
const exitTries = 100
const exitPauseMs = 10
/** As a position, this makes node:fs write at the descriptor's own. */
const currentPosition = -1

export class LineOutput {
  readonly #fd: number
  readonly #clock: Pick<Clock, 'setTimer'>
  readonly #onDropped: (lines: number) => void
  readonly #caller = new FileCaller()
  readonly #lines = new Deque<{ rest: Buffer }>()
  #limit: WaitLimit | null = null
  #timer: Timer | null = null
  #bytes = 0
  #dropped = 0

  /**
   * @param fd a pipe or socket must be non-blocking, as Node makes that of `process.stderr`
   * @param onDropped is called when the output works again
   */
  constructor(fd: number, clock: Pick<Clock, 'setTimer'>, onDropped: (lines: number) => void) {
    this.#fd = fd
    this.#clock = clock
    this.#onDropped = onDropped
  }

  /** A regular file has no non-blocking mode, so not waiting for it costs a thread. */
  limitWaits(): void {
    if (fstatSync(this.#fd).isFile()) this.#limit ??= this.#caller.limitWaits(fileWaitMs)
  }

  write(line: string): void {
    if (this.#bytes >= unwrittenBytesMax) this.#dropped++
    else {
      const rest = Buffer.from(line)
      this.#lines.push({ rest })
      this.#bytes += rest.length
    }
    this.#flush()
  }

  flushAtExit(): void {
    const never = new Int32Array(new SharedArrayBuffer(4))
    for (let tries = 0; tries < exitTries && this.#writeLines() === 'busy'; tries++)
      Atomics.wait(never, 0, 0, exitPauseMs)
  }

  /** After a failure, the next line is the next attempt, because a reader that has gone never returns. */
  #flush(): void {
    const [outcome, dropped] = [this.#writeLines(), this.#dropped]
    if (outcome === 'busy') {
      this.#timer ??= this.#clock.setTimer(retryMs, () => {
        this.#timer = null
        this.#flush()
      })
    } else if (outcome === 'written' && dropped > 0) {
      this.#dropped = 0
      this.#onDropped(dropped)
    }
  }

  #writeLines(): 'written' | 'busy' | 'failed' {
    try {
      for (let line = this.#lines.first; line !== undefined; line = this.#lines.first) {
        const written = this.#limit?.poll() === 'running' ? 0 : this.#writeSome(line.rest)
        if (written === 0) return 'busy'
        this.#bytes -= written
        line.rest = line.rest.subarray(written)
        if (line.rest.length === 0) this.#lines.shift()
      }
      return 'written'
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === 'EAGAIN' ? 'busy' : 'failed'
    }
  }

  #writeSome(bytes: Buffer): number {
    const { data } = this.#caller
    if (data === null) return writeSync(this.#fd, bytes)
    const length = bytes.copy(data)
    try {
      return this.#caller.call('write', this.#fd, length, currentPosition)
    } catch (error) {
      // The overdue write continues, so repeating it would print the line twice.
      if (error instanceof DiskHung) return length
      throw error
    }
  }
}
