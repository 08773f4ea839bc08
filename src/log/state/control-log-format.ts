/**
 * The file format of the control log, which holds the Raft entries that are not records. The file is a sequence of
 * entries, and is append-only until it is compacted.
 *
 *     entry: uint32 size of the body, uint32 crc32c of the body, body
 *     body:  uint8 kind, then
 *       base        int64 offset, int64 position, int32 epoch: where the log begins, see Base in log.ts;
 *                   int64 start: the log start offset, which is `offset` or lies in the batch there
 *       truncate    int64 position: removes the control entries at and above it
 *       epochStart  int64 offset, int64 position, int32 epoch, int32 leader id
 *       voters      int64 offset, int64 position, int32 epoch, uint16 count, int32 each;
 *                   the same for the outgoing ones; uint16 count, a uuid each, which is ignored and no longer written
 *       members     int64 offset, int64 position, int32 epoch, int32 revision, uint16 count, int64 each; the same
 *                   for the outgoing ones. It replaces `voters` where that lacks a revision or an incarnation
 *       logStart    int64 offset, int64 position, int32 epoch, int64 new start
 *       manifest    int64 offset, int64 position, int32 epoch, a change of the manifest (manifest-format.ts)
 *       committed   the whole manifest, saved before a `base` entry deletes the control entries that built it
 *
 * A truncation appends an entry instead of shortening the file, so a crash always leaves a prefix of the control log.
 */

import { Reader } from '../../base/bytes.ts'
import { crc32c } from '../../base/crc32c.ts'
import { UpgradeRequired } from '../../base/errors.ts'
import { incarnationOf } from '../../base/member.ts'
import { Writer } from '../../base/writer.ts'
import type { Base, ControlEntry, PlacedControlEntry } from '../log.ts'
import type { ManifestState } from './manifest.ts'
import {
  decodeManifestControlEntry,
  decodeManifestState,
  encodeManifestControlEntry,
  encodeManifestState,
} from './manifest-format.ts'

export type ControlLogRecord =
  | { kind: 'base'; base: Base }
  | { kind: 'truncate'; position: number }
  | { kind: 'controlEntry'; placed: PlacedControlEntry }
  | { kind: 'committed'; manifest: ManifestState }

const kinds = {
  base: 0,
  epochStart: 1,
  voters: 2,
  logStart: 3,
  truncate: 4,
  members: 5,
  manifest: 6,
  committed: 7,
} as const
/** Size and checksum of the body. */
const prefixSize = 8

type VotersControlEntry = Extract<ControlEntry, { kind: 'voters' }>

/**
 * Whether storing `controlEntry` needs the file format of feature level 4. Older formats cannot store:
 * - a change to the list of objects in tiered storage;
 * - the `revision` number of a list of voters;
 * - a voter's incarnation, the number that tells successive replicas on the same broker apart.
 */
export function needsLevel4(controlEntry: ControlEntry): boolean {
  if (controlEntry.kind !== 'voters') return controlEntry.kind === 'manifest'
  return (
    controlEntry.revision > 0 ||
    [...controlEntry.voters, ...controlEntry.outgoing].some((member) => incarnationOf(member) > 0)
  )
}

export function encodeEntry(entry: ControlLogRecord): Buffer {
  const writer = new Writer()
  writeBody(writer, entry)
  const body = writer.toBuffer()
  const bytes = Buffer.concat([Buffer.alloc(prefixSize), body])
  bytes.writeUInt32BE(body.length, 0)
  bytes.writeUInt32BE(crc32c(body), 4)
  return bytes
}

/**
 * Decodes the entry at `at`; null if it is incomplete or fails its checksum. `next` is the position after it.
 * @throws UpgradeRequired, Malformed
 */
export function decodeEntry(bytes: Buffer, at: number): { entry: ControlLogRecord; next: number } | null {
  if (bytes.length - at < prefixSize) return null
  const size = bytes.readUInt32BE(at)
  if (size === 0 || size > bytes.length - at - prefixSize) return null
  const body = bytes.subarray(at + prefixSize, at + prefixSize + size)
  if (crc32c(body) !== bytes.readUInt32BE(at + 4)) return null
  return { entry: decodeBody(new Reader(body)), next: at + prefixSize + size }
}

function writeBody(body: Writer, entry: ControlLogRecord): void {
  if (entry.kind === 'controlEntry') writeControlEntry(body, entry.placed)
  else if (entry.kind === 'base') {
    writeHeader(body, kinds.base, entry.base)
    body.int64(entry.base.start)
  } else {
    body.int8(kinds[entry.kind])
    if (entry.kind === 'truncate') body.int64(entry.position)
    else body.raw(encodeManifestState(entry.manifest))
  }
}

function writeHeader(body: Writer, kind: number, { offset, position, epoch }: Omit<Base, 'start'>): void {
  body.int8(kind)
  body.int64(offset)
  body.int64(position)
  body.int32(epoch)
}

function writeControlEntry(body: Writer, placed: PlacedControlEntry): void {
  const { controlEntry } = placed
  const hasMembers = controlEntry.kind === 'voters' && needsLevel4(controlEntry)
  writeHeader(body, hasMembers ? kinds.members : kinds[controlEntry.kind], placed)
  if (controlEntry.kind === 'epochStart') body.int32(controlEntry.leaderId)
  else if (controlEntry.kind === 'logStart') body.int64(controlEntry.offset)
  else if (controlEntry.kind === 'manifest') body.raw(encodeManifestControlEntry(controlEntry))
  else if (hasMembers) writeMembers(body, controlEntry)
  else writeVoters(body, controlEntry)
}

function writeList<T>(body: Writer, list: readonly T[], write: (one: T) => void): void {
  body.uint16(list.length)
  for (const one of list) write(one)
}

function writeVoters(body: Writer, { voters, outgoing }: VotersControlEntry): void {
  for (const ids of [voters, outgoing]) writeList(body, ids, (id) => body.int32(id))
  body.uint16(0)
}

function writeMembers(body: Writer, { voters, outgoing, revision }: VotersControlEntry): void {
  body.int32(revision)
  for (const members of [voters, outgoing]) writeList(body, members, (member) => body.int64(member))
}

function readList<T>(body: Reader, field: string, read: (field: string) => T): T[] {
  return Array.from({ length: body.uint16(field) }, () => read(field))
}

function readVoters(body: Reader): VotersControlEntry {
  const voters = readList(body, 'voters', (field) => body.int32(field))
  const outgoing = readList(body, 'outgoing voters', (field) => body.int32(field))
  readList(body, 'disks', (field) => body.uuid(field))
  return { kind: 'voters', voters, outgoing, revision: 0 }
}

function readMembers(body: Reader): VotersControlEntry {
  const revision = body.int32('revision')
  const voters = readList(body, 'voters', (field) => body.int64(field))
  const outgoing = readList(body, 'outgoing voters', (field) => body.int64(field))
  return { kind: 'voters', voters, outgoing, revision }
}

/**
 * Decodes a body whose checksum was valid, so an unknown kind comes from a newer version and not from damage.
 * @throws UpgradeRequired, Malformed
 */
function decodeBody(body: Reader): ControlLogRecord {
  const kind = body.int8('kind') & 0xff
  if (!Object.values<number>(kinds).includes(kind))
    throw new UpgradeRequired(`a journal entry of kind ${kind}`)
  if (kind === kinds.truncate) return { kind: 'truncate', position: body.int64('position') }
  if (kind === kinds.committed) return { kind: 'committed', manifest: decodeManifestState(body) }
  const header = {
    offset: body.int64('offset'),
    position: body.int64('position'),
    epoch: body.int32('epoch'),
  }
  if (kind === kinds.base) return { kind: 'base', base: { ...header, start: body.int64('log start') } }
  return { kind: 'controlEntry', placed: { controlEntry: decodeControlEntry(kind, body), ...header } }
}

function decodeControlEntry(kind: number, body: Reader): ControlEntry {
  switch (kind) {
    case kinds.epochStart:
      return { kind: 'epochStart', leaderId: body.int32('leader id') }
    case kinds.logStart:
      return { kind: 'logStart', offset: body.int64('log start') }
    case kinds.manifest:
      return decodeManifestControlEntry(body)
    case kinds.members:
      return readMembers(body)
    default:
      return readVoters(body)
  }
}
