/** Processes that say in one line that they are ready. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface, type Interface } from 'node:readline'

export interface Started {
  readonly child: ChildProcess
  readonly pid: number
  /** The line that says it. */
  readonly line: string
  /** From the start to that line. */
  readonly readyMs: number
  /** What it says after that. */
  readonly lines: Interface
}

/** The slowest start that is measured, a recovery on a busy machine, takes less than this. */
const readyTimeoutMs = 180_000

/** Nobody outlives the measuring, however it ends. */
const living = new Set<ChildProcess>()
process.once('exit', () => {
  for (const child of living) child.kill('SIGKILL')
})
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

/**
 * Starts a process and waits for the first line of its standard output that `isReady`; what nobody listens to later is read and dropped.
 * @throws when it ends before that, or is not ready in time
 */
export async function startProcess(
  command: string,
  args: readonly string[],
  isReady: (line: string) => boolean = () => true,
  folder?: string,
): Promise<Started> {
  const begun = performance.now()
  const child = spawn(command, args, {
    stdio: ['ignore', 'pipe', 'inherit'],
    ...(folder === undefined ? {} : { cwd: folder }),
  })
  living.add(child)
  child.once('exit', () => living.delete(child))
  const lines = createInterface({ input: child.stdout })
  const last: string[] = []
  let timer: NodeJS.Timeout | undefined
  return await new Promise<Started>((resolve, reject) => {
    const fail = (reason: string) =>
      reject(new Error([`${command} ${reason}. What it said last:`, ...last].join('\n')))
    timer = setTimeout(() => {
      fail(`has not said that it is ready within ${readyTimeoutMs} ms`)
      child.kill('SIGKILL')
    }, readyTimeoutMs)
    child.once('error', reject)
    lines.on('line', (line) => {
      if (last.push(line) > 20) last.shift()
      if (child.pid !== undefined && isReady(line))
        resolve({ child, pid: child.pid, line, readyMs: performance.now() - begun, lines })
    })
    lines.once('close', () => fail('ended before it was ready'))
  }).finally(() => clearTimeout(timer))
}

/** Sends the signal and waits for the end. */
export async function endProcess(child: ChildProcess, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const exited = once(child, 'exit')
  child.kill(signal)
  await exited
}
