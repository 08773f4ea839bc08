/** Follows a topic from its positions on, through elections and added partitions. */
import type { KafkaError } from '../../../client/client.ts'
import type { LateStart } from '../../../client/internal.ts'
import type { OfPartition } from '../../gateway/leaders.ts'
import type { FetchPart, FetchResults, TopicReader } from '../../gateway/topic-reader.ts'
import { nextOffset } from '../../records/batch.ts'
import { batchPositions } from '../../records/scan.ts'
import type { PageSource } from './page.ts'
import type { Gap, Positions } from './positions.ts'
import { renderedRecords, type ScannedRange, type ScanRange } from './scan-results.ts'

export type TailEvent =
  | { readonly type: 'record'; readonly json: Uint8Array }
  | { readonly type: 'gap'; readonly data: Gap }
  | { readonly type: 'late-start'; readonly data: Omit<LateStart, 'topic'> }
  | { readonly type: 'reset'; readonly data: { readonly partition?: number; readonly detail: string } }

interface Polled {
  readonly leader: number
  readonly parts: readonly FetchPart[]
  readonly results: FetchResults<FetchPart>
  readonly errors: ReadonlyMap<FetchPart, KafkaError>
}

const partitionBytesMax = 256 * 1024
const recordsPerScan = 2000
const retryMs = 100
/** How long a partition may be without a leader before the tail fails. The others continue meanwhile. */
const leaderWaitMs = 30_000

/**
 * Yields at least every second. Iterating over a yielded value moves `positions` past each event in turn, and has to
 * be complete before the next value is requested. Every leader has one fetch in progress, so a quiet one delays no
 * other.
 */
export async function* follow(source: PageSource, positions: Positions): AsyncGenerator<Iterable<TailEvent>> {
  const { reader, clock } = source
  const polls = new Map<number, Promise<Polled>>()
  const polling = new Set<number>()
  /** The round in which each partition last got records. The longest wait goes first in a fetch, so none starves. */
  const servedIn = new Map<number, number>()
  const failingSinceMs = new Map<number, number>()
  for (let round = 1; ; round++) {
    const topic = reader.leaders.current(reader.topic)
    const idle = positions
      .partitionsOf(topic)
      .filter((partition) => !polling.has(partition))
      .sort((a, b) => (servedIn.get(a) ?? 0) - (servedIn.get(b) ?? 0))
      .map((partition) => ({ partition, offset: positions.get(partition), maxBytes: partitionBytesMax }))
    for (const [leader, parts] of Map.groupBy(
      idle,
      ({ partition }) => reader.leaders.routeOf(topic, partition).leader,
    )) {
      if (polls.has(leader)) continue
      for (const { partition } of parts) polling.add(partition)
      polls.set(leader, poll(reader, leader, parts))
    }
    const { leader, parts, results, errors } = await Promise.race(polls.values())
    polls.delete(leader)
    const fatal = new Map<OfPartition, KafkaError>()
    for (const part of parts) {
      const error = errors.get(part)
      const sinceMs = failingSinceMs.get(part.partition) ?? clock.monotonic()
      polling.delete(part.partition)
      if (error === undefined) failingSinceMs.delete(part.partition)
      else if (error.retriable && clock.monotonic() - sinceMs < leaderWaitMs)
        failingSinceMs.set(part.partition, sinceMs)
      else fatal.set(part, error)
    }
    reader.throwIfAny(fatal)
    let ranges = rangesOf(results)
    for (const { partition } of ranges) servedIn.set(partition, round)
    while (ranges.length > 0) {
      const scanned = await source.scanner.scan(ranges, 'oldest')
      yield recordEvents(ranges, scanned, positions)
      ranges = ranges
        .map((range) => ({ ...range, from: positions.get(range.partition) }))
        .filter(({ from, to }) => from < to)
    }
    const lost = parts
      .filter((part) => results.get(part) === 'out of range')
      .map(({ partition }) => partition)
    yield lost.length === 0 ? [] : await reposition(reader, lost, positions)
  }
}

async function poll(reader: TopicReader, leader: number, parts: readonly FetchPart[]): Promise<Polled> {
  const { results, errors } = await reader.poll(leader, parts)
  // Back off, because a fetch returns at once when one of its partitions fails or a quota refuses it.
  const isServed = errors.size === 0 && results.size > 0 && ![...results.values()].includes('out of range')
  if (!isServed) await reader.scope.sleep(retryMs)
  return { leader, parts, results, errors }
}

function rangesOf(results: FetchResults<FetchPart>): ScanRange[] {
  return [...results].flatMap(([{ partition, offset }, fetched]) => {
    if (fetched === 'out of range') return []
    const { bytes, aborted } = fetched
    const last = [...batchPositions(bytes)].at(-1)
    if (last === undefined) return []
    const to = nextOffset(bytes, last)
    return [{ partition, bytes: new Uint8Array(bytes), aborted, from: offset, to, count: recordsPerScan }]
  })
}

function* recordEvents(
  ranges: readonly ScanRange[],
  results: readonly ScannedRange[],
  positions: Positions,
): Generator<TailEvent> {
  for (const [at, { partition }] of ranges.entries()) {
    const result = results[at]
    if (result === undefined) return
    for (const { offset, json } of renderedRecords(result)) {
      positions.set(partition, offset + 1)
      yield { type: 'record', json }
    }
    positions.set(partition, result.reach)
  }
}

/** Moves positions that are outside their log to its start, and yields a gap or reset event for each. */
async function reposition(
  reader: TopicReader,
  partitions: readonly number[],
  positions: Positions,
): Promise<Iterable<TailEvent>> {
  const starts = await reader.listOffsets(partitions, 'start')
  // Confirm the end with ListOffsets: "out of range" may have come from a deposed leader, which would not report one.
  const ends = await reader.listOffsets(partitions, 'highWatermark')
  function* events(): Generator<TailEvent> {
    for (const [partition, start] of starts) {
      const gap = positions.skipTo(partition, start)
      if (gap !== null) {
        yield { type: 'gap', data: gap }
        continue
      }
      if (positions.get(partition) <= (ends.get(partition) ?? 0)) continue
      const detail = `offset ${positions.get(partition)} is beyond the end of the partition, which is read from its beginning`
      positions.set(partition, start)
      yield { type: 'reset', data: { partition, detail } }
    }
  }
  return events()
}
