/**
 * Runs test files in child processes.
 *
 * `tap run` would do the same, but it adds a module loader for coverage to every process, and to those that the tests
 * start. That doubles the CPU time, and users of lograft do not have the loader.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { withoutUserSettings } from '../support/user-settings.ts'
import { root } from './tiers.ts'

export interface Output {
  readonly tap: string
  readonly stderr: string
  /** How the process ended, unless it was with code 0: "exited with code 1". */
  readonly abnormalEnd: string | undefined
  readonly durationMs: number
}

/** For the file, and for each test in it that sets no other. A file gets more with `t.comment('timeout=MS')`. */
export const defaultTimeoutMs = 300_000
const stderrKept = 64 * 1024
/** A shared process writes this to stderr before each file. */
export const fileSeparator = '\f'
/** In runs this short, inlining costs the optimizing compiler more CPU time than it saves. */
const sharedFlags = ['--no-turbo-inlining']
const sharedMain = fileURLToPath(new URL('shared-main.js', import.meta.url))

const environment = {
  // Processes are started from the bundle: what users get is what is tested.
  LOGRAFT_EXECUTABLE: join(root, 'build/bundle/cli/lograft.js'),
  ...process.env,
  ...withoutUserSettings,
  // A test that lacks AWS credentials must fail, and not ask the machine's metadata service for them.
  AWS_EC2_METADATA_DISABLED: 'true',
  TAP: '1',
  TAP_TIMEOUT: `${defaultTimeoutMs / 1000}`,
  // Node reads these certificates when a process is launched (nodejs.org/api/cli.html#node_extra_ca_certsfile),
  // which on Node 20 can take longer than the rest of the start. No test uses TLS.
  NODE_EXTRA_CA_CERTS: undefined,
}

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
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: hasGroups,
  })
  running.add(child)
  let [tap, stderr] = ['', '']
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    tap += text
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-stderrKept)
  })

  let timedOut = false
  const watchdog = setInterval(() => {
    const timeoutMs = Number([...tap.matchAll(/^# timeout=(\d+)$/gm)].at(-1)?.[1] ?? defaultTimeoutMs)
    if (performance.now() - startMs < timeoutMs) return
    if (timedOut) killGroup(child)
    else child.kill('SIGALRM')
    // A process that has left the group may still hold the pipes.
    if (timedOut) for (const stream of [child.stdout, child.stderr]) stream.destroy()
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
 */
export async function* runSharedProcess(scripts: readonly string[]): AsyncGenerator<Output> {
  for (let left = scripts; left.length > 0; ) {
    const outputs =
      left.length === 1
        ? [await runTestProcess(left)]
        : split(await runTestProcess([...sharedFlags, sharedMain, ...left]))
    yield* outputs
    left = left.slice(outputs.length)
  }
}

/** Turns the subtests of a shared process into the outputs that their files would have had alone. */
function split(whole: Output): Output[] {
  const files = whole.tap.split(/^# Subtest: .*\n/m).slice(1)
  const logs = whole.stderr.split(fileSeparator)
  if (files.length === 0) return [whole]
  return files.map((text, at) => {
    const [subtest = '', verdict = ''] = text.split(/^(?:not )?ok \d+ - /m, 2)
    const abnormalEnd = at === files.length - 1 ? whole.abnormalEnd : undefined
    // An error that is thrown after the last file has ended is reported outside its subtest.
    const outside =
      abnormalEnd === undefined || /^ {4}not ok/m.test(subtest) ? '' : text.slice(subtest.length)
    return {
      tap: subtest.replace(/^ {4}/gm, ''),
      stderr: (logs.at(at - files.length) ?? '') + outside,
      abnormalEnd,
      durationMs: Number(/# time=([\d.]+)ms/.exec(verdict)?.[1] ?? 0),
    }
  })
}
