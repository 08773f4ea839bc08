// @slow runs simulations
/** Updates of latest values that a different version of their schema has written. */
import t from 'tap'
import { z } from 'zod'
import { avro } from '../../../client/avro/avro.ts'
import { nullable, SchemaRegistry, type Serde } from '../../../client/client.ts'
import { jsonSchema } from '../../../client/json-schema/json-schema.ts'
import { protobuf } from '../../../client/protobuf/protobuf.ts'
import type { Stage } from '../simulated.ts'
import { simulatedTests } from './fixture.ts'

const test = simulatedTests(t)
const topic = 'users'

interface User {
  readonly name: string
  readonly roles: readonly { readonly id: string; readonly isBlocked?: boolean }[]
}

/** Returns the serde of the version that has `isBlocked` in each role, or of the one that lacks it. */
type Format = (registry: SchemaRegistry, hasField: boolean) => Serde<unknown>

const openSchema: Format = (registry, hasField) =>
  jsonSchema(registry, {
    properties: { name: { type: 'string' }, roles: { items: { $ref: '#/definitions/role' } } },
    definitions: {
      role: { allOf: [{ properties: { id: {}, ...(hasField && { isBlocked: { type: 'boolean' } }) } }] },
    },
  })

const formats: Record<string, Format> = {
  Avro(registry, hasField) {
    const added = hasField ? [{ name: 'isBlocked', type: 'boolean', default: false }] : []
    const items = { type: 'record', name: 'Role', fields: [{ name: 'id', type: 'string' }, ...added] }
    const fields = [
      { name: 'name', type: 'string' },
      { name: 'roles', type: { type: 'array', items } },
    ]
    return avro(registry, JSON.stringify({ type: 'record', name: 'User', fields }))
  },
  Protobuf: (registry, hasField) =>
    protobuf(
      registry,
      `syntax = "proto3"; package app;
       message Role { string id = 1; ${hasField ? 'bool isBlocked = 2;' : ''} }
       message User { string name = 1; repeated Role roles = 2; }`,
      { message: 'User' },
    ),
  zod(registry, hasField) {
    const role = z.object({ id: z.string(), ...(hasField && { isBlocked: z.boolean().optional() }) })
    return jsonSchema(registry, z.object({ name: z.string(), roles: z.array(role) }))
  },
  'an open JSON Schema': openSchema,
}

async function open({ client, cluster }: Stage, format: Format, hasField: boolean) {
  const registry = new SchemaRegistry({ url: cluster.brokers[0]?.http ?? '' })
  await registry.setCompatibility(null, 'NONE')
  const value = nullable(format(registry, hasField) as Serde<User>)
  return await client.typed({ [topic]: { value } }).table(topic)
}

const plain = { name: 'Ada', roles: [{ id: 'admin' }] }
const blocked = { name: 'Ada', roles: [{ id: 'admin', isBlocked: true }] }
const rename = (user: User | undefined) => ({
  name: 'Eve',
  roles: (user?.roles ?? []).map(({ id }) => ({ id })),
})
const erased = {
  code: 'SERDE_FAILED',
  mayHaveSucceeded: false,
  message: /later version of users-value .* erase its field roles.0.isBlocked/,
}

for (const [name, format] of Object.entries(formats)) {
  test(
    `${name}: an update does not erase the field of a later version`,
    async (t, stage) => {
      const running = await open(stage, format, false)
      await running.put('ada', plain)
      const later = await open(stage, format, true)
      for (const key of ['ada', 'bob', 'cyd', 'dan']) await later.put(key, blocked)
      await later.put('eve', plain)
      for (const old of [running, await open(stage, format, false)]) {
        await t.rejects(old.update('ada', rename), erased)
        t.match(await old.update('ada', () => undefined), { name: 'Ada' })
      }
      t.match(await running.update('eve', rename), { name: 'Eve' }, 'this value has nothing to lose')
      await running.put('bob', plain)
      t.match(await running.update('bob', rename), { name: 'Eve' })
      await running.delete('cyd')
      await running.update('dan', () => null)
      t.strictSame(await later.update('ada', () => undefined), blocked)
      t.equal(later.size, 3)
    },
    { http: true },
  )

  test(
    `${name}: an update drops the field that its own, later version has removed`,
    async (t, stage) => {
      await (await open(stage, format, true)).put('ada', blocked)
      for (const _ of ['unregistered', 'registered']) {
        t.match(await (await open(stage, format, false)).update('ada', rename), { name: 'Eve' })
        await (await open(stage, format, true)).put('ada', blocked)
      }
    },
    { http: true },
  )
}

test(
  'an update may copy the field of a later version, but the next one may not erase it',
  async (t, stage) => {
    const old = await open(stage, openSchema, false)
    await old.put('ada', plain)
    await (await open(stage, openSchema, true)).put('ada', blocked)
    t.strictSame(await old.update('ada', (user) => user && { ...user, name: 'Eve' }), {
      ...blocked,
      name: 'Eve',
    })
    await old.update('ada', (user) => user && { ...user, name: 'Zoe' })
    for (const table of [old, await open(stage, openSchema, false)])
      await t.rejects(table.update('ada', rename), erased, 'the copy stays guarded')
    await old.put('ada', plain)
    t.match(await old.update('ada', rename), { name: 'Eve' })
  },
  { http: true },
)
