/**
 * What the broker's services, the command line and the test kit use of the client beyond its public entry points.
 * The package does not export this module, so its names may change with any release.
 */

export { Admin } from './admin/admin.ts'
export { storeAcls } from './admin/admin-acls.ts'
export { nullWithoutBalancer } from './admin/admin-balancer.ts'
export { alterConfigs, configOfEach, numericConfig, ownConfigsOf } from './admin/admin-configs.ts'
export { featureLevelOf, findFeatureLevel } from './admin/admin-features.ts'
export { groupOffsets, type PlacedReset, resetOffsets } from './admin/admin-groups.ts'
export { availableLogDirs, reportStorage } from './admin/admin-log-dirs.ts'
export { checkQueueSupported, queueGroupDefaults, setUpQueueGroup } from './admin/admin-queues.ts'
export { hasHistories } from './admin/admin-remote-topics.ts'
export { createTopics } from './admin/admin-topics.ts'
export {
  type ClusterLayout,
  type LaidOutPartition,
  readLayout,
  replicasAfter,
  replicasBefore,
} from './admin/cluster-layout.ts'
export { type LateStart, lateStartsOf } from './admin/late-starts.ts'
export { failuresOf, MoveExecutor } from './admin/move-executor.ts'
export { countTargets, type Disks, planBrokers, readDisks } from './admin/move-planning.ts'
export { partitionNames } from './admin/polling.ts'
export { deadLetterConfig, unless } from './admin/queue-parts.ts'
export { forecastOf, type RetentionForecast } from './admin/retention-forecast.ts'
export { alterStartOffsets, startOffsets } from './admin/share-group-offsets.ts'
export { planTransfers, type TransferPlan } from './admin/transfer-plan.ts'
export { type Address, formatAddress, parseBootstrap } from './base/address.ts'
export { CancellationScope } from './base/cancellation-scope.ts'
export { type DelayOptions, hasDelay, looksLikeDuration, withDelay } from './base/delay.ts'
export { describeValue } from './base/describe-value.ts'
export { asKafkaError, refused, throwErrors } from './base/errors.ts'
export { type HttpFetch, httpsFetch } from './base/https-fetch.ts'
export { type KitCluster, publishKitCluster } from './base/kit-clusters.ts'
export { mapConcurrently } from './base/map-concurrently.ts'
export type { Isolation } from './base/offsets.ts'
export { groupByTopic, partitionName } from './base/partition.ts'
export { patientFetch } from './base/patient-fetch.ts'
export { type ClientSettings, settingsOf } from './base/settings.ts'
export { TlsSettings } from './base/tls.ts'
export { type ConnectOptions, nodeTransport, type Stream, transportKey } from './base/transport.ts'
export { BrokerPool } from './connection/broker-pool.ts'
export { Cluster, type RequestTarget } from './connection/cluster.ts'
export type { Connection, RequestForVersion } from './connection/connection.ts'
export { ClientFrameDecoder } from './connection/frame-decoder.ts'
export {
  type BrokerMetadata,
  type ClusterMetadata,
  type PartitionMetadata,
  partitionsOf,
} from './connection/metadata.ts'
export { type AbortedTransaction, AbortedTransactions } from './consumer/aborted-transactions.ts'
export { commitOffsets, outsideGroup, storedOffsets } from './consumer/group-offsets.ts'
export {
  type Content,
  hasOnlyHeaders,
  missing,
  type Original,
  type OriginalRecord,
  originalToRead,
  type RecordAddress,
  replayableOf,
} from './handlers/dead-letter-content.ts'
export {
  type DeadLetter,
  deadLetterErrorOf,
  deadLetterOf,
  replayPartition,
} from './handlers/dead-letter-headers.ts'
export { addMarks, readMarks, type TopicMarks } from './handlers/dead-letter-marks.ts'
export { Originals } from './handlers/dead-letter-originals.ts'
export { fetchPartition, readPartition } from './partitions/fetch-partition.ts'
export {
  LeaderQueue,
  type PartitionRoute,
  type Query,
  type QueryOutcome,
  routeOf,
  type SendQueries,
  sendToLeaders,
  withRoutes,
} from './partitions/leader-queue.ts'
export {
  type Brokers,
  epochEndAtLeader,
  type FetchedLog,
  type FetchQuery,
  fetchFromLeader,
  listOffsetsAtLeader,
  type OffsetQuery,
  specialTimestamps,
} from './partitions/leader-reads.ts'
export {
  type Appended,
  type Import,
  type ImportQuery,
  importAtLeader,
  produceAtLeader,
  produceIfAtLeader,
} from './partitions/leader-writes.ts'
export { listOffsets } from './partitions/list-offsets.ts'
export { partitionOfKey } from './producer/partitioner.ts'
export { isSequenceGap } from './producer/produce-request.ts'
export { registryUrls } from './registry/registry-credentials.ts'
export {
  type Framing,
  framingOf,
  type HeaderBytes,
  headerBytes,
  schemaHeaderOf,
  schemaIdOf,
  writeHeader,
} from './registry/wire-format.ts'
export { readChunks } from './snapshots/content-chunks.ts'
export {
  alterSeries,
  describeAllSeries,
  describeSeries,
  type NamedSnapshot,
  type PartitionSeries,
  type StoredSeries,
} from './snapshots/series.ts'
export { Snapshots, upload } from './snapshots/snapshots.ts'
export { findSnapshottedTopic } from './snapshots/snapshotted-topic.ts'
export { readSavedKey } from './table/saved-key.ts'
