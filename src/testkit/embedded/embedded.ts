/**
 * Brokers inside this process: for tests, for development, and for an application that wants a log of its
 * own. docs/testing.md is the manual.
 *
 *     await using cluster = await startCluster({ topics: ['orders'] })
 *     const kafka = new Kafka({ brokers: cluster.bootstrap })        // kafkajs, or any other client
 *
 * These are the same brokers that `lograft start` runs. They listen on 127.0.0.1 and serve when
 * `startCluster` resolves. Data is kept in memory and lost when the cluster stops, unless `dataDir` is given.
 * Nothing is logged unless `logger` is given. Several clusters in one process are independent of each other.
 * After `stop` nothing keeps the process alive.
 *
 *   cluster.ts                    composes the kit on a platform (platform.ts): this machine, or a simulation
 *   lifecycle.ts                  starts and ends the processes (broker-process.ts) of the nodes (cluster-node.ts)
 *   cluster-view.ts               finds leaders and coordinators inside the running brokers
 *   declared-cluster.ts           starts a cluster with a file of topics, schemas and seed records
 *   records.ts, settled.ts, cluster-clock.ts, checkpoint.ts, kit-store.ts, faults/, security/   one feature each
 */
import { oldNodeFault } from '../../io/runtime.ts'
import { type Cluster, launchCluster } from './cluster.ts'
import { type ClusterOptions, checkClusterOptions } from './options.ts'
import { nodePlatform } from './platform.ts'

export type { Clock, Disk, Net, Random, World } from '../../io/world.ts'
export type { RunningBroker } from '../../main.ts'
export { DeclarationError } from '../../operations/declaration/declaration-error.ts'
export type { Checkpoint } from './checkpoint.ts'
export type { Cluster } from './cluster.ts'
export type { ClusterClock } from './cluster-clock.ts'
export type { Duration } from './duration.ts'
export type { Fault } from './faults/fault.ts'
export type {
  DelayOptions,
  DelayStoreOptions,
  FailOptions,
  FailStoreOptions,
  Faults,
  FillDiskOptions,
  IsolateOptions,
  RebalanceOptions,
} from './faults/faults.ts'
export type { RequestMatch } from './faults/request-faults.ts'
export type { FaultApi } from './faults/request-rows.ts'
export type { StoreMatch } from './kit-store.ts'
export type { EmbeddedBroker } from './lifecycle.ts'
export type { ObservedEvent as BrokerEvent } from './observed-event.ts'
export type { ClusterOptions, TopicOptions } from './options.ts'
export type { RecordsOptions } from './records.ts'
export type { ClientConfigOptions, ClientConfigs } from './security/client-configs.ts'
export type { AclRule, QuotaRule, SecurityOptions } from './security/security-options.ts'
export type { SettledOptions } from './settled.ts'
export type { SchemaDecodedRecord, TopicRecord } from './topic-record.ts'
export { ClusterTimeout, type TimeoutOptions } from './waits.ts'

/**
 * Starts the brokers, creates the topics, and resolves when all of them serve.
 * @throws TypeError for an unknown option, with the nearest known one; RangeError when `nodes` is not a positive
 * integer or `port` is not a port; Refused with the name of an invalid setting or topic; Faulted when `port` is in
 * use; DataFolderRefused and Faulted when `dataDir` cannot be used; DeclarationError with the line of `file`
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  if (oldNodeFault !== null) throw new Error(oldNodeFault)
  checkClusterOptions('startCluster', options)
  const platform = nodePlatform(options)
  if (options.file === undefined) return await launchCluster(options, platform)
  const { launchDeclaredCluster } = await import('./declared-cluster.ts')
  return await launchDeclaredCluster(options.file, options, platform)
}
