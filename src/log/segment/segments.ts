/** The segments of one log, oldest first, and their files. */

import { assert } from '../../base/assert.ts'
import { partitionPoint } from '../../base/binary-search.ts'
import type { File, RemoveOptions } from '../../io/world.ts'
import { type SegmentFileKind, segmentPath } from '../files/names.ts'
import type { LogContext } from '../log-context.ts'
import type { IndexCache } from './index-cache.ts'
import { Segment, type SegmentContent, type SegmentStore } from './segment.ts'
import { type IndexOwner, SegmentIndex } from './segment-index.ts'

export class Segments implements SegmentStore, IndexOwner {
  readonly #context: LogContext
  readonly #list: Segment[] = []
  /** The segment that receives new batches; null if the next batch begins a new segment. */
  active: Segment | null = null
  /** How often cleaned segments have taken the place of others. */
  replacements = 0

  constructor(context: LogContext) {
    this.#context = context
  }

  get list(): readonly Segment[] {
    return this.#list
  }

  get last(): Segment | undefined {
    return this.#list.at(-1)
  }

  get bytes(): number {
    let bytes = 0
    for (const segment of this.#list) bytes += segment.bytes
    return bytes
  }

  path(baseOffset: number, kind: SegmentFileKind): string {
    return segmentPath(this.#context.directory, baseOffset, kind)
  }

  get indexIntervalBytes(): number {
    return this.#context.settings().indexIntervalBytes
  }

  get indexCache(): IndexCache | undefined {
    return this.#context.indexCache
  }

  openBatches(baseOffset: number): File {
    return this.#context.files.open(this.path(baseOffset, 'batches'), 'create', this.#context.purpose)
  }

  openIndex(baseOffset: number, isNew: boolean): SegmentIndex {
    const { disk, files } = this.#context
    const path = this.path(baseOffset, 'index')
    if (isNew) disk.remove(path)
    return new SegmentIndex(files.open(path, 'create', 'control'), baseOffset, isNew).ownedBy(this)
  }

  indexRebuilt({ baseOffset, file }: Segment, why: string): void {
    const { directory, onEvent } = this.#context
    const message = `the index of ${file.path} did not match its segment and was rebuilt: ${why}`
    onEvent({ level: 'warn', event: 'log.index.rebuilt', message, folder: directory, baseOffset, why })
  }

  /** Adds a segment at the end. @param content null for a new, empty segment */
  add(baseOffset: number, content: SegmentContent | null): Segment {
    const { last } = this
    assert(last === undefined || last.baseOffset < baseOffset, 'no two segments have the same files')
    assert(last === undefined || last.endOffset <= baseOffset, 'segments ascend')
    const segment = new Segment(baseOffset, this, content)
    content?.index?.ownedBy(this)
    this.#list.push(segment)
    return segment
  }

  /** Whether a segment begins at `offset`. */
  has(offset: number): boolean {
    return this.holding(offset)?.baseOffset === offset
  }

  /** Index in `list` of the segment that `holding` returns, or -1. */
  indexOf(offset: number): number {
    return partitionPoint(this.#list.length, (at) => (this.#list[at] as Segment).baseOffset <= offset) - 1
  }

  /** The segment that holds `offset`: the last one for an offset above all, undefined for one below all. */
  holding(offset: number): Segment | undefined {
    return this.#list[this.indexOf(offset)]
  }

  /** Bytes of the log from `position` in `segment` on. Stops counting above `enoughBytes`. */
  bytesAfter(segment: Segment, position: number, enoughBytes = Infinity): number {
    let bytes = segment.bytes - position
    for (let i = this.#list.length - 1; bytes <= enoughBytes && i >= 0 && this.#list[i] !== segment; i--) {
      bytes += this.#list[i]?.bytes ?? 0
    }
    return bytes
  }

  /**
   * Base offset of the batch that holds `offset`; `offset` itself when no segment holds it. @throws Faulted
   */
  baseOf(offset: number): number {
    const segment = this.holding(offset)
    // Retention removes whole segments, so this is the usual case. It needs no read.
    if (segment === undefined || segment.baseOffset === offset || segment.endOffset <= offset) return offset
    return segment.locate(offset).offset
  }

  /** Takes the segments that begin at or above `offset` off the list, and returns them. Their files stay. */
  takeFrom(offset: number): Segment[] {
    const first = this.#list.findIndex((segment) => segment.baseOffset >= offset)
    return first < 0 ? [] : this.#list.splice(first)
  }

  /** Removes and returns the segments that end at or below `offset`, except the active segment. */
  takeBelow(offset: number): Segment[] {
    const count = this.#list.findIndex((segment) => segment.endOffset > offset || segment === this.active)
    return this.#list.splice(0, count < 0 ? this.#list.length : count)
  }

  /** Whether `sources` still follow one another on the list. */
  hasRun(sources: readonly Segment[]): boolean {
    const first = this.#list.indexOf(sources[0] as Segment)
    return first >= 0 && sources.every((segment, index) => this.#list[first + index] === segment)
  }

  /** Puts `cleaned`, which has the same offsets, in place of `sources`. Their files stay. */
  replace(sources: readonly Segment[], cleaned: Segment): void {
    assert(this.hasRun(sources), 'replaced segments are on the list')
    assert(cleaned.baseOffset === sources[0]?.baseOffset, 'a cleaned segment begins where the old ones did')
    assert(cleaned.endOffset === sources.at(-1)?.endOffset, 'a cleaned segment ends where the old ones did')
    this.#list.splice(this.#list.indexOf(sources[0]), sources.length, cleaned)
    cleaned.index.ownedBy(this)
    this.replacements++
  }

  /** Closes and deletes the files of a segment that was taken off the list. @throws Faulted */
  remove(segment: Segment, options?: RemoveOptions): void {
    segment.isRemoved = true
    segment.close()
    this.removeFiles(segment.baseOffset, options)
  }

  /** Deletes the files of a segment that was never on the list. @throws Faulted */
  removeFiles(baseOffset: number, options?: RemoveOptions): void {
    this.#context.disk.remove(this.path(baseOffset, 'batches'), options)
    this.#context.disk.remove(this.path(baseOffset, 'index'), options)
  }

  close(): void {
    for (const segment of this.#list) segment.close()
  }
}
