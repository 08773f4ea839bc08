/**
 * The records of a share partition that wait until a time, because they are delayed or back off after a failure.
 * The table is immutable. It is a list of packed pages in offset order, and a change repacks only those that it touches.
 */
import { partitionPoint } from '../../base/binary-search.ts'
import {
  packPage,
  pageSizeMax,
  unpackPage,
  type WaitingPage,
  type WaitingRecord,
  waitingPageOf,
} from './waiting-page.ts'

/** A smaller page is merged into the previous one, so that the overhead of pages stays small in a sparse table. */
const pageSizeMin = pageSizeMax / 4
/** How many pages travel in one response or in one change of an image. */
const chunkPages = 64

export class WaitingRecords {
  static readonly none = new WaitingRecords([])

  readonly size: number = 0
  /** The first due time; Infinity without records. */
  readonly earliestMs: number = Infinity
  readonly #pages: readonly WaitingPage[]

  private constructor(pages: readonly WaitingPage[]) {
    this.#pages = pages
    for (const page of pages) {
      this.size += page.size
      if (page.earliestMs < this.earliestMs) this.earliestMs = page.earliestMs
    }
  }

  get pages(): readonly WaitingPage[] {
    return this.#pages
  }

  /** Infinity without records. */
  get firstOffset(): number {
    return this.#pages[0]?.firstOffset ?? Infinity
  }

  /** The offset after the last record; 0 without records. */
  get endOffset(): number {
    return (this.#pages.at(-1)?.lastOffset ?? -1) + 1
  }

  countFrom(fromOffset: number): number {
    return this.countDelayed(-Infinity, fromOffset)
  }

  /** Counts the records from `fromOffset` on that are not due yet. */
  countDelayed(nowMs: number, fromOffset = 0): number {
    const isCounted = ({ offset, dueMs }: WaitingRecord) => offset >= fromOffset && dueMs > nowMs
    let count = 0
    for (const page of this.#pages) {
      if (page.lastOffset < fromOffset || page.latestMs <= nowMs) continue
      const isWhole = page.firstOffset >= fromOffset && page.earliestMs > nowMs
      count += isWhole ? page.size : unpackPage(page.bytes).filter(isCounted).length
    }
    return count
  }

  /** The first `countMax` due records in [from, end), in offset order, so that a backlog reads the log sequentially. */
  due(nowMs: number, countMax: number, from = 0, end = Infinity): WaitingRecord[] {
    const due: WaitingRecord[] = []
    for (const page of this.#pages) {
      if (page.firstOffset >= end) break
      if (page.earliestMs > nowMs || page.lastOffset < from) continue
      for (const record of unpackPage(page.bytes)) {
        if (due.length >= countMax) return due
        if (record.dueMs <= nowMs && record.offset >= from && record.offset < end) due.push(record)
      }
    }
    return due
  }

  /** Removes the records at the offsets `removed`, and adds or replaces `added`. Both lists are ascending. */
  with(added: readonly WaitingRecord[], removed: readonly number[] = []): WaitingRecords {
    if (added.length + removed.length === 0) return this
    const pages = this.#pages.slice()
    let nextAdded = 0
    let nextRemoved = 0
    while (nextAdded < added.length || nextRemoved < removed.length) {
      const offset = Math.min(added[nextAdded]?.offset ?? Infinity, removed[nextRemoved] ?? Infinity)
      const endOf = (at: number) => pages[at + 1]?.firstOffset ?? Infinity
      const at = partitionPoint(pages.length, (index) => endOf(index) <= offset)
      const [end, firstAdded, firstRemoved] = [endOf(at), nextAdded, nextRemoved]
      while ((added[nextAdded]?.offset ?? Infinity) < end) nextAdded++
      while ((removed[nextRemoved] ?? Infinity) < end) nextRemoved++
      // The previous page is replaced too, because a small page merges into it.
      const from = Math.max(0, at - 1)
      const repacked = pages.slice(from, at)
      append(
        repacked,
        edited(pages[at], added.slice(firstAdded, nextAdded), removed.slice(firstRemoved, nextRemoved)),
      )
      pages.splice(from, at + 1 - from, ...repacked)
    }
    return new WaitingRecords(pages)
  }

  /** Appends the records of a chunk that lie beyond this table. Its pages are not packed again. */
  followedBy(chunk: readonly Buffer[]): WaitingRecords {
    const next = new WaitingRecords(chunk.map((bytes) => waitingPageOf(bytes, unpackPage(bytes))))
    return new WaitingRecords(this.#pages.concat(next.within(this.endOffset).#pages))
  }

  /** The records with offsets in [from, end). */
  within(from: number, end = Infinity): WaitingRecords {
    if (from <= this.firstOffset && end >= this.endOffset) return this
    const isKept = ({ offset }: WaitingRecord) => offset >= from && offset < end
    const pages: WaitingPage[] = []
    for (const page of this.#pages) {
      if (page.lastOffset < from || page.firstOffset >= end) continue
      if (page.firstOffset >= from && page.lastOffset < end) pages.push(page)
      else append(pages, unpackPage(page.bytes).filter(isKept))
    }
    return new WaitingRecords(pages)
  }

  /** The packed table, in chunks of a bounded size for `unpackRecords`. */
  chunks(): Buffer[][] {
    return Array.from({ length: Math.ceil(this.#pages.length / chunkPages) }, (_, n) =>
      this.#chunkAt(n * chunkPages),
    )
  }

  /** The chunk that begins with the page of the first record from `offset` on; empty if there is none. */
  chunkFrom(offset: number): Buffer[] {
    const pages = this.#pages
    return this.#chunkAt(partitionPoint(pages.length, (at) => (pages[at]?.lastOffset ?? Infinity) < offset))
  }

  #chunkAt(at: number): Buffer[] {
    return this.#pages.slice(at, at + chunkPages).map(({ bytes }) => bytes)
  }
}

/** @param records ascending by offset */
export function packRecords(records: readonly WaitingRecord[]): Buffer[] {
  const pages: WaitingPage[] = []
  append(pages, records)
  return pages.map(({ bytes }) => bytes)
}

export function unpackRecords(packed: readonly Buffer[]): WaitingRecord[] {
  return ([] as WaitingRecord[]).concat(...packed.map(unpackPage))
}

function edited(
  page: WaitingPage | undefined,
  added: readonly WaitingRecord[],
  removed: readonly number[],
): WaitingRecord[] {
  const records: WaitingRecord[] = []
  let nextAdded = 0
  let nextRemoved = 0
  for (const record of page === undefined ? [] : unpackPage(page.bytes)) {
    const { offset } = record
    while ((added[nextAdded]?.offset ?? Infinity) < offset) records.push(added[nextAdded++] as WaitingRecord)
    while ((removed[nextRemoved] ?? Infinity) < offset) nextRemoved++
    if (added[nextAdded]?.offset !== offset && removed[nextRemoved] !== offset) records.push(record)
  }
  return records.concat(added.slice(nextAdded))
}

/** Packs records that follow those of `pages` into further pages of equal size. */
function append(pages: WaitingPage[], records: readonly WaitingRecord[]): void {
  if (records.length === 0) return
  const previous = records.length < pageSizeMin ? pages.pop() : undefined
  const all = previous === undefined ? records : unpackPage(previous.bytes).concat(records)
  const size = Math.ceil(all.length / Math.ceil(all.length / pageSizeMax))
  for (let at = 0; at < all.length; at += size) pages.push(packPage(all.slice(at, at + size)))
}
