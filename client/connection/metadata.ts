/**
 * Cached metadata: the brokers, the controller, and the topics in use. Refreshed when it is older than
 * `metadataMaxAgeMs`, when a topic is missing, and after an error which shows that it is stale.
 *
 * Producers and consumers ask for the `route` of each partition. That stays usable while the cache is stale, unless an
 * error has put this partition or its leader in doubt. So a failure delays only the partitions that it concerns.
 */
import { type ErrorName, errorName } from '../../src/base/error-codes.ts'
import { BoundedMap } from '../../src/base/maps.ts'
import { Metadata as MetadataApi } from '../../src/protocol/apis/metadata.ts'
import type { ResponseOf } from '../../src/protocol/notation.ts'
import { asKafkaError, BrokerRefused, expectNoError, KafkaError } from '../base/errors.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { ClientSettings } from '../base/settings.ts'
import { type BrokerPool, connectMs } from './broker-pool.ts'
import type { Connection } from './connection.ts'

export interface TopicMetadata {
  readonly name: string
  /** All zeros when the broker sends none. */
  readonly topicId: string
  readonly isInternal: boolean
  /** Indexed by partition number. */
  readonly partitions: readonly PartitionMetadata[]
}

export interface PartitionMetadata {
  readonly index: number
  /** -1 when the partition has no leader. */
  readonly leader: number
  /** -1 when the broker does not send it. */
  readonly leaderEpoch: number
  readonly replicas: readonly number[]
  readonly inSync: readonly number[]
  readonly offline: readonly number[]
}

export interface ClusterMetadata {
  readonly clusterId: string | null
  /** -1 when unknown. */
  readonly controllerId: number
  readonly brokers: readonly BrokerMetadata[]
  readonly topics: ReadonlyMap<string, TopicMetadata>
  /** Requested topics for which the response has an error. */
  readonly errors: ReadonlyMap<string, ErrorName>
}

export interface BrokerMetadata {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

/** The current leader according to a broker that is not the leader (KIP-951). */
export interface LeaderHint {
  /** -1 when that broker does not know it either. */
  readonly leaderId: number
  readonly leaderEpoch: number
  /** The addresses of the brokers that the response names. */
  readonly endpoints: readonly { nodeId: number; host: string; port: number }[]
}

interface CachedTopic {
  readonly topic: TopicMetadata
  lastUsed: number
  /** Monotonic milliseconds of the last response or hint that was not older than the cache. */
  readonly confirmedAt: number
  /** The partitions whose leader has failed a request since. */
  readonly doubted: Set<number>
}

/**
 * For this long the cache wins over responses with earlier leader epochs, because brokers learn of elections at
 * different times. After that the epochs are of another topic: not every broker sends topic ids, and a leader's hint
 * may be about the topic that had this name before.
 */
const laggingMs = 3_000

/** A topic stays in the cache for at least this long after its last use, however often the cache is refreshed. */
const idleMsMin = 300_000

const topicIdsRememberedMax = 100_000

/**
 * The next refresh while one is in progress: it covers the names of all callers that arrive in the meantime.
 */
interface PendingRefresh {
  readonly names: Set<string>
  readonly create: Set<string>
  readonly done: Promise<ClusterMetadata>
}

export class Metadata {
  /** As of the last response. */
  clusterId: string | null = null
  readonly #settings: ClientSettings
  readonly #brokers: BrokerPool
  readonly #topics = new Map<string, CachedTopic>()
  /** By topic id, the cluster that has last described the topic. It outlasts the topic's entry in the cache. */
  readonly #clusterIds = new BoundedMap<string, string | null>(topicIdsRememberedMax)
  #controllerId = -1
  /** Monotonic milliseconds of the last refresh; -Infinity once the cache is known to be stale. */
  #fetchedAt = -Infinity
  /** Monotonic milliseconds from which the use of a route starts a refresh; null while no route may be used. */
  #refreshAt: number | null = null
  /** The brokers to which a connection has failed since the last refresh. */
  readonly #doubtedNodes = new Set<number>()
  /** Monotonic milliseconds; null while requests succeed. */
  #failingSince: number | null = null
  #running: Promise<ClusterMetadata> | null = null
  #next: PendingRefresh | null = null

  constructor(settings: ClientSettings, brokers: BrokerPool) {
    this.#settings = settings
    this.#brokers = brokers
    brokers.onLost = (nodeId) => this.doubtNode(nodeId)
  }

  /** -1 when unknown. */
  get controllerId(): number {
    return this.#controllerId
  }

  /** Returns undefined when the topic is not cached or the cache is too old. */
  cachedTopic(name: string, now = this.#settings.transport.clock.monotonic()): TopicMetadata | undefined {
    if (now - this.#fetchedAt > this.#settings.metadataMaxAgeMs) return undefined
    const cached = this.#topics.get(name)
    if (cached === undefined) return undefined
    cached.lastUsed = now
    return cached.topic
  }

  /** Whether the topic existed when a broker was last asked, however long ago. */
  hasSeen(name: string): boolean {
    return this.#topics.has(name)
  }

  /** The topic as a broker has last described it, however long ago. */
  lastKnownTopic(name: string): TopicMetadata | undefined {
    return this.#topics.get(name)?.topic
  }

  /** Whether the addresses have led to a different cluster, such as a standby, since this topic was last described. */
  isOfFormerCluster(topicId: string): boolean {
    return (this.#clusterIds.get(topicId) ?? this.clusterId) !== this.clusterId
  }

  /** Returns the cached leader of a partition; -1 when it is unknown. */
  cachedLeader(name: string, index: number): number {
    return this.cachedTopic(name)?.partitions[index]?.leader ?? -1
  }

  /** Like `cachedTopic`, but also returns a stale topic. An old cache is then refreshed in the background. */
  usableTopic(name: string, now: number): TopicMetadata | undefined {
    const cached = this.#topics.get(name)
    if (cached === undefined || this.#refreshAt === null || this.#isUnused(cached, now)) return undefined
    cached.lastUsed = now
    if (now >= this.#refreshAt && this.#running === null) {
      this.#refreshAt = now + this.#settings.retryBackoffMaxMs
      this.refresh().catch((cause: unknown) => {
        // Those who need routes then look them up, and report the error.
        if (!asKafkaError(cause).retriable) this.invalidate()
      })
    }
    return cached.topic
  }

  /** Returns the partition if requests for it can go to its leader now. Otherwise the caller needs `findRoutes`. */
  route(name: string, index: number, now: number): PartitionMetadata | undefined {
    const partition = this.usableTopic(name, now)?.partitions[index]
    if (partition === undefined || this.#brokers.address(partition.leader) === undefined) return undefined
    return this.isDoubted(partition.leader) || this.#topics.get(name)?.doubted.has(index)
      ? undefined
      : partition
  }

  /**
   * Makes one attempt to find the routes of all partitions of the topics. Never rejects.
   * @param create those of the topics that a broker may create
   * @returns a function that tells why a partition of these topics has no route, or returns null if it has one
   */
  async findRoutes(
    names: Iterable<string>,
    create: readonly string[] = [],
  ): Promise<(name: string, index: number) => KafkaError | null> {
    const found = await this.#refresh(names, create).catch(asKafkaError)
    return (name, index) => {
      if (this.route(name, index, this.#settings.transport.clock.monotonic()) !== undefined) return null
      if (found instanceof KafkaError) return found
      const topic = found.topics.get(name)
      return topic === undefined ? missingTopic(name, found) : missingLeader(topic, index)
    }
  }

  /** Withholds the route of a partition until the next refresh or hint. */
  doubt(name: string, index: number): void {
    this.#topics.get(name)?.doubted.add(index)
  }

  /** Withholds the routes to a broker until the next refresh. */
  doubtNode(nodeId: number): void {
    this.#doubtedNodes.add(nodeId)
  }

  isDoubted(nodeId: number): boolean {
    return this.#doubtedNodes.has(nodeId)
  }

  /**
   * Updates the leader of a partition after the broker `askedNodeId` responded that it is not the leader.
   * Returns true when the cache now agrees with the hint, on another broker: the caller can then retry
   * immediately.
   */
  applyLeaderHint(name: string, index: number, askedNodeId: number, hint: LeaderHint): boolean {
    const { leaderId, leaderEpoch, endpoints } = hint
    const cached = this.#topics.get(name)
    const partition = cached?.topic.partitions[index]
    if (cached === undefined || partition === undefined || leaderId < 0 || leaderId === askedNodeId)
      return false
    // Epochs start over when a topic is created again, so the cached epoch may have had a different leader.
    if (leaderEpoch <= partition.leaderEpoch)
      return leaderEpoch === partition.leaderEpoch && leaderId === partition.leader
    for (const endpoint of endpoints) this.#brokers.add(endpoint)
    if (this.#brokers.address(leaderId) === undefined) return false
    const partitions = cached.topic.partitions.with(index, { ...partition, leader: leaderId, leaderEpoch })
    cached.doubted.delete(index)
    const confirmedAt = this.#settings.transport.clock.monotonic()
    this.#topics.set(name, { ...cached, topic: { ...cached.topic, partitions }, confirmedAt })
    return true
  }

  /** Makes the next look-up ask a broker. Routes stay usable, and their use soon starts a refresh. */
  markStale(): void {
    const { transport, retryBackoffMaxMs } = this.#settings
    if (this.#refreshAt !== null)
      this.#refreshAt = Math.min(this.#refreshAt, transport.clock.monotonic() + retryBackoffMaxMs)
    this.#fetchedAt = -Infinity
    // The controller may be the broker that failed.
    this.#controllerId = -1
  }

  /** Like `markStale`, but also withholds all routes, as after this client has changed topics or leaders. */
  invalidate(): void {
    this.markStale()
    this.#refreshAt = null
  }

  /**
   * Makes one attempt to look the topic up.
   * @throws BrokerRefused with the topic's error
   */
  async topic(name: string, options: { create?: boolean } = {}): Promise<TopicMetadata> {
    const known = this.cachedTopic(name)
    if (known !== undefined) return known
    const found = await this.refresh([name], options)
    const topic = found.topics.get(name)
    if (topic === undefined) throw missingTopic(name, found)
    return topic
  }

  /**
   * Makes one attempt to look the partition's leader up.
   * @throws KafkaError, retriable when the partition may get a leader
   */
  async leader(name: string, index: number): Promise<PartitionMetadata> {
    const topic = await this.topic(name)
    const partition = topic.partitions[index]
    if (partition !== undefined && partition.leader >= 0) return partition
    if (partition !== undefined) this.markStale()
    throw missingLeader(topic, index)
  }

  /**
   * Asks a broker for `names` and for all topics in use. The request starts after this call: callers that
   * arrive while a refresh is in progress share the next one.
   */
  refresh(names: Iterable<string> = [], options: { create?: boolean } = {}): Promise<ClusterMetadata> {
    const wanted = [...names]
    return this.#refresh(wanted, options.create === true ? wanted : [])
  }

  #refresh(names: Iterable<string>, create: readonly string[]): Promise<ClusterMetadata> {
    if (this.#running === null) return this.#run(new Set(names), new Set(create))
    this.#next ??= this.#after(this.#running)
    for (const name of names) this.#next.names.add(name)
    for (const name of create) this.#next.create.add(name)
    return this.#next.done
  }

  /** Asks a broker without caching the topics. `null` asks for all topics. */
  async fetch(names: readonly string[] | null, create: boolean): Promise<ClusterMetadata> {
    const connection = await this.#brokers.metadataConnection()
    const sentAt = this.#settings.transport.clock.monotonic()
    let metadata: ClusterMetadata
    try {
      metadata = await this.#askAny(connection, (asked) => this.#request(asked, names, create))
    } catch (cause) {
      this.#requestFailed(asKafkaError(cause), sentAt)
      throw cause
    }
    this.#failingSince = null
    this.#brokers.update(metadata.brokers)
    this.#controllerId = metadata.controllerId
    this.clusterId = metadata.clusterId
    return metadata
  }

  /** Also asks a second broker if the first is slow, because a dead machine would hold up every look-up until the timeout. */
  #askAny<T>(first: Connection, ask: (connection: Connection) => Promise<T>): Promise<T> {
    const { clock, localBroker } = this.#settings.transport
    if (localBroker !== undefined || this.#brokers.nodeIds.length < 2) return ask(first)
    return new Promise((resolve, reject) => {
      const timer = clock.setTimer(connectMs, () => {
        this.#brokers
          .anyConnection(first)
          .then(ask)
          .then(resolve, () => {})
      })
      ask(first)
        .finally(() => timer.cancel())
        .then(resolve, reject)
    })
  }

  /** Falls back to the bootstrap addresses when brokers keep accepting connections without returning metadata. */
  #requestFailed(error: KafkaError, sentAt: number): void {
    const { transport, requestTimeoutMs } = this.#settings
    this.#failingSince ??= transport.clock.monotonic()
    // A full queue says nothing about the brokers.
    const isPersistent = error.code !== 'BUFFER_EXHAUSTED' && sentAt - this.#failingSince >= requestTimeoutMs
    if (error.code !== 'REBOOTSTRAP_REQUIRED' && !isPersistent) return
    this.#failingSince = null
    this.invalidate()
    this.#brokers.rebootstrap(error)
  }

  async #request(connection: Connection, names: readonly string[] | null, create: boolean) {
    const response = await connection.request(
      MetadataApi,
      // Version 0 asks for all topics with an empty list, later versions with null.
      (version) => ({
        topics: names === null ? (version === 0 ? [] : null) : [...new Set(names)].map((name) => ({ name })),
        ...(version >= 4 && { allowAutoTopicCreation: create }),
      }),
      this.#settings.requestTimeoutMs,
    )
    const what = `broker ${connection.address}`
    if (errorName(response.errorCode) === 'REBOOTSTRAP_REQUIRED')
      throw new KafkaError('REBOOTSTRAP_REQUIRED', `${what} no longer serves this cluster`, {
        retriable: true,
      })
    expectNoError(response.errorCode, what)
    return parseResponse(response)
  }

  #after(running: Promise<unknown>): PendingRefresh {
    const names = new Set<string>()
    const create = new Set<string>()
    const start = (): Promise<ClusterMetadata> => {
      this.#next = null
      return this.#run(names, create)
    }
    return { names, create, done: running.then(start, start) }
  }

  #run(names: Set<string>, create: Set<string>): Promise<ClusterMetadata> {
    this.#dropUnused()
    for (const name of this.#topics.keys()) names.add(name)
    const running = this.#refreshTopics(names, create).finally(() => {
      if (this.#running === running) this.#running = null
    })
    this.#running = running
    return running
  }

  async #refreshTopics(names: Set<string>, create: Set<string>): Promise<ClusterMetadata> {
    // The request has one flag for all its topics, and only those that a producer writes to may be created.
    const created = create.size > 0 ? await this.fetch([...create], true) : null
    const described = await this.fetch([...names], false)
    const metadata = created === null ? described : withDeniedCreations(described, created)
    this.#brokers.markOffline(offlineBrokers(metadata))
    const now = this.#settings.transport.clock.monotonic()
    for (const [name, received] of metadata.topics) {
      const cached = this.#topics.get(name)
      const isLagging = cached !== undefined && now - cached.confirmedAt < laggingMs
      const topic = isLagging ? withLatestLeaders(cached.topic, received) : received
      this.#clusterIds.set(topic.topicId, metadata.clusterId)
      this.#topics.set(name, {
        topic,
        lastUsed: cached?.lastUsed ?? now,
        confirmedAt: isLagging && topic !== received ? cached.confirmedAt : now,
        doubted: new Set(),
      })
    }
    for (const name of metadata.errors.keys()) this.#topics.delete(name)
    this.#fetchedAt = now
    this.#refreshAt = now + this.#settings.metadataMaxAgeMs
    this.#doubtedNodes.clear()
    return metadata
  }

  #dropUnused(): void {
    const now = this.#settings.transport.clock.monotonic()
    for (const [name, cached] of this.#topics) if (this.#isUnused(cached, now)) this.#topics.delete(name)
  }

  #isUnused({ lastUsed }: CachedTopic, now: number): boolean {
    return now - lastUsed > Math.max(this.#settings.metadataMaxAgeMs, idleMsMin)
  }
}

function missingTopic(name: string, { errors }: ClusterMetadata): KafkaError {
  return new BrokerRefused(errors.get(name) ?? 'UNKNOWN_TOPIC_OR_PARTITION', `topic ${name}`)
}

function missingLeader({ name, partitions }: TopicMetadata, index: number): KafkaError {
  const what = `partition ${name}-${index}`
  return partitions[index] === undefined
    ? new BrokerRefused('UNKNOWN_TOPIC_OR_PARTITION', what, `no such partition, it has ${partitions.length}`)
    : new BrokerRefused('LEADER_NOT_AVAILABLE', what)
}

/**
 * Keeps the cached leader of a partition when the response is older. Brokers may respond with stale metadata,
 * but leader epochs only grow (KIP-320). Returns `received` itself when nothing in it is older.
 */
function withLatestLeaders(cached: TopicMetadata, received: TopicMetadata): TopicMetadata {
  if (cached.topicId !== received.topicId) return received
  const partitions = received.partitions.map((partition) => {
    const before = cached.partitions[partition.index]
    return before !== undefined && before.leaderEpoch > partition.leaderEpoch ? before : partition
  })
  return partitions.every((partition, i) => partition === received.partitions[i])
    ? received
    : { ...received, partitions }
}

/** A topic that the client may describe but not create would otherwise be waited for as a missing one. */
function withDeniedCreations(described: ClusterMetadata, created: ClusterMetadata): ClusterMetadata {
  const denied = [...created.errors].filter(
    ([name, code]) => code === 'TOPIC_AUTHORIZATION_FAILED' && described.errors.has(name),
  )
  return { ...described, errors: new Map([...described.errors, ...denied]) }
}

/** The brokers that have offline replicas and lead nothing. */
function offlineBrokers({ topics }: ClusterMetadata): Set<number> {
  const partitions = [...topics.values()].flatMap((topic) => topic.partitions)
  const offline = new Set(partitions.flatMap((partition) => partition.offline))
  for (const { leader } of partitions) offline.delete(leader)
  return offline
}

function parseResponse(response: ResponseOf<typeof MetadataApi>): ClusterMetadata {
  const nodeIds = new Set(response.brokers.map(({ nodeId }) => nodeId))
  const topics = new Map<string, TopicMetadata>()
  const errors = new Map<string, ErrorName>()
  for (const row of response.topics) {
    if (row.name === null) continue
    if (row.errorCode !== 0) {
      errors.set(row.name, errorName(row.errorCode))
      continue
    }
    const partitions: PartitionMetadata[] = []
    for (const p of row.partitions) {
      partitions[p.partitionIndex] = {
        index: p.partitionIndex,
        // A broker that has just failed may still be named as the leader, although it is missing from the list of
        // brokers. The partition then counts as one without a leader, for which clients pause before they ask again.
        leader: nodeIds.has(p.leaderId) ? p.leaderId : -1,
        leaderEpoch: p.leaderEpoch,
        replicas: p.replicaNodes,
        inSync: p.isrNodes,
        offline: p.offlineReplicas,
      }
    }
    for (let i = 0; i < partitions.length; i++) {
      if (partitions[i] === undefined)
        throw new KafkaError('UNKNOWN_SERVER_ERROR', `topic ${row.name} lacks partition ${i}`)
    }
    topics.set(row.name, { name: row.name, topicId: row.topicId, isInternal: row.isInternal, partitions })
  }
  const { clusterId, controllerId, brokers } = response
  return { clusterId, controllerId, brokers, topics, errors }
}

/** Lists all partitions of the topics. */
export function partitionsOf(topics: Iterable<TopicMetadata>): (TopicPartition & PartitionMetadata)[] {
  return [...topics].flatMap(({ name: topic, partitions }) =>
    partitions.map((partition) => ({ ...partition, topic, partition: partition.index })),
  )
}
