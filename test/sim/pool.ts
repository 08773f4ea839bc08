/**
 * Runs seeds on all cores. Each runs in a process of its own, because a planted bug changes the code of its
 * process, and so does the state checker.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { fileURLToPath } from 'node:url'
import { cpuMs } from '../support/cpu-time.ts'
import type { Combination } from './modes.ts'
import type { Verdict } from './simulation.ts'

export interface Task extends Combination {
  readonly seed: number
  /** Use the scenario of this bug, see bugs/bugs.ts. */
  readonly scenario?: string
  /** Plant this bug. */
  readonly bug?: string
  readonly keepsLines?: boolean
  /** End the run as soon as the planted bug is caught. */
  readonly endsWhenCaught?: boolean
}

/** A verdict as it is sent between processes. */
export type Result = Omit<Verdict, 'counts'> & { readonly counts: readonly (readonly [string, number])[] }

/**
 * The limit of CPU time. A seed takes seconds; one that takes this long never ends. The time does not depend
 * on other load.
 */
const cpuMsMax = 60_000
/** The limit of real time, for a run that waits for something that never happens. */
const realMsMax = 1_800_000
/**
 * Simulating takes a quarter less CPU time when V8 compiles and collects garbage on the thread that runs the
 * code, with room for many short-lived objects. There are as many processes as cores, so its other threads
 * would only compete with them.
 */
const execArgv = ['--single-threaded', '--max-semi-space-size=64']
/** How often the limits are checked. */
const watchMs = 5_000

/**
 * Calls back with each result, in any order. A task is taken only when a process is free, so `tasks` may depend
 * on earlier results or on the time. Rejects when a process ends unexpectedly.
 */
export async function runAll<T extends Task>(
  tasks: Iterable<T>,
  onResult: (task: T, result: Result) => void,
  processes = availableParallelism(),
): Promise<void> {
  const left = tasks[Symbol.iterator]()
  await Promise.all(Array.from({ length: processes }, () => work(left, onResult)))
}

async function work<T extends Task>(
  left: Iterator<T>,
  onResult: (task: T, result: Result) => void,
): Promise<void> {
  const workers: Worker[] = []
  try {
    for (let next = left.next(); next.done !== true; next = left.next()) {
      const task = next.value
      const { bug } = task
      if (workers[0] === undefined || workers[0].bug !== bug || workers[0].isKilled) {
        workers.pop()?.end()
        workers.push(new Worker(bug))
      }
      const result = await workers[0]?.run(task)
      if (result !== undefined) onResult(task, result)
    }
  } finally {
    workers.pop()?.end()
  }
}

/** A process with one planted bug, or none. */
class Worker {
  readonly bug: string | undefined
  /** It was killed, and cannot run another task. */
  isKilled = false
  readonly #process: ChildProcess
  #settle: { resolve: (message: unknown) => void; reject: (error: Error) => void } | null = null
  readonly #ready: Promise<unknown>

  constructor(bug: string | undefined) {
    this.bug = bug
    this.#process = fork(fileURLToPath(new URL('./worker.ts', import.meta.url)), [bug ?? ''], { execArgv })
    this.#process.on('message', (message) => this.#settle?.resolve(message))
    this.#process.on('exit', (code) =>
      this.#settle?.reject(new Error(`a process ended with ${code} ('${bug}')`)),
    )
    this.#ready = this.#next()
  }

  async run(task: Task): Promise<Result> {
    await this.#ready
    const result = this.#next()
    this.#process.send(task)
    const watch = this.#watch(task)
    try {
      return (await result) as Result
    } finally {
      clearInterval(watch)
    }
  }

  #watch(task: Task): NodeJS.Timeout {
    const cpuFrom = cpuMs(this.#process.pid)
    const realFrom = performance.now()
    return setInterval(() => {
      if (cpuMs(this.#process.pid) - cpuFrom > cpuMsMax)
        this.#abandon(task, `${cpuMsMax / 1000} s of CPU time`)
      else if (performance.now() - realFrom > realMsMax)
        this.#abandon(task, `${realMsMax / 1000} s of real time`)
    }, watchMs)
  }

  /** Kills the process, because a busy loop would not receive a message. */
  #abandon({ seed }: Task, bound: string): void {
    this.isKilled = true
    const violations = [`does not end within ${bound}`]
    const nothing = { anomalies: [], traceHash: '', operations: 0, simulatedMs: 0, counts: [], lines: [] }
    this.#settle?.resolve({ seed, violations, ...nothing } satisfies Result)
    this.#settle = null
    this.#process.kill('SIGKILL')
  }

  end(): void {
    this.#settle = null
    this.#process.kill()
  }

  #next(): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#settle = { resolve, reject }
    })
  }
}
