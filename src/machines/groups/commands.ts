/** The commands of a group coordinator, and its replies. Errors are Refused with Kafka's error code. */

import type { ErrorName } from '../../base/error-codes.ts'
import type { ShareCommand, ShareReplies } from '../share-state/commands.ts'
import type { Phase } from './group.ts'
import type { Offer } from './member.ts'
import type { Deferred, ModernCommand, ModernReplies } from './modern/commands.ts'
import type { ModernGroupType, ModernPhase } from './modern/group.ts'
import type { StartCommand, StartReplies } from './modern/start-positions.ts'

export interface JoinCommand extends Offer<Buffer> {
  readonly type: 'join'
  readonly groupId: string
  /** '' when the client has no member id yet. */
  readonly memberId: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly protocolType: string
  /** A new id, for a member that needs one. */
  readonly freshMemberId: string
  /** The client knows MEMBER_ID_REQUIRED: it joins again with the id that it is given (KIP-394). */
  readonly canBeSentBack: boolean
  /** The client knows `skipAssignment` (KIP-814). */
  readonly canSkipAssignment: boolean
  /** Whether the caller can handle the reply `Deferred`, which only a consumer group gives. */
  readonly canDefer?: boolean
}

export type JoinReply =
  | {
      readonly type: 'joined'
      readonly memberId: string
      readonly generation: number
      readonly protocolType: string | null
      readonly protocol: string | null
      readonly leader: string
      readonly skipAssignment: boolean
      /** The members of the group for the group leader; empty for all other members. */
      readonly members: readonly JoinedMember[]
    }
  /** The client is to join again with this id. */
  | { readonly type: 'memberIdRequired'; readonly memberId: string }
  | Deferred

export interface JoinedMember {
  readonly memberId: string
  readonly instanceId: string | null
  readonly metadata: Buffer
}

export interface SyncCommand {
  readonly type: 'sync'
  readonly groupId: string
  readonly memberId: string
  readonly instanceId: string | null
  readonly generation: number
  /** null when the client does not send it (before version 5). */
  readonly protocolType: string | null
  readonly protocol: string | null
  readonly assignments: readonly { readonly memberId: string; readonly assignment: Buffer }[]
  /** Whether the request is too large to wait for the group leader's. That of an ordinary member never is. */
  readonly isTooWide?: boolean
}

export interface SyncReply {
  readonly protocolType: string | null
  readonly protocol: string | null
  readonly assignment: Buffer
}

export interface HeartbeatCommand {
  readonly type: 'heartbeat'
  readonly groupId: string
  readonly memberId: string
  readonly instanceId: string | null
  readonly generation: number
}

export interface LeaveCommand {
  readonly type: 'leave'
  readonly groupId: string
  /** An administrator removes a static member with its instance id and an empty member id. */
  readonly members: readonly { readonly memberId: string; readonly instanceId: string | null }[]
}

export interface LeaveReply {
  readonly members: readonly {
    readonly memberId: string
    readonly instanceId: string | null
    readonly error: ErrorName
  }[]
}

export interface CommitOffsetsCommand {
  readonly type: 'commitOffsets'
  readonly groupId: string
  /** The member's generation. Administrators and consumers without membership send a negative one and no member id. */
  readonly generation: number
  readonly memberId: string
  readonly instanceId: string | null
  /** How long the offsets are kept; null leaves that to the broker. */
  readonly retentionMs: number | null
  /** The request has a version before 9, which members of the consumer protocol must not use. */
  readonly predatesMemberEpochs?: boolean
  readonly topics: readonly {
    readonly name: string
    readonly topicId: string
    readonly partitions: readonly {
      readonly index: number
      readonly offset: number
      readonly leaderEpoch: number
      readonly metadata: string
    }[]
  }[]
}

/** Commits offsets within a transaction: they are pending until `endTransaction`. */
export interface CommitTransactionalOffsetsCommand {
  readonly type: 'commitTransactionalOffsets'
  readonly producerId: number
  readonly producerEpoch: number
  /**
   * The value of `TransactionalProducer.endedCount` when the transaction was verified. If it has changed, the
   * transaction has ended, and the commit is refused: no marker would follow for its offsets.
   */
  readonly endedCount: number
  readonly groupId: string
  /** The member's generation. It is negative, with an empty member id, without membership or before v3 (KIP-447). */
  readonly generation: number
  readonly memberId: string
  readonly instanceId: string | null
  readonly topics: CommitOffsetsCommand['topics']
}

/**
 * The marker of a transaction for this partition of `__consumer_offsets`: the transaction's pending offsets take
 * effect, or are dropped. See `handleMarker` for stale markers.
 */
export interface TransactionMarkerCommand {
  readonly type: 'endTransaction'
  readonly producerId: number
  /** The epoch of the marker: since transaction.version 2 it is higher than that of the transaction (KIP-890). */
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  readonly isCommit: boolean
  /** As in WriteTxnMarkers (KIP-1228). Absent before transaction.version 2. */
  readonly transactionVersion?: number
}

/** One error per partition, in the order of the command. */
export interface PartitionErrors {
  readonly topics: readonly {
    readonly name: string
    readonly partitions: readonly { readonly index: number; readonly error: ErrorName }[]
  }[]
}

/** Topics and partition indexes. */
export type TopicPartitions = readonly { readonly name: string; readonly partitions: readonly number[] }[]

export interface TopicIdentity {
  readonly name: string
  /** The id is the zero uuid for offsets that the first release stored, which have only the name. */
  readonly topicId: string
}

export interface FetchedOffsets {
  /** The topics that the offsets were committed for, which may have been deleted since. */
  readonly committedFor: readonly TopicIdentity[]
  /** Since its last commit, the group has lost offsets because their topic was deleted. */
  readonly hasForgottenCommits: boolean
  readonly forgottenTopics: readonly string[]
  readonly topics: readonly {
    readonly name: string
    readonly partitions: readonly {
      readonly index: number
      /**
       * The committed offset, or -1 when there is none. Returning 0 instead would make consumers read everything again
       * (R-40).
       */
      readonly offset: number
      readonly leaderEpoch: number
      readonly metadata: string
      /**
       * UNSTABLE_OFFSET_COMMIT when a transaction may still replace the offset, and the caller requires stable offsets.
       */
      readonly error: ErrorName
    }[]
  }[]
}

export interface FetchOffsetsCommand {
  readonly type: 'fetchOffsets'
  readonly groupId: string
  /** null asks for all committed offsets. */
  readonly topics: TopicPartitions | null
  /** Returns an error for the partitions with pending offsets (KIP-447). */
  readonly requireStable: boolean
  /** The consumer group member that sends the request, whose epoch is checked. Other clients are not checked. */
  readonly member?: { readonly id: string; readonly epoch: number } | undefined
}

export interface GroupDescription {
  readonly groupId: string
  readonly phase: Phase
  readonly protocolType: string
  readonly protocol: string
  readonly members: readonly {
    readonly memberId: string
    readonly instanceId: string | null
    readonly clientId: string
    readonly clientHost: string
    readonly metadata: Buffer
    readonly assignment: Buffer
  }[]
}

export interface GroupListing {
  readonly groupId: string
  readonly protocolType: string
  readonly phase: Phase | ModernPhase
  /** Absent for a classic group. */
  readonly groupType?: ModernGroupType
}

export type GroupCommand =
  | ModernCommand
  | ShareCommand
  | StartCommand
  | JoinCommand
  | SyncCommand
  | HeartbeatCommand
  | LeaveCommand
  | CommitOffsetsCommand
  | CommitTransactionalOffsetsCommand
  | TransactionMarkerCommand
  | FetchOffsetsCommand
  | { readonly type: 'deleteOffsets'; readonly groupId: string; readonly topics: TopicPartitions }
  | { readonly type: 'describeGroup'; readonly groupId: string }
  | { readonly type: 'listGroups' }
  | { readonly type: 'deleteGroup'; readonly groupId: string }
  /** Removes the offsets of deleted topics, which would be wrong for new topics of the same name. */
  | { readonly type: 'forgetTopics'; readonly topics: readonly TopicIdentity[] }
  | { readonly type: 'needsEviction' }
  | { readonly type: 'evict' }
  /** Sent by the executor when `Machine.deadline` has passed. */
  | { readonly type: 'tick' }
  /** Takes the next step of the sweep for expired offsets now, whether it is due or not. */
  | { readonly type: 'expire' }

export type GroupReplies = ModernReplies &
  StartReplies &
  ShareReplies & {
    join: JoinReply
    sync: SyncReply
    heartbeat: null
    leave: LeaveReply
    commitOffsets: PartitionErrors
    commitTransactionalOffsets: PartitionErrors
    endTransaction: null
    fetchOffsets: FetchedOffsets
    deleteOffsets: PartitionErrors
    /** null when there is no classic group with the id. */
    describeGroup: GroupDescription | null
    listGroups: readonly GroupListing[]
    deleteGroup: null
    forgetTopics: null
    needsEviction: boolean
    /** Until `isOver`, the command is repeated. */
    evict: { readonly isOver: boolean }
    tick: null
    expire: null
  }
