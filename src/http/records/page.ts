/**
 * Reads one page: merges the partitions by timestamp, and keeps the order of offsets within each. However a page
 * ends, every record between its first and its last position is on it, or does not match the search.
 */

import { fetchBytesMax, type TopicReader } from '../../gateway/topic-reader.ts'
import type { Clock } from '../../io/world.ts'
import { Lane } from './lane.ts'
import type { Bounds, Gap, Order, Positions } from './positions.ts'
import type { Scanner } from './scanner.ts'

export interface Page {
  readonly records: readonly Uint8Array[]
  readonly more: boolean
  readonly scanned: number
  readonly gaps: readonly Gap[]
  /** false when time ran out before every partition had been read, so the records may be out of timestamp order. */
  readonly ordered: boolean
}

export interface PageSource {
  readonly reader: TopicReader
  readonly scanner: Scanner
  readonly clock: Pick<Clock, 'monotonic'>
}

/** A page ends with the record that reaches this size, however many were asked for: it is held in memory. */
const pageBytesMax = 16 * 1024 * 1024
/** Bounds the records that have been scanned and not yet merged into the page. */
const heldBytesMax = 32 * 1024 * 1024
const pageMs = 10_000
/** A search returns what it has after this time, so that its user sees progress. */
const searchMs = 2000
/**
 * The time limit while a page has scanned no record. It is long because the next request would have to learn each
 * partition's batch sizes and offset holes again, and might never get further.
 */
const firstRecordMs = 60_000
const lanesPerFetch = 250
/** A lane first renders at most this many records beyond its even share of the page. They may save a second fetch. */
const spareRecordsMax = 100
const idleMs = 20

/** Moves `positions` to the end of the page. */
export function readPage(
  source: PageSource,
  positions: Positions,
  bounds: Bounds,
  wanted: { readonly order: Order; readonly limit: number },
): Promise<Page> {
  return new PageMerge(source, positions, wanted).read(bounds)
}

class PageMerge {
  readonly #source: PageSource
  readonly #positions: Positions
  readonly #order: Order
  readonly #limit: number
  /** The lanes that are not done, sorted so that the last one supplies the next record. */
  #queue: Lane[] = []
  readonly #gaps: Gap[] = []
  #scanned = 0

  constructor(source: PageSource, positions: Positions, { order, limit }: { order: Order; limit: number }) {
    this.#source = source
    this.#positions = positions
    this.#order = order
    this.#limit = limit
  }

  async read(bounds: Bounds): Promise<Page> {
    const { clock, scanner } = this.#source
    const startedMs = clock.monotonic()
    const lanes = this.#lanesOf(bounds)
    this.#queue = lanes
    this.#sort()
    const records: Uint8Array[] = []
    let bytes = 0
    let ordered = true
    while (records.length < this.#limit && bytes <= pageBytesMax) {
      const lane = this.#queue.at(-1)
      if (lane === undefined) break
      const record = lane.take()
      if (record !== undefined) {
        records.push(record.json)
        bytes += record.json.length
        this.#requeue()
        continue
      }
      const usualMs = scanner.isSearch && !lane.isUnseen ? searchMs : pageMs
      const allowedMs = this.#scanned === 0 ? firstRecordMs : usualMs
      if (clock.monotonic() - startedMs < allowedMs) await this.#load(this.#limit - records.length)
      else if (!lane.isUnseen && ordered) break
      else {
        // Give up the ordering, because otherwise the next page would begin at the same place and make no progress
        // either.
        ordered = false
        this.#queue = this.#queue.filter(({ isEmpty }) => !isEmpty)
      }
    }
    for (const { partition, position } of lanes) this.#positions.set(partition, position)
    return {
      records,
      more: lanes.some(({ isDone }) => !isDone),
      scanned: this.#scanned,
      gaps: this.#gaps,
      ordered,
    }
  }

  #lanesOf({ starts, ends }: Bounds): Lane[] {
    const open = [...ends].flatMap(([partition, end]) => {
      const start = starts.get(partition) ?? 0
      const gap = this.#positions.skipTo(partition, start)
      if (gap !== null) this.#gaps.push(gap)
      const position = Math.min(this.#positions.get(partition), end)
      const bound = this.#order === 'oldest' ? end : start
      return position === bound ? [] : [{ partition, position, bound }]
    })
    const evenCount = this.#limit / open.length
    const share = {
      count: Math.min(this.#limit, Math.ceil(evenCount + Math.min(evenCount, spareRecordsMax))),
      bytes: Math.floor(fetchBytesMax / 8 / open.length),
    }
    return open.map((range) => new Lane(this.#order, range, share))
  }

  /** Fills the empty lanes whose turn comes first, each with at most the `missing` records of the page. */
  async #load(missing: number): Promise<void> {
    const { reader, scanner } = this.#source
    const lanes: Lane[] = []
    let bytes = 0
    for (const lane of this.#queue.slice(-lanesPerFetch).reverse()) {
      if (!lane.isEmpty) continue
      bytes += lane.maxBytes
      if (bytes > fetchBytesMax) break
      lanes.push(lane)
    }
    const fetched = await reader.fetch(lanes)
    const ranges = lanes.flatMap((lane) => {
      const batches = fetched.get(lane)
      const range = typeof batches === 'object' ? lane.rangeOf(batches, missing) : null
      return range === null ? [] : [{ lane, range }]
    })
    const results = await scanner.scan(
      ranges.map(({ range }) => range),
      this.#order,
    )
    for (const [at, result] of results.entries()) {
      ranges[at]?.lane.load(result)
      this.#scanned += result.scanned
    }
    await this.#trim(lanes.filter((lane) => fetched.get(lane) === 'out of range'))
    // Backs off after an empty fetch: a quota throttled it, or this leader's log is shorter than the reported end.
    if (![...fetched.values()].some((one) => typeof one === 'object' && one.bytes.length > 0))
      await reader.scope.sleep(idleMs)
    this.#sort()
    let heldBytes = 0
    for (const lane of this.#queue.toReversed()) {
      if (heldBytes > heldBytesMax) lane.unload()
      heldBytes += lane.heldBytes
    }
  }

  async #trim(lanes: readonly Lane[]): Promise<void> {
    if (lanes.length === 0) return
    const partitions = lanes.map(({ partition }) => partition)
    const starts = await this.#source.reader.listOffsets(partitions, 'start')
    for (const lane of lanes) {
      const { partition, position } = lane
      const start = starts.get(partition) ?? 0
      if (this.#order === 'oldest' && position < start)
        this.#gaps.push({ partition, from: position, to: start })
      lane.trim(start)
    }
  }

  #sort(): void {
    this.#queue = this.#queue.filter(({ isDone }) => !isDone).sort((a, b) => b.compare(a))
  }

  /** Moves the last lane to its new place. */
  #requeue(): void {
    const lane = this.#queue.pop()
    if (lane === undefined || lane.isDone) return
    let low = 0
    for (let high = this.#queue.length; low < high;) {
      const middle = (low + high) >> 1
      if (lane.compare(this.#queue[middle] ?? lane) < 0) low = middle + 1
      else high = middle
    }
    this.#queue.splice(low, 0, lane)
  }
}
