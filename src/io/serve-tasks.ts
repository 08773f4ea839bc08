/** The side of `Workers` that runs in a thread. */
import { asError } from '../base/errors.ts'
import { serveThread } from './serve-thread.ts'
import { runTask, type TaskProgram, type TaskRequest, type TaskResponse } from './workers.ts'

/** Smaller arrays are copied instead of transferred, because they may be slices of Node's shared Buffer pool. */
const transferBytesMin = 64 * 1024

/** Serves a program's tasks. Large byte arrays in a result are transferred, so a task must not keep them. */
export function serveTasks(program: TaskProgram): void {
  // A program that cannot load ends the thread before it is ready, so its tasks run inline.
  void program.load().then(() => serveLoaded(program))
}

function serveLoaded(program: TaskProgram): void {
  serveThread<TaskRequest, TaskResponse>((request, respond) => {
    runTask(program, request)
      .then((output) => respond({ output }, transferable(output)))
      .catch((thrown: unknown) => {
        const error = asError(thrown)
        const errorClass = program.errors.findIndex((known) => error instanceof known)
        const fields = errorClass < 0 ? {} : Object.fromEntries(Object.entries(error))
        respond({ errorClass, message: error.message, stack: error.stack ?? '', fields })
      })
  })
}

function transferable(output: unknown): ArrayBuffer[] {
  if (typeof output !== 'object' || output === null) return []
  const large = Object.values(output).filter(
    (field): field is Uint8Array<ArrayBuffer> =>
      field instanceof Uint8Array && field.byteLength >= transferBytesMin,
  )
  return [...new Set(large.map(({ buffer }) => buffer))]
}
