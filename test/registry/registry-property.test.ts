// @slow checks hundreds of histories to reach every case
/** Whatever the registry accepts survives its records in `_schemas`, and can be served afterwards. */

import assert from 'node:assert/strict'
import t from 'tap'
import { deleteContext, deleteSubject, deleteVersion } from '../../src/registry/deletion.ts'
import { RegistryError } from '../../src/registry/errors.ts'
import { sourceOf } from '../../src/registry/references.ts'
import { schemaTasks } from '../../src/registry/schema-tasks.ts'
import { changeMode, modeOf } from '../../src/registry/settings.ts'
import { command, fields, numberOf, runs, textOf } from '../machines/properties/hostile.ts'
import fc from '../support/fast-check.ts'
import { MemoryRegistry } from './memory-registry.ts'

const subject = textOf('a', 'b', 'c', ':.x:a', ':.x:b')
const record = (name: string, type: string) =>
  JSON.stringify({ type: 'record', name, fields: [{ name: 'f', type }] })
const references = fc.array(fields({ name: textOf('A'), subject, version: numberOf(1, 1, -1) }), {
  maxLength: 1,
})

const commands = fc.oneof(
  {
    weight: 5,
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
      metadata: fc.constantFrom(undefined, undefined, {}, { properties: { team: 'depot' } }),
      imported: fields({ id: numberOf(1, 2, 3, 4), version: numberOf(0, 1, 2), deleted: fc.boolean() }),
    }),
  },
  command('deleteVersion', { subject, version: textOf('1', '2', 'latest'), isPermanent: fc.boolean() }),
  command('deleteSubject', { subject, isPermanent: fc.boolean() }),
  command('setMode', { mode: fc.constantFrom('IMPORT' as const, 'READWRITE' as const) }),
  command('deleteContext', {}),
)
type Command = typeof commands extends fc.Arbitrary<infer C> ? C : never

async function execute(registry: MemoryRegistry, command: Command): Promise<unknown> {
  switch (command.type) {
    case 'register': {
      const { version, ...origin } = command.imported
      const imported = modeOf(registry.state, command.subject) === 'IMPORT' && {
        version,
        origin: { ...origin, guid: null },
      }
      const {
        subject,
        version: stored,
        id,
        guid,
      } = await registry.register(command.subject, { ...command, ...imported })
      return assert.deepEqual(
        [registry.state.version(subject, stored)?.id, registry.state.byGuid(guid)?.guid],
        [id, guid],
      )
    }
    case 'deleteVersion':
      return await registry.write((view) =>
        deleteVersion(view, command.subject, command.version, command.isPermanent),
      )
    case 'deleteSubject':
      return await registry.write((view) => deleteSubject(view, command.subject, command.isPermanent))
    case 'setMode':
      return await registry.write(({ state }) => changeMode(state, '', { mode: command.mode, force: true }))
    case 'deleteContext':
      return await registry.write((view) => deleteContext(view, '.x'))
  }
}

const isInt32 = (value: number, min: number) => (value | 0) === value && value >= min

async function checkServable(registry: MemoryRegistry): Promise<void> {
  const { state } = registry
  for (const stored of registry.all()) {
    assert.ok(isInt32(stored.id, 0) && isInt32(stored.version, 1), 'ids and versions fit the wire format')
    assert.equal(
      state.byId(stored.id, stored.idContext)?.fingerprint,
      stored.fingerprint,
      'an id names one schema',
    )
    assert.equal(state.findId(stored.id, stored.subject)?.fingerprint, stored.fingerprint)
    assert.equal(state.byGuid(stored.guid)?.schema, stored.schema, 'a GUID names one schema')
    // Soft-deleted schemas count, because their records can still be read.
    await schemaTasks.summarize({
      source: sourceOf(state, stored),
      validates: false,
      isStrict: false,
      normalizes: false,
    })
  }
}

t.test('whatever the registry accepts applies on every broker and can be served', async (t) => {
  let applied = 0
  const histories = fc.array(commands, { maxLength: 40, size: 'max' })
  const property = fc.property(histories, async (history) => {
    const registry = new MemoryRegistry()
    for (const command of history) {
      const before = registry.log.length
      await execute(registry, command).catch((error: unknown) => {
        if (!(error instanceof RegistryError)) throw error
      })
      if (registry.log.length > before) await checkServable(registry)
    }
    applied += registry.log.length
    const reader = new MemoryRegistry(registry.log)
    assert.deepEqual([reader.all(), reader.state.lastId()], [registry.all(), registry.state.lastId()])
  })
  await fc.assert(property, runs(300))
  t.ok(applied > 1000, 'the histories change the state')
})
