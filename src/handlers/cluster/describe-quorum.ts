/**
 * DescribeQuorum: the quorum of the cluster's log, whose leader is the controller. @source KIP-595, KIP-836
 * In lograft every partition has a quorum, which its leader describes likewise; Kafka's tools do not ask for them.
 */

import { errorCode } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import { zeroUuid } from '../../base/uuid.ts'
import type { Broker } from '../../broker/broker.ts'
import {
  type ClusterQuorumDescription,
  describeMembers,
  type QuorumReplicaState,
} from '../../broker/controller/cluster-quorum.ts'
import { metadataTopicName } from '../../broker/partitions/internal-topics.ts'
import { DescribeQuorum } from '../../protocol/apis/describe-quorum.ts'
import type { ResponseInput } from '../../protocol/notation.ts'
import { findPartition } from '../find-partition.ts'
import { handler, type RequestContext } from '../handler.ts'
import { checkRepeatedPartitions, errorFields, noError } from '../request-parts.ts'
import { describeQuorumAccess } from './access.ts'

type Row = ResponseInput<typeof DescribeQuorum>['topics'][number]['partitions'][number]

/** The first version with the addresses of the nodes. */
const nodesSince = 2

export const describeQuorumHandler = handler(
  DescribeQuorum,
  describeQuorumAccess,
  async (request, { broker, version, listener }) => {
    checkRepeatedPartitions(
      request.topics.map(({ topicName, partitions }) => [
        topicName,
        partitions.map(({ partitionIndex }) => partitionIndex),
      ]),
    )
    const isRequested = request.topics.some(
      ({ topicName, partitions }) =>
        topicName === metadataTopicName && partitions.some(({ partitionIndex }) => partitionIndex === 0),
    )
    const quorum = isRequested ? await quorumOf(broker) : null
    return {
      ...noError,
      topics: request.topics.map(({ topicName, partitions }) => ({
        topicName,
        partitions: partitions.map(({ partitionIndex }) =>
          quorumRow(
            broker,
            partitionIndex,
            topicName === metadataTopicName
              ? partitionIndex === 0
                ? quorum
                : null
              : partitionQuorum(broker, topicName, partitionIndex),
            version,
          ),
        ),
      })),
      ...(version >= nodesSince && { nodes: nodesOf({ broker, listener }, quorum) }),
    }
  },
)

async function quorumOf(broker: Broker): Promise<ClusterQuorumDescription | Refused> {
  try {
    return await broker.describeQuorum()
  } catch (error) {
    if (error instanceof Refused) return error
    throw error
  }
}

function partitionQuorum(broker: Broker, name: string, index: number): ClusterQuorumDescription | Refused {
  const partition = findPartition(broker, name, index)
  if (typeof partition === 'string') return new Refused(partition)
  const { replica } = partition
  if (!replica.isReady) return new Refused('NOT_LEADER_OR_FOLLOWER')
  return describeMembers(replica, broker.nodeId, broker.world.clock)
}

/** `quorum`: null for a partition that the cluster's log does not have. */
function quorumRow(
  broker: Broker,
  partitionIndex: number,
  quorum: ClusterQuorumDescription | Refused | null,
  version: number,
): Row {
  if (quorum === null) return unknownRow(partitionIndex)
  if (quorum instanceof Refused) return { ...unknownRow(partitionIndex), ...errorFields(quorum) }
  const replica = ({ id, logEndOffset, lastFetchMs, lastCaughtUpMs }: QuorumReplicaState) => ({
    replicaId: id,
    ...(version >= nodesSince && { replicaDirectoryId: broker.image.brokers.get(id)?.diskId ?? zeroUuid }),
    logEndOffset,
    lastFetchTimestamp: lastFetchMs,
    lastCaughtUpTimestamp: lastCaughtUpMs,
  })
  return {
    ...noError,
    partitionIndex,
    leaderId: quorum.leaderId,
    leaderEpoch: quorum.epoch,
    highWatermark: quorum.highWatermark,
    currentVoters: quorum.voters.map(replica),
    observers: quorum.observers.map(replica),
  }
}

function unknownRow(partitionIndex: number): Row {
  return {
    partitionIndex,
    errorCode: errorCode('UNKNOWN_TOPIC_OR_PARTITION'),
    errorMessage: `${metadataTopicName} has only partition 0`,
    leaderId: -1,
    leaderEpoch: -1,
    highWatermark: -1,
    currentVoters: [],
    observers: [],
  }
}

/** Lists the voters with their client addresses, because requests for controllers are served on the same port. */
function nodesOf(
  { broker, listener }: Pick<RequestContext, 'broker' | 'listener'>,
  quorum: ClusterQuorumDescription | Refused | null,
) {
  if (quorum === null || quorum instanceof Refused) return []
  return quorum.voters.map(({ id }) => {
    const address = broker.endpoint(id, listener)
    return { nodeId: id, listeners: address === undefined ? [] : [{ name: listener, ...address }] }
  })
}
