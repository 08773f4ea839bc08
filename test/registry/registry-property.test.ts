/** Whatever the registry accepts survives its records in `_schemas`, and can be served afterwards. */
import assert from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { avro } from '../../src/registry/avro/avro-compatibility.ts'
import { RegistryError } from '../../src/registry/errors.ts'
import * as registry from '../../src/registry/registry.ts'
import { type RegistryRecord, RegistryState } from '../../src/registry/state.ts'
import { command, fields, numberOf, runs, textOf } from '../machines/properties/hostile.ts'

const subject = textOf('a', 'b', 'c')
const record = (name: string, type: string) =>
  JSON.stringify({ type: 'record', name, fields: [{ name: 'f', type }] })
const references = fc.array(fields({ name: textOf('A'), subject, version: numberOf(1, 1, -1) }), {
  maxLength: 1,
})

const commands = fc.oneof(
  {
    weight: 3,
    arbitrary: command('register', {
      subject,
      schema: textOf(
        '"int"',
        '"long"',
        record('A', 'int'),
        record('A', 'long'),
        record('B', 'A'),
        record('C', 'int'),
      ),
      references,
      normalize: fc.boolean(),
      imported: fields({ id: numberOf(1, 2, 3, 4), version: numberOf(0, 1, 2) }),
    }),
  },
  command('deleteVersion', { subject, version: textOf('1', '2', 'latest'), isPermanent: fc.boolean() }),
  command('deleteSubject', { subject, isPermanent: fc.boolean() }),
  command('setMode', { mode: fc.constantFrom('IMPORT', 'READWRITE') }),
)
type Command = typeof commands extends fc.Arbitrary<infer C> ? C : never

function decide(state: RegistryState, command: Command): readonly RegistryRecord[] {
  switch (command.type) {
    case 'register': {
      const imported = registry.modeOf(state, command.subject) === 'IMPORT' ? command.imported : null
      return registry.register(state, avro, command.subject, { ...command, schemaType: 'AVRO', imported })
        .records
    }
    case 'deleteVersion':
      return registry.deleteVersion(state, command.subject, command.version, command.isPermanent).records
    case 'deleteSubject':
      return registry.deleteSubject(state, command.subject, command.isPermanent).records
    case 'setMode':
      return [{ key: { keytype: 'MODE', subject: null, magic: 0 }, value: { mode: command.mode } }]
  }
}

const isInt32 = (value: number, min: number) => (value | 0) === value && value >= min

function checkServable(state: RegistryState): void {
  for (const stored of state.all()) {
    assert.ok(isInt32(stored.id, 0) && isInt32(stored.version, 1), 'ids and versions fit the wire format')
    assert.equal(state.byId(stored.id)?.schema, stored.schema, 'an id names one schema')
    if (!stored.deleted) registry.parseWithReferences(state, avro, stored)
  }
}

t.test('whatever the registry accepts applies on every broker and can be served', async (t) => {
  let applied = 0
  const property = fc.property(fc.array(commands, { maxLength: 40, size: 'max' }), (history) => {
    const [writer, reader] = [new RegistryState(), new RegistryState()]
    for (const command of history) {
      let records: readonly RegistryRecord[] = []
      try {
        records = decide(writer, command)
      } catch (error) {
        if (!(error instanceof RegistryError)) throw error
      }
      for (const record of records) {
        writer.apply(record)
        reader.apply(JSON.parse(Buffer.from(JSON.stringify(record)).toString()))
        applied++
      }
      if (records.length === 0) continue
      assert.deepEqual([reader.all(), reader.nextId], [writer.all(), writer.nextId])
      checkServable(reader)
    }
  })
  fc.assert(property, runs(300))
  t.ok(applied > 1000, 'the histories change the state')
})
