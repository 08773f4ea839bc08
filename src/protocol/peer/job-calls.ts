/**
 * The calls by which a coordinator counts the jobs of its share groups. They change nothing. Each query is for the
 * leader of a partition. A result has the position of its query in `at`, and is missing if the receiver does not lead
 * that partition.
 */
import { array, bool, int32, int64, string, uuid } from '../notation.ts'
import { peerCall } from './peer-call.ts'

const timeoutMs = 2000
const partition = { topicId: uuid, index: int32 }
/** A committed offset that holds `ReplayMarks`. */
const marks = { offset: int64, leaderEpoch: int32, metadata: string }

const backlogRequest = {
  queries: array({ ...partition, groupId: string, endOffset: int64, leaderEpoch: int32 }),
}
const backlogResult = {
  at: int32,
  nowMs: int64,
  logStart: int64,
  /** Where the counted or listed jobs begin. The stored state is valid between `logStart` and here. */
  from: int64,
}
const listedJobs = array({ ...partition, offset: int64, dueMs: int64, attempts: int32 })

export const jobCalls = {
  /** The jobs from a group's stored `endOffset` on, and its locks. */
  backlog: peerCall({
    kind: 118,
    timeoutMs,
    request: backlogRequest,
    response: {
      results: array({
        ...backlogResult,
        due: int64,
        delayed: int64,
        active: int64,
        isComplete: bool,
      }),
    },
  }),

  /** Like `backlog`, but lists the first jobs that are ready and the delayed ones that are due first. */
  nextJobs: peerCall({
    kind: 160,
    timeoutMs,
    request: backlogRequest,
    response: {
      results: array({
        ...backlogResult,
        locked: array({ firstOffset: int64, lastOffset: int64 }),
        jobs: array({ offset: int64, dueMs: int64 }),
        isComplete: bool,
      }),
    },
  }),

  /** To the coordinator of a share group: its next jobs in these topics. */
  list: peerCall({
    kind: 161,
    timeoutMs: 3 * timeoutMs,
    request: { groupId: string, topicIds: array(uuid) },
    response: { ready: listedJobs, delayed: listedJobs, isComplete: bool },
  }),

  /** For each origin, the dead letters that are not marked as replayed. */
  deadLetters: peerCall({
    kind: 119,
    timeoutMs,
    request: {
      queries: array({ ...partition, ...marks, origins: array({ groupId: string, topic: string }) }),
    },
    response: { results: array({ at: int32, counts: array(int64), isComplete: bool }) },
  }),

  /** The marks of a dead-letter topic, from the partition of __consumer_offsets that has them. */
  replayMarks: peerCall({
    kind: 125,
    timeoutMs: timeoutMs / 2,
    request: { queries: array({ ...partition, topic: string }) },
    response: { results: array({ at: int32, partitions: array({ index: int32, ...marks }) }) },
  }),
} as const
