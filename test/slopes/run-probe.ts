import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import type { Edit } from '../sim/bugs/bug.ts'
import { newDirectory } from '../support/directory.ts'
import { environment, stop } from '../support/processes.ts'
import type { Plan, Result } from './measure.ts'

/**
 * Compiled code and type feedback would grow for thousands of steps, and so hide a slope. A collection on one thread has
 * freed all buffers when it returns.
 */
const flags = [
  '--expose-gc',
  '--single-threaded-gc',
  '--no-opt',
  '--no-maglev',
  '--no-sparkplug',
  '--no-flush-bytecode',
  '--no-lazy-feedback-allocation',
]

export const timeoutMs = 3_600_000

/** Carries the plan out in a new process, in which `edits` change the broker. */
export async function* runProbe(t: Test, plan: Plan, edits: readonly Edit[] = []): AsyncGenerator<Result> {
  const args = [
    fileURLToPath(new URL('./probe.ts', import.meta.url)),
    JSON.stringify([plan, newDirectory(t), edits]),
  ]
  const child = spawn(process.execPath, [...flags, ...args], {
    env: environment(),
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  t.teardown(() => stop(child, 'SIGKILL'))
  const closed = once(child, 'close')
  for await (const line of createInterface(child.stdout)) yield JSON.parse(line)
  t.same(await closed, [0, null], 'all operations have run')
}
