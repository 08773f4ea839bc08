/** The calls by which a broker gathers statistics of the whole cluster for its HTTP port. They change nothing. */

import { brokerStorage } from '../apis/describe-storage.ts'
import { array, bool, float64, int32, int64, string, uuid } from '../notation.ts'
import { topicStalledHoldFields } from '../stalled-holds.ts'
import { peerCall } from './peer-call.ts'

/** A page of the console should not wait longer for a broker that has stalled. */
const timeoutMs = 2000
/** null: all topics. */
const topics = { topicIds: array(uuid).nullable }
const topicRates = { topicId: uuid, recordsPerSecond: float64, bytesPerSecond: float64 }
const partitionExtent = { index: int32, epoch: int32, logStart: int64, highWatermark: int64, bytes: int64 }
const deliveryRange = { firstOffset: int64, lastOffset: int64, deliveryCount: int32 }
/** NaN stands for null. */
const loadPoints = {
  points: array({
    timeMs: int64,
    recordsInPerSecond: float64,
    bytesInPerSecond: float64,
    bytesOutPerSecond: float64,
    produceP50Ms: float64,
    produceP99Ms: float64,
    syncP99Ms: float64,
    lag: float64,
    isLoadPartial: bool,
    isLagPartial: bool,
    isAfterGap: bool,
  }),
}
const counters = {
  startedMs: int64,
  recordsIn: int64,
  bytesIn: int64,
  bytesOut: int64,
  produceDurations: array(int64),
  syncDurations: array(int64),
}

const groupLags = array({ groupId: string, topics: array({ name: string, lag: float64 }) })

export const reportCalls = {
  /** The release that the receiver runs. */
  version: peerCall({ kind: 115, timeoutMs, request: {}, response: { version: string } }),

  /** The receiver's damage and disk plan. */
  storage: peerCall({ kind: 107, timeoutMs, request: {}, response: brokerStorage }),

  /** The names that keep logs from shrinking, where the receiver leads the snapshots. */
  stalledHolds: peerCall({
    kind: 212,
    timeoutMs,
    request: {},
    response: { holds: array(topicStalledHoldFields) },
  }),

  /** The partitions that the receiver leads, and what producers write through it. */
  topics: peerCall({
    kind: 76,
    timeoutMs,
    request: topics,
    response: { topics: array({ ...topicRates, partitions: array(partitionExtent) }) },
  }),

  /** Like `topics`, with the sizes in the object store. */
  tieredTopics: peerCall({
    kind: 79,
    timeoutMs,
    request: topics,
    response: {
      topics: array({ ...topicRates, partitions: array({ ...partitionExtent, remoteBytes: int64 }) }),
    },
  }),

  /** The groups that the receiver coordinates, or only one, with their progress in these topics. */
  groups: peerCall({
    kind: 77,
    timeoutMs,
    request: { ...topics, groupId: string.nullable },
    response: {
      groups: array({
        groupId: string,
        type: string,
        state: string,
        epoch: int32,
        members: int32,
        topics: array({
          topicId: uuid,
          partitions: array({
            index: int32,
            endOffset: int64,
            unfinished: array(deliveryRange),
          }),
        }),
      }),
    },
  }),

  /** The receiver's counters since its start. The histograms have the buckets of io/duration-histogram.ts. */
  load: peerCall({
    kind: 78,
    timeoutMs,
    request: {},
    response: { ...counters, connections: int32, logBytes: int64 },
  }),

  /** `load` without the size of the logs, which takes a pass over all partitions. */
  counters: peerCall({ kind: 120, timeoutMs, request: {}, response: counters }),

  /**
   * The lag of the groups that the receiver coordinates (NaN: unknown), measured at most `ageMsMax` ago. The receiver
   * calls the leaders, and may wait for a stalled one. In `dueJobs`, the lag of a share group leaves out its delayed jobs.
   */
  lagsAndJobs: peerCall({
    kind: 162,
    timeoutMs: 2 * timeoutMs,
    request: { ageMsMax: int32 },
    response: { coordinated: array(int32), groups: groupLags, dueJobs: groupLags },
  }),

  /**
   * To each controller: sample the history, even without an HTTP port of its own. Returns the newest point, if there is
   * one.
   */
  keepHistory: peerCall({ kind: 166, timeoutMs, request: {}, response: loadPoints }),

  /** To a controller: `ClusterHistory.load`. It may wait for `lagsAndJobs`. */
  loadHistory: peerCall({ kind: 164, timeoutMs: 3 * timeoutMs, request: {}, response: loadPoints }),

  /**
   * To a controller: the history of a group's lag, or of its due jobs, in these topics (NaN: unknown), and all topics
   * for which it has one.
   */
  lagHistory: peerCall({
    kind: 165,
    timeoutMs,
    request: { groupId: string, isOfDueJobs: bool, topics: array(string) },
    response: { topics: array(string), points: array({ timeMs: int64, lag: float64 }) },
  }),

  /** The receiver's deliveries to a share group from these topics. */
  deliveriesWithReasons: peerCall({
    kind: 153,
    timeoutMs,
    request: { groupId: string, topicIds: array(uuid) },
    response: {
      partitions: array({
        topicId: uuid,
        index: int32,
        acquired: int64,
        awaitingRetry: int64,
        ranges: array({ ...deliveryRange, memberId: string.nullable }),
      }),
      failures: array({
        topicId: uuid,
        index: int32,
        ...deliveryRange,
        timeMs: int64,
        cause: string,
        isDiscarded: bool,
        reason: string.nullable,
      }),
    },
  }),
} as const
