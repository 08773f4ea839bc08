/** What the disk of a broker holds at one instant, batch by batch, in every log: also metadata and coordinators. */
import { crc32c } from '../../../src/base/crc32c.ts'
import { readCleanerOffset } from '../../../src/log/compaction/cleaner-offset.ts'
import { FilePool } from '../../../src/log/files/file-pool.ts'
import { logNameOf, parseWalFileName } from '../../../src/log/files/names.ts'
import type { LogView } from '../../../src/log/log.ts'
import { segmentFiles } from '../../../src/log/recovery/dump.ts'
import { frameHeaderBytes, padded, recordHeaderBytes } from '../../../src/log/wal/frames.ts'
import * as batch from '../../../src/records/batch.ts'
import type { Machine } from '../../support/machine.ts'
import type { StateChecker } from '../state-checker.ts'

export interface Contents {
  /** Retention or compaction may have removed or rewritten the batches below this offset, so they are left out. */
  readonly from: number
  /** Base offsets, by a description that tells apart the batches of two histories at one offset. */
  readonly batches: ReadonlyMap<string, number>
}

export interface Holding extends Contents {
  readonly node: number
  /** Tells the replica apart from a later one on the same broker. */
  readonly member: number
  readonly quorum: string
  readonly highWatermark: number
}

export function holdingsOf(machine: Machine, checker: StateChecker): Holding[] {
  const inWal = batchesInWal(machine)
  return checker.replicasOn(machine.nodeId).map(({ member: { name, log, member }, highWatermark }) => {
    const inSegments = batchesInSegments(machine, log.directory)
    const tail = tailOf(log, inSegments, inWal.get(logNameOf(log.directory)) ?? [])
    const from = Math.max(log.start, originalFrom(machine, log.directory, inSegments))
    return {
      node: machine.nodeId,
      member,
      quorum: name,
      highWatermark,
      ...contentsOf([...inSegments, ...tail], from),
    }
  })
}

/** Reads a copy that has been set aside, and so has no write-ahead log. */
export function contentsOfCopy(machine: Machine, directory: string): Contents {
  const batches = batchesInSegments(machine, directory)
  return contentsOf(batches, originalFrom(machine, directory, batches))
}

function contentsOf(batches: readonly Buffer[], from: number): Contents {
  const described = batches.map((bytes) => {
    const [offset, epoch] = [batch.baseOffset(bytes, 0), batch.leaderEpoch(bytes, 0)]
    return [`the batch at ${offset} of epoch ${epoch} (sum ${batch.crc(bytes, 0)})`, offset] as const
  })
  return { from, batches: new Map(described.filter(([, offset]) => offset >= from)) }
}

/** A round of compaction stores its offset after it has replaced the segments, so their batches are examined too. */
function originalFrom({ mount: disk }: Machine, directory: string, batches: readonly Buffer[]): number {
  let from = readCleanerOffset({ disk, files: new FilePool({ disk, openMax: 2 }), directory })
  let next = 0
  for (const bytes of batches) {
    const offset = batch.baseOffset(bytes, 0)
    if (offset > next) from = Math.max(from, offset)
    next = batch.nextOffset(bytes, 0)
    const hasDeleteHorizon = (batch.attributes(bytes, 0) & batch.attributeBits.deleteHorizon) !== 0
    if (hasDeleteHorizon || batch.recordCount(bytes, 0) < next - offset) from = Math.max(from, next)
  }
  return from
}

/** Returns the batches that continue the segments. The write-ahead log also has truncated ones, and those of deleted logs. */
function tailOf(log: LogView, inSegments: readonly Buffer[], inWal: readonly Buffer[]): Buffer[] {
  const newest = new Map(inWal.map((bytes) => [batch.baseOffset(bytes, 0), bytes]))
  const tail: Buffer[] = []
  for (let last = inSegments.at(-1); last !== undefined;) {
    const offset = batch.nextOffset(last, 0)
    last = offset < log.end ? newest.get(offset) : undefined
    if (last === undefined || batch.leaderEpoch(last, 0) !== log.epochOf(offset)) break
    tail.push(last)
  }
  return tail
}

/** The reads of this file are synchronous, so that a running broker changes nothing meanwhile. */
function batchesInSegments({ mount, disk }: Machine, directory: string): Buffer[] {
  const files = mount.stat(directory) === null ? [] : segmentFiles(mount, directory)
  return files.flatMap(({ path }) => intactBatches(disk.bytesOf(path)))
}

/** Returns the batches by the name of their log, in the order of their writes. */
function batchesInWal({ mount, disk, dataDir }: Machine): Map<string, Buffer[]> {
  const logs = new Map<string, Buffer[]>()
  const directory = `${dataDir}/wal`
  for (const fileName of mount.stat(directory) === null ? [] : mount.list(directory).toSorted()) {
    const id = parseWalFileName(fileName)?.id
    for (const frame of id === undefined ? [] : intactFrames(disk.bytesOf(`${directory}/${fileName}`), id)) {
      for (let at = frameHeaderBytes; at < frame.length;) {
        const nameEnd = at + 1 + frame.readUInt8(at)
        const name = frame.toString('utf8', at + 1, nameEnd)
        const start = nameEnd + recordHeaderBytes
        at = start + frame.readUInt32BE(start - 4)
        if (!logs.has(name)) logs.set(name, [])
        logs.get(name)?.push(...intactBatches(frame.subarray(start, at)))
      }
    }
  }
  return logs
}

function* intactFrames(file: Buffer, fileId: Buffer): Generator<Buffer> {
  for (let at = 0; file.subarray(at + 8, at + frameHeaderBytes).equals(fileId);) {
    const frame = file.subarray(at, at + file.readUInt32BE(at + 4))
    if (frame.length < frameHeaderBytes || frame.readUInt32BE(0) !== crc32c(frame.subarray(4))) return
    yield frame
    at += padded(frame.length)
  }
}

function intactBatches(bytes: Buffer): Buffer[] {
  const batches: Buffer[] = []
  for (let at = 0; at + batch.batchHeaderSize <= bytes.length; at += batch.batchSize(bytes, at)) {
    const size = batch.batchSize(bytes, at)
    if (size < batch.batchHeaderSize || at + size > bytes.length) break
    // A loss of power may have torn the batch, even a committed one that the write-ahead log restores.
    if (batch.crc(bytes, at) !== crc32c(bytes.subarray(at + batch.checksummedFrom, at + size))) break
    batches.push(bytes.subarray(at, at + size))
  }
  return batches
}
