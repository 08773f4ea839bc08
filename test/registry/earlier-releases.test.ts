/** The records of a release without contexts, and what may be written while such a broker can still join. */
import t from 'tap'
import { schemaRecord, settingRecord } from '../../src/registry/records.ts'
import { configOf } from '../../src/registry/settings.ts'
import { MemoryRegistry, recordWith } from './memory-registry.ts'

const stored = (subject: string, id: number, schema: string, more = {}) =>
  schemaRecord(subject, 1, { subject, version: 1, id, schema, deleted: false, ...more })
const references = [{ name: 'Parcel', subject: 'part', version: 1 }]
const earlier = [
  stored('part', 1, recordWith()),
  stored(':.shop:whole', 2, '["null","Parcel"]', { references }),
  stored(':.:part', 3, '"int"'),
  settingRecord('CONFIG', '', { compatibilityLevel: 'NONE' }),
]

t.test(
  'a subject with a context prefix keeps the ids, references and config of the whole registry',
  async (t) => {
    const registry = new MemoryRegistry(earlier)
    const { state } = registry
    t.strictSame(
      [state.findId(2)?.subject, state.findId(2, ':.shop:')?.subject],
      [':.shop:whole', ':.shop:whole'],
    )
    t.equal(configOf(state, ':.shop:whole').compatibilityLevel, 'NONE')
    t.equal((await registry.register(':.shop:whole', { schema: '["null","Parcel"]', references })).id, 2)
    t.equal((await registry.register(':.shop:more', { schema: '"long"' })).id, 4)
    t.equal((await registry.register(':.new:more', { schema: '"long"' })).id, 1)
    t.equal(state.qualify('.', ':.:part'), ':.:part', 'it was a subject of its own')
  },
)

t.test('every broker derives the same GUID for a schema that was stored without one', async (t) => {
  // The MD5 of the text, as in Confluent's registry.
  t.equal(new MemoryRegistry(earlier).state.byId(3)?.guid, 'ef524ea1-b91e-7317-3d93-8ade36c1db32')
})

t.test('a JSON Schema whose numbers were rewritten is still found', async (t) => {
  const registry = new MemoryRegistry([stored('s', 7, '{"maximum":2}', { schemaType: 'JSON' })])
  for (const subject of ['s', 'other'])
    t.equal((await registry.register(subject, { schema: '{"maximum":2.0}', schemaType: 'JSON' })).id, 7)
})

t.test('a version that has lost its reference does not block its subject', async (t) => {
  const registry = new MemoryRegistry(earlier.slice(1))
  t.equal((await registry.register(':.shop:whole', { schema: '"long"' })).version, 2)
})
