/** Answers the requests of other brokers; call-kinds.ts describes them. */
import { Refused } from '../base/errors.ts'
import { decodeCommand, encodeReply } from '../machines/cluster/command-codec.ts'
import type { ClusterState } from '../machines/cluster/state.ts'
import type { PeerNetwork } from '../peers/peer-network.ts'
import {
  appendIf,
  appendIfAnswer,
  callKinds,
  commandAnswer,
  decodePayload,
  encodePayload,
  quorum as quorumLayout,
  restore,
  transferLeadership,
  unregister,
} from '../protocol/peer/call-kinds.ts'
import type { ClusterMembership } from './cluster-membership.ts'
import type { ClusterPeers } from './cluster-peers.ts'
import type { ClusterLog } from './controller/cluster-log.ts'
import type { ClusterQuorum } from './controller/cluster-quorum.ts'
import type { LeadershipBroadcast } from './leaders/leadership-broadcast.ts'
import type { LeadershipTransfers } from './leaders/leadership-transfers.ts'
import type { Repairs } from './leaders/repairs.ts'
import type { ConditionalAppends } from './partitions/conditional-appends.ts'

/** The objects that carry the requests out. */
export interface PeerRequestTargets {
  readonly image: Readonly<ClusterState>
  readonly clusterLog: ClusterLog
  readonly quorum: Pick<ClusterQuorum, 'describe'>
  readonly membership: Pick<ClusterMembership, 'unregisterBroker'>
  readonly peers: Pick<ClusterPeers, 'peerStopping'>
  readonly broadcast: Pick<LeadershipBroadcast, 'receive'>
  readonly leadership: Pick<LeadershipTransfers, 'transferLocalLeadership'>
  readonly repairs: Pick<Repairs, 'restore'>
  readonly conditionalAppends: Pick<ConditionalAppends, 'appendHere'>
}

const empty = Buffer.alloc(0)

export function answerPeers(network: PeerNetwork, targets: PeerRequestTargets): void {
  const { image, clusterLog, quorum, membership, peers, broadcast, leadership, repairs, conditionalAppends } =
    targets
  const { executor, replica } = clusterLog
  const committed = (): Buffer => encodePayload(commandAnswer, { offset: replica.highWatermark })
  network.handle(
    callKinds.command,
    async (from, payload) => {
      const command = decodeCommand(payload)
      // This check comes first, because a broker that has just started does not know yet which brokers there
      // are.
      if (!executor.isReady) throw new Refused('NOT_CONTROLLER', 'this broker does not lead the cluster')
      const isRegistration = command.type === 'registerBroker' && command.id === from
      if (!isRegistration && !image.brokers.has(from)) {
        throw new Refused('CLUSTER_AUTHORIZATION_FAILED', `node ${from} is no broker of this cluster`)
      }
      const reply = await executor.execute<typeof command.type>(command as never)
      return Buffer.concat([committed(), encodeReply(command.type, reply)])
    },
    { allowUnknownPeers: true },
  )
  network.handle(callKinds.leaders, async (from, payload) => {
    broadcast.receive(from, payload)
    return empty
  })
  network.handle(callKinds.transferLeadership, async (_from, payload) => {
    const { topicId, index, to } = decodePayload(transferLeadership, payload)
    leadership.transferLocalLeadership(topicId, index, to)
    return empty
  })
  network.handle(callKinds.restore, async (from, payload) => {
    const { topicId, index, isLost } = decodePayload(restore, payload)
    await repairs.restore(from, topicId, index, isLost)
    return empty
  })
  network.handle(callKinds.stopping, async (from) => {
    peers.peerStopping(from)
    return empty
  })
  network.handle(callKinds.appendIf, async (_from, payload) => {
    const wanted = decodePayload(appendIf, payload)
    // The log keeps the batch, while the payload lies in a pooled buffer that the network uses again.
    const baseOffset = await conditionalAppends.appendHere({
      ...wanted,
      records: Buffer.from(wanted.records),
    })
    return encodePayload(appendIfAnswer, { baseOffset })
  })
  network.handle(callKinds.quorum, async () => {
    // The caller may catch up to this high watermark, and then take a topic that it lacks for deleted.
    await replica.confirmLeadership()
    return encodePayload(quorumLayout, quorum.describe())
  })
  network.handle(callKinds.unregister, async (_from, payload) => {
    await membership.unregisterBroker(decodePayload(unregister, payload).id)
    return committed()
  })
}
