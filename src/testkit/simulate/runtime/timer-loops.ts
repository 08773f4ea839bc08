/** Recognizes a program that polls: its own code sets a timer again after that timer has fired. */
export class TimerLoops {
  hasLoop = false
  /** The origins of the timers that have fired; null before `watch` and after the first loop. */
  #fired: Set<string> | null = null

  watch(): void {
    this.#fired = new Set()
  }

  /**
   * Identifies a timer by the source of its callback. A sleep only resolves a promise, so its callers identify it
   * instead. They are costly to find, so the result is null while nobody watches.
   */
  originOf(callback: unknown, callers: () => readonly string[]): string | null {
    const source = String(callback)
    if (!source.endsWith('{ [native code] }')) return source
    return this.#fired === null ? null : callers().join()
  }

  armed(origin: string): void {
    if (this.#fired?.has(origin) !== true) return
    this.hasLoop = true
    this.#fired = null
  }

  fired(origin: string): void {
    this.#fired?.add(origin)
  }
}
