/**
 * Makes a log that recovery refuses usable again, when it has no other replica and an operator has accepted the
 * loss. Every intact batch is kept at its offset, and no offset that is known to have been used is used again:
 *
 *     missing at the start     the log starts at the first segment that is left
 *     missing further on       empty batches take the place of the records, as after compaction
 *     missing journal          rebuilt from the epochs of the batches
 *
 * A state machine cannot skip changes, so its log ends at the first gap after its image. Nothing is deleted:
 * bytes that are left out go to `*.cut` files. After a crash the salvage can be repeated.
 */
import { Faulted } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'
import { emptyBatch } from '../../records/empty-batch.ts'
import { completeSwaps } from '../compaction/segment-swap.ts'
import * as names from '../files/names.ts'
import { replaceWholeFile } from '../files/whole-file.ts'
import type { Mark } from '../log.ts'
import type { LogContext } from '../log-context.ts'
import { isZeros } from '../segment/preallocation.ts'
import { scanFile } from '../segment/scan.ts'
import { Barrier } from '../state/barrier.ts'
import { ImageFiles } from '../state/images.ts'
import { Journal } from '../state/journal.ts'

export interface SalvageOptions extends Pick<LogContext, 'disk' | 'clock' | 'files' | 'folder' | 'onEvent'> {
  /** The id of this broker, which becomes the only voter. */
  readonly nodeId: number
  readonly hasMachine: boolean
  /** The log continues at this offset or above. */
  readonly endOffsetMin: number
}

/** The offsets in [from, to). */
export interface OffsetRange {
  readonly from: number
  readonly to: number
}

export interface Salvaged {
  /** The records that are known to be lost. */
  readonly lost: readonly OffsetRange[]
  readonly endOffset: number
}

const batchOffsetsMax = 2 ** 31 - 1
const copyBytes = 1_048_576

/** The log must not be open. @throws Faulted */
export async function salvageLog(options: SalvageOptions): Promise<Salvaged> {
  const { disk, folder } = options
  disk.mkdir(folder)
  disk.remove(`${folder}/${names.cleanName}`)
  const fileNames = await completeSwaps(options, disk.list(folder))
  const salvage = new Salvage(options, fileNames)
  try {
    return await salvage.run()
  } finally {
    salvage.close()
  }
}

class Salvage {
  readonly #options: SalvageOptions
  readonly #fileNames: readonly string[]
  readonly #barrier: Barrier
  #journal: Journal

  constructor(options: SalvageOptions, fileNames: readonly string[]) {
    this.#options = options
    this.#fileNames = fileNames
    this.#barrier = openBarrier(options)
    this.#journal = Journal.load(options)
  }

  async run(): Promise<Salvaged> {
    const { base } = this.#journal.marks
    const intact = await this.#scanSegments()
    const knownEnd = this.#knownEnd(intact)
    const { kept, end } = this.#options.hasMachine
      ? this.#keepForMachine(intact)
      : { kept: intact, end: Math.max(knownEnd, this.#options.endOffsetMin) }
    const first = kept[0]?.from ?? end
    if (first > this.#journal.marks.base.offset) this.#journal.advanceLogStart(first, first)
    for (const gap of gapsIn(kept, { from: first, to: end })) await this.#fill(gap)
    await this.#commit(end)
    return { lost: gapsIn(kept, { from: base.start, to: Math.max(knownEnd, end) }), endOffset: end }
  }

  close(): void {
    this.#journal.close()
    this.#barrier.close()
  }

  /** Truncates each segment to its intact batches. Returns the offsets of those that reach above the base. */
  async #scanSegments(): Promise<OffsetRange[]> {
    const intact: OffsetRange[] = []
    for (const from of names.offsetsIn(this.#fileNames, names.segmentSuffixes.batches)) {
      const to = from < (intact.at(-1)?.to ?? 0) ? from : await this.#scanSegment(from)
      if (to > Math.max(from, this.#journal.marks.base.offset)) intact.push({ from, to })
      else this.#setAside(from)
    }
    return intact
  }

  /** Returns the offset after the last intact batch. */
  async #scanSegment(baseOffset: number): Promise<number> {
    const { files } = this.#options
    const file = files.open(this.#path(baseOffset), 'write')
    try {
      const fileSize = file.size()
      const { position, nextOffset } = await scanFile(file, {
        position: 0,
        offset: baseOffset,
        fileSize,
        misplaced: (buffer, at) => (this.#fitsJournal(buffer, at) ? null : 'it contradicts the journal'),
        onBatch: (buffer, at) =>
          this.#startEpoch(batch.baseOffset(buffer, at), batch.leaderEpoch(buffer, at)),
      })
      if (position > 0 && position < fileSize) {
        if (!(await isZeros(file, position, fileSize))) await this.#copyTail(baseOffset, position)
        this.#removeIndex(baseOffset)
        file.truncate(position)
      }
      await file.sync()
      return nextOffset
    } finally {
      file.close()
    }
  }

  /** A batch after the last mark may have a newer epoch: the journal has lost the mark that starts it. */
  #fitsJournal(buffer: Buffer, at: number): boolean {
    const { marks } = this.#journal
    const [offset, next] = [batch.baseOffset(buffer, at), batch.nextOffset(buffer, at)]
    if (offset < marks.base.offset) return next <= marks.base.offset
    const [epoch, nextMark] = [batch.leaderEpoch(buffer, at), marks.nextMarkOffset(offset)]
    return nextMark === Infinity
      ? epoch >= marks.lastEpoch
      : epoch === marks.epochAt(offset) && next <= nextMark
  }

  #startEpoch(offset: number, epoch: number): void {
    const { marks } = this.#journal
    if (offset < marks.base.offset || epoch <= marks.lastEpoch) return
    this.#appendMark({ kind: 'epochStart', leaderId: this.#options.nodeId }, offset, epoch)
  }

  #appendMark(mark: Mark, offset: number, epoch: number): void {
    this.#journal.append({ mark, offset, position: this.#journal.marks.positionOf(offset), epoch })
  }

  /** The highest offset that any file says the log has reached. */
  #knownEnd(intact: readonly OffsetRange[]): number {
    const { marks } = this.#journal
    const suffixes = [...Object.values(names.segmentSuffixes), names.snapshotSuffix]
    return Math.max(
      marks.start,
      marks.list.at(-1)?.offset ?? 0,
      this.#barrier.durable.offset,
      intact.at(-1)?.to ?? 0,
      ...suffixes.map((suffix) => names.offsetsIn(this.#fileNames, suffix).at(-1) ?? 0),
    )
  }

  /** Keeps the changes that follow the image without a gap, and sets the others aside. */
  #keepForMachine(intact: readonly OffsetRange[]): { kept: OffsetRange[]; end: number } {
    const { disk, folder } = this.#options
    let end = new ImageFiles(this.#options).newest()?.offset ?? 0
    const followsImage = this.#journal.marks.start <= end
    const kept: OffsetRange[] = []
    for (const segment of intact) {
      if (followsImage && segment.from <= end) {
        kept.push(segment)
        end = Math.max(end, segment.to)
      } else this.#setAside(segment.from)
    }
    if (followsImage) this.#journal.truncate(this.#journal.marks.positionOf(end))
    else {
      this.#journal.close()
      disk.remove(`${folder}/${names.journalName}`)
      this.#journal = Journal.load(this.#options)
    }
    return { kept, end }
  }

  /** Writes a segment of empty batches. A batch has one epoch, and never spans a mark. */
  async #fill({ from, to }: OffsetRange): Promise<void> {
    const { marks } = this.#journal
    const batches: Buffer[] = []
    for (let offset = from; offset < to; ) {
      // The index of a segment holds offsets relative to its first one, in 32 bits.
      const segmentBase = offset
      const segmentEnd = Math.min(to, offset + batchOffsetsMax)
      while (offset < segmentEnd) {
        const next = Math.min(segmentEnd, marks.nextMarkOffset(offset))
        batches.push(emptyBatch(offset, next, marks.epochAt(offset)))
        offset = next
      }
      this.#removeIndex(segmentBase)
      await replaceWholeFile(this.#options, this.#path(segmentBase), batches.splice(0))
    }
  }

  /** Starts an epoch in which this broker is the only voter, and makes everything durable. */
  async #commit(end: number): Promise<void> {
    const { disk, clock, folder, nodeId } = this.#options
    const journal = this.#journal
    // Clients ignore an epoch below one that they know, and the newest may be among what was lost. No partition
    // has had an election for every minute since 1970.
    const epoch = Math.max(journal.marks.lastEpoch + 1, Math.floor(clock.now() / 60_000))
    this.#startEpoch(end, epoch)
    this.#appendMark({ kind: 'voters', voters: [nodeId], outgoing: [], disks: [''] }, end, epoch)
    await disk.syncFolder(folder)
    journal.removeTornTail()
    journal.write()
    await journal.sync()
    await this.#barrier.create({ offset: end, position: journal.marks.positionOf(end) }, clock.now())
    await disk.syncFolder(folder)
    await disk.syncFolder(folder.slice(0, folder.lastIndexOf('/')))
  }

  async #copyTail(baseOffset: number, position: number): Promise<void> {
    const { files } = this.#options
    const source = files.open(this.#path(baseOffset), 'read')
    const copy = files.open(this.#asidePath(baseOffset), 'create')
    const chunk = Buffer.allocUnsafe(copyBytes)
    try {
      for (let at = 0, got = 1; got > 0; at += got) {
        got = await source.readAsync(chunk, position + at)
        copy.write([chunk.subarray(0, got)], at)
      }
      await copy.sync()
    } finally {
      source.close()
      copy.close()
    }
  }

  #setAside(baseOffset: number): void {
    this.#options.disk.rename(this.#path(baseOffset), this.#asidePath(baseOffset))
    this.#removeIndex(baseOffset)
  }

  #removeIndex(baseOffset: number): void {
    this.#options.disk.remove(this.#path(baseOffset, names.segmentSuffixes.index))
  }

  #asidePath(baseOffset: number): string {
    return `${this.#path(baseOffset)}.${Math.floor(this.#options.clock.now())}${names.setAsideSuffix}`
  }

  #path(baseOffset: number, suffix: string = names.segmentSuffixes.batches): string {
    return `${this.#options.folder}/${names.offsetName(baseOffset, suffix)}`
  }
}

/** The parts of `whole` that the ascending `ranges` do not cover. */
function gapsIn(ranges: readonly OffsetRange[], whole: OffsetRange): OffsetRange[] {
  const starts = [whole.from, ...ranges.map(({ to }) => Math.max(to, whole.from))]
  const gaps = starts.map((from, at) => ({ from, to: ranges[at]?.from ?? whole.to }))
  return gaps.filter(({ from, to }) => from < to)
}

/** A damaged barrier says nothing, and is removed. */
function openBarrier(options: SalvageOptions): Barrier {
  try {
    return new Barrier(options)
  } catch (error) {
    if (!(error instanceof Faulted) || error.door !== 'bytes') throw error
    options.disk.remove(`${options.folder}/${names.barrierName}`)
    return new Barrier(options)
  }
}
