/**
 * Runs test files in child processes.
 *
 * `tap run` would do the same, but it adds a module loader for coverage to every process, and to those that the tests
 * start. That doubles the CPU time, and users of lograft do not have the loader.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { defaultTimeoutMs, environment } from './environment.ts'
import { root } from './tiers.ts'

export interface Output {
  readonly tap: string
  readonly stderr: string
  /** How the process ended, unless it was with code 0: "exited with code 1". */
  readonly abnormalEnd: string | undefined
  readonly durationMs: number
}

const stderrKept = 64 * 1024
/** A shared process writes this between two files: to stderr, and with the file's duration as a TAP comment. */
export const endOfFile = 'lograft: end of file'
/** In runs this short, inlining costs the optimizing compiler more CPU time than it saves. */
const sharedFlags = ['--no-turbo-inlining']
const sharedMain = fileURLToPath(new URL('shared-main.ts', import.meta.url))
export const isolatedMain = fileURLToPath(new URL('isolated-main.ts', import.meta.url))

/** Each test process leads a process group, which the brokers and tools that it starts inherit. Windows has none. */
const hasGroups = process.platform !== 'win32'
const running = new Set<ChildProcess>()

function killGroup(child: ChildProcess): void {
  try {
    if (hasGroups && child.pid !== undefined) process.kill(-child.pid, 'SIGKILL')
    else child.kill('SIGKILL')
  } catch {
    // The group is empty.
  }
}

/** A signal from the terminal does not reach other process groups, so the runner calls this when it exits. */
export function killTestProcesses(): void {
  for (const child of running) killGroup(child)
}

/**
 * Runs a script, and then kills what it has left running.
 * @param graceMs after SIGALRM, tap has this long to report what the test was waiting for
 */
export async function runTestProcess(command: readonly string[], graceMs = 10_000): Promise<Output> {
  const startMs = performance.now()
  const child = spawn(process.execPath, command, {
    cwd: root,
    env: environment,
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    detached: hasGroups,
  })
  running.add(child)
  let [tap, stderr] = ['', '']
  child.stdout?.setEncoding('utf8').on('data', (text: string) => {
    tap += text
  })
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-stderrKept)
  })

  // tap tells its parent process when a file sets its timeout.
  let deadlineMs = startMs + defaultTimeoutMs
  child.on('message', ({ setTimeout }: { setTimeout?: number }) => {
    if (setTimeout !== undefined) deadlineMs = performance.now() + setTimeout
  })
  let timedOut = false
  const watchdog = setInterval(() => {
    if (performance.now() < deadlineMs) return
    // Windows has no SIGALRM either.
    if (timedOut || !hasGroups) killGroup(child)
    else child.kill('SIGALRM')
    // A process that has left the group may still hold the pipes.
    if (timedOut) for (const stream of [child.stdout, child.stderr]) stream?.destroy()
    timedOut = true
  }, graceMs)
  const [code, signal] = (await once(child, 'close')) as [number | null, string | null]
  clearInterval(watchdog)
  killGroup(child)
  running.delete(child)

  let abnormalEnd: string | undefined
  if (timedOut) abnormalEnd = 'timed out, or left a process running'
  else if (signal !== null) abnormalEnd = `was killed by ${signal}`
  else if (code !== 0) abnormalEnd = `exited with code ${code}`
  return { tap, stderr, abnormalEnd, durationMs: performance.now() - startMs }
}

/**
 * Runs scripts one after the other in the same process, so that the broker is loaded and compiled once for all of
 * them. After a failure, the remaining scripts get a new process. Yields an output for each script, in order.
 * @param commands each has a script; only a batch of one may add arguments
 */
export async function* runBatch(commands: readonly (readonly string[])[]): AsyncGenerator<Output> {
  for (let left = commands; left.length > 0;) {
    const outputs =
      left.length === 1
        ? [await runTestProcess([isolatedMain, ...left.flat()])]
        : split(await runTestProcess([...sharedFlags, sharedMain, ...left.flat()]))
    yield* outputs
    left = left.slice(outputs.length)
  }
}

/** Divides the output of a shared process among its files. The last file accounts for how the process ended. */
function split(whole: Output): Output[] {
  const parts = whole.tap.split(new RegExp(`^# ${endOfFile} (\\d+)\n`, 'm'))
  const texts = parts.filter((_, at) => at % 2 === 0)
  const durations = parts.filter((_, at) => at % 2 === 1).map(Number)
  const logs = whole.stderr.split(endOfFile)
  return texts.map((text, at) => {
    const isLast = at === texts.length - 1
    return {
      tap: renumbered(isLast ? text : `${text}1..0\n`),
      stderr: logs.at(at - texts.length) ?? '',
      abnormalEnd: isLast ? whole.abnormalEnd : undefined,
      durationMs: durations[at] ?? durations.reduce((left, ms) => left - ms, whole.durationMs),
    }
  })
}

/** Numbers the tests in a part of a TAP stream from 1, and corrects its plan. */
function renumbered(tap: string): string {
  let count = 0
  return tap
    .replace(/^((?:not )?ok) \d+/gm, (_, verdict: string) => `${verdict} ${++count}`)
    .replace(/^1\.\.\d+/m, () => `1..${count}`)
}
