/**
 * Topics with cleanup.policy=snapshot are accompanied by a topic that holds the snapshots of their
 * application (protocol/snapshot-format.ts). Both are created, extended and deleted by one decision.
 */
import { hasSnapshotPolicy } from '../../base/cleanup-policy.ts'
import { Refused } from '../../base/errors.ts'
import { snapshotsTopicOf } from '../../protocol/snapshot-format.ts'
import type { ClusterChange } from './changes.ts'
import type { ReplicaAssignment } from './placement.ts'
import type { ClusterState, FactorSource } from './state.ts'
import { checkNewTopicName } from './topic-name.ts'

/** The configs of a snapshots topic. It always syncs, because a snapshot replaces records that are then deleted. */
const configs = new Map([
  ['cleanup.policy', 'delete'],
  ['flush.messages', '1'],
  ['max.message.bytes', '1048588'],
  ['message.timestamp.before.max.ms', '9223372036854775807'],
  ['message.timestamp.type', 'CreateTime'],
  ['retention.bytes', '-1'],
  ['retention.ms', '-1'],
  // Roll segments after a second, so that an upload after a pause starts a new one: only whole ones can be deleted.
  ['segment.bytes', '67108864'],
  ['segment.ms', '1000'],
])

interface Accompanied {
  readonly name: string
  readonly id: string
  readonly placements: ReplicaAssignment
  readonly factorSource?: FactorSource
}

export function keepsSnapshots(configs: ReadonlyMap<string, string>): boolean {
  return hasSnapshotPolicy(configs.get('cleanup.policy'))
}

/** @throws Refused INVALID_TOPIC_EXCEPTION when the name is too long; TOPIC_ALREADY_EXISTS */
export function snapshotsTopicCreated(state: Readonly<ClusterState>, topic: Accompanied): ClusterChange {
  const name = snapshotsTopicOf(topic.name)
  checkNewTopicName(state, name)
  if (state.topics.byName(name) !== undefined) {
    throw new Refused('TOPIC_ALREADY_EXISTS', `topic '${name}' exists, and would hold the snapshots`)
  }
  const id = idOfSnapshots(topic.id)
  // Reject a topic that itself holds snapshots: `idOfSnapshots` is its own inverse, so it then gives the owner's id.
  const owner = state.topics.byId(id)
  if (owner !== undefined) {
    throw new Refused(
      'INVALID_CONFIG',
      `topic '${topic.name}' holds the snapshots of '${owner.name}', and cannot have cleanup.policy=snapshot itself`,
    )
  }
  const { placements, factorSource } = topic
  return { type: 'topicCreated', name, id, placements, configs, ...(factorSource && { factorSource }) }
}

/**
 * Derives the id of a snapshots topic by flipping one bit of its owner's id, because a decision has no randomness.
 * Topic ids are random UUIDs, so no other topic has the result.
 */
function idOfSnapshots(topicId: string): string {
  const last = Number.parseInt(topicId.slice(-1), 16)
  return topicId.slice(0, -1) + (last ^ 1).toString(16)
}
