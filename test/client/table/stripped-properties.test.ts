// @slow runs simulations
/** Tables whose plain JSON has properties that their validator does not know. */
import t from 'tap'
import { z } from 'zod'
import { json, nullable } from '../../../client/client.ts'
import { simulatedTests, topic } from './fixture.ts'

const test = simulatedTests(t)
const user = z.object({ visits: z.number() })
const visit = (value: { visits: number } | undefined) => ({ ...value, visits: (value?.visits ?? 0) + 1 })

test('an update erases no property that its check strips', async (t, { client }) => {
  const loose = await client.typed({ [topic]: { value: json(user.loose()) } }).table(topic)
  for (const key of ['ann', 'bob', 'eve']) await loose.put(key, { visits: 1, email: 'a@example.com' })
  const users = await client.typed({ [topic]: { value: nullable(json(user)) } }).table(topic)
  await t.rejects(
    users.update('ann', (value) => visit(value ?? undefined)),
    { code: 'SERDE_FAILED', message: /erase its property email/ },
  )
  t.strictSame(await users.update('ann', () => undefined), { visits: 1 })
  t.strictSame(await loose.update('ann', visit), { visits: 2, email: 'a@example.com' })
  t.equal(await users.update('bob', () => null), undefined, 'a deletion is deliberate')
  const [, updated] = await Promise.all([
    users.put('eve', { visits: 5 }),
    users.update('eve', (value) => visit(value ?? undefined)),
  ])
  t.strictSame(updated, { visits: 6 }, 'and so is put')
  t.strictSame(await users.update('eve', (value) => visit(value ?? undefined)), { visits: 7 })
})

test('a key is found by an object with further properties', async (t, { client }) => {
  const type = { key: json(z.object({ id: z.number() })), value: json<string>() }
  const names = await client.typed({ [topic]: type }).table(topic)
  const row = { id: 1, name: 'Ann' }
  await t.rejects(names.put(row, row.name), /strips the property name/)
  await names.put({ id: 1 }, row.name)
  t.equal(names.get(row), 'Ann')
})
