/** Decodes keys and values for `cluster.records` with the schemas of the cluster's registry. */
import { type Framing, framingOf } from '../../../client/internal.ts'
import { messageOf } from '../../base/errors.ts'
import { parseWithBigints } from '../../registry/json-text.ts'
import { sourceOf } from '../../registry/references.ts'
import { RegistryState } from '../../registry/state.ts'
import type { StoredSchema } from '../../registry/stored-schema.ts'
import { loadCodec, type ValueCodec } from '../../registry/value-codec.ts'
import type { KitContext } from './kit-context.ts'
import type { SchemaDecodedRecord, TopicRecord } from './topic-record.ts'
import type { TimeoutOptions } from './waits.ts'

type Part = 'key' | 'value'

/** @throws Error that names the record; ClusterTimeout */
export async function decodeBySchema(
  context: KitContext,
  records: readonly TopicRecord[],
  options: TimeoutOptions,
): Promise<SchemaDecodedRecord[]> {
  const state = await registryFor(context, records, options)
  const codecs = new Map<StoredSchema, ValueCodec>()
  const decode = async (record: TopicRecord, part: Part): Promise<unknown> => {
    const framing = framingIn(record, part)
    if (framing === null) return textOrBytes(record[part])
    try {
      const stored = schemaOf(state, `${record.topic}-${part}`, framing)
      // A binary key, such as a small int64, often begins with a zero without naming a schema.
      if (stored === undefined && part === 'key') return record.key
      if (stored === undefined) throw new Error('it is not registered')
      const codec = codecs.get(stored) ?? (await loadCodec(stored.id, sourceOf(state, stored)))
      codecs.set(stored, codec)
      return parseWithBigints(codec.decode(framing.framed))
    } catch (cause) {
      const where = `the ${part} at offset ${record.offset} of ${record.topic}-${record.partition}`
      throw new Error(
        `records: ${where} cannot be decoded with schema ${framing.schema}: ${messageOf(cause)}`,
        { cause },
      )
    }
  }
  const decoded: SchemaDecodedRecord[] = []
  for (const record of records) {
    const headers = record.headers.map(({ key, value }) => ({ key, value: textOrBytes(value) }))
    decoded.push({
      ...record,
      key: await decode(record, 'key'),
      value: await decode(record, 'value'),
      headers,
    })
  }
  return decoded
}

/** Prefers a broker's own replica of the registry, which no request fault affects. */
async function registryFor(
  { view, waits }: KitContext,
  records: readonly TopicRecord[],
  options: TimeoutOptions,
): Promise<RegistryState> {
  const knows = (state: RegistryState, record: TopicRecord, part: Part): boolean => {
    const framing = framingIn(record, part)
    return framing === null || schemaOf(state, `${record.topic}-${part}`, framing) !== undefined
  }
  const knowsAll = (state: RegistryState) =>
    records.every((record) => knows(state, record, 'key') && knows(state, record, 'value'))
  let state = new RegistryState()
  const read = async (): Promise<string[]> => {
    const { instance } = view.informed
    try {
      state = await instance.whileAlive(instance.services.schemas.readUnless(knowsAll))
      return []
    } catch (error) {
      return [`the schema registry cannot be read: ${messageOf(error)}`]
    }
  }
  if (!knowsAll(state)) await waits.until('records', read, options)
  return state
}

function framingIn(record: TopicRecord, part: Part): Framing | null {
  const bytes = record[part]
  return bytes && framingOf(part, bytes, record.headers)
}

function schemaOf(state: RegistryState, subject: string, { schema }: Framing): StoredSchema | undefined {
  return typeof schema === 'string' ? state.byGuid(schema) : state.findId(schema, subject)
}

function textOrBytes(bytes: Buffer | null): string | Buffer | null {
  if (bytes === null) return null
  const text = bytes.toString()
  return !bytes.includes(0) && Buffer.from(text).equals(bytes) ? text : bytes
}
