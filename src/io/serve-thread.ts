/**
 * The side of `WorkerThread` that runs in the thread. Tasks travel on a private MessageChannel, because preloaded
 * modules and Node's `--watch` mode post unrelated messages on `parentPort`.
 */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads'

export interface ThreadData {
  readonly lograftPort: MessagePort
  readonly isAddressSpaceLimited: boolean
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
  const { lograftPort: port, isAddressSpaceLimited } = (workerData ?? {}) as Partial<ThreadData>
  if (port === undefined) {
    // Applications may start the exported lograft/client/compression-thread with `new Worker`. They pass no port,
    // and expect bare tasks and outcomes on `parentPort`.
    parentPort?.on('message', (task: Task) =>
      handle(task, (outcome, transfer = []) => parentPort?.postMessage(outcome, [...transfer])),
    )
    return
  }
  // A WebAssembly memory reserves up to 8 GiB. If that fails, Node 26 ends the thread instead of throwing, so the thread
  // uses the fallbacks, as under --jitless.
  if (isAddressSpaceLimited) Reflect.deleteProperty(globalThis, 'WebAssembly')
  const post: Respond<ThreadResponse<Outcome>> = (response, transfer = []) =>
    port.postMessage(response, [...transfer])
  port.on('message', ({ id, task }: ThreadRequest<Task>) =>
    handle(task, (outcome, transfer) => post({ id, outcome }, transfer)),
  )
  // The id of an unreadable task is unknown, so only the end of the thread releases its caller.
  port.on('messageerror', (error) => {
    throw error
  })
  post('ready')
}
