import { existsSync, readFileSync } from 'node:fs'
import timers from 'node:timers'
import { fileURLToPath } from 'node:url'
import { MessageChannel, type MessagePort, Worker, type WorkerOptions } from 'node:worker_threads'
import { asError } from '../base/errors.ts'
import type { ThreadData, ThreadRequest, ThreadResponse } from './serve-thread.ts'
import type { Thread } from './world.ts'

/** These are captured at load time, so that an application's fake timers cannot expire the start timeout. */
const { clearInterval, setInterval } = timers

/** The start timeout limits how long tasks wait for a thread to load. It fits into a broker's 10 s shutdown deadline. */
const defaultStartMsMax = 8000
/** The start timeout counts timer ticks instead of elapsed time, so that a pause of the process costs only one tick. */
const startTicks = 8

interface StartedWorker {
  readonly worker: Worker
  readonly port: MessagePort
  /**
   * A 'late' worker has missed the start timeout, and gets no tasks until it reports 'ready'. A 'proven' worker has
   * completed a task. Only such a worker is replaced when it exits, so that a broken program does not restart in a loop.
   */
  state: 'new' | 'late' | 'proven'
  /**
   * The reason for the worker's termination, once that has begun. Later responses are ignored: their callers would
   * send the next task to a worker that is about to exit.
   */
  ending: Error | null
}

/**
 * A worker thread whose program calls `serveThread`. It starts with the first task, and keeps the process alive only
 * while it works. A thread that fails is replaced with the next task, unless it has never completed one.
 */
export class WorkerThread<Task, Outcome> implements Thread<Task, Outcome> {
  readonly #file: URL
  readonly #name: string
  readonly #onFailure: (error: Error) => void
  readonly #startMsMax: number
  #started: StartedWorker | null = null
  /** Whether the thread cannot be started, or was closed. */
  #isGone = false
  /** The callbacks of the tasks in progress, by id. */
  readonly #waiting = new Map<number, (outcome: Outcome | null) => void>()
  #nextId = 0

  /** @param onFailure is called when the thread cannot start, is late, or has ended without `close` */
  constructor(
    file: URL,
    name: string,
    onFailure: (error: Error) => void = () => {},
    startMsMax = defaultStartMsMax,
  ) {
    this.#file = file
    this.#name = name
    this.#onFailure = onFailure
    this.#startMsMax = startMsMax
  }

  /**
   * The number of tasks in progress; Infinity when there will be no thread. A late thread counts as idle, because a
   * caller that started the next one would wait again.
   */
  get load(): number {
    return this.#isGone ? Infinity : this.#waiting.size
  }

  /**
   * Runs a task on the thread. Resolves with null when the caller has to do the work itself: in an application that was
   * bundled into one file, under Node's permission model, or when the thread is late or dies during the task.
   * @param transfer memory that the thread takes over
   */
  run(task: Task, transfer: readonly ArrayBuffer[]): Promise<Outcome | null> {
    const started = this.#start()
    if (started === null || started.state === 'late') return Promise.resolve(null)
    const id = this.#nextId++
    started.port.postMessage({ id, task } satisfies ThreadRequest<Task>, [...transfer])
    started.worker.ref()
    return new Promise((resolve) => this.#waiting.set(id, resolve))
  }

  /** Starts the thread ahead of its first task. Returns false when there is no thread, as for `run`. */
  start(): boolean {
    return this.#start() !== null
  }

  abort(): void {
    this.#end(new Error('a task has taken too long'))
  }

  close(): void {
    this.#isGone = true
    this.#end(new Error('the thread was closed'))
  }

  /** As `close`, but the thread first completes its tasks. Their callers get null at once. */
  closeWhenIdle(): void {
    this.#isGone = true
    for (const resolve of this.#waiting.values()) resolve(null)
    this.#checkIdle()
  }

  #start(): StartedWorker | null {
    if (this.#isGone) return null
    try {
      this.#started ??= this.#startWorker()
    } catch (error) {
      this.#isGone = true
      this.#onFailure(asError(error))
    }
    return this.#started
  }

  /** @throws if the program is missing, and under `node --permission` without --allow-worker */
  #startWorker(): StartedWorker {
    const path = fileURLToPath(this.#file)
    if (!existsSync(path)) throw new Error(`its program ${path} is missing`)
    const { port1: port, port2: lograftPort } = new MessageChannel()
    const worker = createWorker(this.#file, {
      name: this.#name,
      // The thread inherits no flags, because some, such as --eval, apply to the main thread only.
      execArgv: [],
      workerData: { lograftPort, isAddressSpaceLimited: freeAddressBytes() < Infinity } satisfies ThreadData,
      transferList: [lograftPort],
    })
    const started: StartedWorker = { worker, port, state: 'new', ending: null }
    let ticks = 0
    const startTimer = setInterval(() => {
      if (++ticks < startTicks) return
      clearInterval(startTimer)
      started.state = 'late'
      this.#fail(new Error(`it has not started within ${this.#startMsMax / 1000} s`))
    }, this.#startMsMax / startTicks).unref()
    port.on('message', (response: ThreadResponse<Outcome>) => {
      if (started.ending !== null) return
      if (response === 'ready') {
        clearInterval(startTimer)
        started.state = 'new'
        return
      }
      started.state = 'proven'
      this.#waiting.get(response.id)?.(response.outcome)
      this.#waiting.delete(response.id)
      this.#checkIdle()
    })
    port.on('messageerror', (error) => this.#end(error))
    worker.on('error', (error) => {
      started.ending ??= asError(error) // 'exit' follows
    })
    worker.on('exit', () => {
      clearInterval(startTimer)
      port.close()
      started.ending ??= new Error('the thread has exited')
      this.#started = null
      this.#fail(started.ending)
      this.#isGone ||= started.state !== 'proven'
    })
    port.unref()
    worker.unref()
    return started
  }

  #end(cause: Error): void {
    const started = this.#started
    if (started === null) return
    started.ending ??= cause
    void started.worker.terminate()
  }

  #fail(error: Error): void {
    for (const resolve of this.#waiting.values()) resolve(null)
    this.#waiting.clear()
    this.#checkIdle()
    if (!this.#isGone) this.#onFailure(error)
  }

  #checkIdle(): void {
    if (this.#waiting.size > 0) return
    if (this.#isGone) this.close()
    else this.#started?.worker.unref()
  }
}

/**
 * Runs a script for a caller that blocks while it waits, and so cannot use `WorkerThread`. The thread does not keep the
 * process alive. It inherits no flags or variables, because a module loader that they name may need the blocked thread.
 */
export function startScriptThread(source: string, workerData: { readonly port: MessagePort }): void {
  createWorker(source, {
    eval: true,
    execArgv: [],
    env: {},
    workerData,
    transferList: [workerData.port],
  }).unref()
}

/**
 * Starts a program that serves a blocked caller through shared memory, and returns the function that ends it. The
 * descriptors that it opens outlive it. `onExit` is called once: when the thread exits, or fails to start.
 */
export function startBlockingThread(
  file: URL,
  name: string,
  workerData: object,
  onExit: (cause: Error) => void,
): () => void {
  try {
    const resourceLimits = { maxYoungGenerationSizeMb: 1 }
    const worker = createWorker(file, {
      name,
      execArgv: [],
      env: {},
      workerData,
      trackUnmanagedFds: false,
      resourceLimits,
    })
    let cause = new Error('the thread has exited')
    worker.on('error', (error) => {
      cause = asError(error) // 'exit' follows
    })
    worker.on('exit', () => onExit(cause)).unref()
    return () => void worker.terminate()
  } catch (error) {
    onExit(asError(error))
    return () => {}
  }
}

/** The address space that a thread reserves is 1 GB on Node 26. The rest is a margin for the heaps. */
const threadAddressBytes = 1.5 * 2 ** 30
/** These threads may not have reserved their address space yet. */
const starting = new Set<Worker>()

/** @throws if the address space may not suffice, in which case V8 would abort the process */
function createWorker(program: URL | string, options: WorkerOptions): Worker {
  if (freeAddressBytes() < (starting.size + 1) * threadAddressBytes)
    throw new Error('the limit on virtual memory (ulimit -v) is too low for another thread')
  const worker = new Worker(program, options)
  const started = (): void => void starting.delete(worker)
  starting.add(worker)
  return worker.once('online', started).once('exit', started)
}

/** Infinity without a limit, and where /proc cannot be read. */
function freeAddressBytes(): number {
  try {
    const limit = /^Max address space\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1]
    if (limit === undefined) return Infinity
    return (
      Number(limit) - 1024 * Number(/^VmSize:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1])
    )
  } catch {
    return Infinity
  }
}
