/**
 * The Raft messages for one peer: everything that the quorums of a broker send it in one turn shares a frame.
 *
 *     head     int8 kind of frame, uint32 checksum of the batch headers, then sections up to its end
 *     section  int8 kind, then its layout: consecutive messages of one kind, and their replicas
 *     payload  the batches of all append requests, in order
 *
 * Each replica has a number, which the sender gives out for the connection together with the replica's name
 * and the incarnations of both ends.
 * A heartbeat then takes 26 bytes and no text; with the name it would be 60 bytes, and five times as slow to
 * read.
 *
 * The checksum of the batch headers covers the first 21 bytes of each batch (base offset, size, leader epoch,
 * magic, CRC), which the CRC of the batch does not.
 */

import type { Shape } from '../field.ts'
import {
  array,
  bool,
  bytes,
  constant,
  float64,
  int8,
  int32,
  int64,
  layout,
  string,
  struct,
  uint16,
  uint32,
} from '../notation.ts'
import { peerVersions } from './frame.ts'

/** When a sender has given out all numbers, it frees them with a `forget` section. */
export const replicaNumbers = 65_536

const section = <S extends Shape>(name: string, shape: S) =>
  layout(shape, { versions: peerVersions, flexible: null, name })

/** `messages[i]` is for the replica with the number `replicas[i]`. */
const messages = <S extends Shape>(name: string, shape: S) =>
  section(name, { replicas: array(uint16), messages: array(shape) })

/** Gives numbers to replicas. */
export const names = section('names', {
  names: array({
    replica: uint16,
    name: string,
    fromIncarnation: int32,
    toIncarnation: int32,
  }),
})

/** The fields that describe a Raft configuration. They are empty in a log entry that does not change the voters. */
const membership = {
  /** Brokers. */
  voters: array(int32).or([]),
  outgoing: array(int32).or([]),
  /** Unused, but part of the released layout. */
  disks: array(string).or([]),
  /** Of `voters`, then of `outgoing`; empty when all are 0. */
  incarnations: array(int32).or([]),
  revision: int32.or(0),
} as const

export const voteRequests = messages('voteRequests', {
  type: constant('voteRequest'),
  epoch: int32,
  preVote: bool,
  transfer: bool,
  lastEpoch: int32,
  endPosition: int64,
})
export const voteReplies = messages('voteReplies', {
  type: constant('voteReply'),
  epoch: int32,
  preVote: bool,
  granted: bool,
  isInDoubt: bool.or(false),
  hasNoLog: bool.or(false),
})
export const appendRequests = messages('appendRequests', {
  epoch: int32,
  from: int64,
  fromEpoch: int32,
  attempt: int32,
  highWatermark: int64,
  epochRanges: array({ epoch: int32, until: int64 }),
  controlEntries: array({
    kind: int8,
    position: int64,
    offset: int64,
    epoch: int32,
    /** The leader's id, if this is the first entry of a leader epoch. */
    leaderId: int32.or(-1),
    /** The new log start offset, if this entry advances that offset. */
    logStart: int64.or(-1),
    /** A change to the list of the log's objects in tiered storage, if any (log/state/manifest-format.ts). */
    manifest: bytes,
    ...membership,
  }),
  /** How many bytes of the frame's payload are the batches of this request. */
  batchesBytes: int32,
  /** When the leader has appended these batches, by its segments. */
  appendTimes: array({ endOffset: int64, appendedMs: float64 }).or([]),
})
export const appendReplies = messages('appendReplies', {
  type: constant('appendReply'),
  epoch: int32,
  matched: int64,
  durable: int64,
})
export const conflicts = messages('conflicts', {
  epoch: int32,
  from: int64,
  position: int64,
  positionEpoch: int32,
  attempt: int32,
})
export const heartbeatRequests = messages('heartbeatRequests', {
  type: constant('heartbeatRequest'),
  epoch: int32,
  sentMs: float64,
  highWatermark: int64,
  session: uint32,
})
export const heartbeatReplies = messages('heartbeatReplies', {
  type: constant('heartbeatReply'),
  epoch: int32,
  sentMs: float64,
  matched: int64,
  durable: int64,
  session: uint32,
})
export const commitNotifications = messages('commit notifications', {
  type: constant('commitNotification'),
  epoch: int32,
  highWatermark: int64,
})
export const timeoutNows = messages('timeoutNows', { type: constant('timeoutNow'), epoch: int32 })
export const fenceds = messages('fenceds', { type: constant('fenced'), epoch: int32 })

export const installRequests = messages('installRequests', {
  epoch: int32,
  position: int64,
  positionEpoch: int32,
  offset: int64,
  /** The log start offset: `offset`, or one inside the batch that begins there. */
  start: int64,
  membership: struct({ position: int64, ...membership }),
  /** Empty unless the partition is tiered (log/state/manifest-format.ts). */
  manifest: bytes,
  size: int64,
  crc: uint32,
  at: int64,
  chunk: bytes,
})
export const installReplies = messages('installReplies', {
  type: constant('installReply'),
  epoch: int32,
  position: int64,
  received: int64,
})

export const sectionKinds = {
  names: 1,
  /** Frees all numbers of replicas. It has no fields. */
  forget: 2,
  voteRequest: 10,
  voteReply: 11,
  appendRequest: 12,
  appendReply: 13,
  conflict: 14,
  heartbeatRequest: 15,
  heartbeatReply: 16,
  commitNotification: 17,
  timeoutNow: 18,
  fenced: 19,
  installRequest: 20,
  installReply: 21,
} as const

export const controlEntryKinds = { epochStart: 1, voters: 2, logStart: 3, manifest: 4 } as const
