/** The first step of a salvage: reads every batch of a log and finds the intact ones. It changes no file. */

import { brokerOf } from '../../base/member.ts'
import * as batch from '../../records/batch.ts'
import * as names from '../files/names.ts'
import type { LogContext } from '../log-context.ts'
import { nextIntactBatch } from '../segment/holes.ts'
import { isZeros } from '../segment/preallocation.ts'
import { scanFile } from '../segment/scan.ts'
import type { OffsetPosition } from '../segment/segment.ts'
import type { ControlLog } from '../state/control-log.ts'
import type { DurableEnd } from '../state/recovery-point.ts'

/** The offsets in [from, to). */
export interface OffsetRange {
  readonly from: number
  readonly to: number
}

/** Consecutive intact batches, at the bytes [position, endPosition) of the file `path`. */
export interface IntactRun extends OffsetRange {
  readonly path: string
  readonly position: number
  readonly endPosition: number
  /** The CRC of the last batch. */
  readonly lastCrc: number
}

export interface SurveyedSegment {
  readonly baseOffset: number
  /** The intact runs that reach above the base of the log. */
  readonly runs: readonly IntactRun[]
  /** Whether it has bytes other than intact batches and preallocated zeros. */
  readonly isCorrupt: boolean
}

export interface SurveyOptions extends Pick<LogContext, 'files' | 'directory'> {
  readonly member: number
  /**
   * The log's Raft entries that are not records. If the entry that started a leader epoch is lost, `Survey` recreates
   * that entry in memory, but does not write it.
   */
  readonly controlLog: ControlLog
  readonly durable: DurableEnd
}

export class Survey {
  readonly #options: SurveyOptions
  /** Below this offset, none of the Raft control entries (epoch starts, voter changes and so on) has been lost. */
  readonly #controlLogEnd: number

  constructor(options: SurveyOptions) {
    const { controlLog, durable } = options
    this.#options = options
    this.#controlLogEnd =
      controlLog.controlEntries.positionOf(durable.offset) >= durable.position ? durable.offset : 0
  }

  /** @throws Faulted */
  async segments(baseOffsets: readonly number[]): Promise<SurveyedSegment[]> {
    const segments: SurveyedSegment[] = []
    let end = 0
    for (const [index, baseOffset] of baseOffsets.entries()) {
      const segment =
        baseOffset < end
          ? { baseOffset, runs: [], isCorrupt: true }
          : await this.#segment(baseOffset, baseOffsets[index + 1] ?? Infinity)
      end = segment.runs.at(-1)?.to ?? end
      segments.push(segment)
    }
    return segments
  }

  async #segment(baseOffset: number, nextBase: number): Promise<SurveyedSegment> {
    const { files, directory, controlLog } = this.#options
    const path = names.segmentPath(directory, baseOffset)
    const file = files.open(path, 'read')
    try {
      const fileSize = file.size()
      const runs: IntactRun[] = []
      const misplaced = (buffer: Buffer, at: number): string | null =>
        this.#fitsControlLog(buffer, at) ? null : 'it contradicts the journal'
      let isCorrupt = false
      let start: OffsetPosition | null = { position: 0, offset: baseOffset }
      while (start !== null && start.offset < nextBase) {
        let lastCrc = 0
        const { position, nextOffset } = await scanFile(file, {
          ...start,
          fileSize,
          misplaced,
          onBatch: (buffer, at) => {
            lastCrc = batch.crc(buffer, at)
            this.#startEpoch(buffer, at)
          },
        })
        if (nextOffset > Math.max(start.offset, controlLog.controlEntries.base.offset))
          runs.push({
            from: start.offset,
            to: nextOffset,
            path,
            position: start.position,
            endPosition: position,
            lastCrc,
          })
        if (position === fileSize || (await isZeros(file, position, fileSize))) break
        isCorrupt = true
        start = await nextIntactBatch(
          file,
          { position, offset: nextOffset },
          { fileSize, endOffset: nextBase, misplaced },
        )
      }
      return { baseOffset, runs, isCorrupt }
    } finally {
      file.close()
    }
  }

  /**
   * Whether a batch agrees with the control log, which records where each leader epoch starts. The batch must have the
   * epoch recorded for its offset, and no control entry may lie inside the batch.
   * A batch after the last control entry may have a newer epoch, because the entry that started that epoch may be lost.
   */
  #fitsControlLog(buffer: Buffer, at: number): boolean {
    const { controlEntries } = this.#options.controlLog
    const [offset, next] = [batch.baseOffset(buffer, at), batch.nextOffset(buffer, at)]
    if (offset < controlEntries.base.offset) return next <= controlEntries.base.offset
    const [epoch, nextControlEntry] = [
      batch.leaderEpoch(buffer, at),
      controlEntries.nextControlEntryOffset(offset),
    ]
    return nextControlEntry === Infinity && offset >= this.#controlLogEnd
      ? epoch >= controlEntries.lastEpoch
      : epoch === controlEntries.epochAt(offset) && next <= nextControlEntry
  }

  #startEpoch(buffer: Buffer, at: number): void {
    const { controlLog, member } = this.#options
    const { controlEntries } = controlLog
    const [offset, epoch] = [batch.baseOffset(buffer, at), batch.leaderEpoch(buffer, at)]
    if (offset < controlEntries.base.offset || epoch <= controlEntries.lastEpoch) return
    const controlEntry = { kind: 'epochStart', leaderId: brokerOf(member) } as const
    controlLog.append({ controlEntry, offset, position: controlEntries.positionOf(offset), epoch })
  }
}

/** The parts of `whole` that the ascending `ranges` do not cover. */
export function gapsIn(ranges: readonly OffsetRange[], whole: OffsetRange): OffsetRange[] {
  const starts = [whole.from, ...ranges.map(({ to }) => Math.max(to, whole.from))]
  const gaps = starts.map((from, at) => ({ from, to: ranges[at]?.from ?? whole.to }))
  return gaps.filter(({ from, to }) => from < to)
}
