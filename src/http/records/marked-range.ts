/** What the routes that mark dead letters have in common. */
import { onGroup } from '../../protocol/acl.ts'
import { type MarkedRange, replayGroupOf } from '../../protocol/replay-marks.ts'
import { type PageSource, readPage } from './page.ts'
import { boundsOf, Positions } from './positions.ts'

export const toMark = (topic: string) => onGroup('Read', replayGroupOf(topic))

/** The format for reads that need only the offsets and timestamps of committed records. */
export const placesOnly = {
  encoding: 'base64',
  details: false,
  maxValueBytes: 1,
  isolation: 'read_committed',
} as const

export const parsePlace = (record: Uint8Array): { offset: number; timestamp: number } =>
  JSON.parse(Buffer.from(record).toString())

/**
 * Returns what the mark of a record covers: its offset, and those before it that have no committed record. Retention
 * would otherwise stop at the first transaction marker.
 */
export async function markedRangeOf(
  source: PageSource,
  partition: number,
  offset: number,
): Promise<MarkedRange> {
  const positions = new Positions(source.reader.topic, partition, [offset])
  const bounds = await boundsOf(source.reader, positions)
  const { records, more } = await readPage(source, positions, bounds, { order: 'newest', limit: 1 })
  const [previous] = records
  if (previous !== undefined) return { from: parsePlace(previous).offset + 1, to: offset + 1 }
  return { from: more ? offset : 0, to: offset + 1 }
}
