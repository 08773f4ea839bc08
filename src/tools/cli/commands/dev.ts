/** `lograft dev`: runs a local cluster of broker processes until it receives a signal. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { messageOf } from '../../../base/errors.ts'
import { NodeClock } from '../../../io/node-clock.ts'
import { NodeDisk } from '../../../io/node-disk.ts'
import { type DevBroker, DevCluster } from '../../supervisor/dev-cluster.ts'
import { CallFailed } from '../../supervisor/ipc-channel.ts'
import type { BrokerEnding, ReadyBroker } from '../../supervisor/messages.ts'
import { BrokerLog, parseLogLevel } from '../broker-log.ts'
import { CommandError, UsageError } from '../errors.ts'
import { count, duration } from '../format.ts'
import { checkMemory, forkConfiguredBroker, withFreePorts } from '../start/child-brokers.ts'
import {
  claimDevDirectory,
  commonOptions,
  type DevFlags,
  devPorts,
  isNewCluster,
  optionsOfDevBroker,
  ownDirectory,
} from '../start/dev-options.ts'
import { securePeerPorts } from '../start/host-data.ts'
import { startFailureOf } from '../start/open-broker.ts'
import { exitOnBug, firstSignal, stopWithinMs } from '../start/process.ts'
import type { BrokerOptions } from '../start-options.ts'
import { print, printJson, printMessage, printTable, traceLines } from '../terminal.ts'

export async function runDev(flags: DevFlags, version: string): Promise<void> {
  const log = new BrokerLog(parseLogLevel(process.env.LOGRAFT_LOG_LEVEL, 'warn'))
  const stopped = firstSignal(log).then((): BrokerEnding => ({ kind: 'stopped' }))
  exitOnBug()
  if (flags.file !== undefined) await checkDeclaration(flags.file)
  const common = commonOptions(flags, flags.dataDir ?? temporaryDirectory(), process.env)
  for (const message of common.warnings) log.write({ level: 'warn', event: 'config.ignored', message })
  await log.open()
  const { nodes, isFirstStart } = prepareDirectory(common, flags)
  const slots = await withFreePorts(devPorts(common, nodes))
  const cluster = new DevCluster({
    nodeIds: slots.map((_, at) => at + 1),
    restartDelayMs: flags.restartDelay,
    clock: new NodeClock(),
    launch: (nodeId) =>
      forkConfiguredBroker(optionsOfDevBroker(common, slots, nodeId), {
        brokers: nodes,
        logLevel: log.level,
      }),
    // Lost output is reported when the command ends.
    onDown: (nodeId, ending) => void printDown(nodeId, ending, flags).catch(() => {}),
    onRestarted: (broker) => void printRestarted(broker, flags).catch(() => {}),
  })
  const ended = Promise.race([cluster.ended, stopped])
  try {
    cluster.start()
    const prepared = cluster.started.then((brokers) => prepareCluster(brokers, flags.file, isFirstStart))
    const brokers = await Promise.race([prepared, ended.then(() => null)])
    if (brokers !== null) await printCluster(brokers, common.dataDir, flags, version)
    const ending = await ended
    if (ending.kind === 'failed') throw new CommandError(traceLines(ending.reason))
    // Data that is about to be deleted needs no clean stop.
    const problems =
      flags.dataDir === undefined ? [] : await cluster.stop(stopWithinMs(common.settings) - 500)
    // Problems are ignored if startup was interrupted. A signal such as Ctrl-C reaches the whole process group, and
    // kills any broker that is still loading. No data is lost in that case.
    if (problems.length > 0 && brokers !== null) throw new CommandError(problems)
  } finally {
    await cluster.kill()
  }
}

/** Reports a mistake in the file before any broker starts. */
async function checkDeclaration(file: string): Promise<void> {
  const { readDeclaration } = await import('../../../operations/declaration/declaration.ts')
  try {
    readDeclaration(new NodeDisk(), file, [])
  } catch (error) {
    throw new UsageError(messageOf(error))
  }
}

/** Creates a directory that is deleted when this process exits. */
function temporaryDirectory(): string {
  try {
    const path = mkdtempSync(join(tmpdir(), 'lograft-dev-'))
    process.on('exit', () => removeTemporary(path))
    return path
  } catch (error) {
    throw new CommandError(`no temporary directory can be created, so pass --data-dir: ${messageOf(error)}`)
  }
}

/** Retries for a second, because a scanner may hold a file, and after a second signal the brokers may still create some. */
function removeTemporary(path: string, triesLeft = 10): void {
  try {
    rmSync(path, { recursive: true, force: true })
  } catch (error) {
    if (triesLeft === 0) {
      printMessage(
        `lograft: the temporary directory ${path} is left behind, and can be deleted: ${messageOf(error)}`,
      )
      return
    }
    // The process is exiting, so no timer would fire.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100)
    removeTemporary(path, triesLeft - 1)
  }
}

function prepareDirectory(common: BrokerOptions, flags: DevFlags): { nodes: number; isFirstStart: boolean } {
  checkMemory('--nodes', flags.nodes ?? 1)
  try {
    const disk = new NodeDisk()
    const nodes = claimDevDirectory(disk, common.dataDir, flags.nodes)
    securePeerPorts(common.settings, ownDirectory(common.dataDir))
    return { nodes, isFirstStart: isNewCluster(disk, common.dataDir, nodes) }
  } catch (error) {
    throw new CommandError(traceLines(startFailureOf(error, common).message))
  }
}

/** Waits until each broker knows the others, on which the placement of replicas depends, and applies the file. */
async function prepareCluster(
  brokers: readonly DevBroker[],
  file: string | undefined,
  isFirstStart: boolean,
): Promise<readonly DevBroker[]> {
  const nodeIds = brokers.map(({ nodeId }) => nodeId)
  try {
    await Promise.all(brokers.map(({ child }) => child.call('awaitBrokers', nodeIds)))
    const problem = file && (await brokers[0]?.child.call('declare', { file, isFirstStart }))
    if (problem) throw new UsageError(problem)
    return brokers
  } catch (error) {
    throw error instanceof CallFailed
      ? new CommandError(`a broker failed during the start: ${error.message}`)
      : error
  }
}

const jsonOf = ({ nodeId, pid, bootstrap, peer, http, listeners }: ReadyBroker) => ({
  nodeId,
  pid,
  bootstrap,
  peer,
  http,
  listeners,
})

async function printCluster(
  brokers: readonly ReadyBroker[],
  dataDir: string,
  flags: DevFlags,
  version: string,
): Promise<void> {
  const bootstrap = brokers.map((broker) => broker.bootstrap).join()
  const http = brokers.find((broker) => broker.http !== null)?.http ?? null
  if (flags.json === true) {
    const cluster = { clusterId: brokers[0]?.clusterId, bootstrap, http, dataDir, pid: process.pid }
    return printJson({ event: 'ready', ...cluster, brokers: brokers.map(jsonOf) })
  }
  await print([`lograft ${version} is ready with ${count(brokers.length, 'broker')} (Ctrl-C stops it)`, ''])
  await printTable(
    ['BROKER', 'PID', 'KAFKA', 'HTTP'],
    brokers.map((broker) => [broker.nodeId, broker.pid, broker.bootstrap, broker.http ?? '-']),
  )
  await print([
    '',
    `bootstrap  ${bootstrap}`,
    ...(http === null ? [] : [`console    ${http}/console/#/cluster`]),
    `data       ${dataDir}${flags.dataDir === undefined ? ', deleted at the end (--data-dir keeps it)' : ''}`,
    '',
    failoverAdvice(brokers, flags),
  ])
  for (const notice of brokers[0]?.notices ?? []) printMessage(['', `WARNING: ${notice}`])
}

/** Names the last broker, because the console and the default bootstrap address are those of the first. */
function failoverAdvice(brokers: readonly ReadyBroker[], { restartDelay }: DevFlags): string {
  const last = brokers.at(-1)
  if (last === undefined || brokers.length < 3)
    return 'A cluster needs --nodes 3 to survive the loss of a broker.'
  const kill = process.platform === 'win32' ? 'taskkill /f /pid' : 'kill -9'
  return `To watch a failover, kill broker ${last.nodeId}, which restarts after ${duration(restartDelay)}: ${kill} ${last.pid}`
}

function printDown(nodeId: number, ending: BrokerEnding, { json, restartDelay }: DevFlags): Promise<void> {
  const reason = ending.kind === 'stopped' ? 'it was stopped' : ending.reason
  const restartDelayMs = ending.kind === 'removed' ? null : restartDelay
  if (json === true) return printJson({ event: 'down', nodeId, reason, restartDelayMs })
  if (restartDelayMs === null) return print(reason)
  return print(traceLines(`broker ${nodeId} is down, and restarts in ${duration(restartDelayMs)}: ${reason}`))
}

function printRestarted(broker: ReadyBroker, { json }: DevFlags): Promise<void> {
  if (json === true) return printJson({ event: 'restarted', ...jsonOf(broker) })
  return print(`broker ${broker.nodeId} is back, as process ${broker.pid}`)
}
