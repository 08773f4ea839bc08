/**
 * The controller as handlers see it. A promise resolves when the decision is committed and in force on this
 * broker: the partitions of a created topic have leaders, and those of a deleted topic are closed.
 */

import type { ClusterCommand, ClusterReplies } from '../../machines/cluster/commands.ts'
import type { Acl, AclFilter } from '../../protocol/acl.ts'

type Asked<T extends ClusterCommand['type']> = Extract<ClusterCommand, { type: T }>
type Without<C, K extends string> = C extends unknown ? Omit<C, K> : never

export type TopicToCreate = Without<
  Asked<'createTopic'>,
  'type' | 'freshId' | 'partitionsMax' | 'unreachable'
>

export interface Controller {
  /**
   * @throws Refused TOPIC_ALREADY_EXISTS (the topic can be used then), INVALID_TOPIC_EXCEPTION,
   *   INVALID_PARTITIONS, INVALID_CONFIG, ...; KAFKA_STORAGE_ERROR: the topic exists now, and some of its
   *   partitions could not be opened here
   */
  createTopic(topic: TopicToCreate): Promise<ClusterReplies['createTopic']>
  /** Returns the definition with which the internal topic of groups or of transactions is created. */
  machineTopic(name: string): TopicToCreate
  /** @throws Refused POLICY_VIOLATION when the cluster would have too many ACLs */
  createAcls(acls: readonly Acl[]): Promise<void>
  deleteAcls(filters: readonly AclFilter[]): Promise<ClusterReplies['deleteAcls']>
  deleteTopic(id: string): Promise<ClusterReplies['deleteTopic']>
  createPartitions(
    partitions: Without<Asked<'createPartitions'>, 'type' | 'partitionsMax' | 'unreachable'>,
  ): Promise<ClusterReplies['createPartitions']>
  alterTopicConfigs(change: Without<Asked<'alterTopicConfigs'>, 'type'>): Promise<void>
  alterBrokerConfigs(change: Without<Asked<'alterBrokerConfigs'>, 'type'>): Promise<void>
  alterGroupConfigs(change: Without<Asked<'alterGroupConfigs'>, 'type'>): Promise<void>
  alterQuotas(change: Without<Asked<'alterQuotas'>, 'type'>): Promise<void>
  /**
   * Resolves when this broker has opened or removed the partitions of a topic as the image says, or has
   * failed to; undefined when nothing is under way. The topic is given by name.
   */
  underWay(topic: string): Promise<void> | undefined
  /**
   * Resolves when all partitions of a new topic have leaders, here or on other brokers, or after a timeout;
   * undefined for a topic that is not new. The topic is given by name.
   */
  beginning(topic: string): Promise<void> | undefined
  /**
   * Resolves to false when `isInitial` and the cluster has had a credential before.
   * @throws Refused UNACCEPTABLE_CREDENTIAL
   */
  setScramCredentials(
    change: Without<Asked<'setScramCredentials'>, 'type' | 'freshDecoyKey'>,
  ): Promise<boolean>
  /** @throws Refused RESOURCE_NOT_FOUND */
  deleteScramCredential(credential: Without<Asked<'deleteScramCredential'>, 'type'>): Promise<void>
  /** Resolves when this broker's image has every change that was committed before the call. @throws Refused */
  catchUp(): Promise<void>
  /** Has the objects of a topic that no longer exists removed from the store. */
  discardTieredTopic(id: string): Promise<void>
  /** A block of producer ids for this broker alone. */
  allocateProducerIds(): Promise<ClusterReplies['allocateProducerIds']>
  /**
   * Moves a partition to other replicas, the preferred leader first; null cancels the reassignment
   * under way. Resolves when the reassignment is decided. It is finished when the image's
   * `reassignments` do not contain it any more.
   * @throws Refused NO_REASSIGNMENT_IN_PROGRESS, INVALID_REPLICA_ASSIGNMENT, UNKNOWN_TOPIC_OR_PARTITION
   */
  reassign(reassignment: Without<Asked<'reassignPartition'>, 'type'>): Promise<void>
  /**
   * Transfers the leadership of a partition to replica `to`. Resolves when that replica leads.
   * @throws Refused ELIGIBLE_LEADERS_NOT_AVAILABLE when it is not in sync, LEADER_NOT_AVAILABLE,
   *   REQUEST_TIMED_OUT
   */
  transferLeadership(topicId: string, index: number, to: number, timeoutMs: number): Promise<void>
  /**
   * Removes a broker from the cluster, and from the controllers if it is one. Its id cannot be used again.
   * @throws Refused BROKER_ID_NOT_REGISTERED; INVALID_REQUEST while it holds replicas, or is the last one
   */
  unregisterBroker(id: number): Promise<void>
  /**
   * Begins or ends the drain of a broker. Resolves when that is decided; the balancer moves the replicas afterwards.
   * @throws Refused BROKER_ID_NOT_REGISTERED; INVALID_REPLICATION_FACTOR or INVALID_REQUEST when too few hosts remain
   */
  drainBroker(id: number, isDraining: boolean): Promise<void>
}
