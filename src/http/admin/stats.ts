/** /api/stats: sizes, rates and lag of the whole cluster. */
import type { FastifyInstance } from 'fastify'
import type { Client, TopicMetadata } from '../../../client/client.ts'
import { sumOf } from '../../base/sum.ts'
import type { GroupReport } from '../../broker/status.ts'
import { partitionLags } from '../../machines/groups/partition-lags.ts'
import { vitalsFieldsOf } from '../../operations/vitals-fields.ts'
import { onGroup } from '../../protocol/acl.ts'
import { callerOf } from '../access/caller.ts'
import { needsCluster } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { statsApi } from '../routes/stats.ts'
import { serve } from '../serve.ts'
import { groupTypeOf } from './groups.ts'
import { leaderTimeoutMs, noneIfUnavailable, readerOf } from './leaders.ts'
import { sortedPage } from './paging.ts'
import {
  type ClusterOffsets,
  offsetsOf,
  remoteSizeOf,
  sumIfKnown,
  type TopicOffsets,
} from './topic-offsets.ts'
import { topicListing, withCleanupPolicies } from './topics.ts'

/** Adds the routes. Totals use `brokerClient`, which may describe every topic, so they are the same for all callers. */
export function statsRoutes(
  app: FastifyInstance,
  { reports, status }: HttpContext,
  brokerClient: Client,
): void {
  serve(app, statsApi['GET /api/stats/cluster'], needsCluster('Describe'), async () => {
    const [topics, groups, history] = await Promise.all([
      brokerClient.admin({ timeoutMs: leaderTimeoutMs }).listTopics({ internal: true }),
      reports.groups(null),
      reports.history.load(),
    ])
    const offsets = await offsetsOf(consumedBy(groups.items, topics), reports, brokerClient)
    const lag = sumOf(groups.items, (group) => sumOf(lagsOf(group, offsets), (one) => one ?? 0))
    const [loads, storage, vitals] = await Promise.all([reports.loads(), reports.storage(), reports.vitals()])
    const partitions = topics.flatMap((topic) => topic.partitions)
    const nodeIds = [...loads.items.map(({ nodeId }) => nodeId), ...loads.unreported].sort((a, b) => a - b)
    return {
      controllerId: status.controllerId(),
      brokers: nodeIds.map((nodeId) => {
        const load = loads.items.find((one) => one.nodeId === nodeId)
        return {
          nodeId,
          isReachable: status.isAlive(nodeId),
          isOutOfSpace: status.isOutOfSpace(nodeId),
          damagedReplicas: storage.items.find((one) => one.nodeId === nodeId)?.damage.length ?? null,
          ...vitalsFieldsOf(vitals, nodeId),
          replicas: partitions.filter(({ replicas }) => replicas.includes(nodeId)).length,
          leaders: partitions.filter(({ leader }) => leader === nodeId).length,
          bytes: load?.logBytes ?? null,
          connections: load?.connections ?? null,
        }
      }),
      topics: topics.length,
      partitions: partitions.length,
      ...healthOf(partitions),
      partitionsWithoutMajority: sumOf(storage.items, ({ withoutMajority }) => withoutMajority.length),
      groups: groups.items.length,
      bytes: sumOf(loads.items, ({ logBytes }) => logBytes),
      lag,
      unreportedBrokers: union(loads, groups, offsets),
      history,
    }
  })

  serve(app, statsApi['GET /api/stats/topics'], 'per resource', async (request) => {
    const { internal, name: only } = request.query
    const topics = (await readerOf(request).listTopics({ internal })).filter(
      ({ name }) => name === (only ?? name),
    )
    const offsets = await offsetsOf(topics, reports, callerOf(request).client)
    const all = [...offsets.topics.values()].map(topicStats)
    const { items, total } = sortedPage(all, ({ name }) => name, request.query)
    return {
      items: withCleanupPolicies(items, callerOf(request), status),
      total,
      unreportedBrokers: offsets.unreported,
    }
  })

  serve(app, statsApi['GET /api/stats/groups'], 'per resource', async (request) => {
    const { query } = request
    const caller = callerOf(request)
    const [topics, groups] = await Promise.all([
      readerOf(request).listTopics({ internal: true }),
      reports.groups(null),
    ])
    const admin = caller.client.admin({ timeoutMs: leaderTimeoutMs })
    const [offsets, listed] = await Promise.all([
      offsetsOf(consumedBy(groups.items, topics), reports, caller.client),
      // Fall back to ListGroups if a live broker has not reported.
      groups.unreported.some(status.isAlive) ? admin.listGroups().catch(noneIfUnavailable) : [],
    ])
    const all = [
      ...listed.map((group) => ({
        ...group,
        type: groupTypeOf(group),
        members: null,
        topics: [],
        lag: null,
      })),
      ...groups.items.map((group) => groupStats(group, offsets)),
    ]
    const shown = [...new Map(all.map((group) => [group.groupId, group])).values()].filter(
      ({ groupId, type }) => (query.type ?? type) === type && caller.may(onGroup('Describe', groupId)),
    )
    return {
      ...sortedPage(shown, ({ groupId }) => groupId, query),
      unreportedBrokers: union(groups, offsets),
    }
  })
}

const union = (...gathered: { unreported: readonly number[] }[]): number[] =>
  [...new Set(gathered.flatMap(({ unreported }) => unreported))].sort((a, b) => a - b)

export function consumedBy(
  groups: readonly GroupReport[],
  topics: readonly TopicMetadata[],
): TopicMetadata[] {
  const consumed = new Set(groups.flatMap((group) => group.topics.map(({ topicId }) => topicId)))
  return topics.filter(({ topicId }) => consumed.has(topicId))
}

/** Returns a group's lag in each partition, except in topics that the caller may not see, which `offsets` omits. */
function lagsOf({ type, topics }: GroupReport, offsets: ClusterOffsets): (number | null)[] {
  return topics.flatMap(({ topicId, partitions }) => {
    const topic = offsets.topics.get(topicId)
    return topic === undefined ? [] : partitionLags(type, partitions, topic.partitions)
  })
}

function groupStats(group: GroupReport, offsets: ClusterOffsets) {
  const { groupId, state, members } = group
  const topics = group.topics
    .flatMap(({ topicId }) => offsets.topics.get(topicId)?.metadata.name ?? [])
    .sort()
  return {
    groupId,
    type: groupTypeOf(group),
    state,
    members,
    topics,
    lag: sumIfKnown(lagsOf(group, offsets)),
  }
}

/**
 * Uses `Object.assign` because it runs for every topic, and spreading would take half of a request's time.
 */
function topicStats({ metadata, partitions, recordsInPerSecond, bytesInPerSecond }: TopicOffsets) {
  return Object.assign(topicListing(metadata), healthOf(metadata.partitions), remoteSizeOf(partitions), {
    bytes: sumIfKnown(partitions.map((one) => one?.bytes ?? null)),
    records: sumIfKnown(
      partitions.map((one) => (one === undefined ? null : one.highWatermark - one.logStart)),
    ),
    recordsInPerSecond,
    bytesInPerSecond,
  })
}

function healthOf(partitions: TopicMetadata['partitions']) {
  const led = partitions.filter(({ leader }) => leader >= 0)
  return {
    leaderlessPartitions: partitions.length - led.length,
    underReplicatedPartitions: led.filter(({ replicas, inSync }) => inSync.length < replicas.length).length,
  }
}
