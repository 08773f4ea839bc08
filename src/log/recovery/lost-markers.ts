/**
 * Plans the transaction markers that a salvage writes into the gaps of a log. Without its marker a transaction
 * would share the outcome of its producer's next one. The producer snapshots from before the loss usually tell
 * whether and how it ended; where they do not, it is aborted, unless the gap cannot have held a marker (sequence-proof.ts).
 */
import { Faulted } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'
import { buildEndTransactionMarker } from '../../records/end-transaction-marker.ts'
import * as names from '../files/names.ts'
import { readCheckedFile } from '../files/whole-file.ts'
import type { LogContext } from '../log-context.ts'
import { type ScanOptions, scanFile } from '../segment/scan.ts'
import type { CleanState } from '../state/clean-marker.ts'
import type { ControlEntries } from '../state/control-entries.ts'
import { decodeSnapshot, type ProducerSnapshot } from '../state/producer-snapshots.ts'
import { type ProducerEntry, Producers } from '../state/producers.ts'
import { noneAborted } from '../state/transactions.ts'
import { SequenceProof } from './sequence-proof.ts'
import type { IntactRun, OffsetRange } from './survey.ts'

export interface ReplacedMarker {
  readonly producerId: number
  readonly firstOffset: number
  readonly outcome: 'committed' | 'aborted' | 'unknown'
  readonly offset: number
  readonly bytes: Buffer
}

export interface LostMarkersOptions extends Pick<LogContext, 'disk' | 'clock' | 'files' | 'directory'> {
  readonly controlEntries: ControlEntries
  readonly snapshotOffsets: readonly number[]
  readonly clean: CleanState | null
}

type State = Omit<ProducerSnapshot, 'epoch'>

export class LostMarkers {
  readonly #options: LostMarkersOptions

  constructor(options: LostMarkersOptions) {
    this.#options = options
  }

  /**
   * Returns the markers in the order of their offsets. Those after the last run may reach beyond the log's `range`.
   * @param startOffset the offset of the producer snapshot that the salvaged log starts with, if any
   * @throws Faulted 'bytes' when a gap has fewer offsets than it needs markers
   */
  async plan(runs: readonly IntactRun[], startOffset: number, range: OffsetRange): Promise<ReplacedMarker[]> {
    const { clock, controlEntries } = this.#options
    const producers = new Producers({ producerExpirationMs: Infinity, producersMax: Infinity }, clock)
    const start = this.#snapshotAt(startOffset)
    if (start !== null) producers.restore(start.entries, start.offset)
    const markers: ReplacedMarker[] = []
    // Each run has a gap before it, which may be empty, and one more follows the last run.
    const gaps = [range.from, ...runs.map(({ to }) => to)].map((from, at) => ({
      from,
      to: runs[at]?.from ?? range.to,
    }))
    let proof: SequenceProof | undefined
    for (const [index, gap] of gaps.entries()) {
      const [run, next] = [runs[index - 1], runs[index]]
      if (run !== undefined) {
        await this.#scan(run, (buffer, at) => {
          if (batch.baseOffset(buffer, at) >= (start?.offset ?? 0)) producers.append(buffer, at)
        })
      }
      if (gap.from >= gap.to) continue
      let offset = gap.from
      for (const entry of [...producers.entries()].filter(({ transactionStart }) => transactionStart >= 0)) {
        const outcome = this.#outcomeIn(gap, entry)
        if (outcome === 'open') continue
        if (outcome === 'unknown') {
          proof ??= await this.#prove(runs, gaps)
          if (!proof.mayHoldMarker(gap)) continue
        }
        const timestamp = entry.batches.at(-1)?.timestamp ?? Math.floor(clock.now())
        const bytes = buildEndTransactionMarker({ ...entry, isCommit: outcome === 'committed' }, timestamp)
        batch.stamp(bytes, 0, { baseOffset: offset, leaderEpoch: controlEntries.epochAt(offset) })
        producers.append(bytes, 0)
        markers.push({
          producerId: entry.producerId,
          firstOffset: entry.transactionStart,
          outcome,
          offset,
          bytes,
        })
        offset++
      }
      if (next === undefined || offset <= gap.to) continue
      throw new Faulted(
        'bytes',
        `the loss cannot be accepted: ${offset - gap.from} transactions may have ended at the lost offsets ` +
          `${gap.from} to ${gap.to - 1}, which are too few for a marker each. Nothing was changed. Restore the ` +
          `directory from a backup, or remove ${next.path} to discard its records as well`,
      )
    }
    return markers
  }

  async #prove(runs: readonly IntactRun[], gaps: readonly OffsetRange[]): Promise<SequenceProof> {
    const proof = new SequenceProof(gaps.filter(({ from, to }) => from < to))
    for (const run of runs) await this.#scan(run, (buffer, at) => proof.add(buffer, at))
    return proof
  }

  async #scan(run: IntactRun, onBatch: ScanOptions['onBatch']): Promise<void> {
    const file = this.#options.files.open(run.path, 'read')
    try {
      await scanFile(file, {
        position: run.position,
        offset: run.from,
        fileSize: run.endPosition,
        onBatch,
      })
    } finally {
      file.close()
    }
  }

  /**
   * Whether a transaction that is open at the start of a gap has ended in the gap, and how. One that was committed
   * shortly after the gap may be reported as committed in it; consumers see no difference.
   */
  #outcomeIn(gap: OffsetRange, open: ProducerEntry): ReplacedMarker['outcome'] | 'open' {
    const isSame = (producerId: number, firstOffset: number): boolean =>
      producerId === open.producerId && firstOffset >= 0 && firstOffset <= open.transactionStart
    let openUntil = gap.from
    for (const { offset, entries, aborted = noneAborted } of this.#statesAbove(gap.from)) {
      const abort = aborted.list.find(
        (one) => isSame(one.producerId, one.firstOffset) && one.markerOffset >= gap.from,
      )
      if (abort !== undefined) return abort.markerOffset < gap.to ? 'aborted' : 'open'
      if (!entries.some((one) => isSame(one.producerId, one.transactionStart)))
        return aborted.from <= openUntil ? 'committed' : 'unknown'
      if (offset >= gap.to) return 'open'
      openUntil = offset
    }
    return 'unknown'
  }

  *#statesAbove(offset: number): Generator<State> {
    const { snapshotOffsets, clean } = this.#options
    for (const candidate of snapshotOffsets) {
      const snapshot = candidate > offset ? this.#snapshotAt(candidate) : null
      if (snapshot !== null) yield snapshot
    }
    if (clean !== null && clean.offset > Math.max(offset, snapshotOffsets.at(-1) ?? 0))
      yield { offset: clean.offset, entries: clean.producers, aborted: clean.aborted }
  }

  #snapshotAt(offset: number): State | null {
    const { directory, controlEntries } = this.#options
    const snapshot = decodeSnapshot(
      readCheckedFile(this.#options, names.snapshotPath(directory, offset)),
      directory,
    )
    if (snapshot?.offset !== offset) return null
    return offset <= controlEntries.base.offset || snapshot.epoch === controlEntries.epochAt(offset - 1)
      ? snapshot
      : null
  }
}
