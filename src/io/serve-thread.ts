/**
 * The side of `WorkerThread` that runs in the thread. The two have a channel of their own, because others use
 * `parentPort` too: preloaded modules, and Node itself under `--watch`.
 */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads'

export interface ThreadData {
  readonly lograftPort: MessagePort
}

export interface ThreadRequest<Task> {
  readonly id: number
  readonly task: Task
}

/** 'ready' comes first, once the program has loaded. */
export type ThreadResponse<Outcome> = 'ready' | { readonly id: number; readonly outcome: Outcome }

/** @param transfer memory of `outcome` that the caller takes over */
export type Respond<Outcome> = (outcome: Outcome, transfer?: readonly ArrayBuffer[]) => void

/** Serves tasks until the thread is ended. An error that `handle` throws ends it too. */
export function serveThread<Task, Outcome>(handle: (task: Task, respond: Respond<Outcome>) => void): void {
  const port = (workerData as Partial<ThreadData> | null | undefined)?.lograftPort
  if (port === undefined) {
    // An application's own Transport starts lograft/client/compression-thread as a plain worker.
    parentPort?.on('message', (task: Task) =>
      handle(task, (outcome, transfer = []) => parentPort?.postMessage(outcome, transfer)),
    )
    return
  }
  const post: Respond<ThreadResponse<Outcome>> = (response, transfer = []) =>
    port.postMessage(response, transfer)
  port.on('message', ({ id, task }: ThreadRequest<Task>) =>
    handle(task, (outcome, transfer) => post({ id, outcome }, transfer)),
  )
  // The id of an unreadable task is unknown, so only the end of the thread releases its caller.
  port.on('messageerror', (error) => {
    throw error
  })
  post('ready')
}
