import { listItems } from '../config/values.ts'
import type { Topic } from '../machines/cluster/state.ts'
import type { Broker } from './broker.ts'
import type { PartitionHealth } from './health/partition-health.ts'
import type { LocalBroker } from './local-broker.ts'
import type { Traffic } from './partitions/traffic.ts'
import type { BrokerStatus, TopicStatus } from './status.ts'

export function statusOf(broker: LocalBroker, traffic: Traffic, health: PartitionHealth): BrokerStatus {
  return {
    nodeId: broker.nodeId,
    readiness: () => broker.membership.hostReadiness.current,
    controllerId: () => broker.controllerId,
    isAlive: (nodeId) => broker.isAlive(nodeId),
    topics: () => [...broker.image.topics.all()].map((topic) => topicStatus(broker, topic, traffic)),
    brokerIds: () => [...broker.image.brokers.keys()].sort((a, b) => a - b),
    cleanupPolicy: (topicId) => {
      const topic = broker.image.topics.byId(topicId)
      if (topic === undefined) return null
      return listItems(topic.configs.get('cleanup.policy') ?? broker.settings.get('log.cleanup.policy'))
    },
    unhealthyPartitions: () => health.survey(),
    authorization: () =>
      broker.authorizer && { acls: broker.image.acls.size, denials: broker.authorizer.denials },
    compaction: () => broker.logCleaner.totals,
    wal: () => broker.replicas.walMetrics,
  }
}

function topicStatus(broker: Broker, { name, id, placements }: Topic, traffic: Traffic): TopicStatus {
  const records = traffic.of(id)?.total.records ?? 0
  const status = { name, topicId: id, partitions: 0, offline: 0, led: 0, bytes: 0, records, lag: 0 }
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
    for (const { endOffset } of replica.replicationStatus()) {
      status.lag = Math.max(status.lag, replica.log.end - endOffset)
    }
  }
  return status
}
