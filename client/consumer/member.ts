/** What a consumer and its membership in a group need from each other, with either protocol. */
import type { KafkaError } from '../base/errors.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { RecordLoop } from './poll-watch.ts'

export interface Member {
  /** True while the member has its whole assignment and no rebalance is in progress. */
  readonly isStable: boolean
  /** Takes part in the group until it leaves or fails. Never rejects: final errors go to the listener. */
  run(): Promise<void>
  /** Leaves the group, so that the others need not wait for the session timeout. Never rejects. */
  leave(timeoutMs: number): Promise<void>
}

export interface MemberListener extends RecordLoop {
  /** The member's whole assignment. Partitions that it lists again continue where they are. */
  partitionsAssigned(partitions: readonly TopicPartition[]): Promise<void>
  /**
   * Resolves when the application has stopped processing these partitions and its progress is committed.
   * @param isLost the member has lost its membership, so the coordinator would reject commits
   */
  partitionsRevoked(partitions: readonly TopicPartition[], isLost: boolean): Promise<void>
  /** Stops the delivery of all partitions at once. `partitionsRevoked` follows when no hook is running any more. */
  partitionsLost(): void
  /** The coordinator has confirmed the membership. Delivery is suspended unless it does so again within `timeoutMs`. */
  sessionRenewed(timeoutMs: number): void
  /** `isStable` may have become true. */
  reconciled(): void
  failed(error: KafkaError): void
}
