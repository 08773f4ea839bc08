/**
 * The controller as a replicated machine: brokers, topics, the placement of partitions, dynamic settings.
 * Every command gets its reply from its own decision, so there is no volatile state.
 */

import { Refused } from '../../base/errors.ts'
import type { Decision, Machine, Token } from '../machine.ts'
import { alterQuotas } from '../security/alter-quotas.ts'
import { createAcls, deleteAcls } from './acls.ts'
import { applyClusterChange } from './apply.ts'
import {
  allocateProducerIds,
  alterBrokerConfigs,
  registerBroker,
  replaceDisk,
  retireBroker,
} from './brokers.ts'
import { type ClusterChange, clusterChanges } from './changes.ts'
import type { ClusterCommand, ClusterReplies } from './commands.ts'
import { setControllers } from './controllers.ts'
import { degradeBroker } from './degraded-brokers.ts'
import { drainBroker } from './drains.ts'
import { clusterEventOf } from './events.ts'
import { finalizeLevel } from './features.ts'
import { clusterFootprint } from './footprint.ts'
import { alterGroupConfigs } from './group-configs.ts'
import { clusterImage } from './image.ts'
import { markWritten, promoteTopics, reportMigration } from './migrations.ts'
import { finishPlacement, moveReplicas, reassignPartition, replaceMembers } from './reassignments.ts'
import { completeRollback, exchangeDisk } from './replaced-disks.ts'
import { deleteScramCredential, setScramCredentials } from './scram.ts'
import { type ClusterState, emptyClusterState } from './state.ts'
import {
  alterTopicConfigs,
  createPartitions,
  createTopic,
  deleteTopic,
  discardTieredTopic,
  forgetTieredTopic,
} from './topics.ts'

type ClusterDecision = Decision<ClusterChange, never, ClusterReplies>
interface Outcome {
  readonly changes: readonly ClusterChange[]
  readonly reply: ClusterReplies[keyof ClusterReplies]
}

export const cluster: Machine<ClusterState, ClusterCommand, ClusterChange, never, ClusterReplies> = {
  name: 'cluster',
  empty: emptyClusterState,
  decide: (state, command, _now, token) => decided(token, () => outcome(state, command)),
  apply: applyClusterChange,
  applyVolatile: () => {},
  deadline: () => Number.POSITIVE_INFINITY,
  onDeadline: () => ({ type: 'idle' }),
  onLead: () => {},
  onResign: () => [],
  changes: clusterChanges,
  image: clusterImage,
  footprint: clusterFootprint,
  eventsOf: (state, _command, changes) => changes.flatMap((change) => clusterEventOf(state, change) ?? []),
}

function outcome(state: Readonly<ClusterState>, command: ClusterCommand): Outcome {
  switch (command.type) {
    case 'registerBroker':
      return registerBroker(state, command)
    case 'createAcls':
      return createAcls(state, command)
    case 'deleteAcls':
      return deleteAcls(state, command)
    case 'createTopic':
      return createTopic(state, command)
    case 'deleteTopic':
      return deleteTopic(state, command)
    case 'discardTieredTopic':
      return discardTieredTopic(state, command)
    case 'forgetTieredTopic':
      return forgetTieredTopic(state, command)
    case 'createPartitions':
      return createPartitions(state, command)
    case 'alterTopicConfigs':
      return alterTopicConfigs(state, command)
    case 'alterBrokerConfigs':
      return alterBrokerConfigs(state, command)
    case 'alterGroupConfigs':
      return alterGroupConfigs(state, command)
    case 'setScramCredentials':
      return setScramCredentials(state, command)
    case 'deleteScramCredential':
      return deleteScramCredential(state, command)
    case 'alterQuotas':
      return alterQuotas(state.quotas, command)
    case 'allocateProducerIds':
      return allocateProducerIds(state, command)
    case 'reassignPartition':
      return reassignPartition(state, command)
    case 'replaceMembers':
      return replaceMembers(state, command)
    case 'finishPlacement':
      return finishPlacement(state, command)
    case 'replaceDisk':
      return replaceDisk(state, command)
    case 'exchangeDisk':
      return exchangeDisk(state, command)
    case 'completeRollback':
      return completeRollback(state, command)
    case 'moveReplicas':
      return moveReplicas(state, command)
    case 'drainBroker':
      return drainBroker(state, command)
    case 'degradeBroker':
      return degradeBroker(state, command)
    case 'setControllers':
      return setControllers(state, command)
    case 'retireBroker':
      return retireBroker(state, command)
    case 'finalizeLevel':
      return finalizeLevel(state, command)
    case 'reportMigration':
      return reportMigration(state, command)
    case 'promoteTopics':
      return promoteTopics(state, command)
    case 'markWritten':
      return markWritten(state, command)
    case 'idle':
      return { changes: [], reply: null }
  }
}

function decided(token: Token, decide: () => Outcome): ClusterDecision {
  try {
    const { changes, reply } = decide()
    return { changes, volatile: [], replies: [{ to: token, reply }] }
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    return { changes: [], volatile: [], replies: [{ to: token, refused: error.code, detail: error.detail }] }
  }
}
