/** What removes each segment of a topic, when, and what holds it back; and what a changed policy would delete. */

import type { FastifyInstance } from 'fastify'
import type { Client } from '../../../client/client.ts'
import type { RetentionForecast } from '../../../client/internal.ts'
import type { GroupPosition, GroupReport } from '../../broker/status.ts'
import { plainValue } from '../../config/plain-values.ts'
import { topicConfigOf } from '../../config/topic-settings.ts'
import { lagOf, startOffsetOf } from '../../machines/share-state/state.ts'
import {
  delayedJobsOf,
  type ExplainedPartition,
  endangersDelayedJobs,
  explainRetention,
  forecastsOf,
  pinnedGroups,
  type TopicConfigs,
} from '../../operations/retention/preview.ts'
import { risksOfChange } from '../../operations/retention/warnings.ts'
import { onGroup } from '../../protocol/acl.ts'
import { callerOf } from '../access/caller.ts'
import { needsTopic } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'
import { retentionApi } from '../routes/retention.ts'
import { type RouteRequest, serve } from '../serve.ts'
import { describable, groupTypeOf } from './groups.ts'
import { fromLeaders, partitionsWithLeaders, readerOf, topicMetadataOf } from './leaders.ts'

type RetentionRequest = RouteRequest<(typeof retentionApi)['GET /api/topics/:topic/retention']>

/** `brokerClient` reads snapshots and pins, which the preview needs whether or not the caller may read them. */
export function retentionRoutes(
  app: FastifyInstance,
  { reports, clock }: HttpContext,
  brokerClient: Client,
): void {
  const access = needsTopic('DescribeConfigs')

  serve(app, retentionApi['GET /api/topics/:topic/retention'], access, async (request) => {
    // The segments are of use without the snapshots, whose partitions may have no leader.
    return (await explain(request, brokerClient)).explained.partitions.map(withTimestamps)
  })

  serve(app, retentionApi['GET /api/topics/:topic/timeline'], access, async (request) => {
    const { topic, asked, explained } = await explain(request, brokerClient)
    const { partitions, snapshotsError, ineffective, refusal } = explained
    if (snapshotsError) throw snapshotsError
    const timeMs = Math.round(clock.now())
    const groups = await reports.groups([topic.topicId])
    const visible = describable(groups.items, callerOf(request))
    const queues = endangersDelayedJobs(explained) ? visible.filter(({ type }) => type === 'share') : []
    const delayedJobs = []
    for (const { groupId } of queues)
      delayedJobs.push({ groupId, jobs: await delayedJobsOf(brokerClient, groupId, topic.name) })
    const forecasts = await forecastsOf(brokerClient, explained)
    const risks = risksOfChange(explained, forecasts)
    return {
      timeMs,
      refusal,
      ...(ineffective.length > 0 && { warnings: [...ineffective] }),
      ...(risks.length > 0 && { risks }),
      delayedJobs: delayedJobs.filter(({ jobs }) => jobs > 0),
      partitions: partitions.map((retention) => {
        const { now, soon, held } = forecasts.get(retention.partition) as RetentionForecast
        return {
          snapshots: [],
          ...withTimestamps(retention),
          groups: visible.flatMap((group) => {
            const position = positionOf(group, retention.partition)
            if (position === undefined) return []
            const unreadBetween = (logStart: number, highWatermark: number) =>
              lagOf(position, { logStart, highWatermark })
            return {
              groupId: group.groupId,
              type: groupTypeOf(group),
              offset: startOffsetOf(position),
              unreadDeleted: unreadBetween(retention.logStart, now.logStart),
              unreadSoon: unreadBetween(now.logStart, soon.logStart),
            }
          }),
          deletion: now,
          deletionSoon: soon,
          deletionHeld: held,
        }
      }),
      unavailablePartitions: asked.flatMap(({ partition }) => (forecasts.has(partition) ? [] : partition)),
    }
  })
}

async function explain(request: RetentionRequest, brokerClient: Client) {
  const { params, query } = request
  const assumed = assumedConfigs(query.set ?? [])
  // Check the permission for each pinned group, because the records that it retains reveal its offset.
  for (const groupId of pinnedGroups(assumed)) callerOf(request).require(onGroup('Describe', groupId))
  const topic = await topicMetadataOf(readerOf(request), params.topic)
  const asked = partitionsWithLeaders(topic, query.partition)
  const partitions = await fromLeaders(callerOf(request).client, asked, (admin, led) =>
    admin.describeRetention(led, { settings: assumed }),
  )
  const explained = await explainRetention(
    readerOf(request),
    { topic: topic.name, partitions },
    assumed,
    () => brokerClient,
  )
  return { topic, asked, explained }
}

function assumedConfigs(set: readonly string[]): TopicConfigs {
  const entries = set.map((text) => {
    const at = text.indexOf('=')
    if (at <= 0) throw new HttpProblem(400, 'Invalid request', `set must be NAME=VALUE, not '${text}'`)
    const name = text.slice(0, at).trim()
    return [name, topicConfigOf(name, plainValue(name, text.slice(at + 1)))]
  })
  return Object.fromEntries(entries)
}

const withTimestamps = (retention: ExplainedPartition) => ({
  ...retention,
  segments: retention.segments.map((segment) => ({ ...segment, maxTimestamp: segment.maxTimestamp ?? null })),
})

/** Finds a group's position in a partition. The report was requested for one topic, so it has no other. */
const positionOf = (group: GroupReport, partition: number): GroupPosition | undefined =>
  group.topics[0]?.partitions.find(({ index }) => index === partition)
