import { AclIndex } from '../security/acl-index.ts'
import { Quotas } from '../security/quotas.ts'
import { emptyScramState, type ScramState } from '../security/scram-credentials.ts'

/**
 * The state of the cluster as the controller replicates it: brokers, topics and their placements,
 * settings, producer ids. Every broker keeps this state, its image of the cluster, and answers
 * Metadata requests from it.
 */
export interface ClusterState {
  clusterId: string
  /** The finalized feature level (features.ts); 0 in a cluster that has never finalized one. */
  finalizedLevel: number
  readonly brokers: Map<number, RegisteredBroker>
  readonly topics: Topics
  acls: AclIndex
  /** Dynamic settings by node id; '' holds the defaults of all brokers. */
  readonly brokerConfigs: Map<string, ReadonlyMap<string, string>>
  /** By group id. A group without configs has no entry. */
  readonly groupConfigs: Map<string, ReadonlyMap<string, string>>
  scram: ScramState
  readonly quotas: Quotas
  /** The first producer id that is not allocated. */
  nextProducerId: number
  /** The id of the next reassignment. */
  nextReassignmentId: number
  /**
   * Ids of removed brokers. They are never used again: a new disk would not know what
   * the old one promised.
   */
  readonly retired: Set<number>
}

export interface RegisteredBroker {
  readonly id: number
  /** Generated with the data folder: a broker whose disk was wiped has another one. */
  readonly diskId: string
  /** Rises with each start and each new disk, from feature level 3 on. Absent: 0. */
  readonly diskEpoch?: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  /** The address for other brokers; null when this broker does not listen for them. */
  readonly peerHost: string | null
  readonly peerPort: number
  /** The highest feature level that the broker supports; 0 for a release that does not register one. */
  readonly maxLevel: number
  /** The advertised listeners, of which `host` and `port` are the primary one. Releases below level 3 have none. */
  readonly endpoints?: readonly Endpoint[]
  /** The broker was lost in a cluster recovery. It has been admitted with a new disk, and has not registered since. */
  readonly isReturning?: boolean
}

export interface Endpoint {
  readonly name: string
  readonly protocol: string
  readonly host: string
  readonly port: number
}

/** A reassignment under way. It is cancelled by one back to `from`. */
export interface Reassignment {
  /** Never reused, so that a late report about an earlier one does not finish this one. */
  readonly id: number
  /** The replicas before the reassignment. */
  readonly from: readonly number[]
  /** The wanted replicas, the preferred leader first. */
  readonly to: readonly number[]
}

/**
 * For a partition that was ever reassigned: the first voters of its quorum, and those that
 * have held it without a break.
 */
interface Origin {
  readonly voters: readonly number[]
  readonly kept: readonly number[]
}

export interface Topic {
  readonly name: string
  /** A uuid that is never reused. */
  readonly id: string
  /**
   * The replicas by partition index, the preferred leader first; during a reassignment both the old and the
   * new ones. Only `Topics` changes them.
   */
  placements: readonly (readonly number[])[]
  /** Reassignments under way, by partition index. */
  reassignments: ReadonlyMap<number, Reassignment>
  /** By partition index; only partitions that were ever reassigned have one. */
  origins: ReadonlyMap<number, Origin>
  /** The settings that were given for this topic, under Kafka's names. */
  configs: ReadonlyMap<string, string>
}

/** All topics. The look-ups that decisions need take constant time. */
class Topics {
  readonly #byName = new Map<string, Topic>()
  readonly #byId = new Map<string, Topic>()
  readonly #byMetricName = new Map<string, Topic>()
  #partitions = 0
  #version = 0

  byName(name: string): Topic | undefined {
    return this.#byName.get(name)
  }
  byId(id: string): Topic | undefined {
    return this.#byId.get(id)
  }
  all(): IterableIterator<Topic> {
    return this.#byName.values()
  }
  get size(): number {
    return this.#byName.size
  }
  /** The number of partitions of all topics together. */
  get partitions(): number {
    return this.#partitions
  }
  /** Grows when a topic is added or removed, or gets more partitions. */
  get version(): number {
    return this.#version
  }
  /** The topic that has the same name in metrics as `name` would have. */
  withSameMetricName(name: string): Topic | undefined {
    return this.#byMetricName.get(metricName(name))
  }
  add(topic: Topic): void {
    this.#byName.set(topic.name, topic)
    this.#byId.set(topic.id, topic)
    this.#byMetricName.set(metricName(topic.name), topic)
    this.#partitions += topic.placements.length
    this.#version++
  }
  addPartitions(topic: Topic, added: Topic['placements']): void {
    topic.placements = [...topic.placements, ...added]
    this.#partitions += added.length
    this.#version++
  }
  startReassignment(topic: Topic, index: number, reassignment: Reassignment): void {
    const holders = topic.placements[index] ?? []
    if (!topic.origins.has(index)) {
      topic.origins = new Map(topic.origins).set(index, { voters: holders, kept: holders })
    }
    topic.reassignments = new Map(topic.reassignments).set(index, reassignment)
    topic.placements = topic.placements.with(index, [...new Set([...reassignment.to, ...holders])])
  }
  finishReassignment(topic: Topic, index: number): void {
    const reassignments = new Map(topic.reassignments)
    const to = reassignments.get(index)?.to ?? []
    reassignments.delete(index)
    topic.reassignments = reassignments
    const { voters, kept } = topic.origins.get(index) ?? { voters: to, kept: to }
    topic.origins = new Map(topic.origins).set(index, { voters, kept: kept.filter((id) => to.includes(id)) })
    topic.placements = topic.placements.with(index, to)
  }
  remove(topic: Topic): void {
    this.#byName.delete(topic.name)
    this.#byId.delete(topic.id)
    this.#byMetricName.delete(metricName(topic.name))
    this.#partitions -= topic.placements.length
    this.#version++
  }
}

/** Kafka's metrics replace dots with underscores. */
function metricName(topic: string): string {
  return topic.replaceAll('.', '_')
}

export function emptyClusterState(): ClusterState {
  return {
    clusterId: '',
    finalizedLevel: 0,
    brokers: new Map(),
    topics: new Topics(),
    acls: new AclIndex(),
    brokerConfigs: new Map(),
    groupConfigs: new Map(),
    scram: emptyScramState(),
    quotas: new Quotas(),
    nextProducerId: 0,
    nextReassignmentId: 1,
    retired: new Set(),
  }
}

/**
 * The initial voters with which `broker` opens its replica: the first voters of the quorum, or none on a
 * broker that was added later. A broker that left and came back was added later, too: its log is new and must
 * not count as that of the earlier voter.
 */
export function votersAtOpen(topic: Topic, index: number, broker: number): readonly number[] {
  const origin = topic.origins.get(index)
  if (origin === undefined) return topic.placements[index] ?? []
  return origin.kept.includes(broker) ? origin.voters : []
}

/**
 * Copies `source` into `target`. Topics that both have keep their objects, because partitions refer to them.
 */
export function replaceClusterState(target: ClusterState, source: ClusterState): void {
  target.acls = source.acls
  target.clusterId = source.clusterId
  target.finalizedLevel = source.finalizedLevel
  target.scram = source.scram
  target.nextProducerId = source.nextProducerId
  target.nextReassignmentId = source.nextReassignmentId
  target.brokers.clear()
  for (const [id, broker] of source.brokers) target.brokers.set(id, broker)
  target.brokerConfigs.clear()
  for (const [broker, configs] of source.brokerConfigs) target.brokerConfigs.set(broker, configs)
  target.groupConfigs.clear()
  for (const [groupId, configs] of source.groupConfigs) target.groupConfigs.set(groupId, configs)
  target.quotas.replaceAll(source.quotas.all())
  target.retired.clear()
  for (const id of source.retired) target.retired.add(id)
  const before = [...target.topics.all()]
  for (const topic of before) target.topics.remove(topic)
  for (const topic of source.topics.all()) {
    const known = before.find(({ id }) => id === topic.id)
    target.topics.add(known === undefined ? topic : Object.assign(known, topic))
  }
}
