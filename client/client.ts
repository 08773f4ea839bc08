/**
 * A Kafka client in TypeScript, for lograft and any other Kafka. docs/client.md is its manual.
 *
 *     await using client = new Client({ bootstrap: '127.0.0.1:9092' })
 *     await client.producer().send({ topic: 'orders', key: '42', value: 'paid' })
 *     for await (const record of client.consumer({ topics: ['orders'], groupId: 'billing' })) ...
 *
 *     base/          errors, settings, serdes, the interface to network and clock, diagnostics events
 *     connection/    connections to brokers, cached metadata, retries
 *     security/      SASL mechanisms and tokens
 *     producer/      producer, record accumulator, sender
 *     transactions/  transactions of a producer, with the offsets of a consumer
 *     consumer/      consumer, fetcher, group membership, assignors
 *     share/         share consumer: workers, share sessions, locks
 *     handlers/      what `run` of both consumers shares: the handler's call, its settings, dead letters
 *     admin/         topics, configs, groups, reassignments
 *     snapshots/     snapshots of an application's state
 *     table/         tables: the state of each key of a topic, kept in memory
 *     telemetry/     spans and metrics for OpenTelemetry
 *     registry/      schema registry client, and the framing that all formats share
 *     avro/, protobuf/, json-schema/   the serde of each format, as an entry point of its own
 *     typed/         producers and consumers of topics with declared types
 *
 * Of the broker, the client imports only src/{base,protocol,records,formats,planner}: both sides use the same
 * definitions of the protocol and of schemas, and plan moves of replicas alike. In the other direction, src imports
 * only the entry points and internal.ts.
 */

import { Admin, type AdminOptions } from './admin/admin.ts'
import { ClientClosed } from './base/errors.ts'
import { json, type TopicType, type TopicTypes } from './base/serdes.ts'
import { type ClientOptions, settingsOf } from './base/settings.ts'
import { Cluster } from './connection/cluster.ts'
import { Consumer } from './consumer/consumer.ts'
import type { ConsumerOptions } from './consumer/consumer-settings.ts'
import { createProducer, Producer } from './producer/producer.ts'
import type { ProducerOptions } from './producer/producer-settings.ts'
import { ShareConsumer } from './share/share-consumer.ts'
import type { ShareConsumerOptions } from './share/share-settings.ts'
import { Snapshots } from './snapshots/snapshots.ts'
import { EventTable, type Table, ValueTable } from './table/table.ts'
import { type EventTableOptions, tableSettingsOf, type ValueTableOptions } from './table/table-settings.ts'
import { PendingSends } from './typed/pending-sends.ts'
import { TypedClient } from './typed/typed.ts'

export type { Acl, AclFilter, AclOperation, AclResourceType } from '../src/protocol/acl.ts'
export type { JobCounts, JobState, TopicJobs } from '../src/protocol/apis/describe-jobs.ts'
export type { BrokerStorage, DiskPlan, UnrepairedDamage } from '../src/protocol/apis/describe-storage.ts'
export type { BrokerVitals } from '../src/protocol/apis/describe-vitals.ts'
export type { Admin, AdminOptions, ClusterDescription, LogDir } from './admin/admin.ts'
export type { NewAcl } from './admin/admin-acls.ts'
export type { BalancedBroker, BalancerDescription, BalancerMove, ShortTopic } from './admin/admin-balancer.ts'
export type { ConfigEntry, ConfigResource, ConfigValue } from './admin/admin-configs.ts'
export type { DiscardedHistory, DiscardHistoriesOptions } from './admin/admin-discard-histories.ts'
export type { FeatureDescription, UpdateFeaturesOptions } from './admin/admin-features.ts'
export type { GroupOffset, OffsetReset, ResetOptions } from './admin/admin-groups.ts'
export type { ElectionType } from './admin/admin-leaders.ts'
export type { CreatedQueue, QueueOptions } from './admin/admin-queues.ts'
export type { PartitionQuorum, QuorumDescription, QuorumReplica } from './admin/admin-quorum.ts'
export type { EntityQuotas, QuotaChanges, QuotaEntity } from './admin/admin-quotas.ts'
export type { OngoingReassignment, Reassignment } from './admin/admin-reassignments.ts'
export type {
  RemotePartition,
  RemoteTopic,
  RestoredTopic,
  RestoreTopicOptions,
} from './admin/admin-remote-topics.ts'
export type {
  PartitionRetention,
  PartitionTiers,
  RetentionOptions,
  RetentionOutlook,
  SegmentEviction,
  SegmentRetention,
  TombstoneRetention,
} from './admin/admin-retention.ts'
export type { CreatedTopic, DeletedRecords, NewTopic, RecordsToDelete } from './admin/admin-topics.ts'
export type {
  HangingOptions,
  OpenTransaction,
  TransactionDescription,
  TransactionListing,
} from './admin/admin-transactions.ts'
export type { NewScramCredential, ScramCredentialName, ScramUser } from './admin/admin-users.ts'
export type { DecommissionOptions } from './admin/decommission.ts'
export type {
  GroupDescription,
  GroupListing,
  GroupType,
  ListGroupsOptions,
  MemberDescription,
} from './admin/group-descriptions.ts'
export type { HistoryChoice, RemoteHistory } from './admin/history-choice.ts'
export type { WaitOptions } from './admin/polling.ts'
export type { DeletedQueue, DeleteQueueOptions } from './admin/queue-deletion.ts'
export type { QueueDescription, QueueJobs, QueueListing } from './admin/queue-descriptions.ts'
export type { RestoreExpiry } from './admin/restore-expiry.ts'
export type { LeaderTransfer } from './admin/transfer-plan.ts'
export type { CallOptions } from './base/abort.ts'
export type { ClientEvents } from './base/diagnostics.ts'
export {
  Aborted,
  BrokerRefused,
  BufferExhausted,
  ClientClosed,
  ConnectFailed,
  ConnectionLost,
  type ErrorCode,
  type ErrorOptions,
  InvalidArgument,
  KafkaError,
  LogTruncated,
  NoOffset,
  NotKafka,
  OffsetConflict,
  PartialFailure,
  ProducerFenced,
  RecordTooLarge,
  RegistryFailed,
  SerdeFailed,
  SerdeUnavailable,
  SnapshotRefused,
  TimedOut,
  TransactionAborted,
  type Truncation,
  UnsupportedVersion,
} from './base/errors.ts'
export type { FailureCause, FailureDescription } from './base/failure.ts'
export type { CommittedOffset, OffsetToCommit, PartitionOffset, Position } from './base/offsets.ts'
export type { TopicPartition } from './base/partition.ts'
export type { ConsumerRecord, ProducerRecord, RecordMetadata } from './base/record.ts'
export { AuthenticationFailed, TlsFailed, type TlsFailure } from './base/security-errors.ts'
export {
  bytes,
  type JsonOptions,
  json,
  type KeyInputOf,
  type KeyOf,
  nullable,
  type Serde,
  type SerdeContext,
  type SerdeWithInput,
  string,
  type TopicType,
  type TopicTypes,
  type ValueInputOf,
  type ValueOf,
} from './base/serdes.ts'
export type { ClientOptions, Logger, OpenTelemetryApi } from './base/settings.ts'
export type { StandardSchema } from './base/standard-schema.ts'
export type { TlsOptions } from './base/tls.ts'
export type { Transport } from './base/transport.ts'
export type { TopicMetadata } from './connection/metadata.ts'
export type { Consumer, ConsumerBatch, ConsumerPosition } from './consumer/consumer.ts'
export type { AssignorName, ConsumerOptions, RebalanceHooks } from './consumer/consumer-settings.ts'
export type { FailedDelivery } from './handlers/failure-hook.ts'
export { type DeliveredRecord, type Handler, type HandlerContext, RejectRecord } from './handlers/handler.ts'
export type { DeadLetterOptions } from './handlers/handler-settings.ts'
export type { Append } from './producer/conditional-append.ts'
export type { DeliveryCallback } from './producer/partition-queue.ts'
export { type Partitioner, partitionOfKey } from './producer/partitioner.ts'
export type { Producer } from './producer/producer.ts'
export type { ProducerOptions } from './producer/producer-settings.ts'
export {
  type CompatibilityResult,
  type NewSchema,
  type RegisteredSchema,
  type RegistryAuth,
  type SchemaReference,
  SchemaRegistry,
  type SchemaRegistryOptions,
  type SchemaType,
  type SchemaVersion,
} from './registry/schema-registry.ts'
export type { OAuthBearerOptions, PasswordOptions, SaslOptions } from './security/sasl-options.ts'
export type { BearerToken, TokenProvider } from './security/tokens.ts'
export { type PostponeOptions, PostponeRecord } from './share/postpone-record.ts'
export {
  type Acknowledgement,
  type JobContext,
  type JobHandler,
  LockLost,
  type ShareHandler,
  type ShareRecord,
} from './share/record-lock.ts'
export type { ShareConsumer } from './share/share-consumer.ts'
export type { ShareConsumerOptions } from './share/share-settings.ts'
export type { KeyOptions } from './snapshots/key-placement.ts'
export type { RetiredSnapshots } from './snapshots/retire.ts'
export type { SnapshotName } from './snapshots/series.ts'
export type { RestoredSnapshot, Snapshot, SnapshotGap } from './snapshots/snapshot.ts'
export type {
  ListSnapshotsOptions,
  NewSnapshot,
  SnapshotConsumerOptions,
  SnapshotSeries,
  Snapshots,
  StatefulConsumerOptions,
} from './snapshots/snapshots.ts'
export type {
  StatefulBatch,
  StatefulConsumer,
  StateOptions,
  WithState,
} from './snapshots/stateful-consumer.ts'
export type { EventTable, Table, ValueTable } from './table/table.ts'
export { KeyFailed, NotWritten, TableFailed } from './table/table-errors.ts'
export type {
  EventTableOptions,
  TableCallOptions,
  TableOptions,
  TableSnapshotOptions,
} from './table/table-settings.ts'
export type { Traceable } from './telemetry/instruments.ts'
export type { Transaction } from './transactions/transaction.ts'
export type { Transform } from './transactions/transform.ts'
export type { TypedClient, TypedConsumerOptions, TypedSnapshots } from './typed/typed.ts'
export type { TypedConsumer, TypedShareConsumer, TypedShareRecord } from './typed/typed-consumer.ts'
export type {
  SendOptions,
  TypedAppend,
  TypedProducer,
  TypedProducerRecord,
  TypedTransaction,
} from './typed/typed-producer.ts'
export type { TypedBatch, TypedDeliveredRecord, TypedRecord } from './typed/typed-records.ts'
export type { TypedStatefulConsumer } from './typed/typed-stateful-consumer.ts'

/** A client that has created this many producers probably creates one for each record. */
const manyProducers = 1_000

export class Client {
  /** Saves and restores the state of applications. */
  readonly snapshots: Snapshots
  readonly #cluster: Cluster
  readonly #pendingSends: PendingSends
  readonly #tables = new Set<Table<unknown, unknown>>()
  #closing: Promise<void> | null = null
  /** While draining, the client waits for handlers, which may still need a producer or an `Admin`. */
  #state: 'open' | 'draining' | 'closed' = 'open'
  #producersCreated = 0

  /**
   * Connects on first use.
   * @throws InvalidArgument naming the setting
   */
  constructor(options: ClientOptions) {
    this.#cluster = new Cluster(settingsOf(options))
    this.snapshots = new Snapshots(this.#cluster)
    this.#pendingSends = new PendingSends(this.#cluster)
    const { signal } = options
    if (signal === undefined) return
    const close = (): void => void this.close()
    signal.addEventListener('abort', close)
    this.#cluster.scope.onCancel(() => signal.removeEventListener('abort', close))
    if (signal.aborted) close()
  }

  /** Returns a producer. Reuse it: each one batches separately, and takes a producer id that the brokers remember. */
  producer(options: ProducerOptions = {}): Producer {
    this.#throwIfClosed()
    if (++this.#producersCreated === manyProducers) {
      this.#cluster.settings.logger.warn(
        { producers: manyProducers },
        `this client has created ${manyProducers} producers, which cannot share batches, and whose ids the brokers must ` +
          'remember: call client.producer() once, and reuse the producer',
      )
    }
    return new Producer(this.#cluster, options)
  }

  /** Returns a consumer. It starts with a loop or with `run`. */
  consumer(options: ConsumerOptions): Consumer {
    this.#throwUnlessOpen()
    return new Consumer(this.#cluster, createProducer, options)
  }

  /** Returns a worker for a queue. It starts with `run`. */
  shareConsumer(options: ShareConsumerOptions): ShareConsumer {
    this.#throwUnlessOpen()
    return new ShareConsumer(this.#cluster, createProducer, options)
  }

  /**
   * Opens a table, and resolves when it has caught up with its topic. With `evolve`, the table folds each key's events
   * into a state. Without it, the table has each key's latest value. A missing topic is created.
   * @throws TableFailed if the topic's configs, records or snapshots do not yield a complete state
   */
  table<S, E>(topic: string, options: EventTableOptions<S, E>): Promise<EventTable<S, E>>
  table<V>(topic: string, options?: ValueTableOptions<V>): Promise<ValueTable<V>>
  table(topic: string, options: object = {}): Promise<unknown> {
    return this.openTable(topic, { value: json() }, options)
  }

  /** @internal */
  async openTable(topic: string, type: TopicType, options: object): Promise<unknown> {
    this.#throwUnlessOpen()
    const settings = tableSettingsOf(topic, type, options)
    const table = new (settings.fold === null ? ValueTable : EventTable)<unknown, unknown, unknown>(
      this.#cluster,
      settings,
    )
    this.#tables.add(table)
    void table.closed.then(() => this.#tables.delete(table))
    await table.open()
    return table
  }

  /** Returns an `Admin`. */
  admin(options: AdminOptions = {}): Admin {
    this.#throwIfClosed()
    return new Admin(this.#cluster, options)
  }

  /** Declares the types of topics. The connections are shared with this client. */
  typed<T extends TopicTypes>(topics: T): TypedClient<T> {
    return new TypedClient(this, topics, this.#pendingSends)
  }

  /**
   * Waits for the handlers and loops of consumers, flushes all producers, makes all consumers leave their groups, and
   * closes all connections. Loops, handlers and `rebalance.revoked` can still create and use producers during the wait.
   * `timeoutMs` limits all of this. Without it, each consumer, table and producer has the default timeout of its own `close`.
   */
  close(options: { timeoutMs?: number } = {}): Promise<void> {
    this.#closing ??= this.#close(options)
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(options: { timeoutMs?: number }): Promise<void> {
    const { closeables, clock, brokers, scope } = this.#cluster
    const start = clock.monotonic()
    let rest = options
    // Handlers may use tables, and tables use producers.
    for (const stage of [closeables.first, [...this.#tables]]) {
      if (stage.length === 0) continue
      this.#state = 'draining'
      await Promise.allSettled(stage.map((closeable) => closeable.close(rest)))
      if (options.timeoutMs !== undefined)
        rest = { timeoutMs: Math.max(0, options.timeoutMs - (clock.monotonic() - start)) }
    }
    this.#state = 'closed'
    if (!this.#pendingSends.isEmpty) rest = await this.#pendingSends.wait(rest)
    // An idle producer may have sent records with acks 0 that the brokers have not read yet.
    const confirmed = brokers.confirmRequests()
    await Promise.all([
      closeables.close(rest),
      confirmed && scope.withTimeout(confirmed, rest.timeoutMs ?? Infinity, 'close').catch(() => {}),
    ])
    this.#cluster.close()
  }

  #throwIfClosed(): void {
    if (this.#state === 'closed') throw new ClientClosed('client')
  }

  #throwUnlessOpen(): void {
    if (this.#state !== 'open') throw new ClientClosed('client')
  }
}
