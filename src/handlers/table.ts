/**
 * All served APIs. The dispatch of requests, the response to ApiVersions and the compatibility table in the manual come
 * from this list.
 */

import { describeLogsHandler } from './backup/describe-logs.ts'
import { exportClusterHandler } from './backup/export-cluster.ts'
import { exportGroupsHandler } from './backup/export-groups.ts'
import { holdCommitsHandler } from './backup/hold-commits.ts'
import { alterPartitionReassignmentsHandler } from './cluster/alter-partition-reassignments.ts'
import { alterReplicaLogDirsHandler } from './cluster/alter-replica-log-dirs.ts'
import { apiVersionsHandler } from './cluster/api-versions.ts'
import { describeBalancerHandler } from './cluster/describe-balancer.ts'
import { describeClusterHandler } from './cluster/describe-cluster.ts'
import { describeLogDirsHandler } from './cluster/describe-log-dirs.ts'
import { describeQuorumHandler } from './cluster/describe-quorum.ts'
import { describeStorageHandler } from './cluster/describe-storage.ts'
import { describeVitalsHandler } from './cluster/describe-vitals.ts'
import { drainBrokerHandler } from './cluster/drain-broker.ts'
import { electLeadersHandler } from './cluster/elect-leaders.ts'
import { listPartitionReassignmentsHandler } from './cluster/list-partition-reassignments.ts'
import { describeCopiesHandler, promoteTopicsHandler, reportMigrationHandler } from './cluster/migrations.ts'
import { unregisterBrokerHandler } from './cluster/unregister-broker.ts'
import { updateFeaturesHandler } from './cluster/update-features.ts'
import { alterConfigsHandler, incrementalAlterConfigsHandler } from './configs/alter-configs.ts'
import { describeConfigsHandler } from './configs/describe-configs.ts'
import { listConfigResourcesHandler } from './configs/list-config-resources.ts'
import { consumerGroupHeartbeatHandler } from './groups/consumer-group-heartbeat.ts'
import { deleteGroupsHandler } from './groups/delete-groups.ts'
import { describeGroupsHandler } from './groups/describe-groups.ts'
import { consumerGroupDescribeHandler, shareGroupDescribeHandler } from './groups/describe-modern-groups.ts'
import { findCoordinatorHandler } from './groups/find-coordinator.ts'
import { heartbeatHandler } from './groups/heartbeat.ts'
import { joinGroupHandler } from './groups/join-group.ts'
import { leaveGroupHandler } from './groups/leave-group.ts'
import { listGroupsHandler } from './groups/list-groups.ts'
import { offsetCommitHandler } from './groups/offset-commit.ts'
import { offsetDeleteHandler } from './groups/offset-delete.ts'
import { offsetFetchHandler } from './groups/offset-fetch.ts'
import { shareGroupHeartbeatHandler } from './groups/share-group-heartbeat.ts'
import { syncGroupHandler } from './groups/sync-group.ts'
import type { ApiHandler } from './handler.ts'
import { conditionalProduceHandler } from './records/conditional-produce.ts'
import { deleteRecordsHandler } from './records/delete-records.ts'
import { describeProducersHandler } from './records/describe-producers.ts'
import { describeRetentionHandler } from './records/describe-retention.ts'
import { discardSnapshotHandler } from './records/discard-snapshot.ts'
import { fetchHandler } from './records/fetch.ts'
import { importRecordsHandler } from './records/import-records.ts'
import { listOffsetsHandler } from './records/list-offsets.ts'
import { offsetForLeaderEpochHandler } from './records/offset-for-leader-epoch.ts'
import { produceHandler } from './records/produce.ts'
import { alterSnapshotsHandler, describeSnapshotsHandler } from './records/snapshot-series.ts'
import { discardHistoriesHandler } from './remote/discard-histories.ts'
import { listRemoteTopicsHandler } from './remote/list-remote-topics.ts'
import { restorePartitionsHandler } from './remote/restore-partitions.ts'
import { createAclsHandler, deleteAclsHandler, describeAclsHandler } from './security/acls.ts'
import { alterUserScramCredentialsHandler } from './security/alter-user-scram-credentials.ts'
import { alterClientQuotasHandler, describeClientQuotasHandler } from './security/client-quotas.ts'
import { describeUserScramCredentialsHandler } from './security/describe-user-scram-credentials.ts'
import { saslAuthenticateHandler, saslHandshakeHandler } from './security/sasl.ts'
import { alterShareGroupOffsetsHandler } from './share/alter-share-group-offsets.ts'
import { deleteShareGroupOffsetsHandler } from './share/delete-share-group-offsets.ts'
import { describeJobsHandler } from './share/describe-jobs.ts'
import { describeShareGroupOffsetsHandler } from './share/describe-share-group-offsets.ts'
import { shareAcknowledgeHandler } from './share/share-acknowledge.ts'
import { shareFetchHandler } from './share/share-fetch.ts'
import { createPartitionsHandler } from './topics/create-partitions.ts'
import { createTopicsHandler } from './topics/create-topics.ts'
import { deleteTopicsHandler } from './topics/delete-topics.ts'
import { describeTopicPartitionsHandler } from './topics/describe-topic-partitions.ts'
import { metadataHandler } from './topics/metadata.ts'
import { addOffsetsToTxnHandler } from './transactions/add-offsets-to-txn.ts'
import { addPartitionsToTxnHandler } from './transactions/add-partitions-to-txn.ts'
import { describeTransactionsHandler } from './transactions/describe-transactions.ts'
import { endTxnHandler } from './transactions/end-txn.ts'
import { initProducerIdHandler } from './transactions/init-producer-id.ts'
import { listTransactionsHandler } from './transactions/list-transactions.ts'
import { txnOffsetCommitHandler } from './transactions/txn-offset-commit.ts'
import { writeTxnMarkersHandler } from './transactions/write-txn-markers.ts'

export const apiHandlers: readonly ApiHandler[] = [
  apiVersionsHandler(() => apiHandlers),
  // records
  produceHandler,
  conditionalProduceHandler,
  discardSnapshotHandler,
  describeSnapshotsHandler,
  alterSnapshotsHandler,
  importRecordsHandler,
  fetchHandler,
  listOffsetsHandler,
  offsetForLeaderEpochHandler,
  deleteRecordsHandler,
  initProducerIdHandler,
  describeProducersHandler,
  describeLogDirsHandler,
  describeRetentionHandler,
  alterReplicaLogDirsHandler,
  // the cluster
  metadataHandler,
  describeTopicPartitionsHandler,
  describeClusterHandler,
  createTopicsHandler,
  deleteTopicsHandler,
  createPartitionsHandler,
  describeConfigsHandler,
  listConfigResourcesHandler,
  alterConfigsHandler,
  incrementalAlterConfigsHandler,
  alterPartitionReassignmentsHandler,
  listPartitionReassignmentsHandler,
  electLeadersHandler,
  describeQuorumHandler,
  describeBalancerHandler,
  describeStorageHandler,
  describeVitalsHandler,
  drainBrokerHandler,
  unregisterBrokerHandler,
  updateFeaturesHandler,
  // access and quotas
  describeAclsHandler,
  createAclsHandler,
  deleteAclsHandler,
  describeClientQuotasHandler,
  alterClientQuotasHandler,
  describeUserScramCredentialsHandler,
  alterUserScramCredentialsHandler,
  saslHandshakeHandler,
  saslAuthenticateHandler,
  // groups
  findCoordinatorHandler,
  joinGroupHandler,
  syncGroupHandler,
  heartbeatHandler,
  leaveGroupHandler,
  offsetCommitHandler,
  txnOffsetCommitHandler,
  offsetFetchHandler,
  offsetDeleteHandler,
  describeGroupsHandler,
  listGroupsHandler,
  deleteGroupsHandler,
  consumerGroupHeartbeatHandler,
  consumerGroupDescribeHandler,
  shareGroupHeartbeatHandler,
  shareGroupDescribeHandler,
  // delivery to share groups
  shareFetchHandler,
  shareAcknowledgeHandler,
  describeShareGroupOffsetsHandler,
  alterShareGroupOffsetsHandler,
  deleteShareGroupOffsetsHandler,
  describeJobsHandler,
  // transactions
  addPartitionsToTxnHandler,
  addOffsetsToTxnHandler,
  endTxnHandler,
  writeTxnMarkersHandler,
  describeTransactionsHandler,
  listTransactionsHandler,
  // migrations
  reportMigrationHandler,
  promoteTopicsHandler,
  describeCopiesHandler,
  // backups
  exportClusterHandler,
  describeLogsHandler,
  exportGroupsHandler,
  holdCommitsHandler,
  // restores from the object store
  listRemoteTopicsHandler,
  restorePartitionsHandler,
  discardHistoriesHandler,
]
