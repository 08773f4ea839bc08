/** `lograft start`: runs a broker in this process, or several under a supervisor, until it receives a signal. */
import { existsSync } from 'node:fs'
import { furtherBrokersDirectory } from '../../../broker/storage/host-directory.ts'
import type { RunningBroker } from '../../../main.ts'
import { BrokerLog, parseLogLevel } from '../broker-log.ts'
import { CommandError, exitCodes } from '../errors.ts'
import { openBroker, StartFailed } from '../start/open-broker.ts'
import {
  exitOnBug,
  firstSignal,
  printReady,
  reportFigures,
  type StartContext,
  stopWithinMs,
} from '../start/process.ts'
import { type BrokerOptions, brokerOptions, type StartFlags } from '../start-options.ts'
import { printMessage, traceLines } from '../terminal.ts'

export async function runStart(flags: StartFlags, version: string, onStarted?: () => void): Promise<void> {
  const options = brokerOptions(flags, process.env)
  const log = new BrokerLog(parseLogLevel(process.env.LOGRAFT_LOG_LEVEL, 'info'))
  for (const message of options.warnings) log.write({ level: 'warn', event: 'config.ignored', message })
  exitOnBug()
  // Listen for SIGUSR2 from the start, because without a handler it would end the process.
  process.on('SIGUSR2', () => {})
  const permanentCode = flags.permanentExitCode ?? exitCodes.failed
  const context = { version, isJson: flags.json === true, log, stopped: firstSignal(log), permanentCode }
  try {
    const mayBeHost = options.brokers !== 1 || existsSync(furtherBrokersDirectory(options.dataDir))
    const host = mayBeHost ? await import('../start/host.ts') : null
    if (host?.needsSupervisor(options) === true) await host.runHost(options, context)
    else await runBroker(options, context, onStarted)
  } catch (error) {
    if (!(error instanceof StartFailed)) throw error
    throw new CommandError(traceLines(error.message), error.isPermanent ? permanentCode : exitCodes.failed)
  }
}

async function runBroker(
  options: BrokerOptions,
  context: StartContext,
  onStarted?: () => void,
): Promise<void> {
  const { log, stopped, permanentCode } = context
  let running: RunningBroker | null = null
  process.on('SIGUSR2', () => {
    if (running !== null) void reportFigures(running.figures(), context)
  })
  const open = await Promise.race([openBroker(options, log), stopped])
  // Stopped before it was ready: no client has connected yet, and the next start recovers from the data on
  // disk.
  if (open === undefined) process.exit(exitCodes.done)
  const { broker, notices } = open
  onStarted?.()
  await printReady([{ ...broker, notices }], options.dataDir, context)
  running = broker
  const failure = await Promise.race([stopped, broker.retired, broker.failed])
  const limitMs = stopWithinMs(options.settings)
  const deadline = setTimeout(() => {
    printMessage(
      `lograft: exited because the shutdown took longer than ${limitMs / 1000} s; the next start recovers the data`,
    )
    process.exit(exitCodes.failed)
  }, limitMs - 500)
  if (failure !== undefined) {
    await Promise.allSettled([broker.stop()])
    printMessage(`lograft: stopped, because ${failure}`)
    process.exit(exitCodes.failed)
  }
  await broker.stop()
  clearTimeout(deadline)
  const fence = open.fence()
  if (fence !== null) printMessage(`lograft: ${fence}`)
  // Exits even if a handle was left open by mistake.
  process.exit(fence === null ? exitCodes.done : permanentCode)
}
