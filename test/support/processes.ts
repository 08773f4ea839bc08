/** Child processes of tests and benchmarks. */

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface, type Interface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { withoutUserSettings } from './user-settings.ts'

/** The `lograft` command. The runner replaces the source with the bundle for the slower tiers. */
export const executable =
  process.env.LOGRAFT_EXECUTABLE ?? fileURLToPath(new URL('../../src/tools/cli/lograft.ts', import.meta.url))

/** The environment of this process without tap's variables and the developer's contexts. */
export const environment = (): NodeJS.ProcessEnv =>
  Object.fromEntries(
    Object.entries({ ...process.env, ...withoutUserSettings }).filter(
      ([name, value]) => value !== undefined && !/^(TAP|_TAPJS)/.test(name),
    ),
  )

/** Runs a command as `nobody`, who cannot use ext4's reserved blocks. It may read the build and the tools wherever they are. */
export const unprivileged = [
  ...['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'],
  ...['--inh-caps=+dac_read_search', '--ambient-caps=+dac_read_search'],
]

export const hasExited = (child: ChildProcess): boolean =>
  child.exitCode !== null || child.signalCode !== null

/** Sends the signal and waits for the exit. */
export async function stop(child: ChildProcess, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
  if (hasExited(child)) return
  const exited = once(child, 'exit')
  child.kill(signal)
  await exited
}

export interface Server {
  readonly child: ChildProcess
  readonly stdout: Interface
  readonly stderr: Interface
}

const servers = new Set<ChildProcess>()
process.once('exit', () => {
  for (const child of servers) child.kill('SIGKILL')
})

/** Starts a program that is killed when this process exits. Its output is always read, so that it never blocks. */
export function spawnServer([program = '', ...args]: readonly string[], env: NodeJS.ProcessEnv = {}): Server {
  const child = spawn(program, args, { env: { ...environment(), ...env }, stdio: ['ignore', 'pipe', 'pipe'] })
  servers.add(child)
  child.once('exit', () => servers.delete(child))
  return { child, stdout: createInterface(child.stdout), stderr: createInterface(child.stderr) }
}

/**
 * Resolves with the next line of stdout that matches, or with null when the process has ended without one. It is
 * killed after `timeoutMs`.
 */
export function nextLine(
  { child, stdout }: Server,
  pattern: RegExp,
  timeoutMs: number,
): Promise<string | null> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs)
    const onLine = (line: string) => pattern.test(line) && settle(line)
    const onClose = () => settle(null)
    function settle(line: string | null): void {
      clearTimeout(timer)
      stdout.off('line', onLine)
      child.off('close', onClose).off('error', reject)
      resolve(line)
    }
    stdout.on('line', onLine)
    child.once('close', onClose).once('error', reject)
  })
}
