// @needs python
// @release
/** Generated Avro keys pass through the registry between the client and confluent-kafka's serializers for Python. */
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { SchemaRegistry, type Serde } from '../../../client/client.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { startHttp } from '../../http/fixture.ts'
import { type Generated, Generator } from '../avro/generated.ts'
import { askPython, skipWithoutPython as skip } from './python-peer.ts'

/** Bytes are in hex, and values in Python's own text for them. */
type Result = Record<'written' | 'value' | 'read' | 'resolvedByPython' | 'resolvedByClient', string>

const bytesOf = (hex: string, schema: unknown = 'bytes'): Generated => ({
  schema,
  evolved: schema,
  name: 'bytes',
  kind: 'buffer',
  sample: () => ({ js: Buffer.from(hex, 'hex'), python: { $: ['bytes', hex] } }),
})

/** Python's serializer returns a tombstone for None, and fails on a decimal that is the whole schema. */
const isWritable = ({ name, kind }: Generated, value: unknown): boolean =>
  value !== null && !(name === 'bytes' && kind === 'string')

t.test(
  'both sides write the same keys, and read them with the same and a later schema',
  { skip },
  async (t) => {
    const { url } = await startHttp(t)
    const registry = new SchemaRegistry({ url })
    const types = [
      ...['00', '0a68656c6c6f', 'ff00'].map((hex) => bytesOf(hex)),
      bytesOf('00', { type: 'bytes', 'connect.name': 'Blob' }),
      ...Array.from({ length: 150 }, (_, seed) => new Generator(new SeededRandom(seed)).type(3)),
    ]
    const cases = []
    for (const [index, type] of types.entries()) {
      const { js, python } = type.sample(2)
      if (!isWritable(type, js)) continue
      const key = { topic: `avro-${index}`, part: 'key' } as const
      const [schema, evolved] = [JSON.stringify(type.schema), JSON.stringify(type.evolved)]
      const [first, later]: [Serde<unknown>, Serde<unknown>] = [
        avro(registry, schema, { bytesLengthPrefix: false }),
        avro(registry, evolved, { bytesLengthPrefix: false }),
      ]
      const written = await first.serialize(js, key)
      // This registers the later schema in the same subject, so the registry must find it compatible.
      const resolved = await later.serialize(await later.deserialize(written, key), key)
      // Python's deserializer refuses an empty payload, such as that of a record without fields.
      if (written?.length === 5) continue
      const sent = {
        topic: key.topic,
        schema,
        evolved,
        value: python,
        written: written?.toString('hex'),
        resolved: resolved?.toString('hex'),
      }
      cases.push({ js, key, first, sent })
    }
    t.ok(cases.length > 100)
    const results = await askPython<Result>(
      'avro_peer.py',
      url,
      cases.map(({ sent }) => sent),
    )
    for (const [index, { js, key, first, sent }] of cases.entries()) {
      const { written, value, read, resolvedByPython, resolvedByClient } = results[index] as Result
      t.strictSame(
        [sent.written, read, await first.deserialize(Buffer.from(written, 'hex'), key), resolvedByClient],
        [written, value, js, resolvedByPython],
        sent.topic,
        { schema: sent.schema },
      )
    }
  },
)
