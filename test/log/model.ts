/** A model of a log: an array with one element per position, which is compared with the real log. */

import type { ControlEntry, Log, PlacedControlEntry } from '../../src/log/log.ts'
import { Producers } from '../../src/log/state/producers.ts'
import * as batch from '../../src/records/batch.ts'
import { type ReadBack, readAll, recordsOf } from './fixture.ts'

/** A clock that never advances, so that nothing expires in the model. */
const still = { now: () => 0, monotonic: () => 0 }

/** The content of one log position: a record with its batch, or a control entry (a Raft entry without records). */
export type Unit =
  | { kind: 'record'; epoch: number; record: ReadBack; batch: Buffer; isFirst: boolean }
  | { kind: 'controlEntry'; epoch: number; controlEntry: ControlEntry }

export class LogModel {
  units: Unit[] = []
  /** The log before each truncation. A crash may bring any of them back. */
  branches: Unit[][] = []
  /** The end position that the last sync returned. */
  durable = 0
  /** The end of the committed part, which is never truncated. */
  committed = 0
  /** The log start that is durable, and the one that was requested. */
  start = 0
  requestedStart = 0

  get end(): number {
    return this.offsetAt(this.units.length)
  }

  get lastEpoch(): number {
    return this.units.at(-1)?.epoch ?? 0
  }

  /**
   * The largest epoch so far. It stays even if a crash removes it from the log, because no epoch begins
   * twice.
   */
  largestEpoch = 0

  /**
   * Whether the last epoch may continue here. In Raft an epoch has one entry for each position, so it may not
   * if it had entries at or above this position.
   */
  get mayContinueEpoch(): boolean {
    const from = this.units.length
    return !this.branches.some((branch) => branch.slice(from).some(({ epoch }) => epoch === this.lastEpoch))
  }

  append(bytes: Buffer): void {
    for (const [index, record] of recordsOf(bytes).entries()) {
      this.units.push({ kind: 'record', epoch: record.epoch, record, batch: bytes, isFirst: index === 0 })
    }
  }

  appendControlEntry(controlEntry: ControlEntry, epoch: number): void {
    this.largestEpoch = Math.max(this.largestEpoch, epoch)
    this.units.push({ kind: 'controlEntry', epoch, controlEntry })
  }

  truncate(position: number): void {
    this.branches.push([...this.units])
    this.units.length = position
    this.durable = Math.min(this.durable, position)
  }

  /** Positions at which the log may be truncated. */
  truncationPositions(): number[] {
    const cuts: number[] = []
    for (
      let position = Math.max(this.committed, this.firstPosition());
      position <= this.units.length;
      position++
    ) {
      const unit = this.units[position]
      if (unit === undefined || unit.kind === 'controlEntry' || unit.isFirst) cuts.push(position)
    }
    return cuts
  }

  /** The base offset of the batch that holds `start`; `start` itself at the end of the log. */
  baseOffset(start: number): number {
    const from = this.units.findIndex((unit) => unit.kind === 'record' && unit.record.offset === start)
    const first = this.units.slice(0, from + 1).findLast((unit) => unit.kind === 'record' && unit.isFirst)
    return first?.kind === 'record' ? first.record.offset : start
  }

  /** The position at which the log begins. */
  firstPosition(start = this.requestedStart): number {
    const base = this.baseOffset(start)
    return this.units.findLastIndex((unit) => unit.kind === 'record' && unit.record.offset < base) + 1
  }

  offsetAt(position: number): number {
    let offset = 0
    for (let i = 0; i < position; i++) if (this.units[i]?.kind === 'record') offset++
    return offset
  }

  records(from: number, to = this.end): ReadBack[] {
    return this.units.flatMap((unit) =>
      unit.kind === 'record' && unit.record.offset >= from && unit.record.offset < to ? [unit.record] : [],
    )
  }

  /** The producer states that follow from all batches. */
  producers(): Producers {
    const options = { producerExpirationMs: Number.POSITIVE_INFINITY, producersMax: 1000 }
    const producers = new Producers(options, still)
    for (const unit of this.units) if (unit.kind === 'record' && unit.isFirst) producers.append(unit.batch, 0)
    return producers
  }

  /**
   * After a crash: checks that the state of the log is a possible one and adopts it. Returns what is wrong,
   * or null.
   */
  async adopt(log: Log): Promise<string | null> {
    if (log.start < this.start || log.start > this.requestedStart) {
      return `start ${log.start} is not in [${this.start}, ${this.requestedStart}]`
    }
    if (log.endPosition < this.durable) return `ends at ${log.endPosition}, durable was ${this.durable}`
    let problem: string | null = 'no history'
    for (const branch of [this.units, ...this.branches.toReversed()]) {
      if (branch.length < log.endPosition) continue
      const candidate = new LogModel()
      candidate.units = branch.slice(0, log.endPosition)
      candidate.start = log.start
      candidate.requestedStart = log.start
      problem = await candidate.difference(log)
      if (problem !== null) continue
      this.units = candidate.units
      this.start = log.start
      this.requestedStart = log.start
      this.durable = log.endPosition
      this.branches = []
      return null
    }
    return problem
  }

  /** Returns what is wrong with a salvaged log, which may differ only above the durable position; null if nothing is. */
  async lostInSalvage(log: Log): Promise<string | null> {
    if (log.start > this.requestedStart) return `start ${log.start} is above ${this.requestedStart}`
    const durable = Object.assign(new LogModel(), { units: this.units.slice(0, this.durable) })
    const wanted = durable.records(log.start)
    const found = (await readAll(log)).slice(0, wanted.length)
    return JSON.stringify(found) === JSON.stringify(wanted) ? null : 'the salvage has lost durable records'
  }

  /** How a log without pending writes differs from the model; null if it does not. */
  async difference(log: Log): Promise<string | null> {
    const { units } = this
    const same = (what: string, actual: unknown, wanted: unknown): string | null => {
      const [a, w] = [JSON.stringify(actual), JSON.stringify(wanted)]
      return a === w ? null : `${what}: ${a} where ${w} should be`
    }
    const base = this.firstPosition(log.start)
    const wantedControlEntries: PlacedControlEntry[] = []
    for (const [position, unit] of units.entries()) {
      if (unit.kind !== 'controlEntry' || position < base) continue
      wantedControlEntries.push({
        controlEntry: unit.controlEntry,
        position,
        offset: this.offsetAt(position),
        epoch: unit.epoch,
      })
    }
    const controlEntries = log
      .controlEntriesBetween(base, Number.POSITIVE_INFINITY)
      .map(({ controlEntry, position, offset, epoch }) => ({
        controlEntry,
        position,
        offset,
        epoch,
      }))
    return (
      same('base', [log.base.offset, log.base.position], [this.baseOffset(log.start), base]) ??
      same('end', log.end, this.end) ??
      same('end position', log.endPosition, units.length) ??
      same('last epoch', log.lastEpoch, this.lastEpoch) ??
      same('controlEntries', controlEntries, wantedControlEntries) ??
      same('kept control entries', this.#keptVoters(log, base), null) ??
      this.#mappingDifference(log, base) ??
      same('records', await readAll(log), this.records(log.start)) ??
      same('size', log.sizeBytes, sum(log.segmentSummaries.map(({ bytes }) => bytes))) ??
      same('producers', statesOf(log.producers), statesOf(this.producers())) ??
      (await this.#timeDifference(log))
    )
  }

  /**
   * Checks that the log still has the newest list of voters from before position `base`. Returns the problem, or null.
   */
  #keptVoters(log: Log, base: number): string | null {
    const newest = this.units
      .slice(0, base)
      .findLast((unit) => unit.kind === 'controlEntry' && unit.controlEntry.kind === 'voters')
    if (newest?.kind !== 'controlEntry') return null
    const kept = log
      .controlEntriesBetween(0, base)
      .filter(({ controlEntry }) => controlEntry.kind === 'voters')
    return JSON.stringify(kept.at(-1)?.controlEntry) === JSON.stringify(newest.controlEntry)
      ? null
      : 'the newest voters are lost'
  }

  /** Compares look-ups by time with a linear search. */
  async #timeDifference(log: Log): Promise<string | null> {
    const timestamps = this.records(log.start).map(({ timestamp }) => timestamp)
    const step = Math.ceil(timestamps.length / 20)
    for (const timestamp of timestamps.filter((_, index) => index % step === 0)) {
      const found = await log.offsetForTime(timestamp, log.end)
      const wanted = this.records(log.start).find((record) => record.timestamp >= timestamp)
      if (found?.offset !== wanted?.offset)
        return `${timestamp} is at ${found?.offset}, not at ${wanted?.offset}`
    }
    const largest = await log.offsetOfMaxTimestamp(log.end)
    const max = Math.max(...timestamps)
    return timestamps.length === 0 || largest?.timestamp === max
      ? null
      : `${largest?.timestamp} is largest, not ${max}`
  }

  /** Compares offsets, positions and the epoch before each position. */
  #mappingDifference(log: Log, base: number): string | null {
    for (let position = base; position <= this.units.length; position++) {
      const before = this.units[position - 1]
      if (log.offsetAt(position) !== this.offsetAt(position)) return `offsetAt(${position})`
      if (log.epochBefore(position) !== (before?.epoch ?? 0)) return `epochBefore(${position})`
      const unit = this.units[position]
      if (unit?.kind !== 'record') continue
      if (log.positionOf(unit.record.offset) !== position) return `positionOf(${unit.record.offset})`
      if (log.epochOf(unit.record.offset) !== unit.epoch) return `epochOf(${unit.record.offset})`
    }
    return null
  }

  /** The size of the batches that hold these offsets. */
  bytesBetween(offset: number, bound: number): number {
    const batches = new Set<Buffer>()
    for (const unit of this.units) {
      if (unit.kind === 'record' && unit.record.offset >= offset && unit.record.offset < bound)
        batches.add(unit.batch)
    }
    return [...batches].reduce((bytes, one) => bytes + one.length, 0)
  }

  /** Finds the first record below the bound that is not older than `timestamp` by a linear search. */
  forTime(timestamp: number, bound: number): ReadBack | undefined {
    return this.records(this.requestedStart, bound).find((record) => record.timestamp >= timestamp)
  }

  maxTimestamp(bound: number): ReadBack | undefined {
    let best: ReadBack | undefined
    for (const record of this.records(this.requestedStart, bound)) {
      if (best === undefined || record.timestamp > best.timestamp) best = record
    }
    return best
  }
}

function statesOf(producers: Log['producers']): unknown {
  return producers
    .list()
    .map((one) => ({ ...one }))
    .sort((a, b) => a.producerId - b.producerId)
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}

export { batch }
