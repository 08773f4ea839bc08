/**
 * What the core knows of the log: where it begins, ends and is durable, and the epoch of each entry.
 *
 *     entries     E1  r   r   E2  r       epochs [{1, from 0}, {2, from 3}]
 *     positions   0   1   2   3   4   5 = end
 *
 * epochBefore(3) = 1, epochBefore(4) = 2, epochBefore(0) = 0. The driver changes its log in step with it.
 */
import { assert } from '../base/assert.ts'
import { noItems, withItem } from '../base/short-list.ts'
import type { EpochRange } from './message.ts'

export interface EpochStart {
  readonly epoch: number
  /** The log position of the epoch's first entry. */
  readonly from: number
}

export interface LogStateAtOpen {
  /** The first position that the log holds, and the epoch of the entry before it (0: there is none). */
  readonly start: number
  readonly startEpoch: number
  readonly end: number
  /** The end of the durable entries. It is below `end` if an earlier process left entries unsynced. */
  readonly durable: number
  /** The epochs that begin in [start, end), in order. */
  readonly epochs: readonly EpochStart[]
}

export class LogState {
  #start: number
  #startEpoch: number
  #end: number
  #durable: number
  #truncations = 0
  readonly #epochs: EpochStart[]

  constructor(open: LogStateAtOpen) {
    this.#start = open.start
    this.#startEpoch = open.startEpoch
    this.#end = open.end
    this.#durable = open.durable
    this.#epochs = [...open.epochs]
    assert(open.start <= open.durable && open.durable <= open.end, 'a log starts before its end')
  }

  get start(): number {
    return this.#start
  }
  get startEpoch(): number {
    return this.#startEpoch
  }
  get end(): number {
    return this.#end
  }
  get durable(): number {
    return this.#durable
  }
  get lastEpoch(): number {
    return this.#epochs.at(-1)?.epoch ?? this.#startEpoch
  }
  /** The log position of the newest epoch's first entry; -1 if that entry lies before the start of the log. */
  get lastEpochStart(): number {
    return this.#epochs.at(-1)?.from ?? -1
  }
  /**
   * How often the log was truncated. A sync that began before a truncation says nothing about later entries
   * (R-11).
   */
  get truncations(): number {
    return this.#truncations
  }

  /** The epoch of the entry before `position`; 0 when there is none. `start <= position <= end`. */
  epochBefore(position: number): number {
    assert(position >= this.#start && position <= this.#end, 'the position lies inside the log')
    for (let i = this.#epochs.length - 1; i >= 0; i--) {
      const { epoch, from } = this.#epochs[i] as EpochStart
      if (from < position) return epoch
    }
    return this.#startEpoch
  }

  /** Appends `count` entries of `epoch`. */
  append(epoch: number, count: number): void {
    assert(count > 0, 'an append has entries')
    assert(epoch >= this.lastEpoch, 'epochs rise along the log')
    if (epoch > this.lastEpoch) this.#epochs.push({ epoch, from: this.#end })
    this.#end += count
  }

  /** Removes the entries at and above `position`. */
  truncate(position: number): void {
    assert(position >= this.#start && position < this.#end, 'a truncation lies inside the log')
    this.#end = position
    // Lower the durable position with the end; otherwise the entries that are appended next would count as durable.
    this.#durable = Math.min(this.#durable, position)
    this.#truncations++
    while ((this.#epochs.at(-1)?.from ?? -1) >= position) this.#epochs.pop()
  }

  /** Records a finished sync, unless the log was truncated since it began. Returns whether `durable` has risen. */
  maybeDurable(position: number, truncations: number): boolean {
    if (truncations !== this.#truncations || position <= this.#durable) return false
    assert(position <= this.#end, 'only what was appended becomes durable')
    this.#durable = position
    return true
  }

  /**
   * The log was replaced by an empty one that begins at `position`. Results of syncs of the old log are
   * ignored.
   */
  reset(position: number, epoch: number): void {
    assert(position > this.#start, 'a log is replaced by a later one')
    this.#start = position
    this.#startEpoch = epoch
    this.#end = position
    this.#durable = position
    this.#epochs.length = 0
    this.#truncations++
  }

  /** Forgets the entries below `position`, which were removed from the log. */
  trim(position: number): void {
    if (position <= this.#start) return
    this.#startEpoch = this.epochBefore(position)
    this.#start = position
    while ((this.#epochs[0]?.from ?? Infinity) < position) this.#epochs.shift()
  }

  /**
   * The highest position up to `bound` whose preceding entry has an epoch of at most `epoch`; -1 if that position lies
   * below the log's start.
   */
  lastAtMost(epoch: number, bound: number): number {
    if (this.#startEpoch > epoch) return -1
    let last = bound
    for (let i = this.#epochs.length - 1; i >= 0; i--) {
      const start = this.#epochs[i] as EpochStart
      if (start.epoch <= epoch) break
      last = Math.min(last, start.from)
    }
    return last
  }

  /** The epochs of the entries [from, until). */
  epochRanges(from: number, until: number): EpochRange[] {
    assert(from >= this.#start && until <= this.#end, 'the range lies inside the log')
    let ranges: EpochRange[] = noItems
    for (let at = from; at < until;) {
      const end = Math.min(until, this.#endOfEpochAt(at))
      ranges = withItem(ranges, { epoch: this.epochBefore(at + 1), until: end })
      at = end
    }
    return ranges
  }

  /**
   * Where a leader's entries, which begin at `from`, differ from this log: the first position with another
   * epoch, or the end of this log, or the end of the ranges when the log has all of them.
   */
  firstDifference(from: number, ranges: readonly EpochRange[]): number {
    let at = from
    for (const range of ranges) {
      while (at < range.until) {
        if (at === this.#end || this.epochBefore(at + 1) !== range.epoch) return at
        at = Math.min(range.until, this.#endOfEpochAt(at))
      }
    }
    return at
  }

  /** The exclusive end of the epoch to which the entry at `position` belongs. */
  #endOfEpochAt(position: number): number {
    for (const { from } of this.#epochs) if (from > position) return from
    return this.#end
  }
}
