/** `lograft cluster decommission` */
import { type ConfirmFlags, confirmOnCluster } from '../confirm.ts'
import { count } from '../format.ts'
import { followMoves, partitionsOn } from '../reassignment-waits.ts'
import { interruptSignal, print, printJson } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

export interface DecommissionFlags extends ClientFlags, ConfirmFlags {
  readonly concurrentMoves?: number
}

export function runClusterDecommission(nodeId: number, flags: DecommissionFlags): Promise<void> {
  const { concurrentMoves } = flags
  return withClient(flags, async (client) => {
    await confirmOnCluster(`move all replicas off broker ${nodeId}, and remove it permanently?`, flags)
    const admin = client.admin({ signal: interruptSignal() })
    const replicaCount = partitionsOn(nodeId, await admin.listTopics({ internal: true })).length
    await followMoves(
      admin,
      {
        total: replicaCount,
        includes: ({ replicas }) => replicas.includes(nodeId),
        leaving: nodeId,
        advice: 'run the command again to complete the decommission',
      },
      (onProgress) =>
        admin.decommission(nodeId, { ...(concurrentMoves !== undefined && { concurrentMoves }), onProgress }),
    )
    if (flags.json === true) return printJson({ nodeId, moved: replicaCount, decommissioned: true })
    const moved = count(replicaCount, 'replica')
    return print(
      `moved ${moved} off broker ${nodeId} and removed it from the cluster; stop it if it still runs`,
    )
  })
}
