/** A program for the tests of `Workers`, and the entry point of its thread. */
import { isMainThread, threadId } from 'node:worker_threads'
import { serveTasks } from '../../src/io/serve-tasks.ts'
import type { TaskProgram } from '../../src/io/workers.ts'

export class SampleError extends Error {
  readonly status: number

  constructor(status: number) {
    super(`status ${status}`)
    this.status = status
  }
}

const tasks = {
  threadId: (_: null) => threadId,
  reverse: async (bytes: Uint8Array) => ({ bytes: bytes.toReversed() }),
  refuse: (status: number) => Promise.reject(new SampleError(status)),
  bug: (_: null) => Promise.reject(new TypeError('a bug')),
  block: (_: null) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60_000),
  exit: (_: null) => process.exit(1),
}

export const sampleProgram: TaskProgram<typeof tasks> = {
  name: 'sample',
  path: '../test/io/sample-tasks.ts',
  errors: [SampleError],
  timeoutMs: 60_000,
  load: async () => tasks,
}

if (!isMainThread) serveTasks(sampleProgram)
