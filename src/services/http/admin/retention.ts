/** What removes each segment of a topic, when, and what holds it back; and what a changed policy would delete. */
import type { FastifyInstance } from 'fastify'
import { type Client, KafkaError, type PartitionRetention, type Snapshot } from '../../../../client/client.ts'
import { sumOf } from '../../../base/sum.ts'
import { snapshotLogStart } from '../../../broker/snapshots/snapshot-log-start.ts'
import type { GroupPosition, GroupReport } from '../../../broker/status.ts'
import { plainValue } from '../../../config/plain-values.ts'
import { topicConfigOf } from '../../../config/topic-settings.ts'
import { listItems } from '../../../config/values.ts'
import { lagOf, startOffsetOf } from '../../../machines/share-state/state.ts'
import { onGroup } from '../../../protocol/acl.ts'
import { callerOf } from '../access/caller.ts'
import { needsTopic } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { retentionApi } from '../operations/retention.ts'
import { HttpProblem } from '../problem.ts'
import { type OperationRequest, serve } from '../serve.ts'
import { describable, groupTypeOf } from './groups.ts'
import { fromLeaders, partitionsWithLeaders, readerOf, topicMetadataOf } from './leaders.ts'

type RetentionRequest = OperationRequest<(typeof retentionApi)['GET /api/topics/:topic/retention']>
type Configs = Readonly<Record<string, string>>

const snapshotsTimeoutMs = 10_000

/** `brokerClient` lists snapshots, which the preview needs whether or not the caller may read them. */
export function retentionRoutes(
  app: FastifyInstance,
  { reports, clock }: HttpContext,
  brokerClient: Client,
): void {
  const access = needsTopic('DescribeConfigs')

  serve(app, retentionApi['GET /api/topics/:topic/retention'], access, async (request) =>
    (await describeRetention(request)).described.map(withTimestamps),
  )

  serve(app, retentionApi['GET /api/topics/:topic/timeline'], access, async (request) => {
    const { topic, assumed, partitions, described } = await describeRetention(request)
    const timeMs = Math.round(clock.now())
    const [present, groups] = await Promise.all([
      readerOf(request).describeConfigs({ type: 'topic', name: topic.name }),
      reports.groups([topic.topicId]),
    ])
    const configs: Configs = {
      ...Object.fromEntries(present.map(({ name, value }) => [name, value ?? ''])),
      ...assumed,
    }
    const available = described.map(({ partition }) => partition)
    const snapshots = await snapshotsOf(brokerClient, topic.name, available)
    const visible = describable(groups.items, callerOf(request))
    return {
      timeMs,
      partitions: described.map((retention) => {
        const own = snapshots.filter(({ partition }) => partition === retention.partition)
        const deletion = deletionOf(retention, logStartBySnapshots(own, configs, groups.items))
        return {
          ...withTimestamps(retention),
          snapshots: own.map(({ offset, sizeBytes, savedAtMs }) => ({ offset, bytes: sizeBytes, savedAtMs })),
          groups: visible.flatMap((group) => {
            const position = positionOf(group, retention.partition)
            if (position === undefined) return []
            const unreadDeleted = lagOf(position, {
              logStart: retention.logStart,
              highWatermark: deletion.logStart,
            })
            return {
              groupId: group.groupId,
              type: groupTypeOf(group),
              offset: startOffsetOf(position),
              unreadDeleted,
            }
          }),
          deletion,
        }
      }),
      unavailablePartitions: partitions
        .map(({ partition }) => partition)
        .filter((one) => !available.includes(one)),
    }
  })
}

async function describeRetention(request: RetentionRequest) {
  const { params, query } = request
  const assumed = assumedConfigs(query.set ?? [])
  // Check the permission for each pinned group, because the records that it retains reveal its offset.
  for (const groupId of pinnedGroups(assumed)) callerOf(request).require(onGroup('Describe', groupId))
  const topic = await topicMetadataOf(readerOf(request), params.topic)
  const partitions = partitionsWithLeaders(topic, query.partition)
  const described = await fromLeaders(callerOf(request).client, partitions, (admin, led) =>
    admin.describeRetention(led, { settings: assumed }),
  )
  return { topic, assumed, partitions, described }
}

function assumedConfigs(set: readonly string[]): Configs {
  const entries = set.map((text) => {
    const at = text.indexOf('=')
    if (at <= 0) throw new HttpProblem(400, 'Invalid request', `set must be NAME=VALUE, not '${text}'`)
    const name = text.slice(0, at).trim()
    return [name, topicConfigOf(name, plainValue(name, text.slice(at + 1)))]
  })
  return Object.fromEntries(entries)
}

const pinnedGroups = (configs: Configs) => listItems(configs['lograft.snapshot.pin.groups'] ?? '')

const withTimestamps = (retention: PartitionRetention) => ({
  ...retention,
  segments: retention.segments.map((segment) => ({ ...segment, maxTimestamp: segment.maxTimestamp ?? null })),
})

async function snapshotsOf(
  client: Client,
  topic: string,
  partitions: readonly number[],
): Promise<Snapshot[]> {
  try {
    return await client.snapshots.list(topic, { partitions, timeoutMs: snapshotsTimeoutMs })
  } catch (error) {
    // The topic keeps no snapshots.
    if (error instanceof KafkaError && error.code === 'POLICY_VIOLATION') return []
    throw error
  }
}

/** Finds a group's position in a partition. The report was requested for one topic, so it has no other. */
const positionOf = (group: GroupReport | undefined, partition: number): GroupPosition | undefined =>
  group?.topics[0]?.partitions.find(({ index }) => index === partition)

/** Returns the log start offset that the snapshots of one partition allow; 0 unless the policy is `snapshot`. */
function logStartBySnapshots(
  snapshots: readonly Snapshot[],
  configs: Configs,
  groups: readonly GroupReport[],
): number {
  const [first] = snapshots
  if (first === undefined || configs['cleanup.policy'] !== 'snapshot') return 0
  // A share group pins nothing, because the broker pins by committed offsets, which it does not have.
  const pinned = (id: string) => groups.find(({ groupId, type }) => groupId === id && type !== 'share')
  const pins = pinnedGroups(configs).map((id) => positionOf(pinned(id), first.partition)?.endOffset ?? -1)
  return snapshotLogStart(snapshots, Number(configs['lograft.snapshot.keep']), pins)
}

/** Returns what the next retention check deletes, by the leader's own verdicts (`rule`, `heldBy`) and by snapshots. */
function deletionOf({ logStart: before, segments }: PartitionRetention, bySnapshots: number) {
  const byRules = segments.findLast(({ rule, heldBy }) => rule !== null && heldBy === null)?.endOffset ?? 0
  const logStart = Math.max(before, byRules, bySnapshots)
  const deleted = segments.filter(
    ({ endOffset, bytes }) => logStart > before && bytes > 0 && endOffset <= logStart,
  )
  return {
    logStart,
    records: logStart - before,
    segments: deleted.length,
    bytes: sumOf(deleted, ({ bytes }) => bytes),
  }
}
