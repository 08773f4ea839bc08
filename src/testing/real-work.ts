/** Notices when code in a simulation starts something that only the real event loop can complete. */
import { createHook } from 'node:async_hooks'

export interface RealWork {
  /** What was started and where, as a phrase. */
  readonly description: string
  /**
   * Whether the scenario must depend on it. A library may start a timer or a write that nobody waits for, as loggers
   * and test runners do.
   */
  readonly isCertain: boolean
}

const connection = 'a real network connection'
/** By the type of Node's asynchronous resource. */
const kinds: Readonly<Record<string, string>> = {
  Timeout: 'a real timer',
  Immediate: 'a real setImmediate',
  FSREQCALLBACK: 'real file I/O',
  FSREQPROMISE: 'real file I/O',
  TCPWRAP: connection,
  TCPSERVERWRAP: connection,
  UDPWRAP: connection,
  PROCESSWRAP: 'a child process',
  WORKER: 'a worker thread',
  RANDOMBYTESREQUEST: 'real randomness',
}
const framesMax = 30
const keptMax = 5

export class RealWorkWatch {
  /** The first few, and the first that is certain. */
  readonly found: RealWork[] = []
  readonly #hook = createHook({
    init: (_id, type) => {
      const kind = kinds[type]
      if (kind !== undefined && this.certain === undefined) this.#note(kind)
    },
  }).enable()

  get certain(): RealWork | undefined {
    return this.found.find(({ isCertain }) => isCertain)
  }

  stop(): void {
    this.#hook.disable()
  }

  #note(kind: string): void {
    const frames = callers()
    const caller = frames.find((frame) => !/[( ]node:|<anonymous>\)|\(index \d+\)/.test(frame))
    if (frames.some((frame) => frame.includes('node:internal/console'))) return
    const isCertain = kind === connection || (caller !== undefined && !caller.includes('node_modules'))
    const description = `${kind} ${caller?.trim() ?? 'in Node itself, for example for fetch or import()'}`
    const isNew = !this.found.some((known) => known.description === description)
    if (isCertain || (isNew && this.found.length < keptMax)) this.found.push({ description, isCertain })
  }
}

/** The frames of the stack below the hook. */
function callers(): string[] {
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = framesMax
  const frames = (new Error().stack ?? '').split('\n')
  Error.stackTraceLimit = stackTraceLimit
  return frames.slice(frames.findIndex((frame) => frame.includes('node:internal/async_hooks')))
}
