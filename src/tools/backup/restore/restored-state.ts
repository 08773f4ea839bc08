/** Turns the state of a backed-up cluster into that of a new cluster with one broker. */
import { isDynamicStore } from '../../../config/scoped-names.ts'
import { isTiered } from '../../../config/tiered-configs.ts'
import { newestLevel } from '../../../machines/cluster/features.ts'
import {
  type ClusterState,
  emptyClusterState,
  fullFactor,
  intendedReplicas,
  type Topic,
} from '../../../machines/cluster/state.ts'
import { newModernGroup } from '../../../machines/groups/modern/group.ts'
import { emptyGroupsState, type GroupsState, newestMs } from '../../../machines/groups/state.ts'
import { restoreSourceConfig } from '../../../protocol/apis/restore-partitions.ts'

export interface NewCluster {
  readonly clusterId: string
  readonly nodeId: number
  /** How many producer ids the old cluster may have issued after the backup. */
  readonly skippedProducerIds: number
  /** The names of the topics whose tiering is turned off. */
  readonly untieredTopics: readonly string[]
}

export interface OriginalPlacement {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[]
}

export function restoredCluster(old: Readonly<ClusterState>, target: NewCluster): ClusterState {
  const { acls, groupConfigs, scram, quotas, copies } = old
  const state: ClusterState = {
    ...emptyClusterState(),
    ...{ acls, groupConfigs, scram, quotas, copies },
    clusterId: target.clusterId,
    finalizedLevel: newestLevel,
    nextProducerId: old.nextProducerId + target.skippedProducerIds,
  }
  const untiered = new Set(target.untieredTopics)
  for (const original of old.topics.all()) {
    const { factorSource: _, ...topic } = original
    const configs = portable(topic.configs)
    if (untiered.has(topic.name)) configs.delete('remote.storage.enable')
    const placements = topic.placements.map(() => [target.nodeId])
    state.topics.add({
      ...topic,
      placements,
      ...restoredFactorSource(original),
      configs,
      reassignments: new Map(),
      histories: new Map(),
    })
  }
  for (const [broker, configs] of old.brokerConfigs) state.brokerConfigs.set(broker, portable(configs))
  return state
}

/**
 * A restored topic has one replica, which is not a choice if it had more. A topic that had three grows again. One whose
 * chosen factor was two gets no source, so that `cluster status` names it.
 */
function restoredFactorSource(topic: Topic): Pick<Topic, 'factorSource'> {
  const { factorSource } = topic
  const factor = intendedReplicas(topic, 0).length
  if (factor >= fullFactor || factorSource === 'default') return { factorSource: 'default' }
  return factor === 1 && factorSource !== undefined ? { factorSource } : {}
}

/** The tiered topics, except those whose incomplete restore from the object store can only continue with tiering. */
export function tieredTopics({ topics }: Readonly<ClusterState>): string[] {
  return [...topics.all()]
    .filter(({ configs }) => isTiered(configs) && !configs.get(restoreSourceConfig))
    .map(({ name }) => name)
}

/** Leaves out what describes the old brokers: their keystores, the controllers, and the throttles of reassignments. */
function portable(configs: ReadonlyMap<string, string>): Map<string, string> {
  const isOfOldBrokers = (name: string): boolean =>
    isDynamicStore(name) || name === 'lograft.controllers' || name.includes('.replication.throttled.')
  return new Map([...configs].filter(([name]) => !isOfOldBrokers(name)))
}

/** Where the partitions were, or were being moved to. */
export function originalPlacements({ topics }: Readonly<ClusterState>): OriginalPlacement[] {
  return [...topics.all()].flatMap(({ name: topic, placements, reassignments }) =>
    placements.map((replicas, partition) => ({
      topic,
      partition,
      replicas: reassignments.get(partition)?.to ?? replicas,
    })),
  )
}

/** The groups keep their type and offsets. They lose their members, and the offsets of open transactions. */
export function restoredGroups(old: Readonly<GroupsState>): GroupsState {
  const state = { ...emptyGroupsState(), delivery: old.delivery }
  // A group with members was active after every idle one, however old its last change and commit are.
  const changedMs = newestMs(old) + 1
  for (const [groupId, { membership, modern, offsets, forgottenCommitMs, forgottenTopics }] of old.groups) {
    const hadMembers = membership.members.length + (modern?.members.size ?? 0) > 0
    const generation = membership.generation + 1
    const emptied = { ...membership, generation, protocol: null, leader: null, members: [], changedMs }
    state.groups.set(groupId, {
      membership: hadMembers ? emptied : membership,
      modern: modern && {
        ...newModernGroup(groupId, modern.type, modern.epoch + 1),
        startPositions: modern.startPositions,
      },
      offsets,
      pending: new Map(),
      forgottenCommitMs,
      forgottenTopics,
    })
  }
  return state
}
