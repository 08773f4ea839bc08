/** `lograft run`: runs a command while an embedded cluster serves it. */

import { once } from 'node:events'
import { constants } from 'node:os'
import { isatty } from 'node:tty'
import { spawn } from 'cross-spawn'
import { messageOf } from '../../../base/errors.ts'
import { type Cluster, type ClusterOptions, startCluster } from '../../../testkit/embedded/embedded.ts'
import { runVariables } from '../contexts/cluster-choice.ts'
import { CommandError, systemErrorCode, UsageError } from '../errors.ts'
import { readProcEntry } from '../process-ancestry.ts'
import { withoutDuplicates } from '../signals.ts'
import { printMessage } from '../terminal.ts'

export interface RunFlags {
  readonly nodes?: number
  readonly port?: number
  readonly httpPort?: number
  readonly file?: string
  readonly dataDir?: string
  readonly emptyFetchWait?: number
  readonly topic?: ClusterOptions['topics']
  readonly set?: Readonly<Record<string, string>>
}

const forwardedSignals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR2', 'SIGBREAK'] as const
const isWindows = process.platform === 'win32'
/**
 * Signals that a terminal sends to the command itself. They are not forwarded then: many commands abort on a second.
 */
const keyboardSignals: readonly string[] = ['SIGINT', 'SIGQUIT']
/** @source POSIX, Shell Command Language, 2.8.2 */
const shellExitCodes = { notExecutable: 126, notFound: 127, signalBase: 128 }

export async function runWithCluster(
  [file = '', ...args]: readonly string[],
  flags: RunFlags,
): Promise<void> {
  if (file === '') throw new UsageError('the command is empty: lograft run -- COMMAND [ARGUMENT...]')
  const cluster = await open(flags)
  const exitCode = await execute(file, args, {
    ...process.env,
    ...runVariables(cluster.bootstrap.join(), cluster.brokers[0]?.http ?? '', process.env),
  })
  // A cluster in memory has nothing to flush, and a clean stop would wait for clients that the command left behind.
  if (flags.dataDir !== undefined) await cluster.stop()
  process.exit(exitCode)
}

async function open(flags: RunFlags): Promise<Cluster> {
  try {
    return await startCluster({
      nodes: flags.nodes,
      port: flags.port,
      httpPort: flags.httpPort ?? 0,
      file: flags.file,
      dataDir: flags.dataDir,
      emptyFetchWaitMs: flags.emptyFetchWait,
      topics: flags.topic,
      settings: flags.set,
      onEvent: ({ level, message }, nodeId) => {
        if (level === 'error') printMessage(`lograft: broker ${nodeId}: ${message}`)
      },
    })
  } catch (error) {
    const code = systemErrorCode(error)
    if (code === undefined) throw new UsageError(messageOf(error))
    const flag = messageOf(error).includes('HTTP') ? '--http-port' : '--port'
    const advice = code === 'EADDRINUSE' ? `; choose a different ${flag}, or omit it` : ''
    throw new CommandError(`the cluster did not start: ${messageOf(error)}${advice}`)
  }
}

/** Resolves with the exit code that a shell would report. */
async function execute(file: string, args: readonly string[], env: NodeJS.ProcessEnv): Promise<number> {
  try {
    // Listen before the command starts, or an early signal would end this process and orphan the command.
    for (const signal of forwardedSignals) {
      const forward = (): void => {
        // On Windows forward only SIGTERM: the console signals all its processes, and `kill` ends the command by force.
        if (isWindows && signal !== 'SIGTERM') return
        if (!keyboardSignals.includes(signal) || !isInForeground(child.pid)) child.kill(signal)
      }
      // SIGUSR2 is no request to stop, so each one counts.
      process.on(signal, signal === 'SIGUSR2' ? forward : withoutDuplicates(forward))
    }
    // On Windows npm and most of its commands are .cmd files, which Node's own `spawn` does not run.
    const child = spawn(file, args, { env, stdio: 'inherit' })
    const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals]
    return code ?? shellExitCodes.signalBase + constants.signals[signal]
  } catch (error) {
    const isMissing = systemErrorCode(error) === 'ENOENT'
    printMessage(
      `lograft: ${file}: ${isMissing ? 'command not found' : `cannot be executed: ${messageOf(error)}`}`,
    )
    return isMissing ? shellExitCodes.notFound : shellExitCodes.notExecutable
  }
}

/**
 * Whether Ctrl-C in our terminal reaches a child process directly. Node does not tell who has sent a signal.
 * Without /proc, a child is taken to be in the foreground.
 */
function isInForeground(pid: number | undefined): boolean {
  if (![0, 1, 2].some((descriptor) => isatty(descriptor))) return false
  const child = pid === undefined ? null : readProcEntry(pid)
  return child === null || child.group === child.foregroundGroup
}
