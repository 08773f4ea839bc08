/**
 * Measures what a log's directory holds besides batches: producer states, indexes, images and preallocated zeros. A
 * report covers thousands of logs, so a directory is listed again only when its set of files has changed. That of a
 * log with many segments is never listed, because each roll would then stop the event loop.
 */
import { Faulted } from '../base/errors.ts'
import { sumOf } from '../base/sum.ts'
import {
  cleanName,
  journalName,
  offsetName,
  segmentListName,
  segmentSuffixes,
  swapSuffix,
  temporarySuffix,
} from './files/names.ts'
import type { LogParts } from './log-parts.ts'
import type { Segment } from './segment/segment.ts'

/** The overhead is rounded down to this unit, so that an empty log has the size 0, as clients know it from Kafka. */
const unitBytes = 16_384
/** Beyond this many segments, the files of the older ones are estimated from a sample. */
const listedSegmentsMax = 64
const sampledSegments = 16
/** These segments are always measured, because only the newest producer snapshots hold all states. */
const newestSegments = 4

export class DirectoryUsage {
  readonly #parts: LogParts
  /** Describes the files at the last listing. */
  #fingerprint = ''
  /** The size of all files but the batches of segments, and the last segment's index. */
  #otherBytes = 0
  #lastFileBytes = 0
  #lastIndexBytes = 0

  constructor(parts: LogParts) {
    this.#parts = parts
  }

  /** While the directory cannot be read, this is the last measurement. */
  get overheadBytes(): number {
    try {
      this.#measure()
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
    }
    const zeros = Math.max(0, this.#lastFileBytes - (this.#parts.segments.last?.bytes ?? 0))
    const bytes = this.#otherBytes + this.#lastIndexBytes + zeros
    return bytes - (bytes % unitBytes)
  }

  #measure(): void {
    const { segments, snapshots, cleanMarker, controlLog } = this.#parts
    const { list, last, replacements } = segments
    const fingerprint = [
      list.length,
      replacements,
      snapshots.revision,
      cleanMarker.exists,
      controlLog.bytes,
    ].join()
    if (fingerprint !== this.#fingerprint)
      this.#otherBytes = list.length > listedSegmentsMax ? this.#estimateOthers() : this.#measureOthers(last)
    else if ((last?.bytes ?? 0) <= this.#lastFileBytes) return
    this.#lastFileBytes = last === undefined ? 0 : this.#sizeOf(segments.path(last.baseOffset, 'batches'))
    this.#lastIndexBytes = last === undefined ? 0 : this.#sizeOf(segments.path(last.baseOffset, 'index'))
    this.#fingerprint = fingerprint
  }

  /** Files that are being written or swapped are left out, because the measurement outlives them. */
  #measureOthers(last: Segment | undefined): number {
    const { disk, directory } = this.#parts.context
    const skipped = [segmentSuffixes.batches, temporarySuffix, swapSuffix]
    if (last !== undefined) skipped.push(offsetName(last.baseOffset, segmentSuffixes.index))
    return disk
      .list(directory)
      .filter((name) => !skipped.some((suffix) => name.endsWith(suffix)))
      .reduce((bytes, name) => bytes + this.#sizeOf(`${directory}/${name}`), 0)
  }

  #estimateOthers(): number {
    const { segments, snapshots, context } = this.#parts
    const { list, last } = segments
    const bytesBeside = (segment: Segment): number =>
      (segment === last ? 0 : this.#sizeOf(segments.path(segment.baseOffset, 'index'))) +
      sumOf(snapshots.offsetsBetween(segment.baseOffset + 1, segment.endOffset + 1), (offset) =>
        snapshots.bytesAt(offset),
      )
    const step = (list.length - newestSegments) / sampledSegments
    const sample = Array.from({ length: sampledSegments }, (_, at) => list[Math.floor(at * step)] as Segment)
    return (
      sumOf([journalName, cleanName, segmentListName], (name) =>
        this.#sizeOf(`${context.directory}/${name}`),
      ) +
      Math.round(step * sumOf(sample, bytesBeside)) +
      sumOf(list.slice(-newestSegments), bytesBeside)
    )
  }

  #sizeOf(path: string): number {
    return this.#parts.context.disk.stat(path)?.size ?? 0
  }
}
