/**
 * Administration of a cluster: topics, configs, groups, records and replicas. Every call retries retriable
 * errors and rejects with a KafkaError. When some items of a call fail, the error names them, and the others
 * have succeeded.
 */

import type { Acl, AclFilter } from '../../src/protocol/acl.ts'
import type { JobCounts } from '../../src/protocol/apis/describe-jobs.ts'
import type { BrokerStorage } from '../../src/protocol/apis/describe-storage.ts'
import type { BrokerVitals } from '../../src/protocol/apis/describe-vitals.ts'
import type { CommittedOffset, PartitionOffset, Position } from '../base/offsets.ts'
import { checkOptions } from '../base/options.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { BrokerMetadata, TopicMetadata } from '../connection/metadata.ts'
import { committedOffsets } from '../consumer/group-offsets.ts'
import { listOffsets } from '../partitions/list-offsets.ts'
import { discardSnapshot } from '../snapshots/discard.ts'
import { type RetiredSnapshots, retireSnapshots } from '../snapshots/retire.ts'
import type { SnapshotName } from '../snapshots/series.ts'
import * as acls from './admin-acls.ts'
import { type BalancerDescription, describeBalancer, setDraining } from './admin-balancer.ts'
import {
  alterConfigsChecked,
  type ConfigEntry,
  type ConfigResource,
  type ConfigValue,
  describeConfigs,
  type WithConfigValues,
} from './admin-configs.ts'
import {
  type DiscardedHistory,
  type DiscardHistoriesOptions,
  discardHistories,
} from './admin-discard-histories.ts'
import * as features from './admin-features.ts'
import * as groups from './admin-groups.ts'
import { type ElectionType, electLeaders, transferLeadership } from './admin-leaders.ts'
import { allLogDirs, describeStorage, type LogDir, logDirsOf } from './admin-log-dirs.ts'
import { type CreatedQueue, createQueue, type QueueOptions } from './admin-queues.ts'
import {
  describeQuorum,
  describeQuorums,
  type PartitionQuorum,
  type QuorumDescription,
  unregisterBroker,
} from './admin-quorum.ts'
import * as quotas from './admin-quotas.ts'
import * as moves from './admin-reassignments.ts'
import * as remote from './admin-remote-topics.ts'
import { describeRetention, type PartitionRetention, type RetentionOptions } from './admin-retention.ts'
import * as topics from './admin-topics.ts'
import * as transactions from './admin-transactions.ts'
import * as users from './admin-users.ts'
import { describeVitals } from './admin-vitals.ts'
import { type DecommissionOptions, decommission } from './decommission.ts'
import * as descriptions from './group-descriptions.ts'
import { jobCounts } from './job-counts.ts'
import { type WaitOptions, waitOptionNames } from './polling.ts'
import { type DeletedQueue, type DeleteQueueOptions, deleteQueue } from './queue-deletion.ts'
import { describeQueue, listQueues, type QueueDescription, type QueueListing } from './queue-descriptions.ts'
import type { LeaderTransfer } from './transfer-plan.ts'

export interface ClusterDescription {
  readonly clusterId: string | null
  /** -1 when unknown. */
  readonly controllerId: number
  readonly brokers: readonly BrokerMetadata[]
}

export type { LogDir }

/**
 * Options for all calls of an `Admin`. A single call can have its own: `client.admin({ timeoutMs: 500
 * }).listTopics()`.
 */
export interface AdminOptions {
  /** Aborting it rejects calls with `Aborted`. The brokers may still carry out what was requested. */
  readonly signal?: AbortSignal
  /** The time that a call has, all its retries included. Defaults to the client's `callTimeoutMs`. */
  readonly timeoutMs?: number
}

/**
 * Administers a cluster. A config may be a string such as `'1d'` or `'10GiB'`, a number or a boolean. `createTopics`, `createPartitions`, `alterConfigs`,
 * `alterClientQuotas` and `updateFeatures` take `{ validateOnly: true }` as their last argument.
 *
 * `listTopics`, `createPartitions`, `alterConfigs`, `updateFeatures`, `findHangingTransactions`, `awaitReassignments`
 * and `decommission` only log a warning for an unknown option, unless it asks for a dry run of a change.
 */
export class Admin {
  readonly #cluster: Cluster
  readonly #options: AdminOptions

  /** Use `client.admin()`. */
  constructor(cluster: Cluster, options: AdminOptions = {}) {
    checkOptions('admin', options, ['signal', 'timeoutMs'])
    this.#cluster = cluster
    this.#options = options
  }

  #run<T>(what: string, call: (cluster: Cluster) => Promise<T>): Promise<T> {
    return this.#cluster.runInScope(what, this.#options, call)
  }

  /**
   * Creates topics, each given as `{ name, partitions, replicationFactor, configs }`. With `{ ifNotExists: true }`, a
   * topic that exists is no error. It stays as it is, and the result has its actual size, or -1 if the user may not
   * describe it. The call needs Create even for a topic that exists.
   */
  createTopics(
    list: readonly WithConfigValues<topics.NewTopic, 'configs'>[],
    options: { validateOnly?: boolean; ifNotExists?: boolean } = {},
  ): Promise<topics.CreatedTopic[]> {
    return this.#run('createTopics', (cluster) => topics.createTopicsChecked(cluster, list, options))
  }

  /**
   * Creates a queue: a topic and a share group of this name, with backoff and a dead-letter topic. If the queue exists,
   * only the given options change, so a program can call this method at every start. Jobs that were sent before the
   * queue was created are kept. Rejects with UNSUPPORTED_VERSION on Apache Kafka.
   */
  createQueue(name: string, options: QueueOptions = {}): Promise<CreatedQueue> {
    return this.#run('createQueue', (cluster) => createQueue(cluster, name, options))
  }

  /** Lists the declared queues by name. Omits a queue if the user lacks DescribeConfigs on its topic. */
  listQueues(): Promise<QueueListing[]> {
    return this.#run('listQueues', listQueues)
  }

  /**
   * Returns a queue's options, the number of its workers, and the counts of its jobs.
   * @throws KafkaError UNKNOWN_TOPIC_OR_PARTITION if no queue has this name, even if an ordinary topic does
   */
  describeQueue(name: string): Promise<QueueDescription> {
    return this.#run('describeQueue', (cluster) => describeQueue(cluster, name))
  }

  /**
   * Deletes a queue: its jobs, its share group, the group's configs, and its dead-letter topic `dlq.NAME`. `dlq.NAME`
   * is kept if `keepDeadLetters` is set or a different group uses that topic. Calling the method again completes an
   * interrupted deletion.
   * @throws KafkaError NON_EMPTY_GROUP if the queue has workers, or its group has offsets in a different topic
   * @throws KafkaError UNKNOWN_TOPIC_OR_PARTITION if no queue has this name, even if an ordinary topic does
   */
  deleteQueue(name: string, options: DeleteQueueOptions = {}): Promise<DeletedQueue> {
    return this.#run('deleteQueue', (cluster) => deleteQueue(cluster, name, options))
  }

  /** Deletes topics and their records. */
  deleteTopics(names: readonly string[]): Promise<void> {
    return this.#run('deleteTopics', (cluster) => topics.deleteTopics(cluster, names))
  }

  /** Sorted by name. Internal topics are included on request. */
  listTopics(options: { internal?: boolean } = {}): Promise<TopicMetadata[]> {
    return this.#run('listTopics', (cluster) => topics.listTopics(cluster, options))
  }

  /**
   * Creates no topics.
   * @throws KafkaError UNKNOWN_TOPIC_OR_PARTITION
   */
  describeTopics(names: readonly string[]): Promise<TopicMetadata[]> {
    return this.#run('describeTopics', (cluster) => topics.describeTopics(cluster, names))
  }

  /** Adds partitions to a topic. `count` is the new total. */
  createPartitions(topic: string, count: number, options: { validateOnly?: boolean } = {}): Promise<void> {
    return this.#run('createPartitions', (cluster) => topics.createPartitions(cluster, topic, count, options))
  }

  /** Advances log start offsets. Each item has `topic`, `partition` and `before`, which is an offset or 'end'. */
  deleteRecords(list: readonly topics.RecordsToDelete[]): Promise<topics.DeletedRecords[]> {
    return this.#run('deleteRecords', (cluster) => topics.deleteRecords(cluster, list))
  }

  /**
   * Returns what retention does with each segment of these partitions, and why; with `settings`, what it would do
   * if the topic had these. Only lograft's brokers know this.
   * @throws UnsupportedVersion at other brokers
   */
  describeRetention(
    partitions: readonly TopicPartition[],
    options: WithConfigValues<RetentionOptions, 'settings'> = {},
  ): Promise<PartitionRetention[]> {
    return this.#run('describeRetention', (cluster) => describeRetention(cluster, partitions, options))
  }

  /**
   * Lists the topics that other clusters have uploaded to this cluster's object store, and the histories that this
   * cluster has lost, sorted by name.
   * @throws UnsupportedVersion at brokers other than lograft's
   */
  listRemoteTopics(options: { name?: string | undefined } = {}): Promise<remote.RemoteTopic[]> {
    return this.#run('listRemoteTopics', (cluster) => remote.listRemoteTopics(cluster, options))
  }

  /**
   * Creates a topic from one of `listRemoteTopics`, with its partitions, offsets and configs. No records are copied.
   * A call after an interruption continues the work, unless the source has several histories.
   */
  restoreTopic(
    name: string,
    options: WithConfigValues<remote.RestoreTopicOptions, 'configs'> = {},
  ): Promise<remote.RestoredTopic> {
    return this.#run('restoreTopic', (cluster) => remote.restoreTopic(cluster, name, options))
  }

  /**
   * Undoes the newest snapshot of a name and version, which must be at `offset`. Applications that start afterwards rebuild the
   * state from the snapshot before it. It needs Read and Delete on the topic.
   * @throws KafkaError SNAPSHOT_NOT_FOUND without a snapshot at that offset; POLICY_VIOLATION if a newer one exists, or if
   *   its records are deleted, which `lograft.snapshot.undo.ms` delays. Without `allowGaps`, also if they have a gap
   */
  discardSnapshot(
    snapshot: TopicPartition & SnapshotName & { readonly offset: number },
    options: { readonly allowGaps?: boolean } = {},
  ): Promise<void> {
    return this.#run('discardSnapshot', (cluster) => discardSnapshot(cluster, snapshot, options))
  }

  /**
   * Removes a name of snapshots, or one version, from all or some partitions. The records that only it has held are deleted
   * at once. Stop its application first, which would hold the log again. It needs Read and Delete on the topic.
   * @throws KafkaError SNAPSHOT_NOT_FOUND; POLICY_VIOLATION for a version that has the only state of its name, and
   *   without `allowLoss: true` for a name whose state cannot be rebuilt, or for the last one that keeps the history
   */
  retireSnapshots(snapshots: RetiredSnapshots): Promise<void> {
    return this.#run('retireSnapshots', (cluster) => retireSnapshots(cluster, snapshots))
  }

  /**
   * Gives up histories of a topic that this cluster has uploaded and no longer continues. Their objects are removed within
   * minutes after the last of them. It is refused while a topic of this cluster that was restored from them reads them.
   */
  async discardHistories(name: string, options: DiscardHistoriesOptions = {}): Promise<DiscardedHistory[]> {
    const { clusterId } = await this.describeCluster()
    return await this.#run('discardHistories', (cluster) =>
      discardHistories(cluster, name, clusterId ?? '', options),
    )
  }

  /**
   * Creates ACLs such as `{ principal: 'User:shop', operation: 'Write', resourceType: 'Topic', resourceName: 'orders'
   * }`. The defaults are `patternType: 'Literal'`, `host: '*'` and `permissionType: 'Allow'`. An ACL that exists is no
   * error.
   */
  createAcls(list: readonly acls.NewAcl[]): Promise<void> {
    return this.#run('createAcls', (cluster) => acls.createAcls(cluster, list))
  }

  /** Returns the ACLs that match. A filter matches any value of a field that it omits. */
  describeAcls(filter: AclFilter = {}): Promise<Acl[]> {
    return this.#run('describeAcls', (cluster) => acls.describeAcls(cluster, filter))
  }

  /** Deletes and returns the ACLs that match any of the filters. The filter `{}` matches all. */
  deleteAcls(filters: readonly AclFilter[]): Promise<Acl[]> {
    return this.#run('deleteAcls', (cluster) => acls.deleteAcls(cluster, filters))
  }

  /** Returns the quotas of the entities that have all parts of `filter`; with `strict`, no other parts. */
  describeClientQuotas(filter: quotas.QuotaEntity = {}, options: { strict?: boolean } = {}) {
    return this.#run('describeClientQuotas', (cluster) =>
      quotas.describeClientQuotas(cluster, filter, options),
    )
  }

  /**
   * Changes the given quotas of an entity and leaves its others alone. null names the default in an entity, as in `{
   * user: 'alice', clientId: null }`, and removes a quota in the changes.
   */
  alterClientQuotas(
    entity: quotas.QuotaEntity,
    changes: quotas.QuotaChanges,
    options: { validateOnly?: boolean } = {},
  ) {
    return this.#run('alterClientQuotas', (cluster) =>
      quotas.alterClientQuotas(cluster, entity, changes, options),
    )
  }

  /** Sorted by name; all users unless some are named. @throws KafkaError RESOURCE_NOT_FOUND */
  describeUserScramCredentials(names: readonly string[] | null = null): Promise<users.ScramUser[]> {
    return this.#run('describeUserScramCredentials', (cluster) =>
      users.describeUserScramCredentials(cluster, names),
    )
  }

  /** Creates a user, or changes its password for one mechanism. */
  setScramCredential(credential: users.NewScramCredential): Promise<void> {
    return this.#run('setScramCredential', (cluster) => users.setScramCredential(cluster, credential))
  }

  /** @throws KafkaError RESOURCE_NOT_FOUND */
  deleteScramCredential(credential: users.ScramCredentialName): Promise<void> {
    return this.#run('deleteScramCredential', (cluster) => users.deleteScramCredential(cluster, credential))
  }

  /** Returns all configs, or only those of `names`. */
  describeConfigs(resource: ConfigResource, names: readonly string[] | null = null): Promise<ConfigEntry[]> {
    return this.#run('describeConfigs', (cluster) => describeConfigs(cluster, resource, names))
  }

  /**
   * Changes the given configs of a topic, broker or group, such as `{ type: 'topic', name }`, and leaves all others
   * alone. null restores the default. Unlike Kafka's tools, it can end a queue or retention by snapshots. A new limit
   * on a topic with plain `cleanup.policy=snapshot` is refused, and any other limit without effect is logged as a warning.
   */
  alterConfigs(
    resource: ConfigResource,
    changes: { readonly [name: string]: ConfigValue | null },
    options: { validateOnly?: boolean } = {},
  ): Promise<void> {
    return this.#run('alterConfigs', (cluster) => alterConfigsChecked(cluster, resource, changes, options))
  }

  /**
   * Returns the offset that each `{ topic, partition, at }` stands for at present. `at` is 'beginning', 'end', an
   * offset, or `{ timestamp }` for the first record at or after that time.
   */
  listOffsets(
    positions: readonly (TopicPartition & { readonly at: Position })[],
  ): Promise<PartitionOffset[]> {
    return this.#run('listOffsets', (cluster) => listOffsets(cluster, positions))
  }

  /** Lists groups. The option `types` selects among 'classic', 'consumer' and 'share'. */
  listGroups(options: descriptions.ListGroupsOptions = {}): Promise<descriptions.GroupListing[]> {
    return this.#run('listGroups', (cluster) => descriptions.listGroups(cluster, options))
  }

  /** Describes a group of any type, and its members. */
  describeGroup(groupId: string): Promise<descriptions.GroupDescription> {
    return this.#run('describeGroup', (cluster) => descriptions.describeGroup(cluster, groupId))
  }

  /**
   * Returns the lag in every partition for a result of `describeGroup`, without waiting for transactions. For a share
   * group, `committed` is the start offset, and `lag` counts the unfinished records.
   */
  groupOffsets(group: groups.DescribedGroup): Promise<groups.GroupOffset[]> {
    return this.#run('groupOffsets', (cluster) => groups.groupOffsets(cluster, group))
  }

  /**
   * Counts the ready, delayed, active and failed jobs of a share group, by topic. Rejects with UNSUPPORTED_VERSION at
   * Apache Kafka.
   */
  jobCounts(groupId: string): Promise<JobCounts> {
    return this.#run('jobCounts', (cluster) => jobCounts(cluster, groupId))
  }

  /**
   * Waits for open transactions that commit offsets of the group, unless `requireStable` is false. It does not apply to
   * share groups.
   */
  committedOffsets(
    groupId: string,
    options: { readonly requireStable?: boolean } = {},
  ): Promise<CommittedOffset[]> {
    return this.#run('committedOffsets', (cluster) => {
      checkOptions('committedOffsets', options, ['requireStable'])
      return committedOffsets(cluster, groupId, null, options.requireStable)
    })
  }

  /**
   * Moves the offsets of a group without members; `to` is a position or `{ shiftBy }`. A share group gets all records
   * from there again, and is created with `type: 'share'` if it is missing. A group of `snapshots.consumer` is refused
   * with POLICY_VIOLATION, because it ignores its offsets.
   */
  resetOffsets(groupId: string, options: groups.ResetOptions): Promise<groups.OffsetReset[]> {
    return this.#run('resetOffsets', async (cluster) =>
      (await groups.resetOffsets(cluster, groupId, options)).map(({ start, end, ...reset }) => reset),
    )
  }

  /** Deletes groups without members. */
  deleteGroups(groupIds: readonly string[]): Promise<void> {
    return this.#run('deleteGroups', (cluster) => groups.deleteGroups(cluster, groupIds))
  }

  /** Deletes committed offsets. For a share group it needs all partitions of a topic, and no members. */
  deleteOffsets(groupId: string, partitions: readonly TopicPartition[]): Promise<void> {
    return this.#run('deleteOffsets', (cluster) => groups.deleteOffsets(cluster, groupId, partitions))
  }

  /** Returns the cluster's id, controller and brokers. */
  async describeCluster(): Promise<ClusterDescription> {
    const { clusterId, controllerId, brokers } = await this.#run('describeCluster', (cluster) =>
      cluster.retry('the cluster', () => cluster.metadata.fetch([], false)),
    )
    return { clusterId, controllerId, brokers }
  }

  /** Returns the size of all replicas on the brokers' disks, for all brokers unless ids are given. */
  async describeLogDirs(nodeIds?: readonly number[]): Promise<LogDir[]> {
    if (nodeIds === undefined) return await this.#run('describeLogDirs', allLogDirs)
    const brokers = [...new Set(nodeIds)]
    const perBroker = await this.#run('describeLogDirs', (cluster) =>
      Promise.all(brokers.map((nodeId) => logDirsOf(cluster, nodeId))),
    )
    return perBroker.flat()
  }

  /** Lists the features that the controller supports, each with the cluster's level. */
  describeFeatures(): Promise<features.FeatureDescription[]> {
    return this.#run('describeFeatures', (cluster) => features.describeFeatures(cluster))
  }

  /** Finalizes higher levels, by feature name. Brokers that do not support them can no longer start. */
  updateFeatures(
    levels: Readonly<Record<string, number>>,
    options: features.UpdateFeaturesOptions = {},
  ): Promise<void> {
    return this.#run('updateFeatures', (cluster) => features.updateFeatures(cluster, levels, options))
  }

  /** Describes the Raft quorum of the controllers, as seen by its leader. */
  describeQuorum(): Promise<QuorumDescription> {
    return this.#run('describeQuorum', (cluster) => describeQuorum(cluster))
  }

  /** Describes the Raft quorums of partitions, as seen by their leaders. */
  describeQuorums(partitions: readonly TopicPartition[]): Promise<PartitionQuorum[]> {
    return this.#run('describeQuorums', (cluster) => describeQuorums(cluster, partitions))
  }

  /**
   * Describes the hosts and drains of the brokers, and what the balancer is doing.
   * @throws UnsupportedVersion at other brokers than lograft's
   */
  describeBalancer(): Promise<BalancerDescription> {
    return this.#run('describeBalancer', describeBalancer)
  }

  /**
   * Describes each broker's unrepaired damage, disk plan and kept copies. Brokers that do not report are left out.
   * @throws UnsupportedVersion at brokers other than lograft's
   */
  describeStorage(): Promise<BrokerStorage[]> {
    return this.#run('describeStorage', describeStorage)
  }

  /**
   * Describes each broker's latencies, and why it is slow or degraded.
   * @throws UnsupportedVersion at brokers other than lograft's
   */
  describeVitals(): Promise<BrokerVitals[]> {
    return this.#run('describeVitals', describeVitals)
  }

  /** Has the controller move all replicas off a broker and keep new ones away. `describeBalancer` shows the progress. */
  drainBroker(nodeId: number): Promise<void> {
    return this.#run('drainBroker', (cluster) => setDraining(cluster, nodeId, true))
  }

  /** Lets a draining or drained broker have replicas again. Moves in progress finish. */
  cancelDrain(nodeId: number): Promise<void> {
    return this.#run('cancelDrain', (cluster) => setDraining(cluster, nodeId, false))
  }

  /** Starts or cancels reassignments. `awaitReassignments` waits for their completion. */
  alterPartitionReassignments(list: readonly moves.Reassignment[]): Promise<void> {
    return this.#run('alterPartitionReassignments', (cluster) =>
      moves.alterPartitionReassignments(cluster, list),
    )
  }

  /** Returns reassignments in progress, of all partitions unless some are given. */
  listPartitionReassignments(
    partitions: readonly TopicPartition[] | null = null,
  ): Promise<moves.OngoingReassignment[]> {
    return this.#run('listPartitionReassignments', (cluster) =>
      moves.listPartitionReassignments(cluster, partitions),
    )
  }

  /** Resolves when no reassignment of these partitions is in progress. */
  awaitReassignments(partitions: readonly TopicPartition[], options: WaitOptions = {}): Promise<void> {
    return this.#run('awaitReassignments', (cluster) =>
      moves.awaitReassignments(cluster, partitions, { ...this.#waitOptions, ...options }),
    )
  }

  /** Returns the partitions that have a new leader. */
  electLeaders(
    partitions: readonly TopicPartition[],
    type: ElectionType = 'preferred',
  ): Promise<TopicPartition[]> {
    return this.#run('electLeaders', (cluster) => electLeaders(cluster, partitions, type))
  }

  /** Transfers leadership to in-sync replicas and makes these the preferred leaders. */
  transferLeadership(transfers: readonly LeaderTransfer[]): Promise<void> {
    return this.#run('transferLeadership', (cluster) => transferLeadership(cluster, transfers))
  }

  /** Lists the transactional ids that the coordinators of the cluster know, each with its state. */
  listTransactions(): Promise<transactions.TransactionListing[]> {
    return this.#run('listTransactions', (cluster) => transactions.listTransactions(cluster))
  }

  /** @throws KafkaError TRANSACTIONAL_ID_NOT_FOUND */
  describeTransaction(transactionalId: string): Promise<transactions.TransactionDescription> {
    return this.#run('describeTransaction', (cluster) =>
      transactions.describeTransaction(cluster, transactionalId),
    )
  }

  /** Fences the producer of a transactional id, whose open transaction is aborted. */
  fenceProducer(transactionalId: string): Promise<void> {
    return this.#run('fenceProducer', (cluster) => transactions.fenceProducer(cluster, transactionalId))
  }

  /**
   * Finds transactions that nothing will end: they are open in a partition, and their coordinator does not know.
   * Consumers with read_committed do not get past them.
   */
  findHangingTransactions(
    options: transactions.HangingOptions = {},
  ): Promise<transactions.OpenTransaction[]> {
    return this.#run('findHangingTransactions', (cluster) =>
      transactions.findHangingTransactions(cluster, options),
    )
  }

  /** Aborts a transaction that `findHangingTransactions` has found. */
  abortHangingTransaction(
    transaction: TopicPartition & { readonly startOffset: number },
  ): Promise<transactions.OpenTransaction> {
    return this.#run('abortHangingTransaction', (cluster) =>
      transactions.abortHangingTransaction(cluster, transaction),
    )
  }

  /** Removes a broker without replicas from the cluster. */
  unregisterBroker(nodeId: number): Promise<void> {
    return this.#run('unregisterBroker', (cluster) => unregisterBroker(cluster, nodeId))
  }

  /**
   * Moves all replicas off a broker and removes it from the cluster. A call after an interruption continues
   * the work.
   */
  decommission(nodeId: number, options: DecommissionOptions = {}): Promise<void> {
    return this.#run('decommission', (cluster) => {
      const all = { ...this.#waitOptions, ...options }
      checkOptions('decommission', all, [...waitOptionNames, 'concurrentMoves'])
      return decommission(cluster, nodeId, all)
    })
  }

  /** @internal For lograft's own tools, which use parts of the client that are not public. */
  withCluster<T>(call: (cluster: Cluster) => Promise<T>, what = 'rebalance'): Promise<T> {
    return this.#run(what, call)
  }

  get #waitOptions(): { timeoutMs: number | undefined } {
    return { timeoutMs: this.#options.timeoutMs }
  }
}
