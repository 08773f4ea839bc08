import { brokerOf } from '../../base/member.ts'
import { AclIndex } from '../security/acl-index.ts'
import { Quotas } from '../security/quotas.ts'
import { emptyScramState, type ScramState } from '../security/scram-credentials.ts'
import { Copies } from './copies.ts'

/**
 * The state of the cluster as the controller replicates it: brokers, topics and their placements,
 * settings, producer ids. Every broker keeps this state, its image of the cluster, and serves Metadata requests from
 * it.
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
  /** The configs by group id. A group without configs has no entry. */
  readonly groupConfigs: Map<string, ReadonlyMap<string, string>>
  scram: ScramState
  readonly quotas: Quotas
  /** The first producer id that is not allocated. */
  nextProducerId: number
  /** The id of the next reassignment below feature level 4. */
  nextReassignmentId: number
  /**
   * Ids of removed brokers. They are never used again: a new disk would not know what
   * the old one promised.
   */
  readonly retired: Set<number>
  /**
   * The ids of recently deleted topics, from feature level 4 on, so that a broker that was offline removes their files.
   */
  readonly deletedTopics: Set<string>
  /** By the name of a recently deleted topic: the `epochFloor` of the next topic with that name. */
  readonly epochFloors: Map<string, number>
  /**
   * The ids of topics that were tiered, and have been deleted or reconfigured since. A deleted one stays until its
   * objects are removed from the store.
   */
  readonly formerlyTiered: Set<string>
  copies: Copies
}

export interface RegisteredBroker {
  readonly id: number
  /** The id of its data directory, generated when that is created. A wiped disk gets a new one. */
  readonly diskId: string
  /** The disk epoch, which rises with each start and each new disk from feature level 3 on. It defaults to 0. */
  readonly diskEpoch?: number
  /** The incarnation of its replica of the metadata log (base/member.ts). Absent: 0. */
  readonly incarnation?: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  /** Its failure domain (hosts.ts), whereas `host` is its address. */
  readonly hostName?: string
  /** Its `remote.log.storage.system.enable`. */
  readonly hasObjectStore?: boolean
  /** The address for other brokers; null when this broker does not listen for them. */
  readonly peerHost: string | null
  readonly peerPort: number
  /** The highest feature level that the broker supports; 0 for a release that does not register one. */
  readonly maxLevel: number
  /** The advertised listeners, of which `host` and `port` are the primary one. Releases below level 3 have none. */
  readonly endpoints?: readonly Endpoint[]
  /** The broker was lost in a cluster recovery. It has been admitted with a new disk, and has not registered since. */
  readonly isReturning?: boolean
  /** An operator has asked for its replicas to be moved away (drains.ts). */
  readonly isDraining?: boolean
  /** Why it leads only what no other broker can (degraded-brokers.ts). Absent or empty: it is not degraded. */
  readonly degradedBy?: string
  /** Its replaced disks that may return with their replicas, each with its last epoch (replaced-disks.ts). */
  readonly formerDisks?: readonly DiskVersion[]
  /** Its replicas that were given up, because it returned with an older state of them. Some may be replaced by now. */
  readonly disowned?: readonly ReplicaId[]
}

export interface DiskVersion {
  readonly diskId: string
  readonly diskEpoch: number
}

/** One replica of a broker. */
export interface ReplicaId {
  readonly topicId: string
  readonly index: number
  readonly incarnation: number
}

export interface Endpoint {
  readonly name: string
  readonly protocol: string
  readonly host: string
  readonly port: number
}

/** A reassignment in progress. To cancel it, the partition is reassigned back to `from`. */
export interface Reassignment {
  /** Identifies the reassignment below feature level 4. From level 4 on it is 0, and the revision identifies it. */
  readonly id: number
  /** The replicas before the reassignment. */
  readonly from: readonly number[]
  /** The wanted replicas, the preferred leader first. */
  readonly to: readonly number[]
  /** True when it replaces lost replicas on the same brokers, and no operator has asked for it. */
  readonly isRepair: boolean
  /** Why the balancer has started it; absent for a repair and for an operator's reassignment. */
  readonly reason?: MoveReason
}

export const moveReasons = ['absence', 'drain', 'disk', 'balance', 'leaders', 'growth'] as const
export type MoveReason = (typeof moveReasons)[number]

/** The replication factor to which a topic grows unless somebody has chosen one. */
export const fullFactor = 3

export const factorSources = ['default', 'chosen'] as const
export type FactorSource = (typeof factorSources)[number]

/** Which replicas a partition has had, if it was ever reassigned. */
export interface PlacementHistory {
  /** The first voters of its quorum, which are in force until the log has a mark of voters. */
  readonly founders: readonly number[]
  /**
   * The founders that still have their original replica. A replica's incarnation does not show whether it is an original,
   * because replicas that were added below feature level 4 have incarnation 0 too.
   */
  readonly kept: readonly number[]
  /** Rises with every reassignment, from feature level 4 on. It becomes the incarnation of the replicas added then. */
  readonly revision: number
  /** The members on the brokers of `Topic.placements`, in the same order. */
  readonly members: readonly number[]
  /**
   * The members that a cluster recovery has given up, each until its replacement is finished. Acknowledgements do not
   * wait for their brokers. Earlier releases drop this field, which can only delay acknowledgements.
   */
  readonly givenUp?: readonly number[]
}

/** Where a partition belongs, as members (base/member.ts). */
export interface Placement {
  readonly revision: number
  /** Every replica that may exist. Any other has been released, and never returns. */
  readonly members: readonly number[]
  readonly reassignment: Reassignment | null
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
  readonly reassignments: Map<number, Reassignment>
  /** The histories by partition index, only for partitions that were ever reassigned. */
  readonly histories: Map<number, PlacementHistory>
  /** The settings that were given for this topic, under Kafka's names. */
  configs: ReadonlyMap<string, string>
  /**
   * The default of `lograft.retention.prompt`: true for a topic that was created at feature level 6 or above. It is no
   * config, because tools that reconcile configs would remove it.
   */
  readonly hasPromptDefault?: boolean
  /**
   * Its leader epochs begin above this one. librdkafka remembers the epochs of a deleted topic under its name, and
   * ignores the leaders of a successor until they have reached them.
   */
  readonly epochFloor?: number
  /**
   * Whether a Metadata request auto-created the topic. That can happen when a client sends jobs to a job queue before
   * the queue is declared. Earlier releases drop this field, and the topic then counts as explicitly created.
   */
  readonly isAutoCreated?: boolean
  /**
   * Whether a request, a reassignment or a setting has chosen its replication factor. It is absent if that is unknown,
   * because the topic was created below feature level 10.
   */
  factorSource?: FactorSource
}

/** All topics. The look-ups that decisions need take constant time. */
class Topics {
  readonly #byName = new Map<string, Topic>()
  readonly #byId = new Map<string, Topic>()
  readonly #byMetricName = new Map<string, Topic>()
  readonly #reassigning = new Set<Topic>()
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
  /** The topics that have a reassignment in progress. */
  get reassigning(): ReadonlySet<Topic> {
    return this.#reassigning
  }
  /** Grows when a topic is added or removed, or gets more partitions. */
  get version(): number {
    return this.#version
  }
  /** Returns the topic whose name equals `name` when dots are replaced by underscores, as in metrics. */
  withSameMetricName(name: string): Topic | undefined {
    return this.#byMetricName.get(metricName(name))
  }
  add(topic: Topic): void {
    this.#byName.set(topic.name, topic)
    this.#byId.set(topic.id, topic)
    this.#byMetricName.set(metricName(topic.name), topic)
    if (topic.reassignments.size > 0) this.#reassigning.add(topic)
    this.#partitions += topic.placements.length
    this.#version++
  }
  addPartitions(topic: Topic, added: Topic['placements']): void {
    topic.placements = [...topic.placements, ...added]
    this.#partitions += added.length
    this.#version++
  }
  place(topic: Topic, index: number, placed: Placement & Pick<PlacementHistory, 'givenUp'>): void {
    const { revision, members, reassignment } = placed
    const { founders, kept, givenUp: earlier = [] } = historyOf(topic, index)
    const givenUp = (placed.givenUp ?? earlier).filter(
      (one) => reassignment !== null || members.includes(one),
    )
    topic.histories.set(index, {
      founders,
      kept: kept.filter((id) => members.includes(id)),
      revision,
      members,
      ...(givenUp.length > 0 && { givenUp }),
    })
    if (reassignment === null) topic.reassignments.delete(index)
    else topic.reassignments.set(index, reassignment)
    if (topic.reassignments.size > 0) this.#reassigning.add(topic)
    else this.#reassigning.delete(topic)
    topic.placements = topic.placements.with(index, members.map(brokerOf))
  }

  remove(topic: Topic): void {
    this.#byName.delete(topic.name)
    this.#byId.delete(topic.id)
    this.#byMetricName.delete(metricName(topic.name))
    this.#reassigning.delete(topic)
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
    deletedTopics: new Set(),
    epochFloors: new Map(),
    formerlyTiered: new Set(),
    copies: new Copies(),
  }
}

/** The brokers that may get new replicas. */
export function openBrokers({ brokers }: Readonly<ClusterState>): RegisteredBroker[] {
  return [...brokers.values()].filter(({ isDraining }) => isDraining !== true)
}

export function historyOf(topic: Topic, index: number): PlacementHistory {
  const brokers = topic.placements[index] ?? []
  return topic.histories.get(index) ?? { founders: brokers, kept: brokers, revision: 0, members: brokers }
}

export function placementOf(topic: Topic, index: number): Placement {
  const { revision, members } = historyOf(topic, index)
  return { revision, members, reassignment: topic.reassignments.get(index) ?? null }
}

/** The replicas that a partition has once its reassignment, if any, is finished. */
export function intendedReplicas(topic: Topic, index: number): readonly number[] {
  return topic.reassignments.get(index)?.to ?? topic.placements[index] ?? []
}

/** The reassignment of a partition that an operator or the balancer has asked for. An operator may cancel it. */
export function moveOf(topic: Topic, index: number): Reassignment | undefined {
  const reassignment = topic.reassignments.get(index)
  return reassignment?.isRepair === true ? undefined : reassignment
}

/** The reassignments in progress that the balancer has started. */
export function balancerMoves({ topics }: Readonly<ClusterState>) {
  return [...topics.reassigning].flatMap((topic) =>
    [...topic.reassignments].flatMap(([index, { from, to, reason }]) =>
      reason === undefined ? [] : [{ topic, index, from, to, reason }],
    ),
  )
}

/**
 * Copies `source` into `target`. Topics that both have keep their objects, because partitions refer to them.
 */
export function replaceClusterState(target: ClusterState, source: ClusterState): void {
  target.acls = source.acls
  target.copies = source.copies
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
  target.deletedTopics.clear()
  for (const id of source.deletedTopics) target.deletedTopics.add(id)
  target.epochFloors.clear()
  for (const [name, epoch] of source.epochFloors) target.epochFloors.set(name, epoch)
  target.formerlyTiered.clear()
  for (const id of source.formerlyTiered) target.formerlyTiered.add(id)
  const before = [...target.topics.all()]
  for (const topic of before) target.topics.remove(topic)
  for (const topic of source.topics.all()) {
    const known = before.find(({ id }) => id === topic.id)
    target.topics.add(known === undefined ? topic : Object.assign(known, topic))
  }
}
