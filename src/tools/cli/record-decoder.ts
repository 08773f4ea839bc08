/** Decodes the keys and values of `consume` that name a registered schema. */

import type { ConsumerRecord } from '../../../client/client.ts'
import { framingOf } from '../../../client/internal.ts'
import type { Part } from '../../notation/members.ts'
import { normalizeJson } from '../../registry/json-text.ts'
import { InvalidValue, type ValueCodec } from '../../registry/value-codec.ts'
import type { DecodedPart, ShownRecord } from './record-format.ts'
import { RegistryCodecs, UnusableSchema } from './registry-codecs.ts'
import { printMessage } from './terminal.ts'
import type { RegistryFinder } from './with-client.ts'

export class RecordDecoder {
  readonly #codecs: RegistryCodecs
  /** Keys and values each get one warning for an unusable schema, and one for bytes that do not match their schema. */
  readonly #warned = new Set<`${Part} ${'schema' | 'bytes'}`>()

  private constructor(codecs: RegistryCodecs) {
    this.#codecs = codecs
  }

  /** @throws UsageError when the registry is not configured properly */
  static async open(findRegistry: RegistryFinder): Promise<RecordDecoder> {
    const codecs = new RegistryCodecs(findRegistry)
    await codecs.connect()
    return new RecordDecoder(codecs)
  }

  /** @throws RegistryFailed when the registry does not respond, or denies access */
  async decodeAll(records: readonly ConsumerRecord[]): Promise<ShownRecord[]> {
    const shown: ShownRecord[] = []
    for (const record of records) shown.push(await this.decode(record, ['key', 'value']))
    return shown
  }

  /** @throws RegistryFailed */
  async decode(record: ConsumerRecord, parts: readonly Part[]): Promise<ShownRecord> {
    const decode = (part: Part) => (parts.includes(part) ? this.#decode(record, part) : null)
    const decoded = { key: await decode('key'), value: await decode('value') }
    const { topic, partition, offset, timestamp, key, value, headers } = record
    return { topic, partition, offset, timestamp, key, value, headers, decoded }
  }

  async #decode(record: ConsumerRecord, part: Part): Promise<DecodedPart | null> {
    const bytes = record[part]
    const framing = bytes === null ? null : framingOf(part, bytes, record.headers)
    if (framing === null) return null
    const { schema, framed, addedBytes } = framing
    try {
      const codec = await this.#codecs.byId(schema, `${record.topic}-${part}`)
      const json = codec.decode(framed)
      if (typeof schema === 'string' || addedBytes > 0) return { json, isExact: () => false }
      const message = codec.messageOf(framed)
      return { schemaId: schema, json, message, isExact: () => encodesTo(codec, json, message, framed) }
    } catch (error) {
      if (!(error instanceof UnusableSchema || error instanceof InvalidValue)) throw error
      const cause = `${part} ${error instanceof InvalidValue ? 'bytes' : 'schema'}` as const
      if (!this.#warned.has(cause)) {
        const where = `offset ${record.offset} of partition ${record.partition}`
        const mismatch = error instanceof InvalidValue ? ` (it does not match schema ${schema})` : ''
        printMessage(
          `lograft: warning: the ${part} at ${where} and any like it are printed undecoded: ${error.message}${mismatch}`,
        )
      }
      this.#warned.add(cause)
      return null
    }
  }
}

/** Whether the JSON encodes back to the same bytes. It lacks, for example, unknown Protobuf fields. */
function encodesTo(codec: ValueCodec, json: string, message: string | undefined, bytes: Buffer): boolean {
  try {
    return codec.encode(normalizeJson(json), message).equals(bytes)
  } catch (error) {
    if (error instanceof InvalidValue || error instanceof RangeError) return false
    throw error
  }
}
