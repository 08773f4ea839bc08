/**
 * Runs CPU-heavy functions off the event loop. Each program has one thread, which starts with its first task, so a
 * slow schema check does not delay records. Where there are no threads, as in the simulated world, tasks run inline.
 */
import type { Thread, World } from './world.ts'

/** A program's tasks by name. Inputs and results are structured clones, so a Buffer arrives as a Uint8Array. */
export type TaskTable<Tasks> = { readonly [Name in keyof Tasks]: (input: never) => unknown }

type ErrorClass = abstract new (...args: never[]) => Error

export interface TaskProgram<Tasks = unknown> {
  /** The thread's name, which also appears in errors. */
  readonly name: string
  /** The file that calls `serveTasks`, relative to src. It is an entry point of the `bundle` script. */
  readonly path: string
  /** Errors of these classes keep their class and their public fields when they leave the thread. */
  readonly errors: readonly ErrorClass[]
  /** A task that takes longer fails, and its thread is replaced. */
  readonly timeoutMs: number
  load(): Promise<Tasks>
}

/** A message to a thread. One without a name only loads the program. */
export interface TaskRequest {
  readonly name: string | null
  readonly input: unknown
}

export type TaskResponse =
  | { readonly output: unknown }
  /** `errorClass` is an index into the program's `errors`, or -1 for a bug. */
  | { readonly errorClass: number; readonly message: string; readonly stack: string; readonly fields: object }

/** Thrown when a task has no result for a reason other than an error of its own. */
export class TaskFailed extends Error {
  override name = 'TaskFailed'
  readonly reason: 'busy' | 'timeout' | 'crashed' | 'closed'

  constructor(reason: 'busy' | 'timeout' | 'crashed' | 'closed', message: string) {
    super(message)
    this.reason = reason
  }
}

/** The most tasks that may be queued for one program. Every HTTP connection can have one task waiting. */
export const queuedTasksMax = 1024

type Input<Task> = Task extends (input: infer Value) => unknown ? Value : never
type Output<Task> = Task extends (input: never) => infer Value ? Awaited<Value> : never

export class Workers {
  readonly #world: Pick<World, 'clock' | 'threads'>
  readonly #queues = new Map<TaskProgram, TaskQueue>()
  #isClosed = false

  constructor(world: Pick<World, 'clock' | 'threads'>) {
    this.#world = world
  }

  /**
   * Runs a task. The tasks of a program run one at a time, in order. The program may cache state, but can lose it
   * between any two tasks.
   * @param transfer memory of `input` that the thread takes over instead of copying it
   * @throws TaskFailed; whatever the task throws
   */
  async run<Tasks extends TaskTable<Tasks>, Name extends keyof Tasks & string>(
    program: TaskProgram<Tasks>,
    name: Name,
    input: Input<Tasks[Name]>,
    transfer: readonly ArrayBuffer[] = [],
  ): Promise<Output<Tasks[Name]>> {
    if (this.#isClosed) throw closed()
    const queue = this.#queues.get(program) ?? new TaskQueue(this.#world, program)
    this.#queues.set(program, queue)
    return (await queue.run({ name, input }, transfer)) as Output<Tasks[Name]>
  }

  close(): void {
    this.#isClosed = true
    for (const queue of this.#queues.values()) queue.close()
  }
}

export async function runTask(program: TaskProgram, { name, input }: TaskRequest): Promise<unknown> {
  const tasks = (await program.load()) as Readonly<Record<string, (input: unknown) => unknown>>
  return name === null ? null : await tasks[name]?.(input)
}

const closed = (): TaskFailed => new TaskFailed('closed', 'this broker is shutting down')

class TaskQueue {
  readonly #world: Pick<World, 'clock'>
  readonly #program: TaskProgram
  readonly #thread: Thread<TaskRequest, TaskResponse> | undefined
  #last: Promise<unknown> = Promise.resolve()
  #length = 0
  #isLoaded = false
  #isClosed = false

  constructor(world: Pick<World, 'clock' | 'threads'>, program: TaskProgram) {
    this.#world = world
    this.#program = program
    this.#thread = world.threads?.create(program.path, program.name)
  }

  async run(request: TaskRequest, transfer: readonly ArrayBuffer[]): Promise<unknown> {
    if (this.#length === queuedTasksMax)
      throw new TaskFailed('busy', `${queuedTasksMax} tasks are waiting for ${this.#program.name}: try again`)
    this.#length++
    const output = this.#last.then(() => this.#execute(request, transfer))
    this.#last = output.then(
      () => this.#length--,
      () => this.#length--,
    )
    return await output
  }

  close(): void {
    this.#isClosed = true
    this.#thread?.close()
  }

  async #execute(request: TaskRequest, transfer: readonly ArrayBuffer[]): Promise<unknown> {
    const thread = this.#thread
    // Load the program in a separate step, so that `transfer` is not lost to a thread that cannot start.
    this.#isLoaded ||= (await thread?.run({ name: null, input: null }, [])) != null
    if (this.#isClosed) throw closed()
    if (thread === undefined || !this.#isLoaded) return await runTask(this.#program, request)
    const { name, timeoutMs, errors } = this.#program
    let hasTimedOut = false
    const responding = thread.run(request, transfer)
    const timer = this.#world.clock.setTimer(timeoutMs, () => {
      hasTimedOut = true
      thread.abort()
    })
    const response = await responding
    timer.cancel()
    if (response === null) {
      // The task is not repeated inline, where it would stall or crash the broker.
      this.#isLoaded = false
      if (this.#isClosed) throw closed()
      throw hasTimedOut
        ? new TaskFailed('timeout', `${name} did not finish this work within ${timeoutMs / 1000} s`)
        : new TaskFailed('crashed', `${name} exited during this work, probably for lack of memory`)
    }
    if ('output' in response) return response.output
    const error = Object.assign(new Error(response.message), response.fields, { stack: response.stack })
    throw Object.setPrototypeOf(error, (errors[response.errorClass] ?? Error).prototype)
  }
}
