/** Compares keys and values with the subjects of their topic. */
import { framingOf } from '../../client/internal.ts'
import { messageOf } from '../base/errors.ts'
import type { RecordView } from '../records/records.ts'
import type { ValueCodec } from '../registry/value-codec.ts'
import { type SchemaName, schemaNameOf, type TopicSubjects } from './read-format.ts'

export class SchemaCheck {
  readonly #subjects: TopicSubjects
  readonly #codecOf: (name: SchemaName) => ValueCodec | null
  /** Why a validation did not finish. Its schema is not tried again in this scan, since each try may take as long. */
  readonly #failures = new Map<ValueCodec, string>()

  constructor(subjects: TopicSubjects, codecOf: (name: SchemaName) => ValueCodec | null) {
    this.#subjects = subjects
    this.#codecOf = codecOf
  }

  /** Says why a part matches no version of its subject. Null parts, such as tombstones, always match. */
  mismatch(record: RecordView, side: 'key' | 'value'): string | null {
    const [subject, bytes] = [this.#subjects[side], record[side]]
    if (subject === undefined || bytes === null) return null
    const framing = framingOf(side, bytes, record.headers)
    if (framing === null) return `the ${side} was not serialized with a schema of '${subject.name}'`
    const name = schemaNameOf(side, framing.schema)
    const codec = this.#codecOf(name)
    if (!subject.schemas.includes(name))
      return `schema ${framing.schema} is not a version of '${subject.name}'`
    const violation = codec === null ? null : this.#violation(codec, framing.framed)
    return violation === null ? null : `schema ${framing.schema}: ${violation}`
  }

  #violation(codec: ValueCodec, bytes: Buffer): string | null {
    let json: string | null = null
    try {
      json = codec.decode(bytes)
      return this.#failures.get(codec) ?? codec.violation(json)
    } catch (error) {
      if (json !== null) this.#failures.set(codec, `the validation did not finish (${messageOf(error)})`)
      return this.#failures.get(codec) ?? messageOf(error)
    }
  }
}
