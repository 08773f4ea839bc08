import type { Topic } from '../machines/cluster/state.ts'
import type { Broker } from './broker.ts'
import type { BrokerStatus, GroupOffsetStatus, TopicStatus } from './status.ts'

export function statusOf(broker: Broker): BrokerStatus {
  return {
    nodeId: broker.nodeId,
    controllerId: () => broker.controllerId,
    isAlive: (nodeId) => broker.isAlive(nodeId),
    topics: () => [...broker.image.topics.all()].map((topic) => topicStatus(broker, topic)),
    groupOffsets: (groupsMax) => groupOffsets(broker, groupsMax),
    authorization: () =>
      broker.authorizer && { acls: broker.image.acls.size, denials: broker.authorizer.denials },
    compaction: () => broker.logCleaner.figures,
  }
}

function topicStatus(broker: Broker, { name, id, placements }: Topic): TopicStatus {
  const status = { name, partitions: 0, offline: 0, led: 0, bytes: 0, records: 0, lag: 0 }
  for (const [index, replicas] of placements.entries()) {
    if (!replicas.includes(broker.nodeId)) continue
    const replica = broker.partition(id, index)?.replica
    if (replica === undefined || replica.fault !== null) {
      status.offline++
      continue
    }
    status.partitions++
    status.bytes += replica.log.sizeBytes
    if (!replica.isReady) continue
    status.led++
    status.records += replica.highWatermark
    for (const { endOffset } of replica.replicationStatus()) {
      status.lag = Math.max(status.lag, replica.log.end - endOffset)
    }
  }
  return status
}

function groupOffsets(broker: Broker, groupsMax: number): GroupOffsetStatus[] {
  const hasLeader = (topic: string, partition: number): boolean => {
    const id = broker.image.topics.byName(topic)?.id
    const leader = id === undefined ? undefined : broker.leaders.leaderOf(id, partition)
    return leader !== undefined && broker.isAlive(leader)
  }
  return broker.coordinators
    .all()
    .flatMap((executor) => executor.query((state) => [...state.groups]))
    .slice(0, groupsMax)
    .flatMap(([group, { offsets }]) =>
      [...offsets].flatMap(([topic, byPartition]) =>
        [...byPartition].map(([partition, { offset }]) => ({
          group,
          topic,
          partition,
          offset,
          hasLeader: hasLeader(topic, partition),
        })),
      ),
    )
}
