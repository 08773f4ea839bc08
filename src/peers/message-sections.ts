/**
 * Converts Raft messages into the sections of a frame, and back. `sections` has one entry for each kind of
 * message.
 */

import { Malformed, Reader, sizeOf } from '../base/bytes.ts'
import { brokerOf, incarnationMax, incarnationOf, memberOf } from '../base/member.ts'
import { noItems } from '../base/short-list.ts'
import type { Writer } from '../base/writer.ts'
import type { ControlEntry, PlacedControlEntry } from '../log/log.ts'
import {
  decodeManifestControlEntry,
  decodeManifestState,
  encodeManifestControlEntry,
} from '../log/state/manifest-format.ts'
import type { ValueInput, ValueOf } from '../protocol/notation.ts'
import * as wire from '../protocol/peer/messages.ts'
import type { Membership } from '../raft/membership.ts'
import type { AppendRequest, InstallRequest, Message } from '../raft/message.ts'
import type { LogEntries } from '../replica/log-entries.ts'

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

/** Builds the codec for a message type whose fields match its wire `layout`, so that no conversion is needed. */
function plain<M>(kind: number, layout: Columns<NoInfer<M>, M>): Section<M> {
  return {
    kind,
    write: (writer, version, replicas, messages) => layout.encode(writer, { replicas, messages }, version),
    read: (reader, version) => layout.decode(reader, version),
  }
}

/**
 * Builds the codec for one message type. `layout` describes the fields on the wire. `encode` converts a message to
 * those fields, and `decode` converts the fields back to a message.
 */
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
      return { replicas, messages: messages.map((fields) => decode(fields, payload)) }
    },
  }
}

const noManifest = Buffer.alloc(0)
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

export const sections: { readonly [T in QuorumMessage['type']]: Section<SharingKindWith<T>> } = {
  voteRequest: plain(kinds.voteRequest, wire.voteRequests),
  voteReply: plain(kinds.voteReply, wire.voteReplies),
  appendRequest: section(
    kinds.appendRequest,
    wire.appendRequests,
    (requests) => requests.map(appendFields),
    appendOf,
  ),
  appendReply: plain(kinds.appendReply, wire.appendReplies),
  conflict: conflicts,
  aheadOfLeader: conflicts,
  removalPosition: conflicts,
  heartbeatRequest: plain(kinds.heartbeatRequest, wire.heartbeatRequests),
  heartbeatReply: plain(kinds.heartbeatReply, wire.heartbeatReplies),
  commitNotification: plain(kinds.commitNotification, wire.commitNotifications),
  timeoutNow: plain(kinds.timeoutNow, wire.timeoutNows),
  fenced: plain(kinds.fenced, wire.fenceds),
  installRequest: section(
    kinds.installRequest,
    wire.installRequests,
    (requests) =>
      requests.map(({ membership, manifest = noManifest, ...fields }) => ({
        ...fields,
        manifest,
        membership: { position: membership.position, ...membershipFields(membership) },
      })),
    ({ membership, manifest, chunk, ...fields }): InstallRequest => ({
      type: 'installRequest',
      ...fields,
      // Copy the bytes, because the receiver keeps them after the frame's memory is reused.
      chunk: Buffer.from(chunk),
      ...(manifest.length > 0 && { manifest: checkManifest(Buffer.from(manifest)) }),
      membership: { position: membership.position, ...membershipOf(membership) },
    }),
  ),
  installReply: plain(kinds.installReply, wire.installReplies),
}

/** Sections by the number that identifies them in a frame. */
export const sectionByKind: ReadonlyMap<number, Section<QuorumMessage>> = new Map(
  Object.values(sections).map((one) => [one.kind, one as Section<QuorumMessage>]),
)

type AppendIn = ValueInput<typeof wire.appendRequests>['messages'][number]
type AppendOut = ValueOf<typeof wire.appendRequests>['messages'][number]

/** Returns the size of the record batches or the Raft snapshot chunk in a message; 0 if it has neither. */
export function bulkBytes(message: QuorumMessage): number {
  if (message.type === 'installRequest') return message.chunk.length
  return message.type === 'appendRequest' ? batchesBytes(message) : 0
}

function batchesBytes({ entries }: AppendRequest<LogEntries>): number {
  return entries === null ? 0 : sizeOf(entries.batches)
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
    controlEntries:
      entries === null || entries.controlEntries.length === 0
        ? noItems
        : entries.controlEntries.map(controlEntryFields),
    batchesBytes: batchesBytes(message),
    appendTimes: entries?.appendTimes ?? noItems,
  }
}

function appendOf(message: AppendOut, payload: Reader): AppendRequest<LogEntries> {
  const {
    epoch,
    from,
    fromEpoch,
    attempt,
    highWatermark,
    epochRanges,
    controlEntries,
    batchesBytes,
    appendTimes,
  } = message
  const batches = batchesBytes === 0 ? noItems : [payload.take(batchesBytes, 'batches')]
  const placed = controlEntries.length === 0 ? noItems : controlEntries.map(controlEntryOf)
  // A request without epoch ranges is a probe: see AppendRequest.
  const entries = epochRanges.length === 0 ? null : { controlEntries: placed, batches, appendTimes }
  return { type: 'appendRequest', epoch, from, fromEpoch, epochRanges, entries, highWatermark, attempt }
}

type ControlEntryIn = AppendIn['controlEntries'][number]
type ControlEntryOut = AppendOut['controlEntries'][number]

function controlEntryFields({ controlEntry, position, offset, epoch }: PlacedControlEntry): ControlEntryIn {
  const place = {
    position,
    offset,
    epoch,
    kind: wire.controlEntryKinds[controlEntry.kind],
    manifest: noManifest,
  }
  switch (controlEntry.kind) {
    case 'epochStart':
      return { ...place, leaderId: controlEntry.leaderId }
    case 'logStart':
      return { ...place, logStart: controlEntry.offset }
    case 'manifest':
      return { ...place, manifest: encodeManifestControlEntry(controlEntry) }
    case 'voters':
      return { ...place, ...membershipFields(controlEntry) }
  }
}

function controlEntryOf({ kind, position, offset, epoch, ...fields }: ControlEntryOut): PlacedControlEntry {
  return { controlEntry: controlEntryOfKind(kind, fields), position, offset, epoch }
}

function controlEntryOfKind(
  kind: number,
  fields: Pick<ControlEntryOut, 'leaderId' | 'logStart' | 'manifest'> & MembershipFields,
): ControlEntry {
  switch (kind) {
    case wire.controlEntryKinds.epochStart:
      return { kind: 'epochStart', leaderId: fields.leaderId }
    case wire.controlEntryKinds.logStart:
      return { kind: 'logStart', offset: fields.logStart }
    case wire.controlEntryKinds.manifest:
      return decodeManifestControlEntry(new Reader(fields.manifest))
    case wire.controlEntryKinds.voters:
      return { kind: 'voters', ...membershipOf(fields) }
    default:
      throw new Malformed(`a control entry of unknown kind ${kind}`)
  }
}

/** @throws Malformed */
function checkManifest(manifest: Buffer): Buffer {
  decodeManifestState(new Reader(manifest))
  return manifest
}

/** The most voters in a membership. The log stores their number in 16 bits. */
const votersMax = 0xffff

type MembershipFields = Pick<ControlEntryOut, 'voters' | 'outgoing' | 'incarnations' | 'revision'>

function membershipFields({ voters, outgoing, revision }: Membership): MembershipFields {
  const incarnations = [...voters, ...outgoing].map(incarnationOf)
  return {
    voters: voters.map(brokerOf),
    outgoing: outgoing.map(brokerOf),
    incarnations: incarnations.some((one) => one > 0) ? incarnations : [],
    revision,
  }
}

/** @throws Malformed */
function membershipOf({ voters, outgoing, incarnations, revision }: MembershipFields): Membership {
  if (Math.max(voters.length, outgoing.length) > votersMax) throw new Malformed('too many voters')
  const members = [...voters, ...outgoing].map((id, at) =>
    memberOf(id, checkIncarnation(incarnations[at] ?? 0)),
  )
  return {
    voters: members.slice(0, voters.length),
    outgoing: members.slice(voters.length),
    revision,
  }
}

/** @throws Malformed */
export function checkIncarnation(incarnation: number): number {
  if (incarnation < 0 || incarnation > incarnationMax) throw new Malformed(`an incarnation of ${incarnation}`)
  return incarnation
}
