/** Runs `lograft bench` of this checkout, which generates the load for all contestants. */

import type { Throughput } from '../src/tools/cli/bench/meter.ts'
import type { WorkloadOutcome } from '../src/tools/cli/bench/workloads.ts'
import { bundledExecutable } from '../test/support/build.ts'
import { nextLine, spawnServer } from '../test/support/processes.ts'

export const executable = bundledExecutable()

export interface BenchCommand {
  readonly mode: 'produce' | 'consume' | 'end-to-end'
  readonly bootstrap: string
  readonly topic: string
  /** By name, without the dashes. */
  readonly flags?: Readonly<Record<string, string | number>>
  /** Called once, after the first second of load. */
  readonly onStarted?: () => void
}

export interface BenchResult extends Throughput, WorkloadOutcome {
  readonly errors: number
}

const timeoutMs = 3_600_000

/** @throws when a record fails, or when there was none */
export async function lograftBench(command: BenchCommand): Promise<BenchResult> {
  const { mode, bootstrap, topic, flags = {}, onStarted } = command
  const args = Object.entries({ bootstrap, ...flags }).flatMap(([name, value]) => [`--${name}`, `${value}`])
  const program = spawnServer([process.execPath, executable, 'bench', mode, topic, '--json', ...args])
  program.stderr.on('line', (line) => process.stderr.write(`${line}\n`))
  if (onStarted !== undefined) program.stdout.once('line', onStarted)
  const line = await nextLine(program, /"type": ?"result"/, timeoutMs)
  const result = line === null ? null : (JSON.parse(line) as BenchResult)
  if (result === null || result.errors > 0 || result.records === 0)
    throw new Error(`lograft bench ${mode} has failed: ${line ?? 'see its output above'}`)
  return result
}
