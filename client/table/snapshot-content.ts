/** The content of a table's snapshot: lines of JSON. These are a header, lists of `[key, text]`, and a trailer. */
import { StringDecoder } from 'node:string_decoder'
import type { TimeSlice } from '../base/time-slice.ts'
import type { StateText } from './table-model.ts'
import { type Entry, entryBytes } from './table-partition.ts'
import type { Transition } from './transitions.ts'

const format = 'lograft.table/1'
const prefix = `{"format":"${format}",`
/** The checksum cannot reveal a file that was already truncated when an operator saved it. */
const trailer = '"end"'
/** A line of this size takes under a millisecond to write or parse. */
const lineBytes = 128 * 1024

export class NotTableSnapshot extends Error {}

export interface SnapshotHeader {
  readonly version: number
  /** It reveals a different table on the same topic, and a version that was not raised. */
  readonly initial: StateText
  /** The digest of the entries, as `StateDigests` computes it. */
  readonly digest: number | undefined
  /** Absent from the snapshots of earlier clients. */
  readonly transitions?: readonly Transition[]
  /** Set by earlier clients that continued the snapshot at this offset, although a different `evolve` had saved it. */
  readonly mixedAfter?: number
}

export async function* encodeSnapshot(
  header: SnapshotHeader,
  entries: readonly Entry[],
  slice: TimeSlice,
): AsyncGenerator<string> {
  yield `${JSON.stringify({ format, ...header })}\n`
  let line: string[][] = []
  let bytes = 0
  for (const entry of entries) {
    line.push([entry.key, entry.text])
    bytes += entryBytes(entry)
    if (bytes < lineBytes) continue
    yield `${JSON.stringify(line)}\n`
    line = []
    bytes = 0
    await slice.yieldToEventLoop()
  }
  yield `${JSON.stringify(line)}\n${trailer}\n`
}

/** Returns null for content that no table has saved. */
export async function decodeHeader(content: AsyncIterable<Buffer>): Promise<SnapshotHeader | null> {
  for await (const line of linesOf(content)) return JSON.parse(line) as SnapshotHeader
  return null
}

export async function* decodeEntries(
  content: AsyncIterable<Buffer>,
): AsyncGenerator<[key: string, text: string][]> {
  let last = ''
  for await (const line of linesOf(content)) {
    if (last !== '' && line !== trailer) yield JSON.parse(line)
    last = line
  }
  if (last === '') throw new NotTableSnapshot('it was not saved by a table')
  if (last !== trailer) throw new SyntaxError('its end is missing')
}

/** Yields nothing unless the content begins like a header. */
async function* linesOf(content: AsyncIterable<Buffer>): AsyncGenerator<string> {
  const decoder = new StringDecoder()
  let rest: string | null = null
  for await (const chunk of content) {
    const lines: string[] = decoder.write(chunk).split('\n')
    if (rest === null && lines[0]?.startsWith(prefix) !== true) return
    lines[0] = `${rest ?? ''}${lines[0]}`
    rest = lines.pop() ?? ''
    yield* lines
  }
}
