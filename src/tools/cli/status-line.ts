/** The progress of a long command on stderr: one line that a terminal updates, and a line now and then in a log. */
import { isInteractive, printMessage, redrawLine } from './terminal.ts'

const redrawMs = 100

export class StatusLine {
  readonly #intervalMs: number
  #shownAtMs = performance.now()
  #isShown = false

  /** @param logIntervalMs between two lines when stderr is not a terminal */
  constructor(logIntervalMs: number) {
    this.#intervalMs = isInteractive() ? redrawMs : logIntervalMs
  }

  show(text: string): void {
    const nowMs = performance.now()
    if (nowMs - this.#shownAtMs < this.#intervalMs) return
    this.#shownAtMs = nowMs
    this.#isShown = isInteractive()
    if (this.#isShown) redrawLine(text)
    else printMessage(text)
  }

  /** To be called before other output. */
  clear(): void {
    if (this.#isShown) redrawLine('')
    this.#isShown = false
  }
}
