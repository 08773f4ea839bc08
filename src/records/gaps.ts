/** Fills the offset gaps between imported batches, because a log must cover every offset. */
import { Refused } from '../base/errors.ts'
import * as batch from './batch.ts'
import { emptyBatch, emptyBatchOffsetsMax } from './empty-batch.ts'
import { BatchBuilder } from './records.ts'
import { batchPositions } from './scan.ts'

/** Offsets at which the source of an import has only transaction markers and aborted records. */
export interface HiddenRange {
  readonly from: number
  readonly end: number
}

/**
 * Returns the batches in the buffer `run`, plus empty batches that fill the offset gaps. Together they cover [from,
 * end) exactly.
 *
 * If the range ends with a gap, the last offset gets a transaction commit marker. The reason is that clients mishandle
 * a log that ends with an empty batch: kafkajs fetches the batch forever, and kafka-go goes back to offset 1.
 * @param hidden sorted ranges in the gaps, which get a marker at each offset
 * @throws Refused INVALID_RECORD if the batches or hidden ranges overlap or lie outside the range
 */
export function fillGaps(
  run: Buffer,
  from: number,
  end: number,
  hidden: readonly HiddenRange[] = [],
): Buffer[] {
  const batches: Buffer[] = []
  let offset = from
  const skipTo = (to: number): void => {
    for (; offset < to; offset = Math.min(to, offset + emptyBatchOffsetsMax))
      batches.push(emptyBatch(offset, Math.min(to, offset + emptyBatchOffsetsMax), -1))
  }
  const marker = gapMarker()
  const unmarked = hidden.toReversed()
  const markBelow = (to: number): void => {
    for (let range = unmarked.at(-1); range !== undefined && range.from < to; range = unmarked.at(-1)) {
      if (range.from < offset || range.end <= range.from || range.end > end)
        throw new Refused('INVALID_RECORD', `the hidden range at offset ${range.from} does not lie in a gap`)
      for (skipTo(range.from); offset < range.end; offset++) batches.push(Buffer.from(marker))
      unmarked.pop()
    }
  }
  for (const at of batchPositions(run)) {
    const baseOffset = batch.baseOffset(run, at)
    markBelow(baseOffset)
    if (baseOffset < offset || batch.nextOffset(run, at) > end) {
      const detail = `the batch at offset ${baseOffset} does not lie between offsets ${offset} and ${end}`
      throw new Refused('INVALID_RECORD', detail)
    }
    skipTo(baseOffset)
    batches.push(run.subarray(at, at + batch.batchSize(run, at)))
    offset = batch.nextOffset(run, at)
  }
  markBelow(Infinity)
  if (offset === end) return batches
  skipTo(end - 1)
  return [...batches, marker]
}

/** A commit marker without a producer. Every client skips it, and it changes no producer state. */
function gapMarker(): Buffer {
  const builder = new BatchBuilder({ codec: 'none', isControl: true })
  builder.append({ timestamp: -1, key: Buffer.from([0, 0, 0, 1]), value: Buffer.alloc(6) })
  return builder.build()
}
