/**
 * `kafka.admin()`. Its results are close to the responses of the protocol, which the client's own admin condenses, so
 * most operations send their request through the client's `Cluster`.
 */
import * as acls from './admin-acls.ts'
import * as configs from './admin-configs.ts'
import * as groups from './admin-groups.ts'
import * as topics from './admin-topics.ts'
import { check } from './error-mapping.ts'
import { adminEvents } from './events.ts'
import type { FactoryArguments } from './kafka.ts'
import type * as api from './types.ts'

export function createAdmin({
  session,
  cluster,
  logger: rootLogger,
}: FactoryArguments<api.AdminConfig>): api.Admin {
  const logger = rootLogger.namespace('Admin')
  const operations: Omit<api.Admin, 'disconnect' | 'events' | 'on' | 'logger'> = {
    async connect() {
      await session.connect()
      session.events.emit('CONNECT')
    },
    async describeCluster() {
      const { brokers, controllerId, clusterId } = await session.retry(({ metadata }) =>
        metadata.fetch([], false),
      )
      return {
        brokers: brokers.map(({ nodeId, host, port }) => ({ nodeId, host, port })),
        controller: controllerId < 0 ? null : controllerId,
        clusterId: clusterId as string,
      }
    },
    listTopics: async () => (await cluster.metadata()).topicMetadata.map(({ topic }) => topic),
    async fetchTopicMetadata(options) {
      const names = options?.topics ?? []
      for (const name of names) check(name && typeof name === 'string', `Invalid topic ${name}`)
      const { topicMetadata } = await cluster.metadata({ topics: names })
      return {
        topics: topicMetadata.map(({ topic, partitionMetadata }) => ({
          name: topic,
          partitions: partitionMetadata,
        })),
      }
    },
    createTopics: (options) => topics.createTopics(session, options),
    createPartitions: (options) => topics.createPartitions(session, options),
    deleteTopics: (options) => topics.deleteTopics(session, options),
    deleteTopicRecords: (options) => topics.deleteTopicRecords(session, options),
    fetchTopicOffsets: (topic) => topics.fetchTopicOffsets(session, topic),
    fetchTopicOffsetsByTimestamp: (topic, timestamp) =>
      topics.fetchTopicOffsetsByTimestamp(session, topic, timestamp),
    alterPartitionReassignments: (options) => topics.alterPartitionReassignments(session, options),
    listPartitionReassignments: (options) => topics.listPartitionReassignments(session, options),
    listGroups: () => groups.listGroups(session),
    describeGroups: (groupIds) => groups.describeGroups(session, groupIds),
    deleteGroups: (groupIds) => groups.deleteGroups(session, groupIds),
    fetchOffsets: (options) => groups.fetchOffsets(session, options),
    setOffsets: (options) => groups.setOffsets(session, options),
    resetOffsets: (options) => groups.resetOffsets(session, options),
    describeConfigs: (options) => configs.describeConfigs(session, options),
    alterConfigs: (options) => configs.alterConfigs(session, options),
    createAcls: (options) => acls.createAcls(session, options),
    describeAcls: (filter) => acls.describeAcls(session, filter),
    deleteAcls: (options) => acls.deleteAcls(session, options),
  }
  const ordered = Object.entries<(...args: never[]) => Promise<unknown>>(operations).map(
    ([name, operation]) => [name, (...args: never[]) => session.calls.run(() => operation(...args))],
  )
  return {
    ...(Object.fromEntries(ordered) as typeof operations),
    async disconnect() {
      await session.calls.disconnect(() => session.disconnect())
      session.events.emit('DISCONNECT')
    },
    events: adminEvents,
    on: session.events.on,
    logger: () => logger,
  }
}
