/** The first step of a salvage: inspects a log whose control log may have lost entries. It changes no file. */

import { brokerOf } from '../../base/member.ts'
import * as batch from '../../records/batch.ts'
import type { LogContext } from '../log-context.ts'
import type { ControlLog } from '../state/control-log.ts'
import type { DurableEnd } from '../state/recovery-point.ts'
import type { SegmentFile } from './dump.ts'
import { holeOf, inspectSegment, type LogBounds } from './inspection.ts'
import type { SegmentWithStrays } from './stray-bytes.ts'
import { verdictOn } from './verdict.ts'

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

export interface SurveyedSegment extends SegmentWithStrays {
  /** The segment's runs of intact batches, except those that end before the offset at which the survey began. */
  readonly runs: readonly IntactRun[]
  /** Whether it has bytes other than intact batches and preallocated zeros. */
  readonly isCorrupt: boolean
  /** The offset that its corrupt batches above the recovery point reach at least; they may have been acknowledged. */
  readonly corruptEnd?: number
}

export interface SurveyOptions extends Pick<LogContext, 'files'> {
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

  /**
   * @param offset runs that end below it are left out
   * @throws Faulted
   */
  async segments(files: readonly SegmentFile[], offset: number): Promise<SurveyedSegment[]> {
    const segments: SurveyedSegment[] = []
    let end = 0
    for (const file of files) {
      const { baseOffset, bytes: fileBytes } = file
      const segment =
        baseOffset < end
          ? { baseOffset, fileBytes, runs: [], isCorrupt: true }
          : await this.#segment(file, offset)
      end = segment.runs.at(-1)?.to ?? end
      segments.push(segment)
    }
    return segments
  }

  async #segment(file: SegmentFile, offset: number): Promise<SurveyedSegment> {
    const { files, controlLog, durable } = this.#options
    const base = controlLog.controlEntries.base.offset
    const bounds: LogBounds = {
      baseOffset: base,
      durableOffset: durable.offset,
      hasEpoch: controlLog.controlEntries.lastEpoch > 0,
      misplaced: (buffer, at) => (this.#fitsControlLog(buffer, at) ? null : 'it contradicts the journal'),
    }
    const { runs, flaws } = await inspectSegment(files, file, bounds, (buffer, at) =>
      this.#startEpoch(buffer, at),
    )
    return {
      baseOffset: file.baseOffset,
      fileBytes: file.bytes,
      strays: flaws
        .filter((flaw) => verdictOn(flaw, false) === 'rebuild')
        .flatMap((flaw) => holeOf(flaw) ?? []),
      runs: runs
        .filter(({ to }) => to.offset >= offset)
        .map(({ from, to, lastCrc }) => ({
          from: from.offset,
          to: to.offset,
          path: file.path,
          position: from.position,
          endPosition: to.position,
          lastCrc,
        })),
      isCorrupt: flaws.some(({ kind }) => kind !== 'missing'),
      corruptEnd: flaws
        .filter(({ kind, zone }) => kind === 'corrupt' && zone === 'unsynced')
        .reduce(
          (end, { isBounded, from, to, nextOffset }) =>
            Math.max(end, isBounded && to !== null ? to.offset : (nextOffset ?? from.offset + 1)),
          0,
        ),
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
      ? epoch >= controlEntries.lastEpoch && !this.#hasFlippedEpoch(buffer, at)
      : epoch === controlEntries.epochAt(offset) && next <= nextControlEntry
  }

  /** Whether one bit separates the batch's epoch from that of a complete control log, and no batch confirms it. */
  #hasFlippedEpoch(buffer: Buffer, at: number): boolean {
    const { lastEpoch } = this.#options.controlLog.controlEntries
    const bits = batch.leaderEpoch(buffer, at) ^ lastEpoch
    if (this.#controlLogEnd === 0 || lastEpoch <= 0 || bits === 0 || (bits & (bits - 1)) !== 0) return false
    const next = at + batch.batchSize(buffer, at)
    return (
      next + batch.batchHeaderSize > buffer.length ||
      batch.baseOffset(buffer, next) !== batch.nextOffset(buffer, at) ||
      batch.leaderEpoch(buffer, next) !== batch.leaderEpoch(buffer, at)
    )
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
