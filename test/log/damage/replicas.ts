/** Replicas of one log on separate disks, which patch each other without a broker. */
import { Faulted } from '../../../src/base/errors.ts'
import { noPatch } from '../../../src/log/damage/patch.ts'
import { readPatch } from '../../../src/log/damage/patch-reader.ts'
import type { Log, PatchResult, PatchSource } from '../../../src/log/log.ts'
import * as batch from '../../../src/records/batch.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { appendLogEntries, readLogEntries } from '../../../src/replica/log-entries.ts'
import { Bench, flush, segmentPath } from '../fixture.ts'

export interface Copy {
  readonly bench: Bench
  log: Log
}

/** Replicates as a leader does, up to an offset. */
export async function replicate(from: Log, to: Log, endOffset = from.end): Promise<void> {
  const read = { from: to.endPosition, boundPosition: from.positionOf(endOffset), bytesMax: 1 << 20 }
  const found = await readLogEntries(from, read, () => true)
  if (found !== null) appendLogEntries(to, found.entries)
  await flush(to)
}

export async function copyOf(log: Log, options: ConstructorParameters<typeof Bench>[0] = {}): Promise<Copy> {
  const bench = new Bench(options)
  bench.allowsHoles = true
  const copy = { bench, log: await bench.open() }
  await flush(log)
  await replicate(log, copy.log)
  return copy
}

/** Returns the file and the bytes of the batch that holds `offset`. The headers before it must be intact. */
export function placeOf(
  { bench, log }: Copy,
  offset: number,
): { path: string; position: number; size: number } {
  const path = segmentPath(
    log.segmentSummaries.findLast(({ baseOffset }) => baseOffset <= offset)?.baseOffset ?? 0,
  )
  const bytes = bench.disk.bytesOf(path)
  for (const position of batchPositions(bytes))
    if (batch.nextOffset(bytes, position) > offset)
      return { path, position, size: batch.batchSize(bytes, position) }
  throw new Error(`${path} lacks offset ${offset}`)
}

/** Flips a bit in byte `at` of the batch that holds `offset`. The default is a byte that the checksum covers. */
export function flip(copy: Copy, offset: number, at = 30, bit = 0): void {
  const { path, position } = placeOf(copy, offset)
  copy.bench.disk.damage(path, (bytes) => {
    bytes.writeUInt8(bytes.readUInt8(position + at) ^ (1 << bit), position + at)
    return bytes
  })
}

/** Scans every segment of `log` for holes, and makes one attempt to fill them from `peers`. */
export function patch(log: Log, ...peers: Log[]): Promise<PatchResult> {
  for (const { baseOffset } of log.segmentSummaries)
    log.repair.suspect({ path: segmentPath(baseOffset), position: -1 })
  return log.repair.patch(peers.map(sourceOf), log.end)
}

export function sourceOf(peer: Log): PatchSource {
  return (request) =>
    readPatch(peer, request).catch((error: unknown) => {
      if (error instanceof Faulted) return noPatch
      throw error
    })
}
