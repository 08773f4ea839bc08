/** What a reader of records asks for, and what it is told about their schemas. */
import type { FilterTerm } from './field-filter.ts'

export type ReadEncoding = 'text' | 'base64' | 'json' | 'hex' | 'integer' | 'schema' | 'auto'

/** How records are filtered and written. */
export interface RecordFormat {
  readonly key: ReadEncoding
  readonly value: ReadEncoding
  readonly header: ReadEncoding
  readonly details: boolean
  readonly maxValueBytes: number | undefined
  /** The text to search for, in lower case. */
  readonly search: string | undefined
  readonly searchIn: 'all' | 'key' | 'value' | 'headers'
  readonly filter: readonly FilterTerm[]
  readonly checkSchema: boolean
  /** Adds the member `leaderEpoch`, by which a replay recognizes an original. */
  readonly withLeaderEpoch?: boolean | undefined
}

/** How a record names its schema. Keys and values may belong to different contexts of the registry. */
export type SchemaName = `${'key' | 'value'} ${number}` | `guid ${string}`

export const schemaNameOf = (side: 'key' | 'value', idOrGuid: number | string): SchemaName =>
  typeof idOrGuid === 'string' ? `guid ${idOrGuid}` : `${side} ${idOrGuid}`

export interface TopicSubject {
  readonly name: string
  /** Those of the task's schemas that are versions of the subject. */
  readonly schemas: readonly SchemaName[]
}

/** The subjects with which keys and values are compared. */
export type TopicSubjects = Partial<Record<'key' | 'value', TopicSubject>>
