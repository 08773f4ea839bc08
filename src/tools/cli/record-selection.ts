/** `consume --search` and `--filter`, which match the same records as in the console. */
import { type ConsumerRecord, RegistryFailed } from '../../../client/client.ts'
import { framingOf, schemaHeaderOf } from '../../../client/internal.ts'
import { type FilterTerm, parseFilter } from '../../notation/field-filter.ts'
import type { Part } from '../../notation/members.ts'
import { RecordFault } from '../../notation/record-fault.ts'
import { RecordRenderer } from '../../notation/render-record.ts'
import { CommandError, NoRegistry, UsageError } from './errors.ts'
import { count } from './format.ts'
import type { RecordDecoder } from './record-decoder.ts'
import type { ShownRecord } from './record-format.ts'
import { printWarning } from './terminal.ts'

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

const parts = ['key', 'value'] as const

export class RecordSelection {
  readonly #renderer: RecordRenderer
  readonly #openDecoder: () => Promise<RecordDecoder>
  readonly #filtered: readonly Part[]
  /** The parts that are decoded if they name a schema. */
  #examined: readonly Part[]
  #decoder: RecordDecoder | undefined
  /** The records that were left out because the filter could not read them. */
  #undecided = 0

  /** @throws UsageError */
  constructor({ search, filter = '' }: RecordQueryFlags, openDecoder: () => Promise<RecordDecoder>) {
    const terms = termsOf(filter)
    this.#renderer = new RecordRenderer(
      { ...detected, search: search?.toLowerCase(), filter: terms },
      new Map(),
      {},
    )
    this.#openDecoder = openDecoder
    this.#filtered = parts.filter((part) => terms.some((term) => term.part === part))
    this.#examined = search === undefined ? this.#filtered : parts
  }

  /** @throws NoRegistry or RegistryFailed when the filter needs a schema */
  async select(records: readonly ShownRecord[], countMax: number): Promise<ShownRecord[]> {
    const selected: ShownRecord[] = []
    for (const record of records) {
      if (selected.length >= countMax) break
      const encoded =
        record.decoded === undefined ? this.#examined.filter((part) => isEncoded(record, part)) : []
      if (this.#matches(encoded.length === 0 ? record : await this.#decode(record, encoded)))
        selected.push(record)
    }
    return selected
  }

  /** @throws CommandError if the output may lack matching records */
  checkIsComplete(): void {
    if (this.#undecided > 0)
      throw new CommandError(`the filter could not read ${count(this.#undecided, 'record')}, which may match`)
  }

  async #decode(record: ConsumerRecord, encoded: readonly Part[]): Promise<ShownRecord> {
    try {
      this.#decoder ??= await this.#openDecoder()
      return await this.#decoder.decode(record, encoded)
    } catch (error) {
      const isUnavailable = error instanceof NoRegistry || error instanceof RegistryFailed
      if (!isUnavailable || encoded.some((part) => this.#filtered.includes(part))) throw error
      // A search continues on the raw bytes, because they may begin like a schema id by coincidence.
      printWarning(`records that name a schema are searched undecoded: ${error.message}`)
      this.#examined = this.#filtered
      return record
    }
  }

  #matches(record: ShownRecord): boolean {
    const { partition, offset, timestamp, decoded } = record
    // The renderer notes the schemas that undecoded records name, and nothing here fetches them.
    this.#renderer.missingSchemas.clear()
    const verdict = this.#renderer.matches({
      offset,
      timestamp,
      key: contentOf(record, 'key'),
      value: contentOf(record, 'value'),
      // The header that names a schema does not describe the decoded content.
      headers: record.headers.filter(
        ({ key }) => !parts.some((part) => decoded?.[part] && key === schemaHeaderOf(part)),
      ),
    })
    if (typeof verdict === 'boolean') return verdict
    if (this.#undecided++ === 0)
      printWarning(
        `the filter cannot read the ${verdict.part} at offset ${offset} of partition ${partition}, and leaves out all such records: ${verdict.reason}`,
      )
    return false
  }
}

function termsOf(filter: string): FilterTerm[] {
  try {
    return parseFilter(filter)
  } catch (error) {
    throw error instanceof RecordFault ? new UsageError(error.message) : error
  }
}

/** Id 0 does not count: ids begin at 1, and a small 64-bit integer also starts with five zero bytes. */
function isEncoded(record: ConsumerRecord, part: Part): boolean {
  const bytes = record[part]
  return bytes !== null && (framingOf(part, bytes, record.headers)?.schema ?? 0) !== 0
}

/** A decoded string is matched without its quotes. */
function contentOf(record: ShownRecord, part: Part): Buffer | null {
  const json = record.decoded?.[part]?.json
  if (json === undefined) return record[part]
  return json === 'null' ? null : Buffer.from(json.startsWith('"') ? String(JSON.parse(json)) : json)
}
