/** `lograft cluster decommission` */
import { partitionsOf } from '../../../client/connection/metadata.ts'
import { count } from '../format.ts'
import { followMoves } from '../reassignment-waits.ts'
import { interruptSignal, print, printJson } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

export interface DecommissionFlags extends ClientFlags {
  readonly concurrentMoves?: number
  /** The former name of `concurrentMoves`. */
  readonly wave?: number
}

export function runClusterDecommission(nodeId: number, flags: DecommissionFlags): Promise<void> {
  const concurrentMoves = flags.concurrentMoves ?? flags.wave
  return withClient(flags, async (client) => {
    const admin = client.admin({ signal: interruptSignal() })
    const partitions = partitionsOf(await admin.listTopics({ internal: true }))
    const replicaCount = partitions.filter(({ replicas }) => replicas.includes(nodeId)).length
    await followMoves(
      admin,
      {
        total: replicaCount,
        includes: ({ replicas }) => replicas.includes(nodeId),
        advice: 'run the command again to complete the decommission',
      },
      (onProgress) =>
        admin.decommission(nodeId, { ...(concurrentMoves !== undefined && { concurrentMoves }), onProgress }),
    )
    if (flags.json === true) return printJson({ nodeId, moved: replicaCount, decommissioned: true })
    const moved = count(replicaCount, 'replica')
    return print(
      `moved ${moved} off broker ${nodeId} and removed it from the cluster; stop it if it still runs\n`,
    )
  })
}
