/** Decisions about topics. */

import { Refused } from '../../base/errors.ts'
import { checkTopicConfigs } from '../../config/topic-settings.ts'
import { initialPartitionsConfig } from '../../config/topic-table.ts'
import { snapshotsTopicOf } from '../../protocol/snapshot-format.ts'
import { topicNameFault } from '../../protocol/topic-name.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterCommand, CreatedTopic } from './commands.ts'
import { checkAssignment, place } from './placement.ts'
import { afterTopicRemovals } from './protected-topics.ts'
import { keepsSnapshots, snapshotsTopicCreated } from './snapshots-topics.ts'
import type { ClusterState, FactorSource, Topic } from './state.ts'
import { configsToSet, storedTopicConfig } from './stored-configs.ts'
import { checkTiering } from './tiered-topics.ts'
import { checkNewTopicName } from './topic-name.ts'

type Command<T extends ClusterCommand['type']> = Extract<ClusterCommand, { type: T }>
interface Outcome<Reply> {
  readonly changes: readonly ClusterChange[]
  readonly reply: Reply
}

export function createTopic(
  state: Readonly<ClusterState>,
  command: Command<'createTopic'>,
): Outcome<CreatedTopic> {
  const existing = state.topics.byName(command.name)
  // Repeat the reply when the command was resent after a lost response: the existing topic is the one that it created.
  if (existing !== undefined && existing.id === command.freshId) {
    const { name, id, placements } = existing
    const reply = { name, id, partitions: placements.length, replicationFactor: placements[0]?.length ?? 0 }
    return { changes: [], reply }
  }
  if (existing !== undefined) {
    throw new Refused('TOPIC_ALREADY_EXISTS', `topic '${command.name}' exists`)
  }
  // An id names one history. A broker that has missed the deletion would take its old files for those of the new topic.
  if (state.deletedTopics.has(command.freshId))
    throw new Refused(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `topic '${command.name}' was created, and has been deleted since`,
    )
  checkNewTopicName(state, command.name)
  const configs = new Map(
    [...command.configs].map(([name, value]) => [name, storedTopicConfig(state, name, value)]),
  )
  checkTopicConfigs(configs)
  checkTiering(state, new Map(), configs)
  const placements = placementsOf(state, command)
  checkPartitionsMax(state, placements.length * (keepsSnapshots(configs) ? 2 : 1), command.partitionsMax)
  if (state.topics.byId(command.freshId) !== undefined) {
    throw new Refused('INVALID_REQUEST', `a different topic has the id ${command.freshId}`)
  }
  const created = {
    name: command.name,
    id: command.freshId,
    partitions: placements.length,
    replicationFactor: placements[0]?.length ?? 0,
  }
  const factorSource: FactorSource = command.isDefaultFactor === true ? 'default' : 'chosen'
  const topic = {
    name: command.name,
    id: command.freshId,
    placements,
    factorSource,
  }
  const changes: ClusterChange[] = [
    {
      type: 'topicCreated',
      ...topic,
      configs,
      ...(command.isAutoCreated === true && { isAutoCreated: true }),
    },
  ]
  if (keepsSnapshots(configs)) changes.push(snapshotsTopicCreated(state, topic))
  return { changes: command.validateOnly ? [] : changes, reply: created }
}

function placementsOf(state: Readonly<ClusterState>, command: Command<'createTopic'>) {
  if (command.assignment !== null) {
    checkAssignment(state, command.assignment)
    return command.assignment
  }
  const count = command.partitions ?? 0
  const replicationFactor = command.replicationFactor ?? 0
  if (!(count >= 1))
    throw new Refused('INVALID_PARTITIONS', `a topic needs at least one partition, not ${count}`)
  if (!(replicationFactor >= 1)) {
    throw new Refused(
      'INVALID_REPLICATION_FACTOR',
      `a topic needs at least one replica, not ${replicationFactor}`,
    )
  }
  checkPartitionsMax(state, count, command.partitionsMax)
  const { unreachable } = command
  return place(state, { first: 0, count, replicationFactor, start: state.topics.size, unreachable })
}

/** @throws Refused POLICY_VIOLATION */
function checkPartitionsMax(state: Readonly<ClusterState>, more: number, partitionsMax: number): void {
  const count = state.topics.partitions
  if (count + more > partitionsMax) {
    throw new Refused(
      'POLICY_VIOLATION',
      `${more} more partitions would make ${count + more}; lograft.partitions.max allows ${partitionsMax}`,
    )
  }
}

export function deleteTopic(
  state: Readonly<ClusterState>,
  command: Command<'deleteTopic'>,
): Outcome<{ name: string }> {
  const topic = state.topics.byId(command.id)
  if (topic === undefined) throw new Refused('UNKNOWN_TOPIC_ID', `there is no topic ${command.id}`)
  const changes = withSnapshots(state, topic).map(
    ({ id }): ClusterChange => ({ type: 'topicDeleted', id, epochFloor: command.epochFloor ?? 0 }),
  )
  return { changes, reply: { name: topic.name } }
}

export function discardTieredTopic(
  state: Readonly<ClusterState>,
  { id }: Command<'discardTieredTopic'>,
): Outcome<null> {
  const isKnown = state.formerlyTiered.has(id) || state.topics.byId(id) !== undefined
  return { changes: isKnown ? [] : [{ type: 'tieredTopicDiscarded', id }], reply: null }
}

export function forgetTieredTopic(
  state: Readonly<ClusterState>,
  { id }: Command<'forgetTieredTopic'>,
): Outcome<null> {
  const isPending = state.formerlyTiered.has(id) && state.topics.byId(id) === undefined
  return { changes: isPending ? [{ type: 'tieredTopicForgotten', id }] : [], reply: null }
}

export function createPartitions(
  state: Readonly<ClusterState>,
  command: Command<'createPartitions'>,
): Outcome<{ count: number }> {
  const topic = topicNamed(state, command.topic)
  const existing = topic.placements.length
  if (command.count <= existing) {
    throw new Refused(
      'INVALID_PARTITIONS',
      `topic '${topic.name}' has ${existing} partition${existing === 1 ? '' : 's'} already; ${command.count} would not be an increase`,
    )
  }
  const added = command.count - existing
  const topics = withSnapshots(state, topic)
  checkPartitionsMax(state, added * topics.length, command.partitionsMax)
  if (command.assignment !== null && command.assignment.length !== added) {
    throw new Refused(
      'INVALID_REPLICA_ASSIGNMENT',
      `${added} partitions are added, and replicas are named for ${command.assignment.length}`,
    )
  }
  // Prefer the target of a reassignment, during which the placement lists both the old and the new replicas.
  const replicationFactor = (topic.reassignments.get(0)?.to ?? topic.placements[0])?.length ?? 1
  if (command.assignment !== null) checkAssignment(state, command.assignment)
  const width = command.assignment?.[0]?.length ?? replicationFactor
  if (width !== replicationFactor) {
    throw new Refused(
      'INVALID_REPLICA_ASSIGNMENT',
      `the new partitions would have ${width} replica${width === 1 ? '' : 's'}, and topic '${topic.name}' has a replication factor of ${replicationFactor}`,
    )
  }
  const placements =
    command.assignment ??
    place(state, {
      first: existing,
      count: added,
      replicationFactor,
      start: topic.placements[0]?.[0] ?? 0,
      unreachable: command.unreachable,
    })
  const changes = topics.map(({ id }): ClusterChange => ({ type: 'partitionsAdded', id, placements }))
  const isRecorded = Number(topic.configs.get(initialPartitionsConfig)) > 0
  if (keepsSnapshots(topic.configs) && !isRecorded)
    changes.unshift({
      type: 'topicConfigsChanged',
      id: topic.id,
      configs: new Map(topic.configs).set(initialPartitionsConfig, `${existing}`),
    })
  return { changes: command.validateOnly ? [] : changes, reply: { count: command.count } }
}

export function alterTopicConfigs(
  state: Readonly<ClusterState>,
  command: Command<'alterTopicConfigs'>,
): Outcome<null> {
  const topic = topicNamed(state, command.topic)
  const configs = afterTopicRemovals(state, topic, command).remaining
  for (const [name, value] of configsToSet(configs, command)) {
    // A stored value is not checked again, because the release that stored it may have been more lenient.
    if (configs.get(name) !== value) configs.set(name, storedTopicConfig(state, name, value))
  }
  checkTopicConfigs(configs)
  checkTiering(state, topic.configs, configs)
  const changes: ClusterChange[] = [{ type: 'topicConfigsChanged', id: topic.id, configs }]
  if (keepsSnapshots(configs) && withSnapshots(state, topic).length === 1) {
    const placements = topic.placements.map((held, index) => topic.reassignments.get(index)?.to ?? held)
    changes.push(snapshotsTopicCreated(state, { ...topic, placements }))
  }
  return { changes: command.validateOnly ? [] : changes, reply: null }
}

/** The topic, and the one that holds its snapshots if there is one. */
function withSnapshots(state: Readonly<ClusterState>, topic: Topic): Topic[] {
  return [topic, state.topics.byName(snapshotsTopicOf(topic.name)) ?? []].flat()
}

function topicNamed(state: Readonly<ClusterState>, name: string): Topic {
  const topic = state.topics.byName(name)
  if (topic !== undefined) return topic
  const fault = topicNameFault(name)
  if (fault !== null) throw new Refused('INVALID_TOPIC_EXCEPTION', fault)
  throw new Refused('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic '${name}'`)
}
