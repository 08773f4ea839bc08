/** Applies changes to the cluster's state. */

import { assert } from '../../base/assert.ts'
import { applyScramChange } from '../security/scram-credentials.ts'
import type { ClusterChange } from './changes.ts'
import { featureLevels, isEnabled } from './features.ts'
import { type ClusterState, placementOf, type Topic } from './state.ts'

export function applyClusterChange(state: ClusterState, change: ClusterChange): void {
  switch (change.type) {
    case 'clusterFormed':
      state.clusterId = change.clusterId
      return
    case 'aclsCreated':
      for (const acl of change.acls) state.acls.add(acl)
      return
    case 'aclsDeleted':
      for (const acl of change.acls) state.acls.remove(acl)
      return
    case 'levelFinalized':
      if (!isEnabled(state, 'incarnations') && change.level >= featureLevels.incarnations) beginLevel4(state)
      state.finalizedLevel = change.level
      return
    case 'brokerRegistered': {
      const { type, ...broker } = change
      state.brokers.set(broker.id, broker)
      return
    }
    case 'brokerRetired':
      state.brokers.delete(change.id)
      state.retired.add(change.id)
      return
    case 'topicCreated': {
      const { name, id, placements, configs, isAutoCreated, factorSource } = change
      state.topics.add({
        name,
        id,
        placements,
        configs: new Map(configs),
        reassignments: new Map(),
        histories: new Map(),
        hasPromptDefault: isEnabled(state, 'promptRetention'),
        epochFloor: state.epochFloors.get(name) ?? 0,
        ...(isAutoCreated === true && { isAutoCreated }),
        ...(factorSource !== undefined && { factorSource }),
      })
      state.epochFloors.delete(name)
      return
    }
    case 'factorChosen':
      topicOf(state, change.id).factorSource = 'chosen'
      return
    case 'tieredTopicDiscarded':
      state.formerlyTiered.add(change.id)
      return
    case 'tieredTopicForgotten':
      state.formerlyTiered.delete(change.id)
      return
    case 'topicDeleted':
      rememberTiering(state, change.id)
      deleteTopic(state, topicOf(state, change.id), change.epochFloor ?? 0)
      return
    case 'partitionsAdded':
      state.topics.addPartitions(topicOf(state, change.id), change.placements)
      return
    case 'topicConfigsChanged':
      rememberTiering(state, change.id)
      topicOf(state, change.id).configs = new Map(change.configs)
      return
    case 'brokerConfigsChanged':
      state.brokerConfigs.set(change.broker, new Map(change.configs))
      return
    case 'groupConfigsChanged':
      if (change.configs.size === 0) state.groupConfigs.delete(change.groupId)
      else state.groupConfigs.set(change.groupId, new Map(change.configs))
      return
    case 'scramCredentialSet':
    case 'scramCredentialDeleted':
      state.scram = applyScramChange(state.scram, change)
      return
    case 'copiesChanged':
      state.copies.apply(change)
      return
    case 'copiesForgotten':
      state.copies.forget(change.topics)
      return
    case 'quotasChanged':
      state.quotas.set(change)
      return
    case 'producerIdsAllocated':
      state.nextProducerId = change.next
      return
    case 'partitionPlaced':
      state.topics.place(topicOf(state, change.topicId), change.index, change)
      return
    case 'reassignmentStarted': {
      const { topicId, index, id, from, to } = change
      const topic = topicOf(state, topicId)
      const members = [...new Set([...to, ...(topic.placements[index] ?? [])])]
      state.nextReassignmentId = id + 1
      state.topics.place(topic, index, {
        revision: 0,
        members,
        reassignment: { id, from, to, isRepair: false },
      })
      return
    }
    case 'reassignmentFinished': {
      const topic = topicOf(state, change.topicId)
      const members = topic.reassignments.get(change.index)?.to ?? []
      state.topics.place(topic, change.index, { revision: 0, members, reassignment: null })
      return
    }
  }
}

/** How many deleted topics are remembered. A broker that missed an older deletion keeps its files as orphans. */
const deletedTopicsMax = 10_000

function deleteTopic(state: ClusterState, topic: Topic, epochFloor: number): void {
  const { deletedTopics, epochFloors } = state
  state.topics.remove(topic)
  if (isEnabled(state, 'incarnations')) deletedTopics.add(topic.id)
  if (epochFloor > 0) epochFloors.set(topic.name, epochFloor)
  for (const deleted of [deletedTopics, epochFloors]) {
    const [oldest] = deleted.keys()
    if (oldest !== undefined && deleted.size > deletedTopicsMax) deleted.delete(oldest)
  }
}

/** Call it before a topic's configs change or go. */
function rememberTiering(state: ClusterState, id: string): void {
  if (topicOf(state, id).configs.get('remote.storage.enable') === 'true') state.formerlyTiered.add(id)
}

/** Gives the reassignments that are in progress their first revision, so that their leaders carry them out. */
function beginLevel4(state: ClusterState): void {
  for (const topic of state.topics.all()) {
    for (const [index, started] of topic.reassignments) {
      const reassignment = { ...started, id: 0 }
      state.topics.place(topic, index, { ...placementOf(topic, index), revision: 1, reassignment })
    }
  }
}

function topicOf(state: ClusterState, id: string): Topic {
  const topic = state.topics.byId(id)
  assert(topic !== undefined, `a committed change names a topic that exists (${id})`)
  return topic
}
