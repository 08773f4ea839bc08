/** `consume --search` and `--filter`, which match the same records as in the console. */
import { parseFilter } from '../../services/http/records/field-filter.ts'
import { RecordFault } from '../../services/http/records/record-fault.ts'
import { RecordRenderer } from '../../services/http/records/worker/render.ts'
import { UsageError } from './errors.ts'
import type { ShownRecord } from './record-format.ts'

export interface RecordQueryFlags {
  readonly search?: string
  readonly filter?: string
}

const detected = {
  key: 'auto',
  value: 'auto',
  header: 'auto',
  searchIn: 'all',
  details: false,
  maxValueBytes: undefined,
  checkSchema: false,
} as const

/** @throws UsageError */
export function recordSelector({ search, filter = '' }: RecordQueryFlags): (record: ShownRecord) => boolean {
  try {
    const format = { ...detected, search: search?.toLowerCase(), filter: parseFilter(filter) }
    const renderer = new RecordRenderer(format, new Map(), {})
    return (record) => {
      const { offset, timestamp, headers } = record
      // The renderer notes the schemas that undecoded records name, and nothing here fetches them.
      renderer.missingSchemas.clear()
      return renderer.matches({
        offset,
        timestamp,
        key: contentOf(record, 'key'),
        value: contentOf(record, 'value'),
        headers: [...headers],
      })
    }
  } catch (error) {
    throw error instanceof RecordFault ? new UsageError(error.message) : error
  }
}

/** A decoded string is matched without its quotes. */
function contentOf(record: ShownRecord, part: 'key' | 'value'): Buffer | null {
  const json = record.decoded?.[part]?.json
  if (json === undefined) return record[part]
  return json === 'null' ? null : Buffer.from(json.startsWith('"') ? String(JSON.parse(json)) : json)
}
