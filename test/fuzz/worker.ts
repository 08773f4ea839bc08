/**
 * Runs the cases of one target, in a thread that runner.ts can end when it hangs. It imports no code under test
 * before the bugs are planted.
 */

import { inspect } from 'node:util'
import { parentPort, workerData } from 'node:worker_threads'
import { registerEdits } from '../sim/bugs/loader.ts'
import { FuzzCase } from './fuzz-case.ts'
import type { FuzzRun, Report } from './runner.ts'
import { targets } from './targets.ts'

/** Above the largest buffer that the default settings allow: 128 MiB for the keys of a compaction. */
const allocationBytesMax = 160 * 1024 * 1024
/** Includes garbage that has not been collected yet. */
const buffersBytesMax = 1024 * 1024 * 1024

const run = workerData as FuzzRun
const report = (message: Report): void => parentPort?.postMessage(message)
let current: FuzzCase | undefined

function fail(error: unknown): never {
  report({
    type: 'finding',
    text: `${error instanceof Error ? error.stack : inspect(error)}\ninput: ${current?.input()}`,
  })
  // In a worker this ends only the thread.
  process.exit(1)
}

process.on('uncaughtException', fail)
process.on('unhandledRejection', fail)
// The limit of the heap does not cover buffers.
for (const method of ['alloc', 'allocUnsafe', 'allocUnsafeSlow'] as const) {
  const allocate = Buffer[method].bind(Buffer) as (size: number, ...rest: unknown[]) => Buffer<ArrayBuffer>
  Buffer[method] = (size: number, ...rest: unknown[]) => {
    if (size > allocationBytesMax) fail(new Error(`a buffer of ${size} bytes is allocated`))
    return allocate(size, ...rest)
  }
}
if (run.edits !== undefined) registerEdits(run.edits)

const target = await targets[run.target]()
for (let seed = run.seed; seed < run.seed + run.cases && Date.now() < run.untilMs; seed++) {
  current = new FuzzCase(seed)
  report({ type: 'started', seed })
  await target(current).catch(fail)
  const { arrayBuffers } = process.memoryUsage()
  if (arrayBuffers > buffersBytesMax) fail(new Error(`${arrayBuffers} bytes of buffers are held`))
  report({ type: 'passed', counts: current.counts })
}
report({ type: 'done' })
