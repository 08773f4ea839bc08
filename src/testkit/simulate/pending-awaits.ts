/**
 * Tracks where the application's code waits for a promise. A suspended function is on no stack, so its position is
 * captured when it begins to wait. Formatting a position costs more than capturing it, and is put off until it is read.
 */
import v8 from 'node:v8'
import type { Clock } from '../../io/world.ts'
import { framesOf, isApplicationFrame, isPackageFrame } from './runtime/call-stack.ts'
import { isNode } from './runtime/node-internals.ts'
import type { Overrides } from './runtime/overrides.ts'
import { processStorage, type SimulatedProcess } from './runtime/processes.ts'

export interface PendingAwait {
  /** A line of a stack trace. */
  readonly frame: string
  readonly sinceMs: number
}

/** Where a promise was created. */
interface Origin {
  readonly stack?: unknown
}

/** An `await`, or a call of `then`. */
interface Wait {
  readonly process: SimulatedProcess
  readonly sinceMs: number
  readonly origin: Origin
  readonly awaited: Origin | undefined
}

/** Node's dispatcher of hooks, the function that creates the promise, and its caller. */
const framesMax = 3
const waitsMax = 50_000

export class PendingAwaits {
  readonly #clock: Clock
  readonly #origins = new WeakMap<object, Origin>()
  /** By the promise that V8 derives from the awaited one; the oldest first. */
  readonly #waits = new Map<object, Wait>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  install(overrides: Overrides): void {
    // Bun and Deno have no promise hooks.
    if (!isNode) return
    const init = (promise: object, parent: object | undefined): void => {
      const process = processStorage.getStore()
      if (process?.isAlive !== true || this.#waits.size >= waitsMax) return
      const origin = capture(init)
      if (parent === undefined) return void this.#origins.set(promise, origin)
      const awaited = this.#origins.get(parent)
      this.#waits.set(promise, { process, sinceMs: this.#clock.monotonic(), origin, awaited })
    }
    const forget = (promise: object): void => void this.#waits.delete(promise)
    overrides.onRestore(v8.promiseHooks.createHook({ init, before: forget, settled: forget }) as () => void)
  }

  /** The oldest wait at each line of the application. Those of an ended process show where it was interrupted. */
  of(process: SimulatedProcess): PendingAwait[] {
    const byLine = new Map<string, PendingAwait>()
    for (const wait of this.#waits.values()) {
      const frame = wait.process === process ? applicationFrameOf(wait) : undefined
      if (frame === undefined) continue
      const line = frame.replace(/:\d+\)?$/, '')
      if (!byLine.has(line)) byLine.set(line, { frame, sinceMs: wait.sinceMs })
    }
    return [...byLine.values()]
  }

  /** Whether code in an installed package is awaiting something in this process. */
  isInPackage(process: SimulatedProcess): boolean {
    for (const wait of this.#waits.values()) {
      const [waiter = ''] = wait.process === process ? framesOf(stackLinesOf(wait.origin).join('\n')) : []
      if (isPackageFrame(waiter)) return true
    }
    return false
  }
}

function capture(hook: (...args: never[]) => void): Origin {
  const { stackTraceLimit } = Error
  const origin = {}
  Error.stackTraceLimit = framesMax
  Error.captureStackTrace(origin, hook)
  Error.stackTraceLimit = stackTraceLimit
  return origin
}

/** The application waits itself, or has returned the promise of a call to a library that waits for it. */
function applicationFrameOf({ origin, awaited }: Wait): string | undefined {
  const [waiter] = framesOf(stackLinesOf(origin).join('\n'))
  const [caller] = framesOf(stackLinesOf(awaited)[1] ?? '')
  return [waiter, caller].find((frame) => frame !== undefined && isApplicationFrame(frame))
}

/** Includes built-in functions, such as `new Promise`, but no asynchronous callers, which have waits of their own. */
function stackLinesOf(origin: Origin | undefined): string[] {
  const lines = String(origin?.stack).split('\n')
  return lines.filter(
    (line) => /^\s+at (?!async )/.test(line) && !line.includes('node:internal/promise_hooks'),
  )
}
