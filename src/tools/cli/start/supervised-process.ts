/** The program of one broker under `lograft start --brokers` or `lograft dev`. It takes its options from the supervisor. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Refused } from '../../../base/errors.ts'
import type { Readiness } from '../../../broker/readiness/readiness.ts'
import { Settings, type SettingsSnapshot } from '../../../config/settings.ts'
import type { SupervisedParts } from '../../../main.ts'
import { removeBrokers, unusableIds } from '../../supervisor/host-membership.ts'
import { IpcChannel } from '../../supervisor/ipc-channel.ts'
import type { BrokerCalls, BrokerEnding, SupervisorCalls } from '../../supervisor/messages.ts'
import { BrokerLog, type LogLevel } from '../broker-log.ts'
import { exitCodes } from '../errors.ts'
import { onSignals } from '../signals.ts'
import type { BrokerOptions } from '../start-options.ts'
import { watchStdout } from '../terminal.ts'
import { type OpenBroker, openBroker, StartFailed } from './open-broker.ts'
import { exitOnBug, stopSignals, stopWithinMs } from './process.ts'

export interface BrokerLaunch {
  readonly options: Omit<BrokerOptions, 'settings'> & { readonly settings: SettingsSnapshot }
  /** How many brokers share the machine. */
  readonly brokers: number
  /** Whether they are one service, with one HTTP port. */
  readonly isOfHost: boolean
  readonly logLevel: LogLevel
}

const stopRequest = Promise.withResolvers<void>()
const opened = Promise.withResolvers<OpenBroker>()
/** The parts of the broker's current run: it is opened again when its metadata log has diverged. */
let serving = Promise.withResolvers<SupervisedParts>()
let ownReadiness = (): Readiness => ({ isReady: false, status: 'starting' })
let hostReadiness: Readiness = { isReady: false, status: 'starting' }

watchStdout()
exitOnBug()
// The supervisor was killed. Exit at once, as a single broker would have, so that its successor finds the locks free.
process.on('disconnect', () => process.exit(exitCodes.failed))
// Terminals and service managers signal all processes of the host, so a repeated request must not cut the stop short.
onSignals(stopSignals, () => stopRequest.resolve())
process.on('SIGUSR2', () => {})

const supervisor = new IpcChannel<SupervisorCalls<BrokerLaunch>, BrokerCalls>(process, {
  started: async () => {
    const { broker, notices } = await opened.promise
    const { nodeId, clusterId, bootstrap, listeners, peer, http } = broker
    return { nodeId, clusterId, bootstrap, listeners, peer, http, notices }
  },
  readiness: async () => ownReadiness(),
  setHostReadiness: async (readiness) => {
    hostReadiness = readiness
  },
  metrics: async () => (await serving.promise).scrape(),
  figures: async () => (await opened.promise).broker.figures(),
  unusableIds: async () => unusableIds((await serving.promise).broker),
  removeBrokers: async (nodeIds) => removeBrokers((await serving.promise).broker, nodeIds),
  awaitBrokers: async (nodeIds) => {
    const { broker } = await serving.promise
    while (!nodeIds.every((id) => broker.image.brokers.has(id) && broker.isAlive(id))) await sleep(10)
  },
  declare: async ({ file, isFirstStart }) => {
    const { applyDeclarationFile } = await import('./dev-declaration.ts')
    return applyDeclarationFile(await serving.promise, file, isFirstStart)
  },
  stop: async () => stopRequest.resolve(),
})

async function run({ options, brokers, isOfHost, logLevel }: BrokerLaunch): Promise<BrokerEnding> {
  const log = new BrokerLog(logLevel, { node: options.nodeId })
  const settings = Settings.from(options.settings)
  const opening = openBroker({ ...options, settings }, log, {
    brokers,
    host: isOfHost
      ? { readiness: () => hostReadiness, scrape: () => supervisor.call('scrapeHost') }
      : undefined,
    serving: (parts) => {
      serving.resolve(parts)
      serving = { ...serving, promise: Promise.resolve(parts) }
    },
  })
  const open = await Promise.race([opening, stopRequest.promise])
  await log.open()
  if (open === undefined) return { kind: 'stopped' }
  const { broker } = open
  ownReadiness = broker.readiness
  opened.resolve(open)
  const ending = await Promise.race([
    stopRequest.promise.then((): BrokerEnding => ({ kind: 'stopped' })),
    broker.failed.then((reason): BrokerEnding => ({ kind: 'failed', reason, isPermanent: false })),
    broker.retired.then((): BrokerEnding => {
      const reason = open.fence()
      if (reason !== null) return { kind: 'failed', reason, isPermanent: true }
      return { kind: 'removed', reason: `broker ${broker.nodeId} was removed from its cluster` }
    }),
  ])
  // Keep the process from hanging on a failed disk. The supervisor's deadline covers only the stop of the whole host.
  setTimeout(() => process.exit(exitCodes.failed), stopWithinMs(settings))
  await (ending.kind === 'failed' ? Promise.allSettled([broker.stop()]) : broker.stop())
  return ending
}

function endingOf(error: unknown): BrokerEnding {
  if (!(error instanceof StartFailed)) throw error
  const { cause } = error.cause as Error
  const isRemoved = cause instanceof Refused && cause.code === 'DUPLICATE_BROKER_REGISTRATION'
  return isRemoved
    ? { kind: 'removed', reason: error.message }
    : { kind: 'failed', reason: error.message, isPermanent: error.isPermanent }
}

export async function runAndExit(): Promise<void> {
  const ending = await run(await supervisor.call('launch')).catch(endingOf)
  await supervisor.call('ending', ending)
  process.exit(ending.kind === 'failed' ? exitCodes.failed : exitCodes.done)
}
