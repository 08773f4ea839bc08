/** Reads failed records from either tier of their partition, so that their dead letters can be copies. */
import { releaseAll } from '../../base/buffer-pool.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import { withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import { baseOffset, isControl, nextOffset } from '../../records/batch.ts'
import { recordBodySize } from '../../records/record.ts'
import { forEachRecord } from '../../records/records.ts'
import { expandedBytesMaxOf } from '../partitions/component-settings.ts'
import type { Partition } from '../partitions/partition.ts'
import { batchOf } from './dead-letter.ts'

export type Original =
  | { readonly type: 'found'; readonly batch: Buffer }
  /** It can never be copied. */
  | { readonly type: 'omitted'; readonly reason: string }
  /** The disk or the object store has failed, and may recover. */
  | { readonly type: 'unreadable'; readonly reason: string }
  /** The offset belongs to a control batch, so it was never a job. */
  | { readonly type: 'control' }

const timeoutMs = 10_000
const removed: Original = { type: 'omitted', reason: 'retention or compaction has removed it' }

/**
 * Reads at most one batch. Returns the originals of a prefix of the ascending offsets, which has at least one.
 * @param totalBytes the read stops after the record that reaches this size
 */
export function readOriginals(
  clock: Clock,
  partition: Partition,
  offsets: readonly number[],
  totalBytes: number,
): Promise<Original[]> {
  const unreadable = (cause: string): Original[] =>
    offsets.map(() => ({ type: 'unreadable', reason: `it cannot be read: ${cause}` }))
  const reading = read(partition, offsets, totalBytes).catch((error: unknown) => {
    if (error instanceof Refused || error instanceof Faulted) return unreadable(error.message)
    throw error
  })
  return withTimeout(clock, reading, timeoutMs, () => unreadable(`no response in ${timeoutMs} ms`))
}

async function read(
  partition: Partition,
  offsets: readonly number[],
  totalBytes: number,
): Promise<Original[]> {
  const [first = 0] = offsets
  const below = (end: number) => offsets.filter((offset) => offset < end)
  if (first < partition.start) return below(partition.start).map(() => removed)
  const { batches } = await partition.read(first, {
    maxBytes: 1,
    minOne: true,
    boundOffset: partition.highWatermark,
  })
  try {
    const [batch] = batches
    if (batch === undefined) return [removed]
    if (first < baseOffset(batch, 0)) return below(baseOffset(batch, 0)).map(() => removed)
    const wanted = below(nextOffset(batch, 0))
    if (isControl(batch, 0)) return wanted.map(() => ({ type: 'control' }))
    return originalsIn(batch, wanted, totalBytes, expandedBytesMaxOf(partition.settings))
  } finally {
    releaseAll(batches)
  }
}

function originalsIn(
  batch: Buffer,
  offsets: readonly number[],
  totalBytes: number,
  maxExpandedBytes: number,
): Original[] {
  const originals: Original[] = []
  const next = () => offsets[originals.length] ?? Infinity
  const filledWith = (rest: Original) => offsets.map((_, at) => originals[at] ?? rest)
  let bytes = 0
  try {
    forEachRecord(batch, 0, { maxExpandedBytes }, (record) => {
      while (next() < record.offset) originals.push(removed)
      if (next() !== record.offset) return next() < Infinity
      originals.push({ type: 'found', batch: batchOf([record], -1) })
      bytes += recordBodySize(record, 0, 0)
      return bytes < totalBytes
    })
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    return filledWith({ type: 'omitted', reason: `its batch cannot be decoded: ${error.detail}` })
  }
  return bytes < totalBytes ? filledWith(removed) : originals
}
