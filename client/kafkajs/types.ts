/**
 * The public declarations of lograft-kafkajs. The build copies this file to types/index.d.ts, so it holds only
 * declarations, imports nothing of lograft, and uses no syntax that TypeScript 4.1 lacks.
 *
 * Every type has the name and the shape that programs written for kafkajs 2 rely on, including `any`.
 */
import type { Socket } from 'node:net'
import type { ConnectionOptions } from 'node:tls'

// biome-ignore lint/suspicious/noExplicitAny: programs read these values without a check
type Unchecked = any

// The client

export declare class Kafka {
  constructor(config: KafkaConfig)
  producer(config?: ProducerConfig): Producer
  consumer(config: ConsumerConfig): Consumer
  admin(config?: AdminConfig): Admin
  logger(): Logger
}

export interface KafkaConfig {
  /** HOST:PORT of some brokers, or a function that looks them up. */
  brokers: string[] | BrokersFunction
  clientId?: string
  ssl?: ConnectionOptions | boolean
  sasl?: SASLOptions | Mechanism
  socketFactory?: ISocketFactory
  /** Milliseconds to open a socket; 1,000 by default. */
  connectionTimeout?: number
  /** Milliseconds for each step of the handshake; 10,000 by default. */
  authenticationTimeout?: number
  /** Has no effect: connections re-authenticate after 85 to 95 % of their session. */
  reauthenticationThreshold?: number
  /** Milliseconds; 30,000 by default. */
  requestTimeout?: number
  enforceRequestTimeout?: boolean
  retry?: RetryOptions
  logLevel?: logLevel
  logCreator?: logCreator
}

export type BrokersFunction = () => string[] | Promise<string[]>

export interface RetryOptions {
  /** 5 by default. */
  retries?: number
  /** The first delay, milliseconds; 300 by default. */
  initialRetryTime?: number
  /** The longest delay, milliseconds; 30,000 by default. */
  maxRetryTime?: number
  /** The growth of the delay with each retry; 2 by default. */
  multiplier?: number
  /** The share of a delay by which it varies at random; 0.2 by default. */
  factor?: number
  /** Decides whether a consumer restarts after it has crashed with a retriable error. */
  restartOnFailure?: (error: Error) => Promise<boolean>
}

export type ISocketFactory = (args: ISocketFactoryArgs) => Socket

export interface ISocketFactoryArgs {
  host: string
  port: number
  ssl: ConnectionOptions
  onConnect: () => void
}

// SASL

export type SASLMechanismOptionsMap = {
  plain: { username: string; password: string }
  'scram-sha-256': { username: string; password: string }
  'scram-sha-512': { username: string; password: string }
  oauthbearer: { oauthBearerProvider: () => Promise<OauthbearerProviderResponse> }
  aws: { authorizationIdentity: string; accessKeyId: string; secretAccessKey: string; sessionToken?: string }
}
export type SASLMechanism = keyof SASLMechanismOptionsMap
export type SASLMechanismOptions<M> = M extends SASLMechanism
  ? { mechanism: M } & SASLMechanismOptionsMap[M]
  : never
export type SASLOptions = SASLMechanismOptions<SASLMechanism>

export interface OauthbearerProviderResponse {
  value: string
}

/** A mechanism of the application's own. */
export type Mechanism = {
  mechanism: string
  authenticationProvider: (args: AuthenticationProviderArgs) => Authenticator
}
export type Authenticator = { authenticate: () => Promise<void> }
export type AuthenticationProviderArgs = {
  host: string
  port: number
  logger: Logger
  // biome-ignore lint/suspicious/noConfusingVoidType: a step without `response` has no result
  saslAuthenticate: <Result>(args: SaslAuthenticateArgs<Result>) => Promise<Result | void>
}
/** The messages of both directions begin with their length as an int32. */
export type SaslAuthenticateArgs<Result> = {
  request: SaslAuthenticationRequest
  response?: SaslAuthenticationResponse<Result>
}
export type SaslAuthenticationRequest = { encode: () => Buffer | Promise<Buffer> }
export type SaslAuthenticationResponse<Result> = {
  decode: (rawResponse: Buffer) => Buffer | Promise<Buffer>
  parse: (data: Buffer) => Result
}

// Logging

export declare enum logLevel {
  NOTHING = 0,
  ERROR = 1,
  WARN = 2,
  INFO = 4,
  DEBUG = 5,
}

export type logCreator = (level: logLevel) => (entry: LogEntry) => void

export interface LogEntry {
  namespace: string
  level: logLevel
  label: string
  log: LoggerEntryContent
}

export interface LoggerEntryContent {
  readonly timestamp: string
  readonly message: string
  [detail: string]: Unchecked
}

export type LogFunction = (message: string, extra?: object) => void
export type Logger = {
  error: LogFunction
  warn: LogFunction
  info: LogFunction
  debug: LogFunction
  namespace: (namespace: string, level?: logLevel) => Logger
  setLogLevel: (level: logLevel) => void
}

// Partitions and offsets. Offsets and timestamps are decimal strings.

export type TopicPartition = { topic: string; partition: number }
export type TopicPartitions = { topic: string; partitions: number[] }
export type TopicPartitionOffset = TopicPartition & { offset: string }
export type TopicPartitionOffsetAndMetadata = TopicPartitionOffset & { metadata?: string | null }

export interface PartitionOffset {
  partition: number
  offset: string
}
export type SeekEntry = PartitionOffset
export type FetchOffsetsPartition = PartitionOffset & { metadata: string | null }

export interface TopicOffsets {
  topic: string
  partitions: PartitionOffset[]
}
export interface Offsets {
  topics: TopicOffsets[]
}
export interface OffsetsByTopicPartition extends Offsets {}

export type PartitionMetadata = {
  partitionId: number
  partitionErrorCode: number
  /** -1 without a leader. */
  leader: number
  replicas: number[]
  isr: number[]
  offlineReplicas?: number[]
}

// Instrumentation events

export interface InstrumentationEvent<Payload> {
  id: string
  type: string
  timestamp: number
  payload: Payload
}
export type RemoveInstrumentationEventListener<_Name> = () => void
export type ValueOf<T> = T[keyof T]

export type ConnectEvent = InstrumentationEvent<null>
export type DisconnectEvent = InstrumentationEvent<null>

export type RequestDescription = {
  broker: string
  clientId: string
  correlationId: number
  apiKey: number
  apiName: string
  apiVersion: number
  createdAt: number
  sentAt: number
  pendingDuration: number
}
export type RequestEvent = InstrumentationEvent<RequestDescription & { duration: number; size: number }>
export type RequestTimeoutEvent = InstrumentationEvent<RequestDescription>
export type RequestQueueSizeEvent = InstrumentationEvent<{
  broker: string
  clientId: string
  queueSize: number
}>

export type CommonEvents<Role extends string> = {
  CONNECT: `${Role}.connect`
  DISCONNECT: `${Role}.disconnect`
  REQUEST: `${Role}.network.request`
  REQUEST_TIMEOUT: `${Role}.network.request_timeout`
  REQUEST_QUEUE_SIZE: `${Role}.network.request_queue_size`
}
export type ProducerEvents = CommonEvents<'producer'>
export type AdminEvents = CommonEvents<'admin'>
export type ConsumerEvents = CommonEvents<'consumer'> & {
  GROUP_JOIN: 'consumer.group_join'
  REBALANCING: 'consumer.rebalancing'
  HEARTBEAT: 'consumer.heartbeat'
  RECEIVED_UNSUBSCRIBED_TOPICS: 'consumer.received_unsubscribed_topics'
  FETCH_START: 'consumer.fetch_start'
  FETCH: 'consumer.fetch'
  START_BATCH_PROCESS: 'consumer.start_batch_process'
  END_BATCH_PROCESS: 'consumer.end_batch_process'
  COMMIT_OFFSETS: 'consumer.commit_offsets'
  STOP: 'consumer.stop'
  CRASH: 'consumer.crash'
}

export type GroupIdentity = { groupId: string; memberId: string }
export type ConsumerRebalancingEvent = InstrumentationEvent<GroupIdentity>
export type ConsumerHeartbeatEvent = InstrumentationEvent<GroupIdentity & { groupGenerationId: number }>
export type ConsumerCommitOffsetsEvent = InstrumentationEvent<
  GroupIdentity & { groupGenerationId: number; topics: TopicOffsets[] }
>
export interface IMemberAssignment {
  [topic: string]: number[]
}
export type ConsumerGroupJoinEvent = InstrumentationEvent<
  GroupIdentity & {
    leaderId: string
    isLeader: boolean
    groupProtocol: string
    memberAssignment: IMemberAssignment
    duration: number
  }
>
export type ConsumerReceivedUnsubcribedTopicsEvent = InstrumentationEvent<
  GroupIdentity & {
    generationId: number
    assignedTopics: string[]
    topicsSubscribed: string[]
    topicsNotSubscribed: string[]
  }
>
export type ConsumerFetchStartEvent = InstrumentationEvent<{ nodeId: number }>
export type ConsumerFetchEvent = InstrumentationEvent<{
  nodeId: number
  numberOfBatches: number
  duration: number
}>
export interface IBatchProcessEvent {
  topic: string
  partition: number
  batchSize: number
  firstOffset: string
  lastOffset: string
  highWatermark: string
  offsetLag: string
  offsetLagLow: string
}
export type ConsumerStartBatchProcessEvent = InstrumentationEvent<IBatchProcessEvent>
export type ConsumerEndBatchProcessEvent = InstrumentationEvent<IBatchProcessEvent & { duration: number }>
export type ConsumerCrashEvent = InstrumentationEvent<{ groupId: string; error: Error; restart: boolean }>

// Producing

export interface ProducerConfig {
  createPartitioner?: ICustomPartitioner
  idempotent?: boolean
  transactionalId?: string
  /** Milliseconds; 60,000 by default. */
  transactionTimeout?: number
  allowAutoTopicCreation?: boolean
  /** Milliseconds; 300,000 by default. */
  metadataMaxAge?: number
  maxInFlightRequests?: number
  retry?: RetryOptions
}

export interface IHeaders {
  [name: string]: Buffer | string | (Buffer | string)[] | undefined
}

export interface Message {
  key?: Buffer | string | null
  /** null is a tombstone. */
  value: Buffer | string | null
  headers?: IHeaders
  partition?: number
  timestamp?: string
}

export interface TopicMessages {
  topic: string
  messages: Message[]
}

export interface SendOptions {
  /** -1, the default, waits until the message is committed, 1 for the leader's write, and 0 for nothing. */
  acks?: number
  /** How long the leader waits for the replicas, milliseconds; 30,000 by default. */
  timeout?: number
  compression?: CompressionTypes
}
export interface ProducerRecord extends TopicMessages, SendOptions {}
export interface ProducerBatch extends SendOptions {
  topicMessages?: TopicMessages[]
}

/** Where the messages of one call for one partition were stored. */
export type RecordMetadata = {
  topicName: string
  partition: number
  errorCode: number
  baseOffset?: string
  logAppendTime?: string
  logStartOffset?: string
  offset?: string
  timestamp?: string
}

export type Sender = {
  send(record: ProducerRecord): Promise<RecordMetadata[]>
  sendBatch(batch: ProducerBatch): Promise<RecordMetadata[]>
}

export type Producer = Sender & {
  readonly events: ProducerEvents
  connect(): Promise<void>
  disconnect(): Promise<void>
  transaction(): Promise<Transaction>
  isIdempotent(): boolean
  logger(): Logger
  on(name: 'producer.connect', listener: (event: ConnectEvent) => void): () => void
  on(name: 'producer.disconnect', listener: (event: DisconnectEvent) => void): () => void
  on(name: 'producer.network.request', listener: (event: RequestEvent) => void): () => void
  on(name: 'producer.network.request_timeout', listener: (event: RequestTimeoutEvent) => void): () => void
  on(
    name: 'producer.network.request_queue_size',
    listener: (event: RequestQueueSizeEvent) => void,
  ): () => void
  on(name: ValueOf<ProducerEvents>, listener: (event: InstrumentationEvent<Unchecked>) => void): () => void
}

export type Transaction = Sender & {
  sendOffsets(offsets: Offsets & { consumerGroupId: string }): Promise<void>
  commit(): Promise<void>
  abort(): Promise<void>
  isActive(): boolean
}

export interface PartitionerArgs {
  topic: string
  partitionMetadata: PartitionMetadata[]
  message: Message
}
export type ICustomPartitioner = () => (args: PartitionerArgs) => number
export type DefaultPartitioner = ICustomPartitioner
export type LegacyPartitioner = ICustomPartitioner

export declare const Partitioners: {
  /** Hashes keys as Java's client does. */
  DefaultPartitioner: DefaultPartitioner
  /** Hashes keys as kafkajs 1 did. */
  LegacyPartitioner: LegacyPartitioner
  /** Another name of DefaultPartitioner. */
  JavaCompatiblePartitioner: DefaultPartitioner
}

export declare enum CompressionTypes {
  None = 0,
  GZIP = 1,
  Snappy = 2,
  LZ4 = 3,
  ZSTD = 4,
}

/** All four are built in. A codec that the application assigns replaces the built-in one. */
export declare let CompressionCodecs: {
  [CompressionTypes.GZIP]: () => Unchecked
  [CompressionTypes.Snappy]: () => Unchecked
  [CompressionTypes.LZ4]: () => Unchecked
  [CompressionTypes.ZSTD]: () => Unchecked
}

// Consuming

export interface ConsumerConfig {
  groupId: string
  partitionAssigners?: PartitionAssigner[]
  /** Milliseconds; 30,000 by default. */
  sessionTimeout?: number
  /** Milliseconds; 60,000 by default. */
  rebalanceTimeout?: number
  /** Milliseconds; 3,000 by default. */
  heartbeatInterval?: number
  /** Milliseconds; 300,000 by default. */
  metadataMaxAge?: number
  minBytes?: number
  maxBytes?: number
  maxBytesPerPartition?: number
  maxWaitTimeInMs?: number
  readUncommitted?: boolean
  rackId?: string
  allowAutoTopicCreation?: boolean
  maxInFlightRequests?: number
  retry?: RetryOptions
  /** Not in kafkajs. A static member keeps its partitions when it restarts within the session timeout (KIP-345). */
  groupInstanceId?: string
  /** Not in kafkajs. Kafka's standard assignors, in order of preference, instead of `partitionAssigners`. */
  assignors?: ('cooperative-sticky' | 'sticky' | 'range' | 'roundrobin' | 'RoundRobinAssigner')[]
  /** Not in kafkajs. With 'consumer' the brokers assign the partitions (KIP-848). */
  groupProtocol?: 'classic' | 'consumer'
  /** Not in kafkajs. The brokers' assignor for groupProtocol 'consumer', such as 'uniform' or 'range'. */
  remoteAssignor?: string
  /**
   * Not in kafkajs. A member leaves its group while its handlers neither return nor call `heartbeat` for so many
   * milliseconds; 300,000 by default.
   */
  maxPollInterval?: number
}

export type ConsumerSubscribeTopic = { topic: string | RegExp; fromBeginning?: boolean }
export type ConsumerSubscribeTopics = { topics: (string | RegExp)[]; fromBeginning?: boolean }

export type ConsumerRunConfig = {
  eachMessage?: EachMessageHandler
  eachBatch?: EachBatchHandler
  /** Whether a batch counts as processed when `eachBatch` returns; true by default. */
  eachBatchAutoResolve?: boolean
  partitionsConsumedConcurrently?: number
  /** Commits after each batch; true by default. */
  autoCommit?: boolean
  /** Also commits within a batch, after so many milliseconds. */
  autoCommitInterval?: number | null
  /** Also commits within a batch, after so many messages. */
  autoCommitThreshold?: number | null
}

export interface MessageFields {
  key: Buffer | null
  value: Buffer | null
  offset: string
  timestamp: string
  attributes: number
}
/** The format before Kafka 0.11, which this package never delivers. */
export interface MessageSetEntry extends MessageFields {
  size: number
  headers?: never
}
export interface RecordBatchEntry extends MessageFields {
  headers: IHeaders
  size?: never
}
export type KafkaMessage = MessageSetEntry | RecordBatchEntry

export type Batch = {
  topic: string
  partition: number
  messages: KafkaMessage[]
  highWatermark: string
  isEmpty(): boolean
  firstOffset(): string | null
  lastOffset(): string
  /** The number of offsets in the partition after the last one of the batch. */
  offsetLag(): string
  /** The number of offsets in the partition after the first one of the batch. */
  offsetLagLow(): string
}

export interface EachMessagePayload {
  topic: string
  partition: number
  message: KafkaMessage
  /** Heartbeats are sent in the background. This rejects when the partition is being revoked. */
  heartbeat(): Promise<void>
  /** Pauses the partition, and returns a function that resumes it. */
  pause(): () => void
}

export interface EachBatchPayload {
  batch: Batch
  /** Marks the messages up to this one as processed. */
  resolveOffset(offset: string): void
  /** Commits the given offsets, or else the resolved ones if the interval or the threshold is reached. */
  commitOffsetsIfNecessary(offsets?: Offsets): Promise<void>
  uncommittedOffsets(): OffsetsByTopicPartition
  heartbeat(): Promise<void>
  pause(): () => void
  /** False once the consumer is stopping. */
  isRunning(): boolean
  /** True when the remaining messages are not wanted any more, as after `seek`. */
  isStale(): boolean
}

export type ConsumerEachMessagePayload = EachMessagePayload
export type ConsumerEachBatchPayload = EachBatchPayload
export type EachMessageHandler = (payload: EachMessagePayload) => Promise<void>
export type EachBatchHandler = (payload: EachBatchPayload) => Promise<void>

export type Consumer = {
  readonly events: ConsumerEvents
  connect(): Promise<void>
  disconnect(): Promise<void>
  subscribe(subscription: ConsumerSubscribeTopics | ConsumerSubscribeTopic): Promise<void>
  /** Resolves when the consumer has joined its group. */
  run(config?: ConsumerRunConfig): Promise<void>
  stop(): Promise<void>
  commitOffsets(offsets: TopicPartitionOffsetAndMetadata[]): Promise<void>
  seek(position: TopicPartitionOffset): void
  pause(topics: { topic: string; partitions?: number[] }[]): void
  resume(topics: { topic: string; partitions?: number[] }[]): void
  paused(): TopicPartitions[]
  describeGroup(): Promise<GroupDescription>
  logger(): Logger
  on(name: 'consumer.heartbeat', listener: (event: ConsumerHeartbeatEvent) => void): () => void
  on(name: 'consumer.commit_offsets', listener: (event: ConsumerCommitOffsetsEvent) => void): () => void
  on(name: 'consumer.group_join', listener: (event: ConsumerGroupJoinEvent) => void): () => void
  on(name: 'consumer.fetch_start', listener: (event: ConsumerFetchStartEvent) => void): () => void
  on(name: 'consumer.fetch', listener: (event: ConsumerFetchEvent) => void): () => void
  on(
    name: 'consumer.start_batch_process',
    listener: (event: ConsumerStartBatchProcessEvent) => void,
  ): () => void
  on(name: 'consumer.end_batch_process', listener: (event: ConsumerEndBatchProcessEvent) => void): () => void
  on(name: 'consumer.connect', listener: (event: ConnectEvent) => void): () => void
  on(name: 'consumer.disconnect', listener: (event: DisconnectEvent) => void): () => void
  on(name: 'consumer.stop', listener: (event: InstrumentationEvent<null>) => void): () => void
  on(name: 'consumer.crash', listener: (event: ConsumerCrashEvent) => void): () => void
  on(name: 'consumer.rebalancing', listener: (event: ConsumerRebalancingEvent) => void): () => void
  on(
    name: 'consumer.received_unsubscribed_topics',
    listener: (event: ConsumerReceivedUnsubcribedTopicsEvent) => void,
  ): () => void
  on(name: 'consumer.network.request', listener: (event: RequestEvent) => void): () => void
  on(name: 'consumer.network.request_timeout', listener: (event: RequestTimeoutEvent) => void): () => void
  on(
    name: 'consumer.network.request_queue_size',
    listener: (event: RequestQueueSizeEvent) => void,
  ): () => void
  on(name: ValueOf<ConsumerEvents>, listener: (event: InstrumentationEvent<Unchecked>) => void): () => void
}

// Assigners

export type PartitionAssigner = (config: { cluster: Cluster; groupId: string; logger: Logger }) => Assigner

export type Assigner = {
  name: string
  version: number
  /** What this member tells the leader of the group. */
  protocol(subscription: { topics: string[] }): GroupState
  /** Runs in the leader. */
  assign(group: { members: GroupMember[]; topics: string[] }): Promise<GroupMemberAssignment[]>
}
export type GroupState = { name: string; metadata: Buffer }
export type GroupMember = { memberId: string; memberMetadata: Buffer }
export type GroupMemberAssignment = { memberId: string; memberAssignment: Buffer }
export type Assignment = { [topic: string]: number[] }
export type MemberMetadata = { version: number; topics: string[]; userData: Buffer }
export type MemberAssignment = { version: number; assignment: Assignment; userData: Buffer }

export interface ISerializer<T> {
  encode(value: T): Buffer
  decode(buffer: Buffer): T | null
}

export declare const PartitionAssigners: { roundRobin: PartitionAssigner }
export declare const AssignerProtocol: {
  MemberMetadata: ISerializer<MemberMetadata>
  MemberAssignment: ISerializer<MemberAssignment>
}

export type Without<T, U> = { [Key in Exclude<keyof T, keyof U>]?: never }
export type XOR<T, U> = T | U extends object ? (T & Without<U, T>) | (U & Without<T, U>) : T | U

export type OffsetQuery = { topic: string; partitions: { partition: number }[] } & XOR<
  { fromBeginning: boolean },
  { fromTimestamp: number }
>

/** What an assigner knows of the cluster. */
export type Cluster = {
  connect(): Promise<void>
  disconnect(): Promise<void>
  isConnected(): boolean
  addTargetTopic(topic: string): Promise<void>
  addMultipleTargetTopics(topics: string[]): Promise<void>
  refreshMetadata(): Promise<void>
  refreshMetadataIfNecessary(): Promise<void>
  metadata(): Promise<BrokerMetadata>
  findTopicPartitionMetadata(topic: string): PartitionMetadata[]
  findLeaderForPartitions(topic: string, partitions: number[]): { [nodeId: string]: number[] }
  getNodeIds(): number[]
  findBroker(node: { nodeId: string }): Promise<Broker>
  findControllerBroker(): Promise<Broker>
  findGroupCoordinator(group: { groupId: string }): Promise<Broker>
  findGroupCoordinatorMetadata(group: { groupId: string }): Promise<CoordinatorMetadata>
  removeBroker(address: { host: string; port: number }): void
  defaultOffset(config: { fromBeginning: boolean }): number
  fetchTopicsOffset(topics: OffsetQuery[]): Promise<TopicOffsets[]>
}

export type BrokerAddress = { nodeId: number; host: string; port: number }

export interface CoordinatorMetadata {
  errorCode: number
  coordinator: BrokerAddress
}

export interface BrokerMetadata {
  brokers: (BrokerAddress & { rack?: string })[]
  topicMetadata: { topic: string; topicErrorCode: number; partitionMetadata: PartitionMetadata[] }[]
}

export interface ApiVersions {
  [apiKey: number]: { minVersion: number; maxVersion: number }
}

export type Broker = {
  connect(): Promise<void>
  disconnect(): Promise<void>
  isConnected(): boolean
  apiVersions(): Promise<ApiVersions>
  metadata(topics: string[]): Promise<BrokerMetadata>
  describeGroups: (request: { groupIds: string[] }) => Promise<Unchecked>
  offsetFetch(request: { groupId: string; topics: TopicOffsets[] }): Promise<{ responses: TopicOffsets[] }>
  offsetCommit(
    request: GroupIdentity & { groupGenerationId: number; retentionTime?: number; topics: TopicOffsets[] },
  ): Promise<Unchecked>
  alterPartitionReassignments(request: {
    topics: PartitionReassignment[]
    timeout?: number
  }): Promise<Unchecked>
  listPartitionReassignments: Admin['listPartitionReassignments']
  /** Rejects with KafkaJSNotImplemented: use a consumer. */
  fetch(request: {
    topics: { topic: string; partitions: { partition: number; fetchOffset: string; maxBytes: number }[] }[]
    replicaId?: number
    isolationLevel?: number
    maxWaitTime?: number
    minBytes?: number
    maxBytes?: number
    rackId?: string
  }): Promise<Unchecked>
  /** Rejects with KafkaJSNotImplemented: use a producer. */
  produce(
    request: SendOptions & {
      topicData: {
        topic: string
        partitions: { partition: number; messages: Message[]; firstSequence?: number }[]
      }[]
      transactionalId?: string
      producerId?: number
      producerEpoch?: number
    },
  ): Promise<Unchecked>
}

export type ConsumerGroup = GroupIdentity & { generationId: number; coordinator: Broker }

// Administration

export interface AdminConfig {
  retry?: RetryOptions
}

export type Admin = {
  readonly events: AdminEvents
  connect(): Promise<void>
  disconnect(): Promise<void>
  describeCluster(): Promise<{ clusterId: string; controller: number | null; brokers: BrokerAddress[] }>

  listTopics(): Promise<string[]>
  fetchTopicMetadata(options?: { topics: string[] }): Promise<{ topics: ITopicMetadata[] }>
  /** Resolves with false when the only errors are about topics that exist already. */
  createTopics(options: {
    topics: ITopicConfig[]
    validateOnly?: boolean
    waitForLeaders?: boolean
    timeout?: number
  }): Promise<boolean>
  createPartitions(options: {
    topicPartitions: ITopicPartitionConfig[]
    validateOnly?: boolean
    timeout?: number
  }): Promise<boolean>
  deleteTopics(options: { topics: string[]; timeout?: number }): Promise<void>
  deleteTopicRecords(options: { topic: string; partitions: SeekEntry[] }): Promise<void>
  fetchTopicOffsets(topic: string): Promise<(SeekEntry & { high: string; low: string })[]>
  fetchTopicOffsetsByTimestamp(topic: string, timestamp?: number): Promise<SeekEntry[]>
  alterPartitionReassignments(options: { topics: PartitionReassignment[]; timeout?: number }): Promise<void>
  listPartitionReassignments(options: {
    topics?: TopicPartitions[]
    timeout?: number
  }): Promise<ListPartitionReassignmentsResponse>

  listGroups(): Promise<{ groups: GroupOverview[] }>
  describeGroups(groupIds: string[]): Promise<GroupDescriptions>
  deleteGroups(groupIds: string[]): Promise<DeleteGroupsResult[]>
  fetchOffsets(options: {
    groupId: string
    topics?: string[]
    resolveOffsets?: boolean
  }): Promise<{ topic: string; partitions: FetchOffsetsPartition[] }[]>
  setOffsets(options: { groupId: string; topic: string; partitions: SeekEntry[] }): Promise<void>
  resetOffsets(options: { groupId: string; topic: string; earliest: boolean }): Promise<void>

  describeConfigs(options: {
    resources: ResourceConfigQuery[]
    includeSynonyms: boolean
  }): Promise<DescribeConfigResponse>
  /** Replaces all settings of each resource: those that are not named return to their defaults. */
  alterConfigs(options: { resources: IResourceConfig[]; validateOnly: boolean }): Promise<Unchecked>

  createAcls(options: { acl: AclEntry[] }): Promise<boolean>
  describeAcls(filter: AclFilter): Promise<DescribeAclResponse>
  deleteAcls(options: { filters: AclFilter[] }): Promise<DeleteAclResponse>

  logger(): Logger
  on(name: 'admin.connect', listener: (event: ConnectEvent) => void): () => void
  on(name: 'admin.disconnect', listener: (event: DisconnectEvent) => void): () => void
  on(name: 'admin.network.request', listener: (event: RequestEvent) => void): () => void
  on(name: 'admin.network.request_timeout', listener: (event: RequestTimeoutEvent) => void): () => void
  on(name: 'admin.network.request_queue_size', listener: (event: RequestQueueSizeEvent) => void): () => void
  on(name: ValueOf<AdminEvents>, listener: (event: InstrumentationEvent<Unchecked>) => void): () => void
}

export interface ITopicConfig {
  topic: string
  numPartitions?: number
  replicationFactor?: number
  replicaAssignment?: ReplicaAssignment[]
  configEntries?: IResourceConfigEntry[]
}
export interface ITopicPartitionConfig {
  topic: string
  /** The new total. */
  count: number
  /** The replicas of each new partition. */
  assignments?: number[][]
}
export interface ITopicMetadata {
  name: string
  partitions: PartitionMetadata[]
}
export interface ReplicaAssignment {
  partition: number
  replicas: number[]
}
export interface PartitionReassignment {
  topic: string
  partitionAssignment: ReplicaAssignment[]
}
export interface ListPartitionReassignmentsResponse {
  topics: OngoingTopicReassignment[]
}
export interface OngoingTopicReassignment {
  topic: string
  partitions: OngoingPartitionReassignment[]
}
export interface OngoingPartitionReassignment {
  partitionIndex: number
  replicas: number[]
  addingReplicas?: number[]
  removingReplicas?: number[]
}

export type GroupOverview = { groupId: string; protocolType: string }
export type ConsumerGroupState =
  'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' | 'Dead' | 'Unknown'
export type MemberDescription = {
  memberId: string
  clientId: string
  clientHost: string
  memberMetadata: Buffer
  memberAssignment: Buffer
}
export type GroupDescription = GroupOverview & {
  state: ConsumerGroupState
  protocol: string
  members: MemberDescription[]
}
export type GroupDescriptions = { groups: GroupDescription[] }
export type DeleteGroupsResult = { groupId: string; errorCode?: number; error?: KafkaJSProtocolError }

export declare enum ConfigResourceTypes {
  UNKNOWN = 0,
  TOPIC = 2,
  BROKER = 4,
  BROKER_LOGGER = 8,
}
export declare enum ConfigSource {
  UNKNOWN = 0,
  TOPIC_CONFIG = 1,
  DYNAMIC_BROKER_CONFIG = 2,
  DYNAMIC_DEFAULT_BROKER_CONFIG = 3,
  STATIC_BROKER_CONFIG = 4,
  DEFAULT_CONFIG = 5,
  DYNAMIC_BROKER_LOGGER_CONFIG = 6,
}
export interface ResourceConfigQuery {
  type: ConfigResourceTypes
  name: string
  configNames?: string[]
}
export interface IResourceConfig {
  type: ConfigResourceTypes
  name: string
  configEntries: IResourceConfigEntry[]
}
export interface IResourceConfigEntry {
  name: string
  value: string
}
export interface ConfigSynonyms {
  configName: string
  configValue: string
  configSource: ConfigSource
}
export interface ConfigEntries extends ConfigSynonyms {
  isDefault: boolean
  isSensitive: boolean
  readOnly: boolean
  configSynonyms: ConfigSynonyms[]
}
export interface DescribeConfigResponse {
  throttleTime: number
  resources: {
    resourceType: ConfigResourceTypes
    resourceName: string
    errorCode: number
    errorMessage: string
    configEntries: ConfigEntries[]
  }[]
}

export declare enum AclResourceTypes {
  UNKNOWN = 0,
  ANY = 1,
  TOPIC = 2,
  GROUP = 3,
  CLUSTER = 4,
  TRANSACTIONAL_ID = 5,
  DELEGATION_TOKEN = 6,
}
export declare enum ResourcePatternTypes {
  UNKNOWN = 0,
  ANY = 1,
  MATCH = 2,
  LITERAL = 3,
  PREFIXED = 4,
}
export declare enum AclOperationTypes {
  UNKNOWN = 0,
  ANY = 1,
  ALL = 2,
  READ = 3,
  WRITE = 4,
  CREATE = 5,
  DELETE = 6,
  ALTER = 7,
  DESCRIBE = 8,
  CLUSTER_ACTION = 9,
  DESCRIBE_CONFIGS = 10,
  ALTER_CONFIGS = 11,
  IDEMPOTENT_WRITE = 12,
}
export declare enum AclPermissionTypes {
  UNKNOWN = 0,
  ANY = 1,
  DENY = 2,
  ALLOW = 3,
}
export interface AclResource {
  resourceType: AclResourceTypes
  resourceName: string
  resourcePatternType: ResourcePatternTypes
}
export interface Acl {
  principal: string
  host: string
  operation: AclOperationTypes
  permissionType: AclPermissionTypes
}
export type AclEntry = Acl & AclResource
/** A name, principal or host that is absent matches any. */
export interface AclFilter {
  resourceType: AclResourceTypes
  resourcePatternType: ResourcePatternTypes
  operation: AclOperationTypes
  permissionType: AclPermissionTypes
  resourceName?: string
  principal?: string
  host?: string
}
export interface ErrorFields {
  errorCode: number
  errorMessage?: string
}
export type DescribeAclResource = AclResource & { acls: Acl[] }
export interface DescribeAclResponse extends ErrorFields {
  throttleTime: number
  resources: DescribeAclResource[]
}
export interface MatchingAcl extends Acl, AclResource, ErrorFields {}
export interface DeleteAclFilterResponses extends ErrorFields {
  matchingAcls: MatchingAcl[]
}
export interface DeleteAclResponse {
  throttleTime: number
  filterResponses: DeleteAclFilterResponses[]
}

// Errors

export declare class KafkaJSError extends Error {
  constructor(error: Error | string, metadata?: KafkaJSErrorMetadata)
  readonly name: string
  readonly message: string
  readonly retriable: boolean
  readonly cause?: Error
  readonly helpUrl?: string
}
export interface KafkaJSErrorMetadata {
  retriable?: boolean
  topic?: string
  partitionId?: number
  metadata?: PartitionMetadata
}

export declare class KafkaJSNonRetriableError extends KafkaJSError {
  constructor(error: Error | string)
}

export declare class KafkaJSNumberOfRetriesExceeded extends KafkaJSNonRetriableError {
  constructor(error: Error | string, metadata?: KafkaJSNumberOfRetriesExceededMetadata)
  readonly stack: string
  readonly retryCount: number
  readonly retryTime: number
}
export interface KafkaJSNumberOfRetriesExceededMetadata {
  retryCount: number
  retryTime: number
}

/** A broker has responded with an error code. `type` is its name. */
export declare class KafkaJSProtocolError extends KafkaJSError {
  constructor(error: Error | string)
  readonly type: string
  readonly code: number
}

export declare class KafkaJSOffsetOutOfRange extends KafkaJSProtocolError {
  constructor(error: Error | string, metadata?: KafkaJSOffsetOutOfRangeMetadata)
  readonly topic: string
  readonly partition: number
}
export interface KafkaJSOffsetOutOfRangeMetadata extends TopicPartition {}

export declare class KafkaJSCreateTopicError extends KafkaJSProtocolError {
  constructor(error: Error | string, topic?: string)
  readonly topic: string
}

export declare class KafkaJSAlterPartitionReassignmentsError extends KafkaJSProtocolError {
  constructor(error: Error | string, topic?: string, partition?: number)
  readonly topic?: string
  readonly partition?: number
}

export declare class KafkaJSMemberIdRequired extends KafkaJSProtocolError {
  constructor(error: Error | string, metadata?: { memberId: string })
  readonly memberId: string
}

export declare class KafkaJSAggregateError extends Error {
  constructor(message: Error | string, errors: (Error | string)[])
  readonly errors: (Error | string)[]
}

export declare class KafkaJSConnectionError extends KafkaJSError {
  constructor(error: Error | string, metadata?: KafkaJSConnectionErrorMetadata)
  readonly broker: string
}
export interface KafkaJSConnectionErrorMetadata {
  broker?: string
  code?: string
}

export declare class KafkaJSConnectionClosedError extends KafkaJSConnectionError {
  constructor(error: Error | string, metadata?: { host: string; port: number })
  readonly host: string
  readonly port: number
}

export declare class KafkaJSRequestTimeoutError extends KafkaJSError {
  constructor(error: Error | string, metadata?: KafkaJSRequestTimeoutErrorMetadata)
  readonly broker: string
  readonly correlationId: number
  readonly createdAt: number
  readonly sentAt: number
  readonly pendingDuration: number
}
export interface KafkaJSRequestTimeoutErrorMetadata
  extends Omit<RequestDescription, 'apiKey' | 'apiName' | 'apiVersion'> {}

export declare class KafkaJSMetadataNotLoaded extends KafkaJSError {
  constructor(error?: Error | string)
}

export declare class KafkaJSTopicMetadataNotLoaded extends KafkaJSMetadataNotLoaded {
  constructor(error: Error | string, metadata?: KafkaJSTopicMetadataNotLoadedMetadata)
  readonly topic: string
}
export interface KafkaJSTopicMetadataNotLoadedMetadata {
  topic: string
}

export declare class KafkaJSStaleTopicMetadataAssignment extends KafkaJSError {
  constructor(error: Error | string, metadata?: KafkaJSStaleTopicMetadataAssignmentMetadata)
  readonly topic: string
  readonly unknownPartitions: number
}
export interface KafkaJSStaleTopicMetadataAssignmentMetadata {
  topic: string
  unknownPartitions: PartitionMetadata[]
}

export declare class KafkaJSServerDoesNotSupportApiKey extends KafkaJSNonRetriableError {
  constructor(error: Error | string, metadata?: KafkaJSServerDoesNotSupportApiKeyMetadata)
  readonly apiKey: number
  readonly apiName: string
}
export interface KafkaJSServerDoesNotSupportApiKeyMetadata {
  apiKey: number
  apiName: string
}

export declare class KafkaJSDeleteGroupsError extends KafkaJSError {
  constructor(error: Error | string, groups?: KafkaJSDeleteGroupsErrorGroups[])
  readonly groups: DeleteGroupsResult[]
}
export interface KafkaJSDeleteGroupsErrorGroups {
  groupId: string
  errorCode: number
  error: KafkaJSError
}

export declare class KafkaJSDeleteTopicRecordsError extends KafkaJSError {
  constructor(metadata: KafkaJSDeleteTopicRecordsErrorTopic)
}
export interface KafkaJSDeleteTopicRecordsErrorTopic {
  topic: string
  partitions: KafkaJSDeleteTopicRecordsErrorPartition[]
}
export interface KafkaJSDeleteTopicRecordsErrorPartition extends PartitionOffset {
  error: KafkaJSError
}

export declare class KafkaJSBrokerNotFound extends KafkaJSError {
  constructor(error?: Error | string)
}
export declare class KafkaJSNoBrokerAvailableError extends KafkaJSError {
  constructor(error?: Error | string)
}
export declare class KafkaJSGroupCoordinatorNotFound extends KafkaJSError {
  constructor(error?: Error | string)
}
export declare class KafkaJSSASLAuthenticationError extends KafkaJSError {
  constructor(error?: Error | string)
}
export declare class KafkaJSNotImplemented extends KafkaJSError {
  constructor(error?: Error | string)
}
export declare class KafkaJSTimeout extends KafkaJSError {
  constructor(error?: Error | string)
}
export declare class KafkaJSLockTimeout extends KafkaJSError {
  constructor(error?: Error | string)
}
export declare class KafkaJSPartialMessageError extends KafkaJSError {
  constructor(error?: Error | string)
}
export declare class KafkaJSUnsupportedMagicByteInMessageSet extends KafkaJSError {
  constructor(error?: Error | string)
}
export declare class KafkaJSInvariantViolation extends KafkaJSError {
  constructor(error?: Error | string)
}
export declare class KafkaJSInvalidVarIntError extends KafkaJSError {
  constructor(error?: Error | string)
}
export declare class KafkaJSInvalidLongError extends KafkaJSError {
  constructor(error?: Error | string)
}
export declare class KafkaJSFetcherRebalanceError extends Error {}
