/**
 * Holds a log's control entries in memory: the Raft entries that are not records. They determine each record's position
 * in the Raft log, and its epoch.
 *
 * The *base* is where the retained log begins. Control entries below the base are deleted, except for two that are
 * still in effect: the one that started the epoch at the base, and the newest list of voters. Changes that deleted
 * entries made to tiered storage are kept in `manifest`.
 *
 *     offsets        0   1   2       3   4           5
 *     entries     E  r   r   r   E   r   r   S   V   r        E epoch start, S log start, V voters, r record
 *     positions   0  1   2   3   4   5   6   7   8   9
 *
 * After advanceLogStart(4, 4) the base is { offset 4, position 6, epoch of the second E }. The second E is
 * kept below it; S and V lie above.
 */
import { assert } from '../../base/assert.ts'
import { noItems } from '../../base/short-list.ts'
import type { Base, ControlEntry, PlacedControlEntry } from '../log.ts'
import {
  applyControlEntry,
  type EpochOffset,
  emptyManifest,
  logStartOf,
  type ManifestState,
} from './manifest.ts'

export class ControlEntries {
  #base: Base
  /**
   * The control entries, sorted by their position in the Raft log. The first `#below` entries lie before the start of
   * the log. They are kept because they name the epoch and the voters at that start.
   */
  #list: PlacedControlEntry[]
  #below: number
  #announcedStart = 0
  /** `commit` has already processed the control entries below this Raft log position. */
  #committed = 0
  manifest: ManifestState

  constructor(base: Base, kept: readonly PlacedControlEntry[] = []) {
    this.#base = base
    this.#list = [...kept]
    this.#below = kept.length
    this.manifest = { ...emptyManifest, start: base.start }
  }

  get base(): Base {
    return this.#base
  }

  /** The log start offset, which lies in the first batch that is kept. */
  get start(): number {
    return this.#base.start
  }

  /** The highest offset below which a Raft entry has told replicas to delete records. Uncommitted entries count too. */
  get announcedStart(): number {
    return Math.max(this.#announcedStart, this.start)
  }

  /** All control entries in order, including those kept from before the start of the log. */
  get list(): readonly PlacedControlEntry[] {
    return this.#list
  }

  get lastEpoch(): number {
    return this.#list.at(-1)?.epoch ?? this.#base.epoch
  }

  append(placed: PlacedControlEntry): void {
    const last = this.#list.at(-1)
    assert(placed.position >= this.#base.position, 'a control entry lies above the base')
    assert(last === undefined || placed.position > last.position, 'control entries ascend in position')
    assert(
      placed.position === this.positionOf(placed.offset),
      'a position is its offset and the control entries before it',
    )
    assert(
      placed.controlEntry.kind === 'epochStart'
        ? placed.epoch > this.lastEpoch
        : placed.epoch === this.lastEpoch,
      'epochs grow, by the control entries that start them',
    )
    this.#list.push(placed)
    this.#announcedStart = Math.max(this.#announcedStart, startAnnouncedBy(placed.controlEntry))
  }

  /**
   * Processes the control entries below `position` that have been committed since the last call. Applies their changes
   * to `manifest`, which holds the log start offset and the list of objects in tiered storage.
   * @returns the last newly committed entry, if there is one
   */
  commit(position: number): PlacedControlEntry | undefined {
    // Return early in the usual case: the high watermark has risen, but there is no new control entry.
    if ((this.#list.at(-1)?.position ?? -1) < this.#committed) return undefined
    const committed = this.between(this.#committed, position)
    for (const { controlEntry, position } of committed) {
      if (controlEntry.kind === 'logStart' || controlEntry.kind === 'manifest')
        this.manifest = applyControlEntry(this.manifest, controlEntry)
      this.#committed = position + 1
    }
    return committed.at(-1)
  }

  /** Removes the control entries at and above `position`. Returns whether there were any. */
  truncate(position: number): boolean {
    const keep = Math.max(this.#below, this.#firstAtPosition(position))
    if (keep === this.#list.length) return false
    this.#list.length = keep
    this.#committed = Math.min(this.#committed, position)
    return true
  }

  /**
   * Advances the log start to `start`, and the base to `offset`, where the batch that holds `start` begins.
   * Control entries at exactly that offset stay above the base, because they may not be committed yet. Positions and
   * epochs above the base do not change.
   */
  advanceLogStart(start: number, offset: number): void {
    assert(offset <= start, 'the log start lies in the first batch that is kept')
    if (start <= this.#base.start) return
    if (this.manifest.revision === 0)
      this.manifest = applyControlEntry(this.manifest, { kind: 'logStart', offset: start })
    if (offset <= this.#base.offset) {
      this.#base = { ...this.#base, start }
      return
    }
    const end = this.#firstAtOffset(offset)
    const below = this.#list.slice(0, end)
    const epochStart = below.findLast(({ controlEntry }) => controlEntry.kind === 'epochStart')
    const voters = below.findLast(({ controlEntry }) => controlEntry.kind === 'voters')
    const kept = below.filter((one) => one === epochStart || one === voters)
    this.#base = {
      offset,
      position: offset + this.#controlEntriesBefore(end),
      epoch: below.at(-1)?.epoch ?? this.#base.epoch,
      start,
    }
    this.#list = [...kept, ...this.#list.slice(end)]
    this.#below = kept.length
  }

  /** Discards all control entries, and starts an empty log at `base` with the given voters. */
  reset(base: Base, voters: PlacedControlEntry, manifest?: ManifestState): void {
    this.manifest = manifest ?? { ...emptyManifest, start: base.start }
    this.#committed = 0
    this.#base = base
    this.#list = [voters]
    this.#below = 1
  }

  /**
   * Converts a record's offset to its position in the Raft log. Positions count records and control entries, while
   * offsets count only records. A control entry with the same offset comes before the record.
   */
  positionOf(offset: number): number {
    return offset + this.#controlEntriesBefore(this.#firstAtOffset(offset + 1))
  }

  /** The exclusive end offset for an exclusive end position. */
  offsetAt(position: number): number {
    return position - this.#controlEntriesBefore(this.#firstAtPosition(position))
  }

  /** The control entries in [fromPosition, toPosition), in order. */
  between(fromPosition: number, toPosition: number): readonly PlacedControlEntry[] {
    const from = lowerBound(this.#list, 0, 'position', fromPosition)
    if (from === this.#list.length) return noItems
    const to = lowerBound(this.#list, from, 'position', toPosition)
    return this.#list.slice(from, to)
  }

  /** The offset of the first control entry above `offset`; Infinity if there is none. */
  nextControlEntryOffset(offset: number): number {
    return this.#list[this.#firstAtOffset(offset + 1)]?.offset ?? Number.POSITIVE_INFINITY
  }

  /** The epoch of the record or control entry before `position`. */
  epochBefore(position: number): number {
    return this.#epochBelow(this.#firstAtPosition(position))
  }

  /** The epoch that a record at `offset` has, or would have if it was appended now. */
  epochAt(offset: number): number {
    return this.#epochBelow(this.#firstAtOffset(offset + 1))
  }

  /** The epoch of the record at `offset`; -1 if the entry that started that epoch has been deleted. */
  epochOf(offset: number): number {
    if (offset < this.#base.offset && this.manifest.entries.length > 0)
      return this.manifest.epochs.findLast((start) => start.offset <= offset)?.epoch ?? -1
    const first = this.#list[0]
    const known =
      first?.controlEntry.kind === 'epochStart'
        ? Math.min(first.offset, this.#base.offset)
        : this.#base.offset
    return offset < known ? -1 : this.epochAt(offset)
  }

  /**
   * The start offsets of the last epoch and of all others that have records, ascending. The first may lie
   * below the base.
   */
  epochStarts(): EpochOffset[] {
    const base = this.#base.offset
    const remote = this.manifest.epochs.filter(({ offset }) => offset < base)
    const last = remote.at(-1)
    if (last === undefined) return this.#localEpochStarts()
    const local = this.#localEpochStarts().filter(({ epoch }) => epoch > last.epoch)
    return [...remote, ...local.map(({ epoch, offset }) => ({ epoch, offset: Math.max(offset, base) }))]
  }

  #localEpochStarts(): EpochOffset[] {
    const starts: EpochOffset[] = []
    for (const { controlEntry, epoch, offset } of this.#list) {
      if (controlEntry.kind !== 'epochStart') continue
      if (starts.at(-1)?.offset === offset) starts.pop()
      starts.push({ epoch, offset })
    }
    const first = starts[0]
    if (this.#base.epoch > 0 && (first === undefined || first.offset > this.#base.offset)) {
      starts.unshift({ epoch: this.#base.epoch, offset: this.#base.offset })
    }
    return starts
  }

  /**
   * KIP-320: the largest known epoch that is not above `epoch`, and its end offset, which is never below the
   * log start.
   * @source org.apache.kafka.storage.internals.epoch.LeaderEpochFileCache#endOffsetFor
   */
  epochEnd(epoch: number, end: number): { epoch: number; endOffset: number } {
    const { lastEpoch } = this
    if (epoch === lastEpoch) return { epoch, endOffset: end }
    if (epoch > lastEpoch || epoch < 0) return { epoch: -1, endOffset: -1 }
    const starts = this.epochStarts()
    const next = starts.findIndex((one) => one.epoch > epoch)
    const endOffset = Math.max(logStartOf(this), starts[next]?.offset ?? end)
    return { epoch: starts[next - 1]?.epoch ?? epoch, endOffset }
  }

  /**
   * Counts the control entries that precede `#list[index]` in the Raft log. Entries that were deleted with the start of
   * the log count too.
   */
  #controlEntriesBefore(index: number): number {
    return this.#base.position - this.#base.offset + Math.max(0, index - this.#below)
  }

  #epochBelow(index: number): number {
    return this.#list[index - 1]?.epoch ?? this.#base.epoch
  }

  #firstAtOffset(offset: number): number {
    return lowerBound(this.#list, this.#below, 'offset', offset)
  }

  #firstAtPosition(position: number): number {
    return lowerBound(this.#list, this.#below, 'position', position)
  }
}

/**
 * Some control entries tell replicas to delete their local records below an offset. Returns that offset, or 0 for any
 * other entry.
 */
function startAnnouncedBy(controlEntry: ControlEntry): number {
  if (controlEntry.kind !== 'manifest') return controlEntry.kind === 'logStart' ? controlEntry.offset : 0
  const { change } = controlEntry
  if (change.type === 'replaced') return change.manifest.localStart
  return change.type === 'localStart' ? change.offset : 0
}

/** Binary search: returns the first index at or after `from` whose entry has a `field` of at least `value`. */
function lowerBound(
  list: readonly PlacedControlEntry[],
  from: number,
  field: 'offset' | 'position',
  value: number,
): number {
  let low = from
  let high = list.length
  // Most look-ups concern the end of the log, after the last control entry.
  const last = high > 0 ? (list[high - 1] as PlacedControlEntry) : null
  if (last !== null && (field === 'offset' ? last.offset : last.position) < value) return high
  while (low < high) {
    const middle = (low + high) >> 1
    const { offset, position } = list[middle] as PlacedControlEntry
    if ((field === 'offset' ? offset : position) < value) low = middle + 1
    else high = middle
  }
  return low
}
