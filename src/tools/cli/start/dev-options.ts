/** Derives the directory and the options of each broker of `lograft dev`. */
import { DataFolderRefused, directoryInUse, readIdentity } from '../../../broker/storage/identity.ts'
import { primaryOf } from '../../../config/listeners.ts'
import type { Environment } from '../../../config/properties.ts'
import type { Disk } from '../../../io/world.ts'
import { portsOfSlots } from '../../supervisor/layout.ts'
import { UsageError } from '../errors.ts'
import { type BrokerOptions, brokerOptions, type StartFlags } from '../start-options.ts'
import { listenersAt, portMax } from './host-options.ts'

export interface DevFlags
  extends Pick<StartFlags, 'dataDir' | 'port' | 'peerPort' | 'http' | 'httpPort' | 'set' | 'json'> {
  readonly nodes?: number
  readonly file?: string
  /** In ms. */
  readonly restartDelay: number
}

const controllersMax = 3
const ownName = '.lograft-dev'
const peerHost = '127.0.0.1'
/** The settings that place a broker in its cluster. */
const placingSetting =
  /^(node\.id|broker\.id|log\.dirs?|lograft\.brokers|controller\.quorum\.(voters|bootstrap\.servers))$/

/** Returns what the brokers have in common, with the ports of the first. @throws UsageError */
export function commonOptions(flags: DevFlags, dataDir: string, environment: Environment): BrokerOptions {
  const options = brokerOptions({ ...flags, dataDir }, environment)
  const { settings, variables } = options
  const placing = [...Object.keys(flags.set ?? {}), ...variables.keys()].find((name) =>
    placingSetting.test(name),
  )
  if (placing !== undefined) {
    const source = variables.get(placing) ?? '--set'
    throw new UsageError(`${source}: lograft dev chooses ${placing} itself; use --nodes and --data-dir`)
  }
  // As under `lograft run`, the first consumer of a group need not wait for others.
  if (settings.describe('group.initial.rebalance.delay.ms').source === 'default')
    settings.set('group.initial.rebalance.delay.ms', '0', 'file')
  return options
}

/**
 * Locks the directory until this process ends, and creates a directory for each broker. Returns their number.
 * @throws DataFolderRefused, Faulted
 */
export function claimDevDirectory(disk: Disk, dataDir: string, nodes: number | undefined): number {
  disk.mkdir(dataDir)
  const entries = disk.list(dataDir)
  const stored = Math.max(0, ...entries.map((name) => Number(/^broker-(\d\d?)$/.exec(name)?.[1] ?? 0)))
  // Data in a different layout would seem to be lost.
  const owner = entries.includes('identity.json') ? 'start' : entries.includes('node-1') ? 'run' : null
  if (owner !== null)
    throw new DataFolderRefused(
      `${dataDir} holds the data of lograft ${owner}: choose a different --data-dir`,
    )
  // A deployment may name its directories in the same way, and its brokers must not start with other voters.
  if (stored > 0 && !entries.includes(ownName))
    throw new DataFolderRefused(
      `${brokerDirectory(dataDir, stored)} was not created by lograft dev, because ${ownDirectory(dataDir)} is missing: choose a different --data-dir`,
    )
  if (stored > 0 && stored !== (nodes ?? stored)) {
    throw new DataFolderRefused(
      `${dataDir} holds a cluster of a different size: use --nodes ${stored}, or a different --data-dir`,
    )
  }
  disk.mkdir(ownDirectory(dataDir))
  if (disk.lock(`${ownDirectory(dataDir)}/lock`) === null) throw directoryInUse(dataDir)
  const count = nodes ?? Math.max(1, stored)
  // The last comes first, because it tells the size after a crash.
  for (let nodeId = count; nodeId > 0; nodeId--) disk.mkdir(brokerDirectory(dataDir, nodeId))
  return count
}

/** Has the lock and the peers' secret, which would otherwise replace a user's files of those names. */
export const ownDirectory = (dataDir: string): string => `${dataDir}/${ownName}`

const brokerDirectory = (dataDir: string, nodeId: number): string => `${dataDir}/broker-${nodeId}`

export function isNewCluster(disk: Disk, dataDir: string, count: number): boolean {
  const directories = Array.from({ length: count }, (_, at) => brokerDirectory(dataDir, at + 1))
  return directories.every((path) => readIdentity(disk, path) === null)
}

/** For each broker, the ports of its listeners, its HTTP port and its peer port. @throws UsageError */
export function devPorts({ listeners, http, peerPort }: BrokerOptions, count: number): number[][] {
  const slots = portsOfSlots(
    [...listeners.map(({ port }) => port), http?.port ?? 0, peerPort ?? 0],
    count,
    [],
  )
  const highest = Math.max(...slots.flat())
  if (highest > portMax)
    throw new UsageError(`--nodes ${count} would need port ${highest}: choose lower ports`)
  return slots
}

/** @param slots the result of `devPorts`, with free ports in place of 0 */
export function optionsOfDevBroker(
  common: BrokerOptions,
  slots: readonly (readonly number[])[],
  nodeId: number,
): BrokerOptions {
  const ports = slots[nodeId - 1] ?? []
  const [httpPort = 0, peerPort = 0] = ports.slice(-2)
  const listeners = listenersAt(common, slots[0] ?? [], ports)
  const { port, advertised } = primaryOf(listeners)
  return {
    ...common,
    nodeId,
    dataDir: brokerDirectory(common.dataDir, nodeId),
    listeners,
    port,
    advertised,
    http: common.http && { ...common.http, port: httpPort },
    peerHost,
    peerAdvertised: peerHost,
    peerPort,
    voters: slots
      .slice(0, controllersMax)
      .map((own, at) => ({ id: at + 1, host: peerHost, port: own.at(-1) ?? 0 })),
    warnings: [],
  }
}
