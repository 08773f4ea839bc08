/** How `lograft start` behaves as a process, with one broker or several: its signals, and what it prints. */
import { timerDelayMsMax } from '../../../base/timer-delay.ts'
import type { Settings } from '../../../config/settings.ts'
import type { Figures, RunningListener } from '../../../main.ts'
import type { StartedBroker } from '../../supervisor/messages.ts'
import type { BrokerLog } from '../broker-log.ts'
import { exitCodes } from '../errors.ts'
import { onStopSignal } from '../signals.ts'
import { printBug, printJson, printMessage } from '../terminal.ts'

export interface StartContext {
  readonly version: string
  readonly isJson: boolean
  readonly log: BrokerLog
  /** Resolves on the first signal. */
  readonly stopped: Promise<void>
  /** The exit code after a failure that no restart resolves. */
  readonly permanentCode: number
}

/**
 * The deadline for a shutdown. The help text promises 10 s by default, and service managers rely on that. It leaves time
 * to close the logs after the transfers and requests have used up their timeout.
 */
export function stopWithinMs(settings: Settings): number {
  const neededMs = Math.ceil(1.25 * settings.get('controlled.shutdown.timeout.ms'))
  return Math.min(Math.max(10_000, neededMs), timerDelayMsMax)
}

/** SIGHUP is a closed terminal, and SIGBREAK is Ctrl-Break on Windows. */
export const stopSignals = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGBREAK'] as const

/** Resolves on the first of `stopSignals`. The second one ends the process immediately. */
export function firstSignal(log: Pick<BrokerLog, 'write'>): Promise<void> {
  return new Promise((resolve) =>
    onStopSignal(stopSignals, exitCodes.failed, (signal) => {
      log.write({
        level: 'info',
        event: 'signal.received',
        message: `stopping, because of ${signal}`,
        signal,
      })
      resolve()
    }),
  )
}

/** An uncaught error is a bug, so exit. The next start recovers from the data on disk. */
export function exitOnBug(): void {
  process.on('uncaughtException', (error) => {
    printBug('stopped by an internal error', error)
    process.exit(exitCodes.failed)
  })
}

/** Prints the ready line, and opens the log. @param brokers have a `pid` under a supervisor */
export async function printReady(
  brokers: readonly (StartedBroker & { readonly pid?: number })[],
  dataDir: string,
  { version, isJson, log }: StartContext,
): Promise<void> {
  const [first] = brokers
  if (first === undefined) return
  const { nodeId, clusterId, bootstrap, peer, http } = first
  const unlessPlain = ({ listeners }: StartedBroker) => !isPlain(listeners) && { listeners }
  if (isJson) {
    const all = first.pid !== undefined && {
      brokers: brokers.map((one) => {
        const { nodeId, pid, bootstrap, peer } = one
        return { nodeId, pid, bootstrap, peer, ...unlessPlain(one) }
      }),
    }
    await printJson({
      event: 'ready',
      nodeId,
      clusterId,
      bootstrap,
      peer,
      http,
      ...unlessPlain(first),
      ...all,
    })
  } else {
    const size = brokers.length > 1 ? ` with brokers ${brokers.map((one) => one.nodeId).join(', ')}` : ''
    const onHttp = http === null ? '' : ` HTTP on ${http},`
    printMessage(
      `lograft ${version} is ready${size}: Kafka on ${describeListeners(brokers)},${onHttp} data in ${dataDir} (Ctrl-C stops it)`,
    )
  }
  await log.open()
  // Repeat the notices outside the log, where a single line is easily missed.
  if (!isJson) for (const notice of first.notices) printMessage(['', `WARNING: ${notice}`])
}

/** Whether the `bootstrap` address alone describes the listeners. */
const isPlain = (listeners: readonly RunningListener[]): boolean =>
  listeners.length === 1 && listeners[0]?.protocol === 'PLAINTEXT'

function describeListeners(brokers: readonly StartedBroker[]): string {
  const listeners = brokers[0]?.listeners ?? []
  const describe = ({ name, protocol }: RunningListener, at: number): string => {
    const addresses = brokers.map((broker) => broker.listeners[at]?.bootstrap).join()
    return isPlain(listeners)
      ? addresses
      : `${addresses} (${name === protocol ? name : `${name}, ${protocol}`})`
  }
  return listeners.map(describe).join(' and ')
}

/** The response to SIGUSR2, for machines without HTTP access. */
export async function reportFigures(
  figures: Figures & { readonly node?: number },
  { isJson, log }: StartContext,
): Promise<void> {
  if (isJson) await printJson({ event: 'figures', ...figures })
  else log.write({ level: 'info', event: 'figures', message: 'metrics of this broker', ...figures })
}
