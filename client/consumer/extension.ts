/** The points at which another API builds on a consumer, as the adapter for kafkajs does. They are not public. */
import type { Codec } from '../../src/records/codecs.ts'
import type { KafkaError } from '../base/errors.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { PartitionReader } from './partition-reader.ts'

/** Takes records from the partitions and has them processed. */
export interface Dispatch {
  /** No record is in progress. */
  readonly isIdle: boolean
  /** Counts the steps of the handlers, if the member is to leave its group when they make none (`maxPollIntervalMs`). */
  readonly steps?: number
  /** Called whenever a partition may have new records. */
  offer(readers: readonly PartitionReader[]): void
  hasUnfinished(reader: PartitionReader): boolean
  /** The offset below which the handlers have received every record. */
  positionOf?(reader: PartitionReader): number
  /** The id of the topic from which the unfinished records come; undefined without any. */
  topicIdOf(reader: PartitionReader): string | null | undefined
  /** Some partitions may have become `isLost`. */
  abortLost(): void
  /** Waits for the records in progress. Never rejects. */
  drain(readers: readonly PartitionReader[], timeoutMs: number): Promise<void>
  /** A rebalance hook has failed. */
  fail(error: KafkaError): void
}

/** An eager assignor that encodes subscriptions and assignments itself, and so may have user data in them. */
export interface CustomAssignor {
  readonly name: string
  subscribe(topics: readonly string[]): { readonly name: string; readonly metadata: Buffer }
  /** Runs in the leader, whose `topics` have just been looked up. */
  assign(
    members: readonly { readonly memberId: string; readonly metadata: Buffer }[],
    topics: readonly string[],
  ): Promise<{ memberId: string; assignment: Buffer }[]>
}

/** The outcome of a rebalance by the classic protocol. */
export interface Generation {
  readonly leaderId: string
  readonly protocolName: string
  readonly assignment: Buffer
}

export interface KnownStart extends TopicPartition {
  readonly topicId: string | undefined
  readonly offset: number
}

/** What `from` stood for at a group's first start in a topic. */
export interface KnownStarts {
  /** By partition name, until the partition has a committed offset. null before they have been looked up. */
  offsets: Map<string, KnownStart> | null
}

/** A consumer with an extension may join its group without topics. */
export interface ConsumerExtension {
  /** Replace the `assignors` of the settings, unless there are none. */
  readonly assignors?: readonly CustomAssignor[]
  /** Shared with the consumers that this one replaces after a crash, so that a restart is not a first start. */
  readonly knownStarts?: KnownStarts
  /** If false, no start is committed, and `fromOf` decides whenever a partition without an offset is assigned. */
  readonly commitsStarts?: boolean
  /** Whether the topic is subscribed to only because it matches a pattern. */
  isMatched?(topic: string): boolean
  /** Whether to read a partition that the leader has assigned. */
  accepts?(partition: TopicPartition): boolean
  /** Replaces `from` for the group's first start in a topic, and for a position beyond the end of its log. */
  fromOf?(topic: string): 'beginning' | 'end' | undefined
  /** A function that decompresses instead of the built-in codec, if any. */
  decompressorOf?(codec: Codec): ((bytes: Buffer) => Promise<Buffer>) | undefined
  /** The member is about to give up partitions or to join again. */
  rebalancing?(): void
  /** @param generation null with the consumer protocol */
  joined?(generation: Generation | null): void
  heartbeatSucceeded?(): void
  fetchStarted?(nodeId: number): void
  fetchEnded?(nodeId: number, partitionsWithRecords: number): void
}
