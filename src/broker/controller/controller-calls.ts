/** The calls that other brokers make to the controller. */
import { Reader } from '../../base/bytes.ts'
import { Refused } from '../../base/errors.ts'
import { toBytes } from '../../machines/change-codec.ts'
import {
  decodeCommand,
  decodeReply,
  encodeCommand,
  encodeReply,
  type ForwardedCommand,
} from '../../machines/cluster/command-codec.ts'
import type { ClusterReplies } from '../../machines/cluster/commands.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { int64, layout } from '../../protocol/notation.ts'
import { commandCallKind, peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCall } from '../../protocol/peer/peer-call.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { ClusterLog } from './cluster-log.ts'
import type { ClusterQuorum } from './cluster-quorum.ts'
import type { Controller } from './controller.ts'

interface CommandResponse {
  /** The command is committed below this offset. The caller waits until it has applied the log that far. */
  readonly offset: number
  readonly reply: ClusterReplies[ForwardedCommand['type']]
}

const responseHeader = layout({ offset: int64 }, { versions: [0, 0], flexible: null })

export const commandCall: PeerCall<ForwardedCommand, CommandResponse> = {
  kind: commandCallKind,
  timeoutMs: 5000,
  // An unknown broker must be able to call, because its registration is a command.
  allowUnknownPeers: true,
  encodeRequest: encodeCommand,
  decodeRequest: decodeCommand,
  encodeResponse: ({ offset, reply }, { type }) =>
    Buffer.concat([toBytes(responseHeader, { offset }), encodeReply(type, reply)]),
  decodeResponse(payload, { type }) {
    const reader = new Reader(payload)
    const { offset } = responseHeader.decode(reader, 0)
    return { offset, reply: decodeReply(type, reader) }
  },
}

export interface ControllerCallTargets {
  readonly image: Readonly<ClusterState>
  readonly clusterLog: ClusterLog
  readonly quorum: Pick<ClusterQuorum, 'describe'>
  readonly membership: Pick<Controller, 'unregisterBroker'>
}

export function serveControllerCalls(calls: Pick<PeerCalls, 'serve'>, targets: ControllerCallTargets): void {
  const { image, clusterLog, quorum, membership } = targets
  const { executor, replica } = clusterLog
  calls.serve(commandCall, async (command, from) => {
    // Check the leadership before the caller, because a broker that has just started does not know the others yet.
    if (!executor.isReady) throw new Refused('NOT_CONTROLLER', 'this broker is not the active controller')
    const isRegistration = command.type === 'registerBroker' && command.id === from
    if (!isRegistration && !image.brokers.has(from)) {
      throw new Refused('CLUSTER_AUTHORIZATION_FAILED', `node ${from} is not a broker of this cluster`)
    }
    const reply = await executor.execute<typeof command.type>(command as never)
    return { offset: replica.highWatermark, reply }
  })
  calls.serve(peerCalls.quorum, async () => {
    // Confirm the leadership first: the caller catches up to this high watermark, and then treats any topic that it
    // lacks as deleted.
    await replica.confirmLeadership()
    return quorum.describe()
  })
  calls.serve(peerCalls.unregister, async ({ id }) => {
    // Do not forward it again, or it could circle among the brokers until long after its caller has given up.
    if (!executor.isReady) throw new Refused('NOT_CONTROLLER', 'this broker is not the active controller')
    await membership.unregisterBroker(id)
    return { offset: replica.highWatermark }
  })
}
