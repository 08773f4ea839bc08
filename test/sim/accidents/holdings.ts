/** What the disk of a broker holds at one instant, batch by batch, in every log: also metadata and coordinators. */
import { crc32c } from '../../../src/base/crc32c.ts'
import { readCleanerOffset } from '../../../src/log/compaction/cleaner-offset.ts'
import { FilePool } from '../../../src/log/files/file-pool.ts'
import { segmentFiles } from '../../../src/log/recovery/dump.ts'
import { baseOffset, batchHeaderSize, batchSize, leaderEpoch } from '../../../src/records/batch.ts'
import type { Machine } from '../../support/machine.ts'
import type { StateChecker } from '../state-checker.ts'

/** Base offsets, by a description that tells apart the batches of two histories at one offset. */
export type Batches = ReadonlyMap<string, number>

export interface Holding {
  readonly node: number
  readonly quorum: string
  /** Retention or compaction may have removed or rewritten the batches below this offset, so they are left out. */
  readonly from: number
  readonly highWatermark: number
  readonly batches: Batches
}

const crcAt = 17

export function holdingsOf(machine: Machine, checker: StateChecker): Holding[] {
  const disk = machine.mount
  const files = new FilePool({ disk, openMax: 2 })
  return checker.replicasOn(machine.nodeId).map(({ member: { name, log }, highWatermark }) => {
    const from = Math.max(log.start, readCleanerOffset({ disk, files, directory: log.directory }))
    const batches = new Map([...batchesIn(machine, log.directory)].filter(([, offset]) => offset >= from))
    return { node: machine.nodeId, quorum: name, from, highWatermark, batches }
  })
}

/** Synchronous, so that a running broker changes nothing meanwhile. */
export function batchesIn({ mount, disk }: Machine, directory: string): Batches {
  const batches = new Map<string, number>()
  for (const { path } of mount.stat(directory) === null ? [] : segmentFiles(mount, directory)) {
    const bytes = disk.bytesOf(path)
    for (let at = 0; at + batchHeaderSize <= bytes.length; at += batchSize(bytes, at)) {
      const size = batchSize(bytes, at)
      if (size < batchHeaderSize || at + size > bytes.length) break
      const [offset, sum] = [baseOffset(bytes, at), bytes.readUInt32BE(at + crcAt)]
      // A loss of power may have torn the batch, even a committed one that the write-ahead log restores.
      if (sum !== crc32c(bytes.subarray(at + crcAt + 4, at + size))) break
      batches.set(`the batch at ${offset} of epoch ${leaderEpoch(bytes, at)} (sum ${sum})`, offset)
    }
  }
  return batches
}
