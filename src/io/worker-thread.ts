import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { type MessagePort, Worker } from 'node:worker_threads'
import type { Thread } from './world.ts'

/**
 * A worker thread that answers one message after the other. It starts with the first, and keeps the process alive
 * only while it works. A thread that fails is replaced with the next message, unless it has never answered one.
 */
export class WorkerThread<Task, Outcome> implements Thread<Task, Outcome> {
  readonly #file: URL
  readonly #name: string
  readonly #onFailure: (error: Error) => void
  #worker: Worker | null = null
  /** Whether the thread cannot be started, or was closed. */
  #isGone = false
  /** The callbacks that wait for results, in the order of their tasks. */
  #waiting: ((outcome: Outcome | null) => void)[] = []

  constructor(file: URL, name: string, onFailure: (error: Error) => void = () => {}) {
    this.#file = file
    this.#name = name
    this.#onFailure = onFailure
  }

  /** The number of tasks in progress; Infinity when there will be no thread. */
  get load(): number {
    return this.#isGone ? Infinity : this.#waiting.length
  }

  /**
   * Runs a task on the thread. Resolves with null when the caller has to do the work itself: in an application that was
   * bundled into one file, under Node's permission model, or when the thread dies during the task.
   * @param transfer memory that the thread takes over
   */
  run(task: Task, transfer: readonly ArrayBuffer[]): Promise<Outcome | null> {
    const worker = this.#start()
    if (worker === null) return Promise.resolve(null)
    worker.ref()
    worker.postMessage(task, transfer)
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  /** Starts the thread ahead of its first task. Returns false when there is no thread, as for `run`. */
  start(): boolean {
    return this.#start() !== null
  }

  abort(): void {
    // Drop any response in flight, because it would let the next task go to the dying thread.
    void this.#worker?.removeAllListeners('message').terminate()
  }

  close(): void {
    this.#isGone = true
    void this.#worker?.terminate()
  }

  /** As `close`, but the thread first completes its tasks. Their callers get null at once. */
  closeWhenIdle(): void {
    this.#isGone = true
    for (const answer of this.#waiting) answer(null)
    if (this.#waiting.length === 0) this.close()
  }

  #start(): Worker | null {
    if (this.#isGone || this.#worker !== null) return this.#isGone ? null : this.#worker
    this.#isGone = !existsSync(fileURLToPath(this.#file))
    if (this.#isGone) return null
    try {
      // Does not inherit execArgv, because flags such as --eval apply to the main thread only.
      this.#worker = new Worker(this.#file, { name: this.#name, execArgv: [] })
    } catch {
      this.#isGone = true // thrown under `node --permission` without --allow-worker
      return null
    }
    const worker = this.#worker
    let hasAnswered = false
    let failure = new Error('the thread has exited')
    worker.on('message', (outcome: Outcome) => {
      hasAnswered = true
      this.#waiting.shift()?.(outcome)
      if (this.#waiting.length > 0) return
      if (this.#isGone) this.close()
      else worker.unref()
    })
    worker.on('error', (error) => {
      failure = error // 'exit' follows
    })
    worker.on('exit', () => {
      if (!this.#isGone) this.#onFailure(failure)
      this.#isGone ||= !hasAnswered
      this.#worker = null
      const waiting = this.#waiting
      this.#waiting = []
      for (const answer of waiting) answer(null)
    })
    return worker
  }
}

/**
 * Runs a script for a caller that blocks while it waits, and so cannot use `WorkerThread`. The thread does not keep the
 * process alive. It inherits no flags or variables, because a module loader that they name may need the blocked thread.
 */
export function startScriptThread(source: string, workerData: { readonly port: MessagePort }): void {
  new Worker(source, {
    eval: true,
    execArgv: [],
    env: {},
    workerData,
    transferList: [workerData.port],
  }).unref()
}

/**
 * Starts a program that serves a blocked caller through shared memory, and returns the function that ends it. The
 * descriptors that it opens outlive it. `onExit` is also called if it cannot start.
 */
export function startBlockingThread(
  file: URL,
  name: string,
  memory: SharedArrayBuffer,
  onExit: () => void,
): () => void {
  try {
    const resourceLimits = { maxYoungGenerationSizeMb: 1 }
    const worker = new Worker(file, {
      name,
      execArgv: [],
      env: {},
      workerData: memory,
      trackUnmanagedFds: false,
      resourceLimits,
    })
    worker.on('error', onExit).on('exit', onExit).unref()
    return () => void worker.terminate()
  } catch {
    onExit()
    return () => {}
  }
}
