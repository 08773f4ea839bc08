/**
 * Converts Raft messages into the sections of a frame, and back. `sections` has one entry for each kind of
 * message.
 */

import { Malformed, Reader } from '../base/bytes.ts'
import { brokerOf, incarnationMax, incarnationOf, memberOf } from '../base/member.ts'
import { putUuid } from '../base/uuid.ts'
import type { Writer } from '../base/writer.ts'
import type { Mark, PlacedMark } from '../log/log.ts'
import { needsLevel4 } from '../log/state/journal-format.ts'
import { decodeManifestMark, decodeManifestState, encodeManifestMark } from '../log/state/manifest-format.ts'
import type { ValueInput, ValueOf } from '../protocol/notation.ts'
import * as wire from '../protocol/peer/messages.ts'
import type { Membership } from '../raft/membership.ts'
import type {
  Advance,
  AppendReply,
  AppendRequest,
  Fenced,
  HeartbeatReply,
  HeartbeatRequest,
  InstallReply,
  InstallRequest,
  Message,
  TimeoutNow,
  VoteReply,
  VoteRequest,
} from '../raft/message.ts'
import type { LogEntries } from '../replica/log-entries.ts'
import type { PeerMessage } from '../replica/outbox.ts'

export type QuorumMessage = Message<LogEntries>
type MessageOf<T extends QuorumMessage['type']> = Extract<QuorumMessage, { type: T }>
type ConflictLike = MessageOf<'conflict' | 'aheadOfLeader' | 'removalPosition'>
type SharingKindWith<T extends QuorumMessage['type']> = T extends ConflictLike['type']
  ? ConflictLike
  : MessageOf<T>

/** Messages of one kind. `messages[i]` is for the replica with the number `replicas[i]`. */
export interface Section<M> {
  readonly kind: number
  write(writer: Writer, version: number, replicas: readonly number[], messages: readonly M[]): void
  /** Reads the messages, and takes their batches from the frame's `payload`. @throws Malformed */
  read(reader: Reader, version: number, payload: Reader): { replicas: readonly number[]; messages: M[] }
}

interface Columns<In, Out> {
  decode(reader: Reader, version: number): { replicas: number[]; messages: Out[] }
  encode(
    writer: Writer,
    value: { readonly replicas: readonly number[]; readonly messages: readonly In[] },
    version: number,
  ): void
}

/** A section for messages whose fields are those of the layout. */
function plain<M extends In, In, Out>(
  kind: number,
  layout: Columns<In, Out>,
  decode: (fields: Out) => M,
): Section<M> {
  return section<M, In, Out>(kind, layout, (messages) => messages, decode)
}

function section<M, In, Out>(
  kind: number,
  layout: Columns<In, Out>,
  encode: (messages: readonly M[]) => readonly In[],
  decode: (fields: Out, payload: Reader) => M,
): Section<M> {
  return {
    kind,
    write: (writer, version, replicas, messages) =>
      layout.encode(writer, { replicas, messages: encode(messages) }, version),
    read: (reader, version, payload) => {
      const { replicas, messages } = layout.decode(reader, version)
      if (replicas.length !== messages.length)
        reader.fail('a section whose messages and replicas differ in', 'number')
      return { replicas, messages: messages.map((fields) => decode(fields, payload)) }
    },
  }
}

const kinds = wire.sectionKinds

/**
 * Three messages share the released layout of a conflict. The two of a leader have attempt 0, which no append of this
 * release has, and so no conflict that it receives. Of those, only `removalPosition` has a position.
 */
const conflicts = section(
  kinds.conflict,
  wire.conflicts,
  (messages: readonly ConflictLike[]) =>
    messages.map((message) => {
      if (message.type === 'conflict') return message
      const [from, position] =
        message.type === 'aheadOfLeader' ? [message.matched, 0] : [message.position, message.position]
      return { epoch: message.epoch, from, position, positionEpoch: 0, attempt: 0 }
    }),
  ({ epoch, from, position, positionEpoch, attempt }): ConflictLike => {
    if (attempt !== 0) return { type: 'conflict', epoch, from, position, positionEpoch, attempt }
    return position > 0
      ? { type: 'removalPosition', epoch, position }
      : { type: 'aheadOfLeader', epoch, matched: from }
  },
)

// Fields are copied one by one: a spread takes ten times as long, and a broker reads thousands of heartbeats
// a second.
export const sections: { readonly [T in QuorumMessage['type']]: Section<SharingKindWith<T>> } = {
  voteRequest: plain(
    kinds.voteRequest,
    wire.voteRequests,
    (w): VoteRequest => ({
      type: 'voteRequest',
      epoch: w.epoch,
      preVote: w.preVote,
      transfer: w.transfer,
      lastEpoch: w.lastEpoch,
      endPosition: w.endPosition,
    }),
  ),
  voteReply: plain(
    kinds.voteReply,
    wire.voteReplies,
    (w): VoteReply => ({ type: 'voteReply', epoch: w.epoch, preVote: w.preVote, granted: w.granted }),
  ),
  appendRequest: section(
    kinds.appendRequest,
    wire.appendRequests,
    (requests) => requests.map(appendFields),
    appendOf,
  ),
  appendReply: plain(
    kinds.appendReply,
    wire.appendReplies,
    (w): AppendReply => ({ type: 'appendReply', epoch: w.epoch, matched: w.matched, durable: w.durable }),
  ),
  conflict: conflicts,
  aheadOfLeader: conflicts,
  removalPosition: conflicts,
  heartbeatRequest: plain(
    kinds.heartbeatRequest,
    wire.heartbeatRequests,
    (w): HeartbeatRequest => ({
      type: 'heartbeatRequest',
      epoch: w.epoch,
      sentMs: w.sentMs,
      highWatermark: w.highWatermark,
      session: w.session,
    }),
  ),
  heartbeatReply: plain(
    kinds.heartbeatReply,
    wire.heartbeatReplies,
    (w): HeartbeatReply => ({
      type: 'heartbeatReply',
      epoch: w.epoch,
      sentMs: w.sentMs,
      matched: w.matched,
      durable: w.durable,
      session: w.session,
    }),
  ),
  advance: plain(
    kinds.advance,
    wire.advances,
    (w): Advance => ({ type: 'advance', epoch: w.epoch, highWatermark: w.highWatermark }),
  ),
  timeoutNow: plain(
    kinds.timeoutNow,
    wire.timeoutNows,
    (w): TimeoutNow => ({ type: 'timeoutNow', epoch: w.epoch }),
  ),
  fenced: plain(kinds.fenced, wire.fenceds, (w): Fenced => ({ type: 'fenced', epoch: w.epoch })),
  installRequest: section(
    kinds.installRequest,
    wire.installRequests,
    (requests) =>
      requests.map(({ membership, ...fields }) => ({
        ...fields,
        membership: { position: membership.position, ...membershipFields(membership) },
      })),
    ({ membership, manifest, ...fields }): InstallRequest => ({
      type: 'installRequest',
      ...fields,
      ...(manifest.length > 0 && { manifest: checkManifest(manifest) }),
      membership: { position: membership.position, ...membershipOf(membership) },
    }),
  ),
  installReply: plain(
    kinds.installReply,
    wire.installReplies,
    (w): InstallReply => ({
      type: 'installReply',
      epoch: w.epoch,
      position: w.position,
      received: w.received,
    }),
  ),
}

/** Sections by the number that identifies them in a frame. */
export const sectionByKind: ReadonlyMap<number, Section<QuorumMessage>> = new Map(
  Object.values(sections).map((one) => [one.kind, one as Section<QuorumMessage>]),
)

type AppendIn = ValueInput<typeof wire.appendRequests>['messages'][number]
type AppendOut = ValueOf<typeof wire.appendRequests>['messages'][number]

/**
 * The size of what can make a message large: the batches of an append, or a piece of an image. 0 for all
 * other messages.
 */
export function bulkBytes(message: QuorumMessage): number {
  if (message.type === 'installRequest') return message.piece.length
  return message.type === 'appendRequest' ? batchesBytes(message) : 0
}

function batchesBytes({ entries }: AppendRequest<LogEntries>): number {
  let bytes = 0
  for (const { length } of entries?.batches ?? []) bytes += length
  return bytes
}

function appendFields(message: AppendRequest<LogEntries>): AppendIn {
  const { epoch, from, fromEpoch, attempt, highWatermark, epochRanges, entries } = message
  return {
    epoch,
    from,
    fromEpoch,
    attempt,
    highWatermark,
    epochRanges,
    marks: entries?.marks.map(markFields) ?? [],
    batchesBytes: batchesBytes(message),
    appendTimes: entries?.appendTimes ?? [],
  }
}

function appendOf(message: AppendOut, payload: Reader): AppendRequest<LogEntries> {
  const { epoch, from, fromEpoch, attempt, highWatermark, epochRanges, marks, batchesBytes, appendTimes } =
    message
  const batches = batchesBytes === 0 ? [] : [payload.take(batchesBytes, 'batches')]
  // A request without epoch ranges is a probe: see AppendRequest.
  const entries = epochRanges.length === 0 ? null : { marks: marks.map(markOf), batches, appendTimes }
  return { type: 'appendRequest', epoch, from, fromEpoch, epochRanges, entries, highWatermark, attempt }
}

type MarkIn = AppendIn['marks'][number]
type MarkOut = AppendOut['marks'][number]

function markFields({ mark, position, offset, epoch }: PlacedMark): MarkIn {
  const place = { position, offset, epoch, kind: wire.markKinds[mark.kind] }
  switch (mark.kind) {
    case 'epochStart':
      return { ...place, leaderId: mark.leaderId }
    case 'logStart':
      return { ...place, logStart: mark.offset }
    case 'manifest':
      return { ...place, manifest: encodeManifestMark(mark) }
    case 'voters':
      return { ...place, ...membershipFields(mark) }
  }
}

function markOf({ kind, position, offset, epoch, ...fields }: MarkOut): PlacedMark {
  return { mark: markOfKind(kind, fields), position, offset, epoch }
}

function markOfKind(
  kind: number,
  fields: Pick<MarkOut, 'leaderId' | 'logStart' | 'manifest'> & MembershipFields,
): Mark {
  switch (kind) {
    case wire.markKinds.epochStart:
      return { kind: 'epochStart', leaderId: fields.leaderId }
    case wire.markKinds.logStart:
      return { kind: 'logStart', offset: fields.logStart }
    case wire.markKinds.manifest:
      return decodeManifestMark(new Reader(fields.manifest))
    case wire.markKinds.voters:
      return { kind: 'voters', ...membershipOf(fields) }
    default:
      throw new Malformed(`a mark of unknown kind ${kind}`)
  }
}

/** @throws Malformed */
function checkManifest(manifest: Buffer): Buffer {
  decodeManifestState(new Reader(manifest))
  return manifest
}

/** The journal counts the voters of a mark in 16 bits. */
const votersMax = 0xffff

type MembershipFields = Pick<MarkOut, 'voters' | 'outgoing' | 'disks' | 'incarnations' | 'revision'>

function membershipFields({ voters, outgoing, revision, disks = [] }: Membership): MembershipFields {
  const incarnations = [...voters, ...outgoing].map(incarnationOf)
  return {
    voters: voters.map(brokerOf),
    outgoing: outgoing.map(brokerOf),
    disks: [...disks],
    incarnations: incarnations.some((one) => one > 0) ? incarnations : [],
    revision,
  }
}

/** @throws Malformed */
function membershipOf({ voters, outgoing, disks, incarnations, revision }: MembershipFields): Membership {
  if (Math.max(voters.length, outgoing.length, disks.length) > votersMax)
    throw new Malformed('too many voters')
  if (disks.some((disk) => disk !== '' && !putUuid(Buffer.alloc(16), 0, disk)))
    throw new Malformed('a disk id that is not a uuid')
  const members = [...voters, ...outgoing].map((id, at) =>
    memberOf(id, checkIncarnation(incarnations[at] ?? 0)),
  )
  return {
    voters: members.slice(0, voters.length),
    outgoing: members.slice(voters.length),
    revision,
    ...(disks.length > 0 && { disks }),
  }
}

/** @throws Malformed */
export function checkIncarnation(incarnation: number): number {
  if (incarnation < 0 || incarnation > incarnationMax) throw new Malformed(`an incarnation of ${incarnation}`)
  return incarnation
}

/** Whether a message has a manifest, a revision or an incarnation, which need version 3 of the protocol. */
export function needsVersion3({ fromIncarnation, toIncarnation, message }: PeerMessage): boolean {
  if (fromIncarnation > 0 || toIncarnation > 0) return true
  if (message.type === 'installRequest')
    return message.manifest !== undefined || needsLevel4({ kind: 'voters', ...message.membership })
  return (
    message.type === 'appendRequest' && message.entries?.marks.some(({ mark }) => needsLevel4(mark)) === true
  )
}
