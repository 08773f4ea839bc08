/**
 * Runs one test file in a process of its own.
 *
 * `tap run` would do the same, but it adds a module loader for coverage to every process, and to those that the tests
 * start. That doubles the CPU time, and users of lograft do not have the loader.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { root } from './tiers.ts'

export interface Output {
  readonly tap: string
  readonly stderr: string
  /** How the process ended, unless it was with code 0: "exited with code 1". */
  readonly abnormalEnd: string | undefined
  readonly durationMs: number
}

/** For the file, and for each test in it that sets no other. A file gets more with `t.comment('timeout=MS')`. */
const defaultTimeoutMs = 300_000
/** After SIGALRM, tap has this long to report what the test was waiting for. */
const graceMs = 10_000
const stderrKept = 64 * 1024

const environment = {
  // Processes are started from the bundle: what users get is what is tested.
  LOGRAFT_EXECUTABLE: join(root, 'build/bundle/cli/lograft.js'),
  ...process.env,
  TAP: '1',
  TAP_TIMEOUT: `${defaultTimeoutMs / 1000}`,
  // Node reads these certificates when a process is launched (nodejs.org/api/cli.html#node_extra_ca_certsfile),
  // which on Node 20 can take longer than the rest of the start. No test uses TLS.
  NODE_EXTRA_CA_CERTS: undefined,
}

export async function runTestProcess(script: string): Promise<Output> {
  const startMs = performance.now()
  const child = spawn(process.execPath, [script], {
    cwd: root,
    env: environment,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  let [tap, stderr] = ['', '']
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    tap += text
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-stderrKept)
  })

  let timedOut = false
  const watchdog = setInterval(() => {
    const timeoutMs = Number(/^# timeout=(\d+)$/m.exec(tap)?.[1] ?? defaultTimeoutMs)
    if (performance.now() - startMs < timeoutMs) return
    child.kill(timedOut ? 'SIGKILL' : 'SIGALRM')
    // A process that the test has left behind may still hold the pipes.
    if (timedOut) for (const stream of [child.stdout, child.stderr]) stream.destroy()
    timedOut = true
  }, graceMs)
  const [code, signal] = (await once(child, 'close')) as [number | null, string | null]
  clearInterval(watchdog)

  let abnormalEnd: string | undefined
  if (timedOut) abnormalEnd = 'timed out, or left a process running'
  else if (signal !== null) abnormalEnd = `was killed by ${signal}`
  else if (code !== 0) abnormalEnd = `exited with code ${code}`
  return { tap, stderr, abnormalEnd, durationMs: performance.now() - startMs }
}
