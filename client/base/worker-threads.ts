/** Worker threads for compression: the interface that the client uses, and its implementation in Node. */
import { availableParallelism } from 'node:os'
import { pathToFileURL } from 'node:url'
import { WorkerThread } from '../../src/io/worker-thread.ts'
import type { CompressionOutcome, CompressionTask } from './compression-thread.ts'

export interface WorkerThreads {
  /** The number of threads that this machine can use. */
  readonly max: number
  /**
   * Starts a thread. Returns null where that is impossible: in an application that was bundled into one file,
   * or where Node's permission model forbids worker threads.
   */
  start(events: WorkerThreadEvents): CompressionThread | null
}

export interface WorkerThreadEvents {
  /** The task has completed. */
  done(outcome: CompressionOutcome): void
  /** The thread has stopped, either by `end` or for the reason that `cause` gives. */
  ended(cause: Error): void
}

export interface CompressionThread {
  /** Runs one task at a time. The buffer of its bytes is transferred to the thread. */
  run(task: CompressionTask): void
  end(): void
}

/**
 * The thread's script is next to this file, or next to the bundle that contains this file. A CommonJS bundle has no
 * import.meta.url, and when that is bundled again as an ES module, it has no __filename either.
 */
const location = import.meta.url ?? (typeof __filename === 'string' ? pathToFileURL(__filename) : null)

export const nodeWorkerThreads: WorkerThreads = {
  // One core is left to the event loop.
  max: Math.min(4, Math.max(1, availableParallelism() - 1)),
  start(events) {
    // An application's bundler chooses the extension of the script, and a checkout runs the source.
    for (const extension of ['js', 'mjs', 'cjs', 'ts']) {
      const thread = startThread(extension, events)
      if (thread !== null) return thread
    }
    return null
  },
}

function startThread(extension: string, events: WorkerThreadEvents): CompressionThread | null {
  if (location === null) return null
  let hasStarted = false
  const thread = new WorkerThread<CompressionTask, CompressionOutcome>(
    new URL(`./compression-thread.${extension}`, location),
    'lograft-compression',
    (cause) => {
      thread.close()
      if (hasStarted) events.ended(cause)
    },
  )
  hasStarted = thread.start()
  if (!hasStarted) return null
  return {
    run(task) {
      void thread
        .run(task, [task.bytes.buffer as ArrayBuffer])
        .then((outcome) => outcome && events.done(outcome))
    },
    end() {
      thread.close()
      events.ended(new Error('the client has closed it'))
    },
  }
}
