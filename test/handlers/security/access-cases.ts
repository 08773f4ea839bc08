/** A request for every API, on which the tests of authorization run. */

import { zeroUuid } from '../../../src/base/uuid.ts'
import { encodeAcl, encodeAclFilter } from '../../../src/protocol/acl-codes.ts'
import { AddOffsetsToTxn } from '../../../src/protocol/apis/add-offsets-to-txn.ts'
import { AddPartitionsToTxn } from '../../../src/protocol/apis/add-partitions-to-txn.ts'
import { AlterClientQuotas } from '../../../src/protocol/apis/alter-client-quotas.ts'
import { AlterConfigs } from '../../../src/protocol/apis/alter-configs.ts'
import { AlterPartitionReassignments } from '../../../src/protocol/apis/alter-partition-reassignments.ts'
import { AlterReplicaLogDirs } from '../../../src/protocol/apis/alter-replica-log-dirs.ts'
import { AlterShareGroupOffsets } from '../../../src/protocol/apis/alter-share-group-offsets.ts'
import { AlterSnapshots } from '../../../src/protocol/apis/alter-snapshots.ts'
import { AlterUserScramCredentials } from '../../../src/protocol/apis/alter-user-scram-credentials.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { ConditionalProduce } from '../../../src/protocol/apis/conditional-produce.ts'
import { ConsumerGroupDescribe } from '../../../src/protocol/apis/consumer-group-describe.ts'
import { ConsumerGroupHeartbeat } from '../../../src/protocol/apis/consumer-group-heartbeat.ts'
import { CreateAcls } from '../../../src/protocol/apis/create-acls.ts'
import { CreatePartitions } from '../../../src/protocol/apis/create-partitions.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import { DeleteAcls } from '../../../src/protocol/apis/delete-acls.ts'
import { DeleteGroups } from '../../../src/protocol/apis/delete-groups.ts'
import { DeleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { DeleteShareGroupOffsets } from '../../../src/protocol/apis/delete-share-group-offsets.ts'
import { DeleteTopics } from '../../../src/protocol/apis/delete-topics.ts'
import { DescribeAcls } from '../../../src/protocol/apis/describe-acls.ts'
import { DescribeBalancer } from '../../../src/protocol/apis/describe-balancer.ts'
import { DescribeClientQuotas } from '../../../src/protocol/apis/describe-client-quotas.ts'
import { DescribeCluster } from '../../../src/protocol/apis/describe-cluster.ts'
import { DescribeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { DescribeCopies } from '../../../src/protocol/apis/describe-copies.ts'
import { DescribeGroups } from '../../../src/protocol/apis/describe-groups.ts'
import { DescribeJobs } from '../../../src/protocol/apis/describe-jobs.ts'
import { DescribeLogDirs } from '../../../src/protocol/apis/describe-log-dirs.ts'
import { DescribeLogs } from '../../../src/protocol/apis/describe-logs.ts'
import { DescribeProducers } from '../../../src/protocol/apis/describe-producers.ts'
import { DescribeQuorum } from '../../../src/protocol/apis/describe-quorum.ts'
import { DescribeRetention } from '../../../src/protocol/apis/describe-retention.ts'
import { DescribeShareGroupOffsets } from '../../../src/protocol/apis/describe-share-group-offsets.ts'
import { DescribeSnapshots } from '../../../src/protocol/apis/describe-snapshots.ts'
import { DescribeStorage } from '../../../src/protocol/apis/describe-storage.ts'
import { DescribeTopicPartitions } from '../../../src/protocol/apis/describe-topic-partitions.ts'
import { DescribeTransactions } from '../../../src/protocol/apis/describe-transactions.ts'
import { DescribeUserScramCredentials } from '../../../src/protocol/apis/describe-user-scram-credentials.ts'
import { DescribeVitals } from '../../../src/protocol/apis/describe-vitals.ts'
import { DiscardHistories } from '../../../src/protocol/apis/discard-histories.ts'
import { DiscardSnapshot } from '../../../src/protocol/apis/discard-snapshot.ts'
import { DrainBroker } from '../../../src/protocol/apis/drain-broker.ts'
import { ElectLeaders } from '../../../src/protocol/apis/elect-leaders.ts'
import { EndTxn } from '../../../src/protocol/apis/end-txn.ts'
import { ExportCluster } from '../../../src/protocol/apis/export-cluster.ts'
import { ExportGroups } from '../../../src/protocol/apis/export-groups.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { Heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { HoldCommits } from '../../../src/protocol/apis/hold-commits.ts'
import { ImportRecords } from '../../../src/protocol/apis/import-records.ts'
import { IncrementalAlterConfigs } from '../../../src/protocol/apis/incremental-alter-configs.ts'
import { InitProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { JoinGroup } from '../../../src/protocol/apis/join-group.ts'
import { LeaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { ListConfigResources } from '../../../src/protocol/apis/list-config-resources.ts'
import { ListGroups } from '../../../src/protocol/apis/list-groups.ts'
import { ListOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { ListPartitionReassignments } from '../../../src/protocol/apis/list-partition-reassignments.ts'
import { ListRemoteTopics } from '../../../src/protocol/apis/list-remote-topics.ts'
import { ListTransactions } from '../../../src/protocol/apis/list-transactions.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { OffsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { OffsetDelete } from '../../../src/protocol/apis/offset-delete.ts'
import { OffsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { OffsetForLeaderEpoch } from '../../../src/protocol/apis/offset-for-leader-epoch.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { PromoteTopics } from '../../../src/protocol/apis/promote-topics.ts'
import { ReportMigration } from '../../../src/protocol/apis/report-migration.ts'
import { RestorePartitions } from '../../../src/protocol/apis/restore-partitions.ts'
import { ShareAcknowledge } from '../../../src/protocol/apis/share-acknowledge.ts'
import { ShareFetch } from '../../../src/protocol/apis/share-fetch.ts'
import { ShareGroupDescribe } from '../../../src/protocol/apis/share-group-describe.ts'
import { ShareGroupHeartbeat } from '../../../src/protocol/apis/share-group-heartbeat.ts'
import { SyncGroup } from '../../../src/protocol/apis/sync-group.ts'
import { TxnOffsetCommit } from '../../../src/protocol/apis/txn-offset-commit.ts'
import { UnregisterBroker } from '../../../src/protocol/apis/unregister-broker.ts'
import { UpdateFeatures } from '../../../src/protocol/apis/update-features.ts'
import { WriteTxnMarkers } from '../../../src/protocol/apis/write-txn-markers.ts'
import type { AnyApi, RequestInput } from '../../../src/protocol/notation.ts'
import { aclOf } from '../../machines/security/acls.ts'
import { batchOf } from '../fixture.ts'

export interface TopicRef {
  readonly name: string
  readonly topicId: string
}

/** What a request names. An API that takes a single resource takes the first. */
export interface Targets {
  readonly topics: readonly [TopicRef, ...TopicRef[]]
  readonly groups: readonly [string, ...string[]]
  readonly transactionalIds: readonly [string, ...string[]]
  /** The subject of ACLs, quotas and credentials. */
  readonly user: string
}

export interface AccessCase {
  readonly api: AnyApi
  readonly title: string
  readonly minVersion: number
  /** 'error': an authorization error. 'nothing': an empty list. 'public': the response needs no permission. */
  readonly withoutRights: 'error' | 'nothing' | 'public'
  request(targets: Targets, version: number): unknown
}

function of<A extends AnyApi>(
  api: A,
  request: (targets: Targets, version: number) => RequestInput<A>,
  { variant = '', minVersion = api.min, withoutRights = 'error' as AccessCase['withoutRights'] } = {},
): AccessCase {
  return { api, title: `${api.name} ${variant}`.trim(), minVersion, withoutRights, request }
}

const timeoutMs = 30_000
/** No such producer or member exists, so an authorized request fails at the coordinator. */
const producer = { producerId: 987_654, producerEpoch: 0 }
const member = ({ groups }: Targets) => ({ groupId: groups[0], memberId: 'stranger', generationId: 1 })
const subscriber = (targets: Targets) => ({
  ...member(targets),
  memberEpoch: 1,
  subscribedTopicNames: targets.topics.map(({ name }) => name),
})
const transaction = ({ transactionalIds }: Targets) => ({ transactionalId: transactionalIds[0], ...producer })
const withPartitions = <P>({ topics }: Targets, partition: P) =>
  topics.map((topic) => ({
    ...topic,
    topic: topic.name,
    topicName: topic.name,
    partitions: [partition],
    partitionIndexes: [0],
  }))
const commit = { partitionIndex: 0, committedOffset: 2, committedMetadata: null }
/** Kafka fails a whole share request that has an unknown topic id. enforcement.test.ts covers the topics. */
const shareRequest = (targets: Targets) => ({ ...member(targets), topics: [] })
const topicResources = ({ topics }: Targets) =>
  topics.map(({ name }) => ({ resourceType: 2, resourceName: name }))
const retention = { name: 'delete.retention.ms', value: '1234567', configOperation: 0 }
const userAcl = ({ user }: Targets) => aclOf({ principal: `User:${user}`, resourceName: user })

const produced = ({ topics }: Targets, records: Buffer) => ({
  acks: -1,
  timeoutMs,
  topicData: topics.map((topic) => ({ ...topic, partitionData: [{ index: 0, records: [records] }] })),
})

const offsetsOf = (targets: Targets, version: number, isForAll: boolean) => {
  const topics = isForAll ? null : withPartitions(targets, 0)
  if (version < 8) return { groupId: targets.groups[0], topics }
  return { groups: targets.groups.map((groupId) => ({ groupId, topics })) }
}

/** Those that delete come last. */
export const accessCases: readonly AccessCase[] = [
  of(ApiVersions, () => ({ clientSoftwareName: 'test', clientSoftwareVersion: '1' }), {
    withoutRights: 'public',
  }),
  of(DescribeCluster, () => ({ includeClusterAuthorizedOperations: true }), { withoutRights: 'public' }),
  of(Metadata, ({ topics }, version) => ({
    // Before version 4 a missing topic is always created.
    topics: topics
      .filter(({ name }) => version >= 4 || !name.endsWith('missing'))
      .map(({ name }) => ({ name })),
    allowAutoTopicCreation: version < 4,
    includeTopicAuthorizedOperations: version >= 8,
  })),
  of(Metadata, ({ topics }) => ({ topics: topics.map(({ topicId }) => ({ topicId, name: null })) }), {
    variant: 'by id',
    minVersion: 12,
  }),
  of(Metadata, (_, version) => ({ topics: version === 0 ? [] : null }), {
    variant: 'of all topics',
    withoutRights: 'nothing',
  }),
  of(DescribeTopicPartitions, ({ topics }) => ({ topics, cursor: null })),
  of(DescribeTopicPartitions, () => ({ topics: [], cursor: null }), {
    variant: 'of all topics',
    withoutRights: 'nothing',
  }),
  of(Produce, (targets) => produced(targets, batchOf(['value']))),
  of(
    Produce,
    (targets) => ({
      ...produced(targets, batchOf(['value'], { ...producer, baseSequence: 0, isTransactional: true })),
      transactionalId: targets.transactionalIds[0],
    }),
    { variant: 'in a transaction' },
  ),
  of(DescribeSnapshots, ({ topics: [{ topicId }] }) => ({ topicId, index: 0 })),
  of(AlterSnapshots, ({ topics: [{ topicId }] }) => ({
    topicId,
    index: 0,
    action: 0,
    name: 'a',
    version: 1,
  })),
  of(DiscardSnapshot, ({ topics: [{ topicId }] }) => ({ topicId, index: 0, offset: 1, uploadId: 'a' })),
  of(ConditionalProduce, ({ topics: [{ topicId }] }) => ({
    topicId,
    index: 0,
    expectedEnd: 3,
    timeoutMs,
    records: batchOf(['value']),
  })),
  of(ImportRecords, ({ topics }) => ({
    timeoutMs,
    topics: topics.map(({ topicId }) => ({
      topicId,
      partitions: [{ index: 0, expectedEnd: 3, endOffset: 5, logStartOffset: 0, records: [] }],
    })),
  })),
  of(Fetch, (targets) => ({
    maxWaitMs: 0,
    minBytes: 0,
    topics: withPartitions(targets, { partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }),
  })),
  of(ListOffsets, (targets) => ({
    replicaId: -1,
    topics: withPartitions(targets, { partitionIndex: 0, timestamp: -1 }),
  })),
  of(OffsetForLeaderEpoch, (targets) => ({
    topics: withPartitions(targets, { partition: 0, leaderEpoch: 0 }),
  })),
  of(DescribeProducers, (targets) => ({ topics: withPartitions(targets, 0) })),
  of(DescribeRetention, (targets) => ({ topics: withPartitions(targets, 0), settings: [] })),
  of(ExportCluster, () => ({ includeCredentials: false })),
  of(DescribeLogs, ({ topics }) => ({
    partitions: [{ topicId: topics[0].topicId, index: 0, fromOffset: 0 }],
  })),
  of(ExportGroups, () => ({ index: 0 })),
  of(HoldCommits, ({ topics }) => ({ holdId: topics[0].topicId, durationMs: 1, partitions: [] })),
  of(ListRemoteTopics, () => ({ name: null, cursor: null })),
  of(DiscardHistories, ({ topics }) => ({ topicId: topics[0].topicId, histories: [], validateOnly: false })),
  of(RestorePartitions, ({ topics }) => ({ topic: topics[0].name, source: '', partitions: [0] })),
  of(DescribeLogDirs, () => ({ topics: null }), { variant: 'of all topics', withoutRights: 'nothing' }),
  of(DescribeLogDirs, (targets) => ({ topics: withPartitions(targets, 0) }), { minVersion: 3 }),
  of(AlterReplicaLogDirs, (targets) => ({
    dirs: [{ path: '/nowhere', topics: withPartitions(targets, 0) }],
  })),
  of(CreateTopics, ({ topics }, version) => ({
    topics: topics.map(({ name }) => ({
      ...{ name: name.replace(/missing$/, `new${version}`), numPartitions: 1, replicationFactor: 1 },
      ...{ assignments: [], configs: [] },
    })),
  })),
  of(CreatePartitions, ({ topics }) => ({
    topics: topics.map(({ name }) => ({ name, count: 2, assignments: null })),
    ...{ timeoutMs, validateOnly: false },
  })),
  of(DescribeConfigs, (targets) => ({
    resources: [
      ...topicResources(targets),
      { resourceType: 4, resourceName: '1' },
      ...targets.groups.map((resourceName) => ({ resourceType: 32, resourceName })),
    ].map((resource) => ({ ...resource, configurationKeys: ['delete.retention.ms'] })),
  })),
  of(ListConfigResources, () => ({})),
  of(AlterConfigs, (targets) => ({
    resources: topicResources(targets).map((resource) => ({ ...resource, configs: [retention] })),
    validateOnly: false,
  })),
  of(IncrementalAlterConfigs, (targets) => ({
    resources: [
      ...topicResources(targets).map((resource) => ({ ...resource, configs: [retention] })),
      {
        resourceType: 4,
        resourceName: '',
        configs: [{ ...retention, name: 'log.cleaner.delete.retention.ms' }],
      },
    ],
    validateOnly: false,
  })),
  of(AlterPartitionReassignments, (targets) => ({
    topics: withPartitions(targets, { partitionIndex: 0, replicas: null }),
  })),
  of(ListPartitionReassignments, () => ({ topics: null })),
  of(ElectLeaders, (targets) => ({ topicPartitions: withPartitions(targets, 0) })),
  of(DescribeQuorum, () => ({
    topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }],
  })),
  of(ReportMigration, () => ({
    id: 'a',
    source: 'kafka:9092',
    isStart: true,
    isContinuous: false,
    hasAgreed: false,
    isReadOnly: false,
    selected: [],
    claimed: [],
    problems: 0,
    ageMs: -1,
  })),
  of(PromoteTopics, () => ({ topics: [], isEverything: false, isUndo: false })),
  of(DescribeStorage, () => ({})),
  of(DescribeVitals, () => ({})),
  of(DescribeCopies, () => ({})),
  of(DescribeBalancer, () => ({})),
  of(DrainBroker, () => ({ brokerId: 77, isDraining: true })),
  of(UnregisterBroker, () => ({ brokerId: 77 })),
  of(UpdateFeatures, () => ({ featureUpdates: [{ feature: 'transaction.version', maxVersionLevel: 2 }] })),
  of(DescribeAcls, (targets) => encodeAclFilter({ principal: userAcl(targets).principal })),
  of(CreateAcls, (targets) => ({ creations: [encodeAcl({ ...userAcl(targets), operation: 'Write' })] })),
  of(DeleteAcls, (targets) => ({ filters: [encodeAclFilter(userAcl(targets))] })),
  of(DescribeClientQuotas, () => ({ components: [], strict: false })),
  of(AlterClientQuotas, ({ user }) => ({
    entries: [
      {
        entity: [{ entityType: 'user', entityName: user }],
        ops: [{ key: 'producer_byte_rate', value: 1e9, remove: false }],
      },
    ],
    validateOnly: false,
  })),
  of(DescribeUserScramCredentials, ({ user }) => ({ users: [{ name: user }] })),
  of(AlterUserScramCredentials, ({ user }) => ({
    deletions: [],
    upsertions: [
      {
        name: user,
        mechanism: 1,
        iterations: 4096,
        salt: Buffer.alloc(16, 7),
        saltedPassword: Buffer.alloc(32, 9),
      },
    ],
  })),
  of(FindCoordinator, ({ groups }, version) =>
    version < 4 ? { key: groups[0] } : { coordinatorKeys: groups },
  ),
  of(
    FindCoordinator,
    ({ transactionalIds: ids }, version) => ({
      keyType: 1,
      ...(version < 4 ? { key: ids[0] } : { coordinatorKeys: ids }),
    }),
    { variant: 'of a transaction', minVersion: 1 },
  ),
  of(JoinGroup, (targets) => ({
    ...member(targets),
    ...{
      sessionTimeoutMs: 10_000,
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
    },
  })),
  of(SyncGroup, (targets) => ({
    ...member(targets),
    protocolType: 'consumer',
    protocolName: 'range',
    assignments: [],
  })),
  of(Heartbeat, member),
  of(LeaveGroup, (targets, version) =>
    version < 3 ? member(targets) : { groupId: targets.groups[0], members: [{ memberId: 'stranger' }] },
  ),
  of(OffsetCommit, (targets) => ({
    groupId: targets.groups[0],
    memberId: '',
    topics: withPartitions(targets, commit),
  })),
  of(OffsetFetch, (targets, version) => offsetsOf(targets, version, false)),
  of(OffsetFetch, (targets, version) => offsetsOf(targets, version, true), {
    variant: 'of all topics',
    minVersion: 2,
  }),
  of(DescribeGroups, ({ groups }, version) => ({ groups, includeAuthorizedOperations: version >= 3 })),
  of(ConsumerGroupHeartbeat, subscriber),
  of(ShareGroupHeartbeat, subscriber),
  of(ConsumerGroupDescribe, ({ groups }) => ({ groupIds: groups, includeAuthorizedOperations: true })),
  of(ShareGroupDescribe, ({ groups }) => ({ groupIds: groups, includeAuthorizedOperations: true })),
  of(ListGroups, () => ({}), { withoutRights: 'nothing' }),
  of(InitProducerId, () => ({ transactionalId: null, transactionTimeoutMs: timeoutMs })),
  of(
    InitProducerId,
    ({ transactionalIds }) => ({ transactionalId: transactionalIds[0], transactionTimeoutMs: timeoutMs }),
    {
      variant: 'for transactions',
    },
  ),
  of(AddPartitionsToTxn, (targets, version) =>
    version < 4
      ? {
          v3AndBelowTransactionalId: targets.transactionalIds[0],
          v3AndBelowProducerId: producer.producerId,
          v3AndBelowTopics: withPartitions(targets, 0),
        }
      : {
          transactions: [{ ...transaction(targets), verifyOnly: false, topics: withPartitions(targets, 0) }],
        },
  ),
  of(AddOffsetsToTxn, (targets) => ({ ...transaction(targets), groupId: targets.groups[0] })),
  of(TxnOffsetCommit, (targets) => ({
    ...transaction(targets),
    groupId: targets.groups[0],
    topics: withPartitions(targets, commit),
  })),
  of(EndTxn, (targets) => ({ ...transaction(targets), committed: false })),
  of(WriteTxnMarkers, (targets) => ({
    markers: [
      { ...producer, transactionResult: false, coordinatorEpoch: 0, topics: withPartitions(targets, 0) },
    ],
  })),
  of(DescribeTransactions, ({ transactionalIds }) => ({ transactionalIds })),
  of(ListTransactions, () => ({ stateFilters: [], producerIdFilters: [] }), { withoutRights: 'nothing' }),
  of(OffsetDelete, (targets) => ({ groupId: targets.groups[0], topics: withPartitions(targets, commit) })),
  of(ShareFetch, (targets) => ({
    ...shareRequest(targets),
    ...{ maxWaitMs: 0, minBytes: 1, maxRecords: 1, batchSize: 1, forgottenTopicsData: [] },
    shareSessionEpoch: 0,
  })),
  of(ShareAcknowledge, (targets) => ({ ...shareRequest(targets), shareSessionEpoch: -1 })),
  of(AlterShareGroupOffsets, (targets) => ({
    groupId: targets.groups[0],
    topics: withPartitions(targets, { partitionIndex: 0, startOffset: 1 }),
  })),
  of(DescribeShareGroupOffsets, (targets) => ({
    groups: targets.groups.map((groupId) => ({ groupId, topics: withPartitions(targets, 0) })),
  })),
  of(DescribeJobs, (targets) => ({ groupId: targets.groups[0] })),
  of(DeleteShareGroupOffsets, (targets) => ({
    groupId: targets.groups[0],
    topics: withPartitions(targets, 0),
  })),
  of(DeleteGroups, ({ groups }) => ({ groupsNames: groups })),
  of(DeleteRecords, (targets) => ({
    topics: withPartitions(targets, { partitionIndex: 0, offset: 1 }),
    timeoutMs,
  })),
  of(
    DeleteTopics,
    ({ topics }) => ({ topics: topics.slice(1).map(({ topicId }) => ({ name: null, topicId })), timeoutMs }),
    {
      variant: 'by id',
      minVersion: 6,
    },
  ),
  of(DeleteTopics, ({ topics }, version) => ({
    ...(version < 6
      ? { topicNames: topics.map(({ name }) => name) }
      : { topics: topics.map(({ name }) => ({ name, topicId: zeroUuid })) }),
    timeoutMs,
  })),
]
