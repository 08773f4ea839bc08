/** Measures a run of batches from the indexes alone, so that a response can announce its size before it is read. */
import type { FetchLimits, IndexedExtent } from '../log.ts'
import type { OffsetPosition, Segment } from '../segment/segment.ts'
import type { ReadableLog, SegmentReader } from './segment-reader.ts'

/** Whole batches between two positions of a segment. */
export interface FileSpan {
  readonly segment: Segment
  readonly start: number
  readonly end: number
}

export interface LocatedExtent extends IndexedExtent {
  readonly spans: readonly FileSpan[]
}

/** See Log.pinExtent. `offset` lies in the segments, below `boundOffset`. @throws Faulted */
export function extentIn(
  { segments, controlEntries }: Pick<ReadableLog, 'segments' | 'controlEntries'>,
  offset: number,
  { boundOffset, maxBytes }: Omit<FetchLimits, 'minOne'>,
  reader: Pick<SegmentReader, 'isCached'>,
): LocatedExtent | null {
  const { list } = segments
  let index = segments.indexOf(offset)
  const first = list[index]
  if (first === undefined) return null
  const floor = first.floorOfOffset(offset)
  const from = floor.offset === offset ? floor : first.entryAfter(offset)
  const bytesBefore = from.position - floor.position
  const spans: FileSpan[] = []
  let bytes = 0
  let nextOffset = from.offset
  for (let segment = first, { position } = from; ; position = 0) {
    const to = lastBoundary(segment, position + maxBytes - bytesBefore - bytes, boundOffset)
    if (to.position > position) {
      spans.push({ segment, start: position, end: to.position })
      bytes += to.position - position
      nextOffset = to.offset
    }
    const next = list[++index]
    if (to.position < segment.bytes || next?.baseOffset !== nextOffset) break
    segment = next
  }
  if (bytes === 0) return null
  return {
    offset: from.offset,
    nextOffset,
    bytes,
    lastEpoch: controlEntries.epochOf(nextOffset - 1),
    bytesBefore,
    spans,
    isCached: reader.isCached(first, from.position),
  }
}

/** The last boundary between batches that the index knows, at or below both a position and an offset. */
export function lastBoundary(segment: Segment, position: number, offset: number): OffsetPosition {
  const end = { offset: segment.endOffset, position: segment.bytes }
  const byPosition = position >= end.position ? end : segment.floorOfPosition(position)
  return byPosition.offset <= offset ? byPosition : segment.floorOfOffset(offset)
}
