/**
 * Records as JSON. Keys, values and headers are bytes in Kafka; `encoding` says how they are written as text.
 */
import { type Static, Type } from '@sinclair/typebox'
import type { FastifyRequest } from 'fastify'
import type { ConsumerRecord, ProducerRecord } from '../../../client/client.ts'
import { markNumbers, withNumbers } from '../../registry/json-text.ts'
import type { ValueDecoder } from '../../registry/registered-values.ts'
import { strict } from '../operations/schemas.ts'
import { HttpProblem } from '../problem.ts'

/** Deeper JSON could exhaust the stack of JSON.stringify, or that of a client which parses the whole response. */
const depthMax = 500

const encodings = [Type.Literal('text'), Type.Literal('base64'), Type.Literal('json')] as const
const description = 'of keys, values and headers: UTF-8 text, base64, or any JSON value'
export const Encoding = Type.Union([...encodings], { default: 'text', description })
export type Encoding = Static<typeof Encoding>
export const ReadEncoding = Type.Union([...encodings, Type.Literal('schema')], {
  default: 'text',
  description: `${description}; schema: keys and values with the id of a registered schema as JSON, others as text`,
})
export type ReadEncoding = Static<typeof ReadEncoding>

export const NewRecord = strict({
  partition: Type.Optional(Type.Integer({ minimum: 0 })),
  key: Type.Optional(Type.Unknown()),
  value: Type.Unknown(),
  headers: Type.Optional(Type.Record(Type.String(), Type.Unknown())),
  timestamp: Type.Optional(Type.Integer({ description: 'milliseconds since 1970' })),
})
export type NewRecord = Static<typeof NewRecord>

export const StoredRecord = Type.Object({
  partition: Type.Integer(),
  offset: Type.Integer(),
  timestamp: Type.Integer(),
  key: Type.Unknown(),
  value: Type.Unknown(),
  headers: Type.Array(Type.Object({ key: Type.String(), value: Type.Unknown() })),
})
export type StoredRecord = Static<typeof StoredRecord>

/** Whether the body of a request holds values that are stored as JSON: their numbers must not be rounded. */
export const hasJsonValues = ({ method, query, routeOptions }: FastifyRequest): boolean =>
  method === 'POST' &&
  routeOptions.url === '/api/topics/:topic/records' &&
  (query as { encoding?: string }).encoding === 'json'

export function toProducerRecord(topic: string, record: NewRecord, encoding: Encoding): ProducerRecord {
  return {
    topic,
    partition: record.partition,
    key: decode(record.key ?? null, encoding, 'key'),
    value: decode(record.value ?? null, encoding, 'value'),
    headers: Object.entries(record.headers ?? {}).map(
      ([name, value]) => [name, decode(value ?? null, encoding, `header '${name}'`)] as const,
    ),
    timestamp: record.timestamp,
  }
}

/** The JSON text of a `StoredRecord`. */
export async function recordText(
  record: ConsumerRecord,
  encoding: ReadEncoding,
  registered: ValueDecoder,
): Promise<string> {
  const stored = await toStoredRecord(record, encoding, registered)
  const parts = [stored.key, stored.value, ...stored.headers.map(({ value }) => value)]
  if (!parts.some((part) => isDeeperThan(depthMax, part))) return withNumbers(JSON.stringify(stored))
  return JSON.stringify(await toStoredRecord(record, 'text', registered))
}

function isDeeperThan(levels: number, json: unknown): boolean {
  if (typeof json !== 'object' || json === null || ArrayBuffer.isView(json)) return false
  return levels === 0 || Object.values(json).some((inner) => isDeeperThan(levels - 1, inner))
}

async function toStoredRecord(
  record: ConsumerRecord,
  encoding: ReadEncoding,
  registered: ValueDecoder,
): Promise<StoredRecord> {
  const { partition, offset, timestamp, key, value, headers } = record
  const encoded = async (bytes: Buffer | null): Promise<unknown> => {
    if (encoding !== 'schema') return encode(bytes, encoding)
    return (bytes === null ? null : await registered.decode(bytes)) ?? encode(bytes, 'text')
  }
  return {
    partition,
    offset,
    timestamp,
    key: await encoded(key),
    value: await encoded(value),
    headers: headers.map((header) => ({
      key: header.key,
      value: encode(header.value, encoding === 'schema' ? 'text' : encoding),
    })),
  }
}

function decode(value: unknown, encoding: Encoding, what: string): Buffer | null {
  if (value === null) return null
  if (isDeeperThan(depthMax, value)) {
    throw new HttpProblem(
      400,
      'Invalid record',
      `the ${what} is nested deeper than ${depthMax} levels; send it as a string with encoding=text`,
    )
  }
  if (encoding === 'json') return Buffer.from(withNumbers(JSON.stringify(value)))
  if (typeof value !== 'string') {
    throw new HttpProblem(
      400,
      'Invalid record',
      `the ${what} must be a string or null; encoding=json takes any value`,
    )
  }
  if (encoding === 'text') return Buffer.from(value)
  const bytes = Buffer.from(value, 'base64')
  // Node skips characters that are not base64, which would store something else than what was meant.
  if (bytes.toString('base64').replace(/=+$/, '') !== value.replace(/=+$/, '')) {
    throw new HttpProblem(400, 'Invalid record', `the ${what} is not base64`)
  }
  return bytes
}

/** What is not JSON is returned as text, so that one odd record does not hide the others. */
function encode(bytes: Buffer | null, encoding: Encoding): unknown {
  if (bytes === null) return null
  if (encoding === 'base64') return bytes.toString('base64')
  const text = bytes.toString()
  if (encoding === 'text') return text
  try {
    return JSON.parse(markNumbers(text))
  } catch {
    return text
  }
}
