/** The admin operations on consumer groups and their offsets. */
import { DeleteGroups } from '../../src/protocol/apis/delete-groups.ts'
import { DescribeGroups } from '../../src/protocol/apis/describe-groups.ts'
import { ListGroups } from '../../src/protocol/apis/list-groups.ts'
import { groupByTopic, partitionName } from '../base/partition.ts'
import { commitOffsets, outsideGroup, storedOffsets } from '../consumer/group-offsets.ts'
import { checkArray, checkName, checkString, type OptionsOf, type ResultOf } from './admin-requests.ts'
import { offsetsAt, partitionsOf } from './admin-topics.ts'
import { check, expectSuccess, protocolError } from './error-mapping.ts'
import { KafkaJSDeleteGroupsError } from './errors.ts'
import { isUnknownTopic } from './metadata.ts'
import { type GroupPosition, parsePartition, toGroupPosition, toPosition } from './offsets.ts'
import type { Session } from './session.ts'
import type { ConsumerGroupState, DeleteGroupsResult, GroupDescription, GroupDescriptions } from './types.ts'

/** Later versions of DescribeGroups report a missing group as an error, whereas kafkajs reports the state 'Dead'. */
const describeVersionMax = 5

export function listGroups(session: Session): Promise<ResultOf<'listGroups'>> {
  return session.retry(async (cluster) => {
    const { brokers } = await cluster.metadata.fetch([], false)
    const responses = await Promise.all(brokers.map(({ nodeId }) => cluster.request(nodeId, ListGroups, {})))
    for (const response of responses) expectSuccess(response, 'list of groups')
    return {
      groups: responses.flatMap(({ groups }) =>
        groups.map(({ groupId, protocolType }) => ({ groupId, protocolType })),
      ),
    }
  })
}

/** Runs a few at a time, so that thousands of groups do not overflow the queue of a connection. */
async function forEachGroup<T>(
  groupIds: readonly string[],
  call: (groupId: string) => Promise<T[]>,
): Promise<T[]> {
  checkArray(groupIds, 'groupIds')
  for (const groupId of groupIds) checkString(groupId, 'groupId')
  const results: T[] = []
  for (let at = 0; at < groupIds.length; at += 100)
    results.push(...(await Promise.all(groupIds.slice(at, at + 100).map(call))).flat())
  return results
}

export async function describeGroups(
  session: Session,
  groupIds: readonly string[],
): Promise<GroupDescriptions> {
  const describe = (groupId: string): Promise<GroupDescription[]> =>
    session.retry(async (cluster) => {
      const { groups } = await cluster.requestCoordinator(
        groupId,
        DescribeGroups,
        { groups: [groupId] },
        { maxVersion: describeVersionMax },
      )
      return groups.map((group) => {
        expectSuccess(group, `group ${groupId}`)
        return {
          errorCode: 0,
          groupId,
          state: group.groupState as ConsumerGroupState,
          protocolType: group.protocolType,
          protocol: group.protocolData,
          members: group.members.map(
            ({ memberId, clientId, clientHost, memberMetadata, memberAssignment }) => ({
              memberId,
              clientId,
              clientHost,
              memberMetadata,
              memberAssignment,
            }),
          ),
        }
      })
    })
  return { groups: await forEachGroup(groupIds, describe) }
}

export async function deleteGroups(
  session: Session,
  groupIds: readonly string[],
): Promise<DeleteGroupsResult[]> {
  const results = await forEachGroup(groupIds, (groupId) =>
    session.retry(async (cluster) => {
      const response = await cluster.requestCoordinator(groupId, DeleteGroups, { groupsNames: [groupId] })
      return response.results.map(({ errorCode, errorMessage }) => {
        if (errorCode === 0) return { groupId, errorCode }
        const error = protocolError(errorCode, `group ${groupId}`, errorMessage)
        if (error.retriable) throw error
        return { groupId, errorCode, error }
      })
    }),
  )
  const failed = results.filter(({ errorCode }) => errorCode !== 0)
  if (failed.length > 0) throw new KafkaJSDeleteGroupsError('Error in DeleteGroups', failed)
  return results as DeleteGroupsResult[]
}

/**
 * A partition without a committed offset has '-1', or '-2' if kafkajs has reset it to the earliest.
 * @param topics empty for all partitions with an offset
 */
export async function fetchGroupOffsets(
  session: Session,
  groupId: string,
  topics: readonly { topic: string; partitions: readonly { partition: number }[] }[],
): Promise<ResultOf<'fetchOffsets'>> {
  const wanted =
    topics.length === 0
      ? null
      : topics.flatMap(({ topic, partitions }) => partitions.map(({ partition }) => ({ topic, partition })))
  const found = await storedOffsets(await session.open(), groupId, wanted, false).catch((error: unknown) =>
    Promise.reject(session.finalError(error)),
  )
  const byName = new Map(found.map((offset) => [partitionName(offset), offset]))
  return [...groupByTopic(wanted ?? found)].map(([topic, list]) => ({
    topic,
    partitions: list.map((one) => {
      const { offset = -1, metadata } = byName.get(partitionName(one)) ?? {}
      return { partition: one.partition, offset: String(offset), metadata: metadata || null }
    }),
  }))
}

export async function fetchOffsets(
  session: Session,
  { groupId, topics, resolveOffsets }: OptionsOf<'fetchOffsets'>,
): Promise<ResultOf<'fetchOffsets'>> {
  checkName(groupId, 'groupId')
  checkArray(topics ?? [], 'topics')
  const wanted = await Promise.all(
    (topics ?? []).map(async (topic) => ({
      topic,
      partitions: (await partitionsOf(session, topic)).map((partition) => ({ partition })),
    })),
  )
  const found = await fetchGroupOffsets(session, groupId, wanted)
  if (!resolveOffsets) return found
  for (const { topic, partitions } of found) {
    const unset = partitions.filter(({ offset }) => Number(offset) < 0)
    if (unset.length === 0) continue
    const positions = unset.map(({ partition, offset }) => ({ partition, at: toPosition(offset) }))
    const resolved = await commitPositions(session, groupId, topic, positions)
    for (const [i, one] of unset.entries()) one.offset = resolved[i]?.offset ?? one.offset
  }
  return found
}

export async function setOffsets(session: Session, options: OptionsOf<'setOffsets'>): Promise<void> {
  checkName(options.groupId, 'groupId')
  checkName(options.topic, 'topic')
  checkArray(options.partitions, 'partitions', 1)
  const existing = new Set(await partitionsOf(session, options.topic))
  const positions = options.partitions.map(({ partition, offset }) => ({
    partition: parsePartition(partition),
    at: toGroupPosition(offset),
  }))
  // kafkajs ignores the partitions that the topic does not have.
  const known = positions.filter(({ partition }) => existing.has(partition))
  await commitPositions(session, options.groupId, options.topic, known)
}

export async function resetOffsets(
  session: Session,
  { groupId, topic, earliest }: OptionsOf<'resetOffsets'>,
): Promise<void> {
  checkName(groupId, 'groupId')
  checkName(topic, 'topic')
  const at: GroupPosition = earliest ? 'beginning' : 'none'
  const positions = (await partitionsOf(session, topic)).map((partition) => ({ partition, at }))
  await commitPositions(session, groupId, topic, positions)
}

/** Commits the offsets that the positions stand for now, and returns them. 'none' is stored as -1, and not returned. */
async function commitPositions(
  session: Session,
  groupId: string,
  topic: string,
  positions: readonly { partition: number; at: GroupPosition | 'end' }[],
) {
  const { state } = (await describeGroups(session, [groupId])).groups[0] as GroupDescription
  check(
    state === 'Empty' || state === 'Dead',
    `Group ${groupId} must have no running instances, and its state is ${state}`,
  )
  const wanted = positions.flatMap(({ partition, at }) => (at === 'none' ? [] : { partition, at }))
  const resolved = await offsetsAt(session, topic, wanted)
  const found = new Map(resolved.map(({ partition, offset }) => [partition, Number(offset)]))
  const offsets = positions.map(({ partition }) => ({ topic, partition, offset: found.get(partition) ?? -1 }))
  await session.retry((cluster) => commitOffsets(cluster, outsideGroup(groupId), offsets), isUnknownTopic)
  return resolved
}
