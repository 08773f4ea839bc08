/** The requests that brokers send each other. `PeerCalls` in src/broker/cluster sends and serves them. */

import {
  array,
  bool,
  bytes,
  float64,
  int8,
  int16,
  int32,
  int64,
  string,
  struct,
  uint32,
  uuid,
} from '../notation.ts'
import { seriesFields } from '../snapshot-series.ts'
import { peerCall } from './peer-call.ts'

/**
 * To the controller: execute a command on the cluster's state. Its codecs belong to the state machine, so the
 * call is declared in src/broker/controller/controller-calls.ts.
 */
export const commandCallKind = 1

const partition = { topicId: uuid, index: int32 }

/** Times are milliseconds since 1970; -1: never. */
const quorumReplica = struct({ id: int32, logEndOffset: int64, lastFetchMs: int64, lastCaughtUpMs: int64 })

const trimFence = { epoch: int32, serial: int64 }
const snapshot = { offset: int64, sizeBytes: int64, checksum: uint32, savedAtMs: int64 }

const peerAddress = struct({ id: int32, host: string, port: int32 })

/** The outcomes of `peerCalls.admit`; broker/admission/admission-desk.ts explains them. */
export const admissionOutcomes = ['redirected', 'member', 'replaced', 'outdated', 'fenced'] as const
const replicas = array({ ...partition, incarnation: int32 })

/**
 * What a broker says of its replica in `peerCalls.patch`: it is not open; it has damage of its own; its log ends before
 * the range; or none of these.
 */
export const patchPeerStates = ['unavailable', 'damaged', 'behind', 'whole'] as const

/** A question to the coordinator on partition `index` about open transactions, with a response for each. */
const transactionInquiry = {
  request: {
    index: int32,
    parts: array({ producerId: int64, producerEpoch: int16, topic: string, index: int32 }),
  },
  response: { matches: array(bool) },
}

/** Kinds 7, 8, 20, 22, 32, 41, 43, 68, 69, 82, 96, 113, 116 and 121 to 123 belong to earlier releases, and are never used again. */
export const peerCalls = {
  /** To all brokers: the partitions that the sender leads and serves. */
  leaders: peerCall({
    kind: 2,
    timeoutMs: 5000,
    request: { partitions: array(struct({ ...partition, epoch: int32, isr: array(int32) })) },
  }),

  /**
   * To the leader of a partition: transfer leadership to replica `to`. Responds when the transfer has begun. A degraded
   * `to` gets the call first, so that it keeps the leadership.
   */
  transferLeadership: peerCall({ kind: 3, timeoutMs: 5000, request: { ...partition, to: int32 } }),

  /** To the controller: describe the cluster's own quorum. */
  quorum: peerCall({
    kind: 4,
    timeoutMs: 30_000,
    request: {},
    response: {
      leaderId: int32,
      epoch: int32,
      highWatermark: int64,
      voters: array(quorumReplica),
      observers: array(quorumReplica),
    },
  }),

  /** To the controller: remove a broker from the cluster. The change is committed below `offset`. */
  unregister: peerCall({ kind: 5, timeoutMs: 30_000, request: { id: int32 }, response: { offset: int64 } }),

  /** To all brokers, before a feature level is finalized: register the supported level again. */
  registerLevel: peerCall({ kind: 30, timeoutMs: 10_000, request: {} }),

  /** To all brokers, before a feature level is finalized: make older releases refuse the data directory. */
  fenceLevel: peerCall({ kind: 31, timeoutMs: 10_000, request: { level: int16 } }),

  /** To all brokers, after a promotion: responds when it is applied, and the earlier writes of migrations have ended. */
  drainMigrations: peerCall({ kind: 124, timeoutMs: 10_000, request: {} }),

  /** To all brokers: the sender is stopping, so leadership should not be transferred to it. */
  stopping: peerCall({ kind: 6, timeoutMs: 500, request: {} }),

  /** To all brokers: the sender has lost these, or lacks their pong, so the receiver should ping them too. */
  suspects: peerCall({ kind: 163, timeoutMs: 2000, request: { ids: array(int32) } }),

  /**
   * To all brokers, repeatedly while the sender is out of disk space, and once afterwards. `replicas` are its followers
   * of the receiver, and the response says which of them may delete records. `manifest` is empty unless one is tiered.
   */
  diskSpace: peerCall({
    kind: 90,
    timeoutMs: 2000,
    request: { isOutOfSpace: bool, replicas: array({ ...partition, start: int64 }) },
    response: { deletions: array({ ...partition, epoch: int32, start: int64, manifest: bytes }) },
  }),

  /** To a few neighbors, twice a second: their latencies (broker/degradation/vitals.ts). */
  vitals: peerCall({
    kind: 127,
    timeoutMs: 2000,
    request: {},
    response: {
      vitals: struct({ cpu: float64, disk: float64, link: float64, roundTrip: float64 }),
      hasSlowDisk: bool,
      /** Why the broker finds itself slow (broker/degradation/diagnosis.ts); both are null if it does not. */
      slowCause: string.nullable,
      evidence: string.nullable,
    },
  }),

  /** From a broker whose disk hangs, to its neighbors: whether theirs works (broker/health/hung-disk.ts). */
  diskProgress: peerCall({ kind: 139, timeoutMs: 2000, request: {}, response: { isWorking: bool } }),
  /** To all brokers: whether the sender refuses clients (broker/health/fenced-brokers.ts). */
  fenced: peerCall({ kind: 141, timeoutMs: 2000, request: { isFenced: bool } }),

  /** To the other brokers of the sender's host: whether the receiver itself is ready. */
  readiness: peerCall({ kind: 112, timeoutMs: 2000, request: {}, response: { isReady: bool } }),

  /** To the other replicas of a partition: the sender's member is lost, and responds to nothing any more. */
  memberLost: peerCall({ kind: 84, timeoutMs: 5000, request: { ...partition, member: int64 } }),
  /** To all brokers: their usable logs of a partition that has no leader (broker/replicas/stranded-quorum.ts). */
  logCopies: peerCall({
    kind: 88,
    timeoutMs: 30_000,
    request: partition,
    response: {
      copies: array({
        member: int64,
        lastEpoch: int32,
        endPosition: int64,
        mayCampaign: bool,
        mayVote: bool,
        voters: array(int64),
        outgoing: array(int64),
        revision: int32,
      }),
    },
  }),
  /** To the leader of a partition: what it has of a copy that the sender keeps (broker/replicas/kept-copy-sweeper.ts). */
  logBounds: peerCall({
    kind: 89,
    timeoutMs: 3000,
    request: { ...partition, epoch: int32 },
    /** `epochEnd` is the end of the committed records up to that very epoch; 0 if the log never had it. */
    response: { logStart: int64, removalOffset: int64, epochEnd: int64, wallMs: int64 },
  }),
  /** To any broker, on an admission connection: whether and how the sender may take part in the cluster. */
  admit: {
    ...peerCall({
      kind: 80,
      timeoutMs: 5000,
      request: { diskId: uuid, diskEpoch: int32, recoveries: int32, hasCluster: bool, mayReplace: bool },
      response: {
        /** An index of `admissionOutcomes`. */
        outcome: int8,
        leaderId: int32,
        clusterId: string,
        recoveries: int32,
        recoveryId: string,
        /** The controllers that the cluster began with, and all of its present brokers. */
        voters: array(peerAddress),
        brokers: array(peerAddress),
        diskId: uuid,
        diskEpoch: int32,
        /** Always empty. Like `mayReplace` and 'replaced', it is unused, but part of the released layout. */
        lostReplicas: array(partition),
      },
    }),
    allowUnknownPeers: true,
  },

  /** To the controller, on an admission connection: register a new disk for the sender, whose own is outdated. */
  replaceDisk: {
    ...peerCall({
      kind: 83,
      timeoutMs: 5000,
      request: { diskId: uuid, diskEpoch: int32 },
      response: {
        diskId: uuid,
        diskEpoch: int32,
        /** The incarnation of the sender's new replica of the metadata log. */
        incarnation: int32,
        lostReplicas: replicas,
      },
    }),
    allowUnknownPeers: true,
  },

  /** Takes the place of `replaceDisk` for a disk that has data (machines/cluster/replaced-disks.ts). */
  exchangeDisk: {
    ...peerCall({
      kind: 85,
      timeoutMs: 5000,
      request: { runId: string, diskId: uuid, diskEpoch: int32, held: replicas },
      response: {
        diskId: uuid,
        diskEpoch: int32,
        incarnation: int32,
        lostReplicas: replicas,
        rolledBack: replicas,
      },
    }),
    allowUnknownPeers: true,
  },

  /** To any broker, on an admission connection: what it knows of all disks (broker/admission/rollback.ts). */
  survey: {
    ...peerCall({
      kind: 86,
      timeoutMs: 5000,
      request: {},
      response: {
        id: int32,
        diskId: uuid,
        diskEpoch: int32,
        recoveries: int32,
        hasController: bool,
        /**
         * The end of its metadata log, and the voters and registrations in that log. A voter whose disk was replaced is
         * listed as -1, because it counts towards the size of the quorum but cannot vote.
         */
        lastEpoch: int32,
        endOffset: int64,
        voters: array(int32),
        registered: array({ id: int32, diskId: uuid, diskEpoch: int32, incarnation: int32 }),
      },
    }),
    allowUnknownPeers: true,
  },

  /** To the controller: what becomes of the partitions of the sender, which was rolled back as a controller. */
  completeRollback: peerCall({
    kind: 87,
    timeoutMs: 5000,
    request: { diskId: uuid, diskEpoch: int32, held: replicas },
    response: { isFormerDisk: bool, lostReplicas: replicas, rolledBack: replicas },
  }),

  /** To the controller: succeeds if the sender is a controller, or is not meant to be one. */
  promote: peerCall({ kind: 81, timeoutMs: 30_000, request: {} }),

  /**
   * To the coordinator of a transaction: a partition is about to get its first batch. Responds when the partition
   * is part of the transaction.
   */
  joinTransaction: peerCall({
    kind: 9,
    timeoutMs: 5000,
    request: {
      transactionalId: string,
      producerId: int64,
      producerEpoch: int16,
      topic: string,
      index: int32,
      transactionVersion: int8,
    },
  }),

  /**
   * To the leader of partitions: write the markers of a transaction. Responds when they are committed, with an
   * error code for each partition.
   */
  writeMarkers: peerCall({
    kind: 10,
    timeoutMs: 5000,
    request: {
      producerId: int64,
      producerEpoch: int16,
      coordinatorEpoch: int32,
      isCommit: bool,
      transactionVersion: int8,
      partitions: array({ topic: string, index: int32 }),
    },
    response: { errorCodes: array(int16) },
  }),

  /** To the sender of `writeMarkers`: whether it is still completing a transaction with this marker. */
  confirmMarker: peerCall({
    kind: 50,
    timeoutMs: 2000,
    request: { producerId: int64, producerEpoch: int16, coordinatorEpoch: int32, isCommit: bool },
    response: { isCurrent: bool },
  }),

  /** To a transaction coordinator: whether it is going to send the markers of these transactions. */
  runningTransactions: peerCall({ kind: 97, timeoutMs: 3000, ...transactionInquiry }),
  /** To a transaction coordinator: whether it has committed these transactions. It reads its log for that. */
  committedTransactions: peerCall({ kind: 98, timeoutMs: 60_000, ...transactionInquiry }),

  /** To all brokers: the highest epoch of a producer in the partitions that they lead, and the number of those. */
  producerEpoch: peerCall({
    kind: 99,
    timeoutMs: 1000,
    request: { producerId: int64 },
    response: { epoch: int16, partitions: int32 },
  }),

  /** To the leader of a partition: an offset from which on all records were appended after that time. */
  endAtTime: peerCall({
    kind: 100,
    timeoutMs: 3000,
    request: { ...partition, wallMs: int64 },
    response: { endOffset: int64 },
  }),

  /** To the leader of a partition with snapshots: invalidate all earlier fences. The log start includes pending trims. */
  fenceTrims: peerCall({
    kind: 167,
    timeoutMs: 10_000,
    request: { ...partition, newestSnapshot: int64 },
    response: { fence: struct(trimFence), logStart: int64, brokers: array(int32) },
  }),

  /** To any replica: its log start, including pending trims. It is refused until the replica has reached this epoch. */
  replicaLogStart: peerCall({
    kind: 169,
    timeoutMs: 3000,
    request: { ...partition, epoch: int32 },
    response: { logStart: int64 },
  }),

  /** To the leader of a partition: advance the log start offset, at most to the high watermark. It needs the latest fence. */
  fencedLogStart: peerCall({
    kind: 168,
    timeoutMs: 10_000,
    request: { ...partition, offset: int64, fence: struct(trimFence) },
    response: { logStart: int64 },
  }),

  /** To the leader of a partition that holds snapshots: all its series, and its log start offset. */
  savedSeries: peerCall({
    kind: 210,
    timeoutMs: 10_000,
    request: partition,
    response: {
      series: array(seriesFields),
      indexedVersion: int64,
      hasCatalog: bool,
      logStart: int64,
      retired: array(string),
    },
  }),

  /** To the same leader: about one chunk of batches from `offset` on. */
  snapshotRecords: peerCall({
    kind: 23,
    timeoutMs: 10_000,
    request: { ...partition, offset: int64, boundOffset: int64 },
    response: { records: bytes, nextOffset: int64 },
  }),

  /** To the same leader: download these snapshots for records from `logStart` on. Responds with the newest that it has. */
  restoreSnapshots: peerCall({
    kind: 24,
    timeoutMs: 10_000,
    request: { ...partition, logStart: int64, snapshots: array(struct({ ...snapshot, key: string })) },
    response: { offset: int64 },
  }),

  /** Like `restoreSnapshots`, for a manifest with series whose records end at `logEnd`. */
  restoreSeries: peerCall({
    kind: 211,
    timeoutMs: 10_000,
    request: {
      ...partition,
      logStart: int64,
      logEnd: int64,
      snapshots: array({ ...snapshot, key: string, series: string }),
    },
    response: { offset: int64 },
  }),

  /** To the leader of a tiered partition: the id of the history to which it uploads. */
  currentHistory: peerCall({ kind: 25, timeoutMs: 3000, request: partition, response: { id: int32 } }),

  /** To the leader of a tiered partition: whether it reads objects that the topic `sourceId` of this cluster has uploaded. */
  readsObjectsOf: peerCall({
    kind: 26,
    timeoutMs: 10_000,
    request: { ...partition, sourceId: uuid },
    response: { reads: bool },
  }),

  /** To the coordinator of a group: the offset that it has committed for a partition; -1 for none. */
  committedOffset: peerCall({
    kind: 21,
    timeoutMs: 10_000,
    request: { groupId: string, topic: string, index: int32 },
    response: { offset: int64 },
  }),

  /**
   * To the other replicas of compacted partitions: how far each has compacted its log (-1: it is not open), and
   * which brokers it knows to hold the partition. The reports are in the order of the request.
   */
  cleanOffsets: peerCall({
    kind: 40,
    timeoutMs: 5000,
    request: { partitions: array(struct(partition)) },
    response: { reports: array({ cleanOffset: int64, replicas: array(int32) }) },
  }),

  /** To the other replicas of compacted partitions: `Log.uncoordinatedOffset` of each; -1 when it is not open. */
  uncoordinatedOffsets: peerCall({
    kind: 42,
    timeoutMs: 5000,
    request: { partitions: array(struct(partition)) },
    response: { offsets: array(int64) },
  }),

  /** To another replica: its batches for offsets that are damaged on the sender. See `Patch` in log/log.ts. */
  patch: peerCall({
    kind: 101,
    timeoutMs: 10_000,
    request: { ...partition, offset: int64, endOffset: int64, bytesMax: int32 },
    response: {
      state: int8,
      lastEpoch: int32,
      historyEnd: int64,
      cleanOffset: int64,
      removalOffset: int64,
      stableOffset: int64,
      aborted: array({ producerId: int64, firstOffset: int64 }),
      batches: bytes,
    },
  }),

  /** From a broker that cannot start without it: a chunk of the newest intact metadata image, or an empty chunk. */
  metadataImage: peerCall({
    kind: 102,
    timeoutMs: 10_000,
    request: { position: int32 },
    response: { offset: int64, epoch: int32, size: int32, crc: int64, chunk: bytes },
  }),

  /** To the leader of `_schemas`: responds when it is the caller's turn to write to the schema registry. */
  takeRegistryTurn: peerCall({ kind: 74, timeoutMs: 3000, request: {} }),

  /** To the same broker: the caller's turn is over, or it no longer waits for one. */
  endRegistryTurn: peerCall({ kind: 75, timeoutMs: 3000, request: {} }),

  /** To the leader of a partition: its offsets, after a majority has confirmed that it leads. */
  partitionOffsets: peerCall({
    kind: 55,
    timeoutMs: 10_000,
    request: partition,
    response: { logStart: int64, lastStableOffset: int64, highWatermark: int64 },
  }),
} as const
