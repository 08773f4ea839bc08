/** The `cluster` that assigners get, and from which tracers read the cluster id. */

import { commitOffsets } from '../consumer/group-offsets.ts'
import { listOffsets } from '../partitions/list-offsets.ts'
import { describeGroups, fetchGroupOffsets } from './admin-groups.ts'
import { alterPartitionReassignments, listPartitionReassignments } from './admin-topics.ts'
import { specialOffsets } from './constants.ts'
import { KafkaJSBrokerNotFound, KafkaJSNotImplemented } from './errors.ts'
import { fetchMetadata, isUnknownTopic, loadTopics, partitionMetadataOf } from './metadata.ts'
import { byTopic, flattenOffsets, toPosition } from './offsets.ts'
import type { Session } from './session.ts'
import type {
  Broker,
  BrokerAddress,
  BrokerMetadata,
  Cluster,
  CoordinatorMetadata,
  OffsetQuery,
  PartitionMetadata,
  TopicOffsets,
} from './types.ts'

export class ClusterView implements Cluster {
  readonly targetTopics = new Set<string>()
  readonly #session: Session

  constructor(session: Session) {
    this.#session = session
  }

  /** dd-trace and OpenTelemetry read the cluster's metadata from this property. */
  get brokerPool(): { metadata: { clusterId: string } | null } {
    const clusterId = this.#session.cluster?.metadata.clusterId ?? null
    return { metadata: clusterId === null ? null : { clusterId } }
  }

  connect(): Promise<void> {
    return this.#session.connect()
  }

  disconnect(): Promise<void> {
    return this.#session.disconnect()
  }

  isConnected(): boolean {
    return this.#session.cluster?.brokers.hasConnected === true
  }

  addTargetTopic(topic: string): Promise<void> {
    return this.addMultipleTargetTopics([topic])
  }

  async addMultipleTargetTopics(topics: string[]): Promise<void> {
    await this.#session.retry(
      (cluster) => loadTopics(cluster, topics, this.#session.createsTopics),
      isUnknownTopic,
    )
    for (const topic of topics) this.targetTopics.add(topic)
  }

  async refreshMetadata(): Promise<void> {
    await this.#session.retry(({ metadata }) => metadata.refresh(this.targetTopics))
  }

  /** Does not connect: a tracer calls it before each send, which must not revive a producer that is disconnected. */
  async refreshMetadataIfNecessary(): Promise<void> {
    const metadata = this.#session.cluster?.metadata
    if (
      metadata !== undefined &&
      [...this.targetTopics].some((topic) => metadata.cachedTopic(topic) === undefined)
    )
      await this.refreshMetadata()
  }

  metadata({ topics = [] }: { topics?: string[] } = {}): Promise<BrokerMetadata> {
    return this.#session.retry((cluster) => fetchMetadata(cluster, topics), isUnknownTopic)
  }

  findTopicPartitionMetadata(name: string): PartitionMetadata[] {
    const topic = this.#session.cluster?.metadata.lastKnownTopic(name)
    return topic === undefined ? [] : partitionMetadataOf(topic)
  }

  findLeaderForPartitions(topic: string, partitions: number[]): { [nodeId: string]: number[] } {
    const known = this.findTopicPartitionMetadata(topic)
    const byLeader: { [nodeId: string]: number[] } = {}
    for (const { leader, partitionId } of partitions.flatMap((partition) => known[partition] ?? []))
      byLeader[leader] = [...(byLeader[leader] ?? []), partitionId]
    return byLeader
  }

  getNodeIds(): number[] {
    return [...(this.#session.cluster?.brokers.nodeIds ?? [])]
  }

  async findBroker({ nodeId }: { nodeId: string | number }): Promise<Broker> {
    return this.#broker(await this.#address(Number(nodeId)))
  }

  async findControllerBroker(): Promise<Broker> {
    const { controllerId } = await this.#session.retry(({ metadata }) => metadata.refresh())
    return this.findBroker({ nodeId: controllerId })
  }

  async findGroupCoordinator(group: { groupId: string }): Promise<Broker> {
    return this.#broker((await this.findGroupCoordinatorMetadata(group)).coordinator)
  }

  async findGroupCoordinatorMetadata({ groupId }: { groupId: string }): Promise<CoordinatorMetadata> {
    const nodeId = await this.#session.retry((cluster) => cluster.coordinator(groupId))
    return { errorCode: 0, coordinator: await this.#address(nodeId) }
  }

  /** Only drops the cached routes, because the client takes its list of brokers from each Metadata response. */
  removeBroker(): void {
    this.#session.cluster?.forgetRoutes()
  }

  defaultOffset({ fromBeginning }: { fromBeginning: boolean }): number {
    return fromBeginning ? specialOffsets.EARLIEST_OFFSET : specialOffsets.LATEST_OFFSET
  }

  async fetchTopicsOffset(topics: OffsetQuery[]): Promise<TopicOffsets[]> {
    const wanted = topics.flatMap(({ topic, partitions, fromBeginning = false, fromTimestamp }) => {
      const position = toPosition(fromTimestamp ?? this.defaultOffset({ fromBeginning }))
      const at = typeof position === 'number' ? { timestamp: position } : position
      return partitions.map(({ partition }) => ({ topic, partition, at }))
    })
    return byTopic(await this.#session.retry((cluster) => listOffsets(cluster, wanted)))
  }

  async #address(nodeId: number): Promise<BrokerAddress> {
    const address = (await this.#session.open()).brokers.address(nodeId)
    if (address === undefined) throw new KafkaJSBrokerNotFound(`Broker ${nodeId} is not in the cluster`)
    return { nodeId, ...address }
  }

  /** The client routes each request to the broker that is responsible for it, whichever one this is. */
  #broker({ nodeId }: BrokerAddress): Broker & { nodeId: number } {
    const session = this.#session
    const connection = () => session.retry((cluster) => cluster.connection(nodeId, 'main'))
    return {
      nodeId,
      connect: async () => void (await connection()),
      // The connection is shared with the consumer.
      disconnect: async () => {},
      isConnected: () => this.isConnected(),
      apiVersions: async () =>
        Object.fromEntries(
          [...(await connection()).versions].map(([key, { min, max }]) => [
            key,
            { minVersion: min, maxVersion: max },
          ]),
        ),
      metadata: (topics = []) => this.metadata({ topics }),
      describeGroups: ({ groupIds }) => describeGroups(session, groupIds),
      offsetFetch: async ({ groupId, topics }) => ({
        responses: await fetchGroupOffsets(session, groupId, topics),
      }),
      offsetCommit: ({ groupId, memberId, groupGenerationId: generationId, topics }) =>
        session.retry((cluster) =>
          commitOffsets(
            cluster,
            { groupId, memberId, generationId, groupInstanceId: null },
            flattenOffsets(topics),
          ),
        ),
      alterPartitionReassignments: (request) => alterPartitionReassignments(session, request),
      listPartitionReassignments: (request) => listPartitionReassignments(session, request),
      fetch: () => Promise.reject(new KafkaJSNotImplemented('broker.fetch is not supported: use a consumer')),
      produce: () =>
        Promise.reject(new KafkaJSNotImplemented('broker.produce is not supported: use a producer')),
    }
  }
}
