// @needs python
// @release
/** Random Protobuf schemas and values between the client, HTTP's codec and Confluent's serializers for Python. */
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { SchemaRegistry } from '../../../client/client.ts'
import { protobuf } from '../../../client/protobuf/protobuf.ts'
import { loadCodec } from '../../../src/registry/value-codec.ts'
import { startHttp } from '../../http/fixture.ts'
import { randomFor } from '../../support/random.ts'
import { askPython, skipWithoutPython as skip } from './python-peer.ts'
import {
  evolved,
  fileOf,
  type RandomField,
  type RandomSchema,
  randomSchema,
  randomValue,
  syntaxes,
  textOf,
} from './random-protobuf.ts'

interface Reply {
  /** Whether Python has read our record as the expected value. */
  readonly isEqual: boolean
  readonly hex: string
  readonly json: string
}

const { url } = await startHttp(t)
const registry = new SchemaRegistry({ url })
const serdeOf = (schema?: RandomSchema) => protobuf(registry, schema && textOf(schema), { longs: 'bigint' })
const schemasOf = (name: string) => {
  const random = randomFor(name)
  return {
    random,
    schemas: syntaxes.flatMap((syntax) => Array.from({ length: 8 }, () => randomSchema(random, syntax))),
  }
}

/** Writes the values, and returns them with the case in which Python reads them as `reader`. */
async function written(
  topic: string,
  part: 'key' | 'value',
  [writer, reader]: readonly [RandomSchema, RandomSchema],
  values: readonly { value: unknown; json: unknown }[],
) {
  const serde = serdeOf(writer)
  const records = []
  for (const { value, json } of values)
    records.push({
      hex: (await serde.serialize(value, { topic, part }))?.toString('hex'),
      json: JSON.stringify(json),
    })
  return { values, writer, reader, request: { topic, part, file: fileOf(reader), records } }
}

for (const part of ['key', 'value'] as const)
  t.test(
    `${part}s pass in both directions${part === 'key' ? ', with equal bytes' : ''}`,
    { skip },
    async (t) => {
      const { random, schemas } = schemasOf(part)
      const cases = []
      for (const [at, schema] of schemas.entries()) {
        const values = Array.from({ length: 8 }, () => randomValue(random, schema, part === 'key' ? 1 : 3))
        cases.push(await written(`same${at}`, part, [schema, schema], values))
      }
      const replies = await askPython<Reply[]>(
        'protobuf_peer.py',
        url,
        cases.map(({ request }) => request),
      )
      for (const [at, { values, writer, request }] of cases.entries()) {
        const id = Buffer.from(request.records[0]?.hex ?? '', 'hex').readInt32BE(1)
        const codec = await loadCodec(id, { schemaType: 'PROTOBUF', schema: textOf(writer), references: [] })
        const serdes = [serdeOf(writer), serdeOf()]
        for (const [index, { value }] of values.entries()) {
          const { isEqual, hex, json } = replies[at]![index]!
          const theirs = Buffer.from(hex, 'hex')
          const copies = [theirs, codec.encode(json), codec.encode(codec.decode(theirs))]
          t.ok(isEqual, `Python reads ${json}`)
          for (const serde of serdes)
            for (const copy of copies) t.strictSame(await serde.deserialize(copy, request), value)
          if (part === 'key')
            t.strictSame(
              copies.map((copy) => copy.toString('hex')),
              Array(3).fill(request.records[index]?.hex),
            )
        }
      }
    },
  )

/** Leaves out the fields that an earlier version lacks, at any depth. */
function asEarlier(data: unknown): unknown {
  if (Array.isArray(data)) return data.map(asEarlier)
  if (typeof data !== 'object' || data === null || Buffer.isBuffer(data)) return data
  const entries = Object.entries(data).filter(([name]) => !/^field_\d{4}_x$/.test(name))
  return Object.fromEntries(entries.map(([name, value]) => [name, asEarlier(value)]))
}

/** The fields of the later version, with the integer types of the earlier one. */
function narrowed(later: RandomSchema, earlier: RandomSchema): RandomSchema {
  const narrow = (name: 'Root' | 'Part'): RandomField[] =>
    later[name].map((field) => earlier[name].find(({ number }) => number === field.number) ?? field)
  return { ...later, Root: narrow('Root'), Part: narrow('Part') }
}

t.test('each side reads what the other writes with an earlier or a later schema', { skip }, async (t) => {
  const { random, schemas } = schemasOf('evolution')
  const cases = []
  for (const [at, earlier] of schemas.entries()) {
    const later = evolved(random, earlier)
    const valuesOf = (schema: RandomSchema) => Array.from({ length: 4 }, () => randomValue(random, schema, 3))
    const fitting = valuesOf(narrowed(later, earlier)).map(({ value, json }) => ({
      value,
      json: asEarlier(json),
    }))
    const topic = `evolved${at}`
    cases.push({
      earlier,
      later,
      old: await written(topic, 'value', [earlier, later], valuesOf(earlier)),
      fitting: await written(topic, 'value', [later, earlier], fitting),
      wide: await written(topic, 'value', [later, later], valuesOf(later)),
    })
  }
  const requests = cases.flatMap(({ old, fitting, wide }) => [old.request, fitting.request, wide.request])
  const replies = await askPython<Reply[]>('protobuf_peer.py', url, requests)
  t.strictSame(
    replies.flat().filter(({ isEqual }) => !isEqual),
    [],
    'Python reads all',
  )

  /** Widening turns a number into a bigint. */
  const isSame = (read: unknown, value: unknown): boolean => isDeepStrictEqual(plain(read), plain(value))
  let overflows = 0
  for (const [at, { earlier, later, old, fitting, wide }] of cases.entries()) {
    const [oldReader, newReader] = [serdeOf(earlier), serdeOf(later)]
    const pythons = (list: number, index: number) =>
      Buffer.from(replies[3 * at + list]?.[index]?.hex ?? '', 'hex')
    for (const [index, { value }] of old.values.entries())
      t.strictSame(await oldReader.deserialize(pythons(0, index), old.request), value)
    for (const [index, { value }] of fitting.values.entries())
      t.ok(isSame(asEarlier(await newReader.deserialize(pythons(1, index), old.request)), asEarlier(value)))
    for (const [index, { value }] of wide.values.entries()) {
      try {
        t.ok(isSame(await oldReader.deserialize(pythons(2, index), old.request), asEarlier(value)))
      } catch (error) {
        t.match(error, {
          code: 'SERDE_FAILED',
          message: /has the .?int64 -?\d{10,}, which the reader's .?int32/,
        })
        overflows++
      }
    }
  }
  t.ok(overflows > 0)
})

/** Writes all numbers as text. */
const plain = (data: unknown): unknown =>
  JSON.parse(
    JSON.stringify(data, (_, value) =>
      typeof value === 'bigint' || typeof value === 'number' ? `${value}` : value,
    ),
  )
