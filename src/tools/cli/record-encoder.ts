/** Converts the input of `produce` where it is JSON: whole records, or keys and values with a schema. */
import { isUtf8 } from 'node:buffer'
import type { ProducerRecord } from '../../../client/client.ts'
import { InvalidRecord, type Part } from '../../notation/members.ts'
import {
  type DecodedContent,
  needsSchema,
  parseJsonRecord,
  serializeContent,
} from '../../notation/parse-record.ts'
import { RecordLines } from '../../notation/split-records.ts'
import { InvalidJson, JsonSpan } from '../../registry/json-span.ts'
import { encodingFailure, type ValueCodec } from '../../registry/value-codec.ts'
import { InvalidLine } from './errors.ts'
import { RegistryCodecs, UnusableSchema } from './registry-codecs.ts'
import type { RegistryFinder } from './with-client.ts'

export interface SchemaFlags {
  readonly keySchema?: string
  readonly valueSchema?: string
  readonly keyMessage?: string
  readonly valueMessage?: string
}

export type InputRecord = Omit<ProducerRecord, 'topic' | 'headers'> & {
  readonly headers?: readonly (readonly [name: string, value: Buffer | null])[]
}

/** The schemas that flags have chosen for all keys and all values. */
type ChosenSchemas = Readonly<
  Record<Part, { readonly codec: ValueCodec; readonly message: string | undefined } | null>
>

export class RecordEncoder {
  readonly #lines = new RecordLines()
  readonly #topic: string
  readonly #codecs: RegistryCodecs
  readonly #schemas: ChosenSchemas

  private constructor(topic: string, codecs: RegistryCodecs, schemas: ChosenSchemas) {
    this.#topic = topic
    this.#codecs = codecs
    this.#schemas = schemas
  }

  /** Fetches the schemas that the flags name. */
  static async open(topic: string, flags: SchemaFlags, findRegistry: RegistryFinder): Promise<RecordEncoder> {
    const codecs = new RegistryCodecs(findRegistry)
    const chosen = async (part: Part) => {
      const name = flags[`${part}Schema`]
      return name === undefined
        ? null
        : { codec: await codecs.byName(name, `${topic}-${part}`), message: flags[`${part}Message`] }
    }
    return new RecordEncoder(topic, codecs, { key: await chosen('key'), value: await chosen('value') })
  }

  /**
   * Returns the records that a line completes.
   * @param line null at the end of the input
   * @throws InvalidLine
   */
  async fromJson(line: Buffer | null): Promise<InputRecord[]> {
    const records: InputRecord[] = []
    try {
      for (const json of line === null ? this.#lines.end() : this.#lines.push(utf8Text(line)))
        records.push(await this.#recordOf(json))
      return records
    } catch (error) {
      if (!(error instanceof InvalidRecord || error instanceof UnusableSchema)) throw error
      const place = records.length === 0 ? '' : `record ${records.length + 1} of the list: `
      throw new InvalidLine(place + error.message)
    }
  }

  async #recordOf(json: JsonSpan): Promise<InputRecord> {
    const defaultsOf = (part: Part) => ({ schema: this.#schemas[part] ?? undefined })
    const {
      key,
      value,
      headers,
      partition,
      timestamp,
      delay,
      topic = this.#topic,
    } = parseJsonRecord(json, { key: defaultsOf('key'), value: defaultsOf('value') })
    const serialize = async (content: DecodedContent): Promise<Buffer | null> => {
      const { part, schema = 0 } = content
      return serializeContent(
        content,
        this.#schemas[part]?.codec ?? (await this.#codecs.byId(schema, `${topic}-${part}`)),
      )
    }
    return {
      key: needsSchema(key) ? await serialize(key) : key,
      value: needsSchema(value) ? await serialize(value) : value,
      headers: headers.map((header) => [header.key, header.value]),
      partition,
      timestamp,
      ...delay,
    }
  }

  /** @throws InvalidLine */
  fromText(key: Buffer | null, value: Buffer | null): InputRecord {
    return { key: this.#encode('key', key), value: this.#encode('value', value) }
  }

  #encode(part: Part, text: Buffer | null): Buffer | null {
    const schema = this.#schemas[part]
    if (schema === null || text === null) return text
    const json = text.toString().trim()
    try {
      return schema.codec.encode(json, schema.message)
    } catch (error) {
      if (!isUnfinished(json)) throw new InvalidLine(encodingFailure(part, error))
      throw new InvalidLine(
        `the JSON of the ${part} does not end in this line, as in an indented file: put each ${part} on one line, with jq -c . or, for the items of an array, jq -c '.[]'`,
      )
    }
  }
}

/** Whether the text is the valid start of a list or an object. */
function isUnfinished(text: string): boolean {
  try {
    JsonSpan.of(text)
    return false
  } catch (error) {
    return error instanceof InvalidJson && error.position === text.length && /^[[{]/.test(text)
  }
}

function utf8Text(bytes: Buffer): string {
  if (!isUtf8(bytes)) throw new InvalidRecord('it is not UTF-8: convert the input with iconv')
  return bytes.toString()
}
