/** Faults of a broker's machine: its network and its disk. They last across restarts of the broker. */

import { errorCode } from '../../../base/error-codes.ts'
import { clusterLogName } from '../../../broker/partitions/internal-topics.ts'
import type { ClusterNode } from '../cluster-node.ts'
import type { KitContext } from '../kit-context.ts'
import { peerHostOf } from '../platform.ts'
import type { FaultState } from './fault.ts'

export function isolateFromClients(node: ClusterNode, state: FaultState): void {
  const blocked = (): void => void state.fired++
  state.fired += node.broker === null ? 0 : (node.running?.figures().connections ?? 0)
  node.clientBlocks.add(blocked)
  node.instance?.net.disconnectAll()
  state.onUndo(() => node.clientBlocks.delete(blocked))
}

/** Returns a function that counts the packets which the fault has held up. */
export function isolateFromBrokers(
  { view, platform }: KitContext,
  { nodeId }: ClusterNode,
  state: FaultState,
): () => number {
  const { peers } = platform
  const pathsTo = (other: number): [string, string][] => [
    [peerHostOf(nodeId), peerHostOf(other)],
    [peerHostOf(other), peerHostOf(nodeId)],
  ]
  const others = view.nodes.map((node) => node.nodeId).filter((id) => id !== nodeId)
  const blocked = () => others.flatMap(pathsTo).reduce((sum, path) => sum + peers.blockedCount(...path), 0)
  const before = blocked()
  let total: number | null = null
  view.isolated.push(nodeId)
  for (const path of others.flatMap(pathsTo)) peers.cut(...path)
  state.onUndo(() => {
    total = blocked() - before
    view.isolated.splice(view.isolated.indexOf(nodeId), 1)
    if (view.isolated.includes(nodeId)) return
    for (const path of others.filter((id) => !view.isolated.includes(id)).flatMap(pathsTo))
      peers.heal(...path)
  })
  return () => total ?? blocked() - before
}

/**
 * Simulates a full disk on a broker until the fault is undone.
 *
 * A real broker frees emergency space by deleting placeholder files. Under this fault, deleting those files frees
 * nothing. The cluster's metadata log depends on the emergency space, so that log is exempt from the limit.
 * @param freeBytes the free space to simulate. The default is just low enough that the broker rejects records.
 */
export function limitSpace(
  { requestFaults }: KitContext,
  node: ClusterNode,
  freeBytes: number | undefined,
  state: FaultState,
): void {
  const limit = {
    freeBytes: freeBytes ?? Math.max(0, (node.instance?.broker?.space.plan.freeBytesMin ?? 0) - 1),
    exempts: (path: string) =>
      path.startsWith(`${node.dataDir}/partitions/${clusterLogName}/`) && path.endsWith('.log'),
    freezes: (path: string) => path.startsWith(`${node.dataDir}/reserve/`),
    exceeded: () => void state.fired++,
  }
  node.spaceLimits.add(limit)
  node.broker?.space.refresh()
  const refusals = { type: 'count', code: errorCode('KAFKA_STORAGE_ERROR') } as const
  requestFaults.add({ api: 'Produce', broker: node.nodeId }, refusals, state)
  state.onUndo(() => {
    node.spaceLimits.delete(limit)
    node.broker?.space.refresh()
  })
}
