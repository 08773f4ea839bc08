import { listItems } from '../config/values.ts'
import { segmentsOfBothTiers } from '../log/retention.ts'
import type { Topic } from '../machines/cluster/state.ts'
import { isLive } from '../protocol/migrations.ts'
import type { Broker } from './broker.ts'
import type { PartitionHealth } from './health/partition-health.ts'
import type { LocalBroker } from './local-broker.ts'
import { isInternalTopic } from './partitions/internal-topics.ts'
import type { Traffic } from './partitions/traffic.ts'
import { overdueMsOf } from './retention/outlook.ts'
import { type BrokerStatus, type TopicStatus, zeroCounts } from './status.ts'

export function statusOf(broker: LocalBroker, traffic: Traffic, health: PartitionHealth): BrokerStatus {
  return {
    nodeId: broker.nodeId,
    readiness: () => broker.membership.hostReadiness.current,
    isFenced: () => broker.isFenced,
    controllerId: () => (broker.isAlive(broker.controllerId) ? broker.controllerId : -1),
    isAlive: (nodeId) => broker.isAlive(nodeId),
    isOutOfSpace: (nodeId) => broker.isOutOfSpace(nodeId),
    topics: async () => {
      const holds = Map.groupBy(broker.snapshots.holds.list(), ({ topic }) => topic)
      const topics: TopicStatus[] = []
      for (const topic of [...broker.image.topics.all()]) {
        const stalledMs = holds.get(topic.name)?.[0]?.stalledMs ?? 0
        topics.push({ ...(await topicStatus(broker, topic)), stalledMs })
      }
      // The partitions of a topic that was deleted meanwhile would count as offline. Counters are read last, so that
      // they never decrease from one of two overlapping calls to the other.
      return topics
        .filter(({ topicId }) => broker.image.topics.byId(topicId) !== undefined)
        .map((topic) => ({ ...topic, records: traffic.of(topic.topicId)?.total.records ?? 0 }))
    },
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
    clockSkews: () => broker.agreedClock.skews,
    wal: () => broker.replicas.walMetrics,
    vitals: () => broker.vitals.of(broker.nodeId),
    copies: () =>
      broker.image.copies.summarize(broker.world.clock.now()).filter(({ state }) => !isLive(state)),
    damage: () => broker.membership.storageHealth.damage(),
    withoutMajority: () => broker.membership.storageHealth.withoutMajority(),
    scrubAgeMs: () => broker.membership.scrubber.ageMs,
    keptCopies: () => broker.membership.keptCopies.totals(),
  }
}

async function topicStatus(broker: Broker, { name, id, placements }: Topic): Promise<TopicStatus> {
  const status = { name, topicId: id, ...zeroCounts }
  for (const [index, replicas] of placements.entries()) {
    if (!replicas.includes(broker.nodeId)) continue
    if (broker.loopBudget.needsAdmission) await broker.loopBudget.admit()
    const partition = broker.partition(id, index)
    if (partition === undefined || partition.replica.fault !== null) {
      status.offline++
      continue
    }
    const { replica, settings } = partition
    status.partitions++
    status.bytes += replica.log.diskBytes
    if (!replica.isReady) continue
    status.led++
    if (!isInternalTopic(name)) {
      const oldest = segmentsOfBothTiers(replica.log).slice(0, 1)
      status.overdueMs = Math.max(
        status.overdueMs,
        overdueMsOf(broker.retention.decide(partition, settings, oldest)),
      )
    }
    for (const { endOffset } of replica.replicationStatus()) {
      status.lag = Math.max(status.lag, replica.log.end - endOffset)
    }
  }
  return status
}
