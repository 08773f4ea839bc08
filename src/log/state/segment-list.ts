/**
 * The file `segments` lists a log's closed segments, so that a start after a crash need not read each of them. It is a
 * cache: it is not synced, its faults are ignored, and no change of the log has to update it. Recovery uses an entry only
 * if the segment's offsets, last epoch and size still match. The first two identify the records, as everywhere in Raft,
 * and the size tells how far they are compacted.
 *
 *     uint32 crc32c of the rest, uint8 version, uint32 count,
 *     segments: int64 base, int64 end, int32 last epoch, int64 bytes, int64 max timestamp, int64 last append ms
 */
import { Faulted } from '../../base/errors.ts'
import { Writer } from '../../base/writer.ts'
import { segmentListName } from '../files/names.ts'
import { overwriteFile, readHintFile } from '../files/whole-file.ts'
import type { LogContext, LogFiles } from '../log-context.ts'
import type { Segments } from '../segment/segments.ts'
import type { SegmentSummary } from '../segment/summary.ts'
import type { ControlEntries } from './control-entries.ts'
import { decodeChecked, decodeList, withChecksum } from './producer-snapshots.ts'

export interface ListedSegment extends SegmentSummary {
  readonly lastEpoch: number
}

const version = 1
/** The list is written when it lacks this many segments, and this share of all. So its cost per roll is constant. */
const unlistedMin = 8
const unlistedShare = 1 / 64

export class SegmentList {
  readonly #context: LogContext
  readonly #segments: Segments
  /** The state of the log at the last write of this process. */
  #listed = { endOffset: -1, replacements: 0 }

  constructor(context: LogContext, segments: Segments) {
    this.#context = context
    this.#segments = segments
  }

  /** Writes the list if enough segments have rolled or were compacted. After a start, all count as unlisted. */
  maybeWrite(controlEntries: ControlEntries): void {
    const { listsSegments, space } = this.#context
    const { list, last, replacements } = this.#segments
    const rolled = list.length - 1 - Math.max(0, this.#segments.indexOf(this.#listed.endOffset))
    const unlisted = rolled + replacements - this.#listed.replacements
    if (last === undefined || list.length <= unlistedMin) return
    if (unlisted < Math.max(unlistedMin, list.length * unlistedShare)) return
    if (listsSegments?.() !== true || (space?.allowance('optional') ?? Infinity) <= 0) return
    this.#listed = { endOffset: last.baseOffset, replacements }
    // The largest timestamp of a segment with a hole is unknown.
    const closed = list.filter((segment) => segment !== last && segment.holes.length === 0)
    const path = pathIn(this.#context)
    try {
      this.#context.disk.remove(path)
      overwriteFile(this.#context, path, encode(closed, controlEntries))
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
    }
  }
}

/** Returns no segments if the file is missing or damaged. */
export function readSegmentList(log: LogFiles): ListedSegment[] {
  try {
    return decode(readHintFile(log, pathIn(log))) ?? []
  } catch (error) {
    if (error instanceof Faulted) return []
    throw error
  }
}

const pathIn = ({ directory }: LogFiles): string => `${directory}/${segmentListName}`

function encode(segments: readonly SegmentSummary[], controlEntries: ControlEntries): Buffer[] {
  const writer = new Writer()
  writer.int8(version)
  writer.uint32(segments.length)
  for (const segment of segments) {
    writer.int64(segment.baseOffset)
    writer.int64(segment.endOffset)
    writer.int32(controlEntries.epochAt(segment.endOffset - 1))
    writer.int64(segment.bytes)
    writer.nearest64(segment.maxTimestamp)
    writer.nearest64(Math.round(segment.lastAppendMs))
  }
  return withChecksum(writer.finish())
}

function decode(bytes: Buffer): ListedSegment[] | null {
  return decodeChecked(bytes, version, (reader) =>
    decodeList(reader, () => ({
      baseOffset: reader.int64('base offset'),
      endOffset: reader.int64('end offset'),
      lastEpoch: reader.int32('last epoch'),
      bytes: reader.int64('bytes'),
      maxTimestamp: reader.nearest64('max timestamp'),
      lastAppendMs: reader.nearest64('last append'),
    })),
  )
}
