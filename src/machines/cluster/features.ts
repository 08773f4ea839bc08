/**
 * Feature levels: what a cluster may write to disk and send between brokers. Nothing above the cluster's level
 * is written or sent, so every broker can read everything, and a release can be rolled back until the
 * operator finalizes its level.
 *
 * The releases of levels 1 and 2 record no level. A cluster that they have created is at level 2 until it is finalized.
 * @source KIP-584
 */
import { Refused } from '../../base/errors.ts'
import { leasesLevel } from '../../protocol/leases.ts'
import { quietConnectionsLevel } from '../../protocol/peer/frame.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterCommand } from './commands.ts'
import type { ClusterState } from './state.ts'

/**
 * The lowest level at which each feature may be used. A level that has been released never changes. A config has its
 * level in its row (config/row.ts).
 */
export const featureLevels = {
  acls: 3,
  /** Leaders send consumers to followers, which earlier releases do not serve (KIP-392). */
  followerFetch: 3,
  /** The setting `lograft.controllers` adds voters to the cluster's quorum. */
  addedControllers: 3,
  /** Disks have epochs, by which an older copy of a data directory is recognized. */
  diskEpochs: 3,
  finalizedLevels: 3,
  scramCredentials: 3,
  quotas: 3,
  markerConfirmation: 3,
  /** AlterConfigs changes the keystore and truststore of a listener. */
  dynamicStores: 3,
  groupConfigs: 3,
  shareGroups: 3,
  /** Groups of the consumer protocol (KIP-848). */
  consumerGroups: 3,
  /** The schema registry has contexts, aliases, metadata and rules. */
  extendedRegistry: 3,
  /** Acknowledged records may be durable in the write-ahead log alone. */
  writeAheadLog: 3,
  /** Replicas have incarnations, and placements have revisions. No replica is moved or replaced without them. */
  incarnations: 4,
  /** Partitions have manifests, and the controller remembers deleted topics that may have objects. */
  tieredStorage: 4,
  /** Brokers tell each other which release they run. */
  versionReports: 4,
  /** Every broker knows the hosts of the others. A release below this level skips them in a registration. */
  hosts: 4,
  /** Brokers report their counters and the lag of their groups in calls that are cheap enough to repeat. */
  historyReports: 4,
  /** Leaders report the locks and the failed deliveries of a share group. */
  deliveryReports: 4,
  /** Brokers can be drained, and a reassignment says whether the balancer has started it. */
  balancer: 4,
  /** The snapshots of a tiered topic are uploaded, and its manifest names them. */
  tieredSnapshots: 5,
  /** A `lograft.controllers` that lists fewer brokers than vote reduces the number of controllers. */
  fewerControllers: 5,
  /** An imported JSON Schema keeps its white space, and is found by the hash of its canonical text. */
  verbatimJsonSchemas: 5,
  /** Share groups have delayed records, backoff and dead letters, and their stored state holds them. */
  jobQueues: 5,
  /** New topics default to `lograft.retention.prompt`. */
  promptRetention: 6,
  /** A share group stores its start position when it subscribes, and leaders ask coordinators about both. */
  startPositions: 6,
  /** The leader epochs of a re-created topic begin above those of its predecessor. */
  epochFloors: 6,
  /** A history in the object store can be discarded. A cluster that begins at this level delays deletions there. */
  discardedHistories: 6,
  /** The stored state of share groups has leases, crash counts, and the reasons of failures. */
  leases: leasesLevel,
  /** Coordinators list the next jobs of a share group, and report how many are due. */
  jobLists: 6,
  /** Brokers that share no quorum rarely ping each other, and report the ones that have gone silent instead. */
  quietConnections: quietConnectionsLevel,
  /** Only the controllers sample the history of the cluster, and other brokers read it from them. */
  sharedHistory: 6,
  /** The producer snapshots of older segments keep only their open transactions. */
  partialProducerSnapshots: 7,
  /** A snapshot can be discarded. */
  snapshotUndo: 7,
  /** The controller records which topics are copies of another cluster, and which have been promoted. */
  copies: 7,
  /** Snapshots have names and versions, which a catalog in their partition lists. */
  snapshotNames: 8,
  /** A conditional append may pass records of other keys. Every later leader must tell a retry how far to search. */
  keyConflicts: 8,
  /** The file `segments`, with which a start after a crash skips a log's closed segments. */
  segmentLists: 8,
  /** Every broker reports its damage and its disk plan, so `cluster status` says when a report is missing. */
  storageReports: 8,
  /** Brokers compare their latencies, and the controller records which of them are degraded. */
  degradedBrokers: 8,
  /** A catalog of snapshots notes since when a name holds the log without use, and why a version saves none. */
  holdNotes: 9,
  /** Every controller keeps the protective configs. */
  protectiveConfigs: 9,
  /** A topic records whether its replication factor was chosen, and the balancer raises one that was not. */
  replicaGrowth: 10,
  /** Compaction keeps the records that have no key. */
  keylessRecords: 10,
  /** The file `marker-bytes`, which tells how much of a compacted log consists of transaction markers. */
  markerBytes: 10,
  /** The object store records how long the objects of a deleted topic, or of ended tiering, have waited for deletion. */
  recordedWaits: 10,
  /** A group records that it has lost offsets with their topic. */
  forgottenCommits: 10,
} as const

export type Feature = keyof typeof featureLevels

/** The lowest level at which a broker serves. Older data is raised to it at its first start (src/broker/upgrade). */
export const baseLevel = 9

export const newestLevel = 10

export function isEnabled(state: Readonly<ClusterState>, feature: Feature): boolean {
  return state.finalizedLevel >= featureLevels[feature]
}

/** The error message for something that needs a higher level. @param subject for example 'a transaction' */
export function levelTooLow(subject: string, needed: number, level: number): string {
  return (
    `${subject} requires feature level ${needed}, and this cluster is at level ${level}: ` +
    'upgrade all brokers, then run `lograft cluster upgrade`'
  )
}

/** @param subject as for `levelTooLow` @throws Refused UNSUPPORTED_VERSION */
export function checkEnabled(
  state: Readonly<ClusterState>,
  feature: Feature,
  subject: string,
  level = state.finalizedLevel,
): void {
  if (isEnabled(state, feature)) return
  throw new Refused('UNSUPPORTED_VERSION', levelTooLow(subject, featureLevels[feature], level))
}

/** @throws Refused UNSUPPORTED_VERSION */
export function checkQuotasEnabled(state: Readonly<ClusterState>, level = state.finalizedLevel): void {
  checkEnabled(state, 'quotas', 'a quota', level)
}

export function finalizeLevel(
  state: Readonly<ClusterState>,
  { level, validateOnly, absent = [] }: Extract<ClusterCommand, { type: 'finalizeLevel' }>,
): { changes: ClusterChange[]; reply: null } {
  if (level === state.finalizedLevel) return { changes: [], reply: null }
  const lowest = Math.max(state.finalizedLevel, featureLevels.finalizedLevels)
  if (level < lowest) {
    throw new Refused('INVALID_UPDATE_VERSION', `the lowest level that can be finalized is ${lowest}`)
  }
  const behind = [...state.brokers.values()].find(
    ({ id, maxLevel }) => maxLevel < level && !absent.includes(id),
  )
  if (behind !== undefined) {
    throw new Refused(
      'INVALID_UPDATE_VERSION',
      `broker ${behind.id} does not support feature level ${level}: upgrade it first`,
    )
  }
  return { changes: validateOnly ? [] : [{ type: 'levelFinalized', level }], reply: null }
}
