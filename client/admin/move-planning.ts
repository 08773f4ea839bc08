/** Tells the planner what a client can learn of a cluster's hosts, drains and disks. */

import { countHosts, hostOf } from '../../src/base/hosts.ts'
import { sumOf } from '../../src/base/sum.ts'
import { type DiskUsage, diskBudget, noSpace } from '../../src/planner/disk-budget.ts'
import { type PlanBroker, Tally } from '../../src/planner/layout.ts'
import { partitionName } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { BalancedBroker } from './admin-balancer.ts'
import { numericConfig } from './admin-configs.ts'
import { availableLogDirs, type LogDir } from './admin-log-dirs.ts'
import { type ClusterLayout, liveBrokers, replicasAfter } from './cluster-layout.ts'

export interface Disks {
  readonly logDirs: readonly LogDir[]
  /** The size of each partition's largest replica, by name. */
  readonly sizes: ReadonlyMap<string, number>
  /** The balancer's threshold. */
  readonly percent: number
}

export const unknownDisks: Disks = { logDirs: [], sizes: new Map(), percent: 80 }
const aboveMeanPercent = 10
const lastChoice = { ...noSpace, hardLimit: Infinity }

export async function readDisks(cluster: Cluster): Promise<Disks> {
  const logDirs = await availableLogDirs(cluster, (await liveBrokers(cluster)).keys())
  if (logDirs[0] === undefined) return unknownDisks
  const sizes = new Map<string, number>()
  for (const replica of logDirs.flatMap(({ partitions }) => partitions))
    sizes.set(partitionName(replica), Math.max(replica.bytes, sizes.get(partitionName(replica)) ?? 0))
  const name = String(logDirs[0].nodeId)
  const percent = await numericConfig(cluster, { type: 'broker', name }, 'lograft.balancer.disk.percent')
  return { logDirs, sizes, percent: percent ?? unknownDisks.percent }
}

/** Returns every broker that is up or has a replica. One that is down or draining has `noSpace`. */
export function planBrokers(
  layout: ClusterLayout,
  registered: readonly Pick<BalancedBroker, 'nodeId' | 'hostName' | 'isDraining'>[],
  { logDirs, sizes, percent }: Disks,
): PlanBroker[] {
  const known = new Map(registered.map((broker) => [broker.nodeId, broker]))
  const hostNameOf = (id: number): string => known.get(id)?.hostName ?? ''
  const hostKey = (id: number): string | number => hostOf({ id, hostName: hostNameOf(id) })
  const stored = new Tally<string>()
  for (const { nodeId, partitions } of logDirs)
    for (const replica of partitions) stored.add(`${nodeId} ${partitionName(replica)}`, replica.bytes)
  // A host has yet to receive what its replicas lacked when the disks were read.
  const incoming = new Tally<string | number>()
  const reporting = Map.groupBy(
    logDirs.filter(({ totalBytes }) => totalBytes > 0),
    ({ nodeId }) => nodeId,
  )
  const ids = new Set(layout.recentBrokers.keys())
  for (const [name, partition] of layout.partitions) {
    for (const id of replicasAfter(partition)) {
      ids.add(id)
      if (reporting.has(id)) incoming.add(hostKey(id), (sizes.get(name) ?? 0) - stored.of(`${id} ${name}`))
    }
  }
  // An operator has asked for these moves, so disks that are all about as full do not prevent them.
  const all = usageOf([...reporting.values()].flat())
  const threshold = Math.max(percent, 100 * (1 - all.freeBytes / all.totalBytes) + aboveMeanPercent)
  return [...ids].map((nodeId) => {
    const broker = { nodeId, rack: layout.recentBrokers.get(nodeId)?.rack, hostName: hostNameOf(nodeId) }
    const dirs = layout.brokers.has(nodeId) ? reporting.get(nodeId) : undefined
    if (!layout.recentBrokers.has(nodeId) || known.get(nodeId)?.isDraining)
      return { ...broker, space: noSpace }
    // A broker that does not report its disk, although others do, is the last choice.
    if (dirs === undefined) return reporting.size === 0 ? broker : { ...broker, space: lastChoice }
    return { ...broker, space: diskBudget(usageOf(dirs), threshold, incoming.of(hostKey(nodeId))) }
  })
}

const usageOf = (dirs: readonly LogDir[]): DiskUsage => ({
  totalBytes: sumOf(dirs, ({ totalBytes }) => totalBytes),
  freeBytes: sumOf(dirs, ({ usableBytes }) => usableBytes),
})

/** For messages: the number of hosts that can receive replicas, and whether an operator would call them brokers. */
export function countTargets(brokers: readonly PlanBroker[]): { hosts: number; unit: 'broker' | 'host' } {
  const open = brokers.filter(({ space }) => space !== noSpace)
  const hosts = countHosts(open.map(({ nodeId: id, hostName }) => ({ id, hostName })))
  return { hosts, unit: hosts === open.length ? 'broker' : 'host' }
}
