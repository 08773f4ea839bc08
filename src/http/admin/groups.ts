/** /api/groups: groups of all types, their lag, and resets of their offsets. */

import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Static } from 'typebox'
import { type GroupDescription, KafkaError } from '../../../client/client.ts'
import { configOfEach } from '../../../client/internal.ts'
import { Refused } from '../../base/errors.ts'
import type { GroupPosition, ListedJob } from '../../broker/status.ts'
import { lagAt, partitionLags } from '../../machines/groups/partition-lags.ts'
import { startOffsetOf } from '../../machines/share-state/state.ts'
import { describeLag } from '../../operations/group-lag.ts'
import { resetGroup } from '../../operations/reset-offsets.ts'
import { onGroup, onTopic } from '../../protocol/acl.ts'
import { queueConfig } from '../../protocol/queues.ts'
import { topicNameFault } from '../../protocol/topic-name.ts'
import { callerOf, type HttpCaller } from '../access/caller.ts'
import { needsGroup, needsTopic } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'
import { type GroupTypeName, groupApi } from '../routes/groups.ts'
import { serve } from '../serve.ts'
import { deliveriesOf } from './deliveries.ts'
import { lagSecondsOf } from './lag-seconds.ts'
import { readerOf, topicMetadataOf } from './leaders.ts'
import { pageByName } from './paging.ts'
import { offsetsOf, sumIfKnown, type TopicOffsets } from './topic-offsets.ts'

export const groupTypeOf = ({ type }: { type: string }): Static<typeof GroupTypeName> =>
  type === 'consumer' || type === 'share' ? type : 'classic'

export function groupRoutes(app: FastifyInstance, { clock, reports }: HttpContext): void {
  async function reportOrNotFound(request: FastifyRequest<{ Params: { group: string } }>) {
    const { group } = request.params
    const [report] = (await reports.groups(null, group)).items
    if (report !== undefined) return report
    // Reports cannot tell an unknown group from a failover. This request fails with 404 for the former.
    await readerOf(request).describeGroup(group)
    const detail = `the coordinator of group '${group}' has not responded: try again`
    throw new HttpProblem(503, 'Coordinator unavailable', detail, 'COORDINATOR_NOT_AVAILABLE')
  }

  serve(app, groupApi['GET /api/groups'], 'per resource', async (request) => {
    const groups = await readerOf(request).listGroups()
    const { items, next } = pageByName(groups, ({ groupId }) => groupId, request.query)
    return { items: items.map((group) => ({ ...group, type: groupTypeOf(group) })), next }
  })

  serve(app, groupApi['GET /api/groups/:group'], needsGroup('Describe'), async (request) => {
    const described = await readerOf(request).describeGroup(request.params.group)
    const group = withVisibleAssignments(described, callerOf(request))
    const { partitions } = await describeLag(readerOf(request), group)
    const epochOf = (epoch: number) => (group.type === 'classic' ? null : epoch)
    const seconds = await lagSecondsOf(partitions, callerOf(request), clock)
    return {
      ...group,
      ...((await isQueue(group, request)) && { isQueue: true }),
      groupEpoch: epochOf(group.groupEpoch),
      assignmentEpoch: epochOf(group.assignmentEpoch),
      members: group.members.map(({ memberEpoch, targetAssignment, ...member }) => ({
        ...member,
        memberEpoch: epochOf(memberEpoch),
        ...(group.type === 'consumer' && { targetAssignment }),
      })),
      partitions: partitions.map(({ logStart, member, ...row }, i) => ({
        ...row,
        start: logStart,
        memberId: member?.memberId ?? null,
        lagSeconds: seconds[i] ?? null,
      })),
    }
  })

  serve(app, groupApi['GET /api/groups/:group/lag-history'], needsGroup('Describe'), async (request) => {
    const caller = callerOf(request)
    return {
      points: await reports.history.lagOf(request.params.group, (topic) =>
        caller.may(onTopic('Describe', topic)),
      ),
    }
  })

  serve(app, groupApi['GET /api/groups/:group/deliveries'], needsGroup('Describe'), async (request) => {
    const report = await reportOrNotFound(request)
    const visible = await readerOf(request).listTopics({ internal: true })
    return await deliveriesOf(report, visible, reports, (topic) =>
      callerOf(request).may(onTopic('Read', topic)),
    )
  })

  serve(app, groupApi['GET /api/groups/:group/jobs'], needsGroup('Describe'), async (request) => {
    const admin = readerOf(request)
    const { group } = request.params
    try {
      return await admin.jobCounts(group)
    } catch (error) {
      // The coordinator has the same error for a group of a different type.
      const isNotFound = error instanceof KafkaError && error.code === 'GROUP_ID_NOT_FOUND'
      if (!isNotFound || (await admin.describeGroup(group)).type === 'share') throw error
      return { deadLetterTopic: null, topics: [] }
    }
  })

  serve(app, groupApi['GET /api/groups/:group/next-jobs'], needsGroup('Describe'), async (request) => {
    const admin = readerOf(request)
    const { group } = request.params
    const [{ type }, visible] = await Promise.all([
      reportOrNotFound(request),
      admin.listTopics({ internal: true }),
    ])
    const names = new Map(visible.map(({ topicId, name }) => [topicId, name]))
    const { ready, delayed, isComplete } =
      type === 'share'
        ? await reports.nextJobs(group, [...names.keys()]).catch(throwProblem)
        : { ready: [], delayed: [], isComplete: true }
    const shown = ({ topicId, index, offset, dueMs, attempts }: ListedJob) => ({
      topic: names.get(topicId) ?? '',
      partition: index,
      offset,
      dueMs: dueMs || null,
      attempts,
    })
    return {
      ready: ready.map(shown),
      delayed: delayed.map(shown),
      nowMs: Math.floor(clock.now()),
      isComplete,
    }
  })

  serve(app, groupApi['GET /api/groups/:group/job-history'], needsGroup('Describe'), async (request) => {
    const caller = callerOf(request)
    const points = await reports.history.dueJobsOf(request.params.group, (topic) =>
      caller.may(onTopic('Describe', topic)),
    )
    return { points: points.map(({ timeMs, lag }) => ({ timeMs, due: lag })) }
  })

  serve(app, groupApi['POST /api/groups/:group/reset-offsets'], needsGroup('Read'), async (request) => {
    const { topics, partitions, ...options } = request.body
    if (topics !== undefined && partitions !== undefined)
      throw new HttpProblem(400, 'Invalid request', 'body has both topics and partitions: give one of them')
    const selected =
      topics?.map((topic) => ({ topic })) ??
      partitions?.map(({ topic, partition }) => ({ topic, partitions: [partition] }))
    return await resetGroup(readerOf(request), request.params.group, selected, options)
  })

  serve(app, groupApi['DELETE /api/groups/:group'], needsGroup('Delete'), async (request, reply) => {
    await callerOf(request).client.admin().deleteGroups([request.params.group])
    return reply.code(204).send()
  })

  serve(app, groupApi['GET /api/topics/:topic/consumers'], needsTopic('Describe'), async (request) => {
    const caller = callerOf(request)
    const topic = await topicMetadataOf(readerOf(request), request.params.topic)
    // The high watermarks are read last, so that no committed offset is beyond them.
    const groups = await reports.groups([topic.topicId])
    const offsets = (await offsetsOf([topic], reports, caller.client)).topics.get(topic.topicId)
    const items = describable(groups.items, caller).map((group) => {
      const positions = group.topics.flatMap(({ partitions }) => partitions).sort((a, b) => a.index - b.index)
      return {
        ...group,
        type: groupTypeOf(group),
        lag: sumIfKnown(partitionLags(group.type, positions, offsets?.partitions ?? [])),
        partitions: positions.map((position) => progressAt(group.type, position, offsets)),
      }
    })
    return { items, unreportedBrokers: groups.unreported }
  })
}

/** Returns the groups that the caller may describe, by id and each once: in a failover two brokers report a group. */
export function describable<Group extends { groupId: string }>(
  groups: readonly Group[],
  caller: HttpCaller,
): Group[] {
  return [...new Map(groups.map((group) => [group.groupId, group])).values()]
    .filter(({ groupId }) => caller.may(onGroup('Describe', groupId)))
    .sort((a, b) => (a.groupId < b.groupId ? -1 : 1))
}

async function isQueue({ groupId, type }: GroupDescription, request: FastifyRequest): Promise<boolean> {
  if (
    type !== 'share' ||
    topicNameFault(groupId) !== null ||
    !callerOf(request).may(onTopic('DescribeConfigs', groupId))
  )
    return false
  const marks = await readerOf(request).withCluster(
    (cluster) => configOfEach(cluster, 'topic', [groupId], queueConfig),
    'describeConfigs',
  )
  return marks.get(groupId) === 'true'
}

/** Hides topics that the caller may not describe. The handler cannot: a classic assignment is opaque bytes to it. */
function withVisibleAssignments(group: GroupDescription, caller: HttpCaller): GroupDescription {
  const members = group.members.map((member) => ({
    ...member,
    assignment: member.assignment.filter(({ topic }) => caller.may(onTopic('Describe', topic))),
  }))
  return { ...group, members }
}

function progressAt(groupType: string, position: GroupPosition, topic: TopicOffsets | undefined) {
  const { index } = position
  const offset = startOffsetOf(position)
  const lag = offset < 0 ? null : lagAt(groupType, position, topic?.partitions[index])
  return {
    partition: index,
    committed: offset,
    end: topic?.partitions[index]?.highWatermark ?? -1,
    lag: lag ?? -1,
  }
}

/** A refusal of the coordinator is temporary. */
function throwProblem(error: unknown): never {
  if (!(error instanceof Refused)) throw error
  throw new HttpProblem(503, 'Refused by the broker', error.message, error.code)
}
