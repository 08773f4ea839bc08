/** What the event loop and the worker thread exchange to turn batches into JSON. */
import type { AbortedTransaction } from '../../../client/internal.ts'
import type { RecordFormat, SchemaName, TopicSubjects } from '../../notation/read-format.ts'
import type { MarkedRange } from '../../protocol/replay-marks.ts'
import type { SchemaSource } from '../../registry/value-codec.ts'

export interface UsableSchema {
  readonly id: number
  /** A key for caching the codec. Schemas with different sources never share one. */
  readonly fingerprint: string
  readonly source: SchemaSource
}

/** The records of `bytes` from offset `from` to before `to`. */
export interface ScanRange {
  readonly partition: number
  readonly bytes: Uint8Array
  readonly aborted: readonly AbortedTransaction[]
  readonly from: number
  readonly to: number
  /** These offsets never match. */
  readonly omitted?: readonly MarkedRange[]
  /** The scan stops after this many matches. */
  readonly count: number
}

export interface ScanTask {
  readonly ranges: readonly ScanRange[]
  readonly isForward: boolean
  readonly format: RecordFormat
  /** A string says why the schema cannot be used. */
  readonly schemas: ReadonlyMap<SchemaName, UsableSchema | string>
  readonly subjects: TopicSubjects
}

export interface ScannedRange {
  /** The JSON of all matches, in the order of the scan. */
  readonly json: Uint8Array
  /** For each match: its offset, its timestamp, and where it ends in `json`. */
  readonly index: readonly number[]
  /** The position after the scan, and the timestamp there if the scan has met one. */
  readonly reach: number
  readonly frontier: number | null
  readonly scanned: number
}

/** There may be fewer results than ranges, but at least one. */
export type ScanOutcome = { readonly results: ScannedRange[] } | { readonly missingSchemas: SchemaName[] }

export interface RenderedRecord {
  readonly offset: number
  readonly timestamp: number
  readonly json: Uint8Array
}

export function renderedRecords({ json, index }: ScannedRange): RenderedRecord[] {
  return Array.from({ length: index.length / 3 }, (_, at) => ({
    offset: index[3 * at] ?? 0,
    timestamp: index[3 * at + 1] ?? 0,
    json: json.subarray(index[3 * at - 1] ?? 0, index[3 * at + 2]),
  }))
}
