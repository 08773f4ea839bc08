/** The commands of the controller, and its replies. */

import type { Acl, AclFilter } from '../../protocol/acl.ts'
import type { CodedAcl } from '../../protocol/acl-codes.ts'
import type { ScramMechanism } from '../../protocol/scram.ts'
import type { AlterQuotas } from '../security/alter-quotas.ts'
import type { ScramCredential } from '../security/scram-credentials.ts'
import type { MigrationRecord } from './copies.ts'
import type { ReplicaAssignment } from './placement.ts'
import type { DiskVersion, Endpoint, MoveReason, ReplicaId } from './state.ts'

export type ClusterCommand =
  | {
      readonly type: 'registerBroker'
      readonly id: number
      readonly diskId: string
      readonly diskEpoch?: number
      readonly incarnation?: number
      readonly host: string
      readonly port: number
      readonly rack: string | null
      readonly hostName?: string
      readonly hasObjectStore?: boolean
      /** No operator has accepted the loss of a replica on this disk, so those that it has replaced may return. */
      readonly isRevocable?: boolean
      /** The broker is starting, and would exit if the cluster has ACLs. */
      readonly requiresNoAcls?: boolean
      readonly peerHost: string | null
      readonly peerPort: number
      /** The highest feature level that the broker supports. A new cluster starts at that of its first broker. */
      readonly maxLevel: number
      readonly endpoints?: readonly Endpoint[]
      /** Becomes the cluster's id when the cluster has none yet. */
      readonly freshClusterId: string
    }
  | { readonly type: 'replaceDisk'; readonly id: number; readonly freshDiskId: string }
  /** Like `replaceDisk`, for a disk that has data of this cluster. */
  | ({
      readonly type: 'exchangeDisk'
      readonly id: number
      readonly freshDiskId: string
      /** The replicas that it has not given up. */
      readonly held: readonly ReplicaId[]
    } & DiskVersion)
  /** Like `exchangeDisk`, for a controller that keeps its registration. The disk is the one before its rollback. */
  | ({
      readonly type: 'completeRollback'
      readonly id: number
      readonly held: readonly ReplicaId[]
    } & DiskVersion)
  | {
      readonly type: 'createTopic'
      readonly name: string
      /**
       * A new uuid for the topic. A command that is sent again has the same one, which makes it idempotent.
       */
      readonly freshId: string
      /** null when `assignment` is given. */
      readonly partitions: number | null
      readonly replicationFactor: number | null
      /** Nobody has chosen `replicationFactor`, so it grows with the cluster. */
      readonly isDefaultFactor?: boolean
      readonly assignment: ReplicaAssignment | null
      readonly configs: ReadonlyMap<string, string>
      readonly isAutoCreated?: boolean
      readonly validateOnly: boolean
      /** Limit for the partitions of the whole cluster. */
      readonly partitionsMax: number
      /**
       * Brokers that the sender of the command cannot reach. They get replicas only
       * when the others are too few.
       */
      readonly unreachable: readonly number[]
    }
  | { readonly type: 'createAcls'; readonly acls: readonly Acl[] }
  | { readonly type: 'deleteAcls'; readonly filters: readonly AclFilter[] }
  /** `epochFloor` is above every leader epoch that the topic has had; see `Topic.epochFloor`. */
  | { readonly type: 'deleteTopic'; readonly id: string; readonly epochFloor?: number }
  /** The last history of a topic that does not exist has been discarded, so its objects are to be removed. */
  | { readonly type: 'discardTieredTopic'; readonly id: string }
  /** The objects of a deleted topic have been removed from the store. */
  | { readonly type: 'forgetTieredTopic'; readonly id: string }
  | {
      readonly type: 'createPartitions'
      readonly topic: string
      /** The new total. */
      readonly count: number
      /** Replicas of the added partitions, in order; null lets the controller place them. */
      readonly assignment: ReplicaAssignment | null
      readonly validateOnly: boolean
      readonly partitionsMax: number
      readonly unreachable: readonly number[]
    }
  | {
      readonly type: 'alterTopicConfigs'
      readonly topic: string
      readonly set: ReadonlyMap<string, string>
      /** The configs in `set` that are applied only if they have no value yet. */
      readonly ifAbsent?: readonly string[]
      readonly remove: readonly string[]
      /** Whether to remove every setting that `set` does not name, as AlterConfigs does. */
      readonly replace: boolean
      /**
       * True if the request comes from a client other than lograft's own. Such a client may be unaware of queues and
       * snapshots, so it cannot remove the configs that protect their records (config-removals.ts).
       */
      readonly isGuarded?: boolean
      readonly validateOnly: boolean
    }
  | {
      readonly type: 'alterBrokerConfigs'
      /** A node id, or '' for the default of all brokers. */
      readonly broker: string
      readonly set: ReadonlyMap<string, string>
      readonly remove: readonly string[]
      readonly replace: boolean
      readonly isGuarded?: boolean
      readonly validateOnly: boolean
    }
  | {
      readonly type: 'alterGroupConfigs'
      readonly groupId: string
      readonly set: ReadonlyMap<string, string>
      /** The configs in `set` that are applied only if they have no value yet. */
      readonly ifAbsent?: readonly string[]
      readonly remove: readonly string[]
      readonly replace: boolean
      readonly isGuarded?: boolean
      readonly validateOnly: boolean
      /** Limit for the groups that have configs. */
      readonly groupsMax: number
    }
  | SetScramCredentials
  | DeleteScramCredential
  | AlterQuotas
  | { readonly type: 'allocateProducerIds'; readonly count: number }
  | {
      readonly type: 'reassignPartition'
      readonly topicId: string
      readonly index: number
      /** The new replicas, the preferred leader first; null cancels the reassignment in progress. */
      readonly replicas: readonly number[] | null
      /** Refuses a change of the replication factor (KIP-860). */
      readonly keepsFactor?: boolean
    }
  /** Sent by the partition's leader, once a majority has confirmed that it can continue without these members. */
  | {
      readonly type: 'replaceMembers'
      readonly topicId: string
      readonly index: number
      readonly members: readonly number[]
    }
  /** Sent by the partition's leader, when a final membership of this revision is committed. */
  | {
      readonly type: 'finishPlacement'
      readonly topicId: string
      readonly index: number
      readonly revision: number
    }
  | MoveReplicas
  | MigrationReport
  | Promotion
  | MarkWritten
  /** Replaces the controllers' target, if it is still `from`. It is never forwarded. */
  | { readonly type: 'setControllers'; readonly from: readonly number[]; readonly to: readonly number[] }
  | { readonly type: 'drainBroker'; readonly id: number; readonly isDraining: boolean }
  /** An empty `degradedBy` ends the state. The demotions of `absent` brokers give way to this one. */
  | {
      readonly type: 'degradeBroker'
      readonly id: number
      readonly degradedBy: string
      readonly absent: readonly number[]
    }
  | { readonly type: 'retireBroker'; readonly id: number }
  | {
      readonly type: 'finalizeLevel'
      readonly level: number
      readonly validateOnly: boolean
      /** Brokers that are not running, and need not support the level. */
      readonly absent?: readonly number[]
    }
  | { readonly type: 'idle' }

export interface CreatedTopic {
  readonly name: string
  readonly id: string
  readonly partitions: number
  readonly replicationFactor: number
}

export type ClusterReplies = {
  registerBroker: { readonly clusterId: string }
  createAcls: null
  /** For each filter, the ACLs that were deleted. */
  deleteAcls: { readonly matches: readonly { readonly acls: readonly CodedAcl[] }[] }
  createTopic: CreatedTopic
  deleteTopic: { readonly name: string }
  discardTieredTopic: null
  forgetTieredTopic: null
  createPartitions: { readonly count: number }
  alterTopicConfigs: null
  alterBrokerConfigs: null
  alterGroupConfigs: null
  setScramCredentials: { readonly isApplied: boolean }
  deleteScramCredential: null
  alterQuotas: null
  allocateProducerIds: { readonly first: number; readonly count: number }
  reassignPartition: null
  replaceMembers: null
  finishPlacement: null
  replaceDisk: {
    readonly diskEpoch: number
    readonly incarnation: number
    readonly lostReplicas: { topicId: string; index: number; incarnation: number }[]
  }
  exchangeDisk: DiskVersion & {
    readonly incarnation: number
    readonly lostReplicas: ReplicaId[]
    /** The replicas that continue from an older state, because their quorums need them. */
    readonly rolledBack: ReplicaId[]
  }
  completeRollback: {
    readonly isFormerDisk: boolean
    readonly lostReplicas: ReplicaId[]
    readonly rolledBack: ReplicaId[]
  }
  moveReplicas: { readonly isApplied: boolean }
  drainBroker: null
  degradeBroker: null
  retireBroker: null
  setControllers: null
  finalizeLevel: null
  reportMigration: null
  promoteTopics: null
  markWritten: null
  idle: null
}

/** The balancer's reassignment. It has no effect unless the partition is still as the balancer has seen it. */
export interface MoveReplicas {
  readonly type: 'moveReplicas'
  readonly topicId: string
  readonly index: number
  readonly revision: number
  /** The present replicas, or the target of the reassignment in progress. */
  readonly from: readonly number[]
  readonly to: readonly number[]
  readonly reason: MoveReason
}

export interface SetScramCredentials {
  readonly type: 'setScramCredentials'
  readonly credentials: readonly ScramCredential[]
  /** If true, the command has no effect in a cluster that has ever had a credential. */
  readonly isInitial: boolean
  /** Becomes the cluster's decoy key if it has none yet. */
  readonly freshDecoyKey: Buffer
}

export interface DeleteScramCredential {
  readonly type: 'deleteScramCredential'
  readonly user: string
  readonly mechanism: ScramMechanism
}

/** The APIs ReportMigration and PromoteTopics describe the fields of this command and the next. */
export interface MigrationReport extends Omit<MigrationRecord, 'topics' | 'isPromoted'> {
  readonly type: 'reportMigration'
  readonly isStart: boolean
  readonly hasAgreed: boolean
  readonly isReadOnly: boolean
  readonly selected: readonly string[]
  readonly claimed: readonly string[]
}

export interface Promotion {
  readonly type: 'promoteTopics'
  readonly topics: readonly string[]
  readonly isEverything: boolean
  readonly isUndo: boolean
}

export interface MarkWritten {
  readonly type: 'markWritten'
  readonly topic: string
}
