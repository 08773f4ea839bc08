/** `lograft start --brokers N`: runs several brokers under a supervisor until it receives a signal. */

import { availableParallelism } from 'node:os'
import { defaultHostName, idStride } from '../../../base/hosts.ts'
import { furtherBrokerIds, furtherBrokersDirectory } from '../../../broker/storage/host-directory.ts'
import { readIdentity } from '../../../broker/storage/identity.ts'
import { NodeClock } from '../../../io/node-clock.ts'
import { NodeDisk } from '../../../io/node-disk.ts'
import { memoryLimit } from '../../../io/node-limits.ts'
import { automaticCount, sortStored } from '../../supervisor/layout.ts'
import type { BrokerEnding } from '../../supervisor/messages.ts'
import { Supervisor } from '../../supervisor/supervisor.ts'
import { CommandError, exitCodes, UsageError } from '../errors.ts'
import type { BrokerOptions } from '../start-options.ts'
import { printMessage, traceLines } from '../terminal.ts'
import { checkMemory, forkConfiguredBroker, withFreePorts } from './child-brokers.ts'
import { claimDirectory, securePeerPorts, setAside } from './host-data.ts'
import { hostPorts, isStandalone, optionsOfBroker, withoutOpenPorts } from './host-options.ts'
import { startFailureOf } from './open-broker.ts'
import { printReady, reportFigures, type StartContext, stopWithinMs } from './process.ts'

/**
 * Whether the host has several brokers, or had them: only the supervisor can remove those from the cluster.
 * @throws StartFailed
 */
export function needsSupervisor(options: BrokerOptions): boolean {
  const { count, storedIds } = sizeOf(options)
  return count > 1 || storedIds.length > 0 || orStartFailure(options, () => hasOwnPeerPort(options))
}

/**
 * Whether a standalone host has shrunk to a broker that still remembers the others, as after a recovery. That broker
 * opens a peer port, which only the supervisor keeps on loopback and behind a secret.
 */
function hasOwnPeerPort(options: BrokerOptions): boolean {
  const disk = new NodeDisk()
  if (disk.stat(furtherBrokersDirectory(options.dataDir)) === null) return false
  const identity = readIdentity(disk, options.dataDir)
  return identity?.seeds.some(({ id }) => id !== options.nodeId) === true && isStandalone(options, identity)
}

function sizeOf(options: BrokerOptions): { readonly count: number; readonly storedIds: readonly number[] } {
  const storedIds = orStartFailure(options, () => furtherBrokerIds(new NodeDisk(), options.dataDir))
  if (options.brokers !== 'auto') return { count: options.brokers, storedIds }
  return {
    count: automaticCount({ cores: availableParallelism(), memoryBytes: memoryLimit() }, storedIds),
    storedIds,
  }
}

/** @throws StartFailed, CommandError */
export async function runHost(given: BrokerOptions, context: StartContext): Promise<void> {
  const { log, stopped, permanentCode } = context
  const { count, storedIds } = sizeOf(given)
  checkLimits(given, count)
  const remembered = orStartFailure(given, () => claimDirectory(new NodeDisk(), given, storedIds))
  const options = orStartFailure(given, () => withoutOpenPorts(given, remembered, log.write))
  if (isStandalone(options, remembered))
    orStartFailure(options, () => securePeerPorts(options.settings, furtherBrokersDirectory(options.dataDir)))
  const slots = await withFreePorts([
    ...hostPorts(options, remembered, count),
    options.http ? [options.http.port] : [],
  ])
  const [httpPort = 0] = slots.pop() ?? []
  const http = options.http && { ...options.http, port: httpPort }
  const { nodeId: firstId, settings } = options
  // The machine's name is no default, because that of a container changes.
  if (settings.get('lograft.host') === '') settings.set('lograft.host', defaultHostName(firstId), 'flag')
  const supervisor: Supervisor = new Supervisor({
    firstId,
    count,
    stored: sortStored(storedIds, count),
    clock: new NodeClock(),
    launch: (nodeId, servesHttp) =>
      forkConfiguredBroker(
        { ...optionsOfBroker(options, remembered, slots, nodeId), http: servesHttp ? http : undefined },
        { brokers: count, logLevel: log.level },
        () => supervisor.scrape(),
      ),
    setAside: (nodeId) => log.write(setAside(options.dataDir, nodeId)),
    onEvent: log.write,
  })
  process.on('SIGUSR2', () =>
    supervisor.requestFigures((node, figures) => void reportFigures({ node, ...figures }, context)),
  )
  const ended = Promise.race([supervisor.ended, stopped.then((): BrokerEnding => ({ kind: 'stopped' }))])
  supervisor.start()
  const ready = await Promise.race([supervisor.ready, ended.then(() => null)])
  if (ready !== null) await printReady(ready, options.dataDir, context)
  const ending = await ended
  const problems = await supervisor.stop(stopWithinMs(settings) - 500)
  await log.open()
  if (ending.kind === 'failed')
    throw new CommandError(traceLines(ending.reason), ending.isPermanent ? permanentCode : exitCodes.failed)
  // Problems are ignored if startup was interrupted. A signal such as Ctrl-C reaches the whole process group, and
  // kills any broker that is still loading. No data is lost in that case.
  if (ready === null) return
  for (const problem of problems) printMessage(`lograft: ${problem}`)
  process.exit(problems.length > 0 ? exitCodes.failed : exitCodes.done)
}

function checkLimits({ nodeId }: BrokerOptions, count: number): void {
  if (nodeId >= idStride) {
    throw new UsageError(
      `--brokers needs a node id below ${idStride}, not ${nodeId}, because the further brokers take ids that are ${idStride} apart`,
    )
  }
  checkMemory('--brokers', count)
}

function orStartFailure<T>(options: BrokerOptions, work: () => T): T {
  try {
    return work()
  } catch (error) {
    throw startFailureOf(error, options)
  }
}
