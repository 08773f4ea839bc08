/** Contexts, aliases and GUIDs, as Confluent's REST API has them. */
import t from 'tap'
import { recordWith } from '../../registry/memory-registry.ts'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'

const { request } = await startHttp(t)
const get = async (path: string): Promise<unknown> => (await request('GET', path)).body
const register = async (subject: string, schema: string, more = {}, base = '') =>
  (await request('POST', `${base}/subjects/${subject}/versions`, { schema, ...more })).body as {
    id: number
    guid: string
  }

const plain = await register('orders', '"int"')
const shop = await register(':.shop:parcels', recordWith())
const shared = await register('orders', '"int"', {}, '/contexts/.shop')

t.test('each context has its own ids, and a schema has one GUID in all of them', async (t) => {
  t.strictSame([plain, shop.id, shared], [{ id: 1, version: 1, guid: plain.guid }, 1, { ...plain, id: 2 }])
  t.match(await get('/schemas/ids/1'), {
    schema: '"int"',
    subject: 'orders',
    version: 1,
    deleted: false,
    ts: Number,
  })
  for (const path of [
    '/schemas/ids/1?subject=:.shop:',
    '/contexts/shop/schemas/ids/1/',
    '/schemas/ids/1?subject=parcels',
  ])
    t.match(await get(path), { subject: ':.shop:parcels' }, path)
  t.match(await get('/schemas/ids/2'), { error_code: 40403 })
  t.match(await get('/contexts/.none/schemas/ids/1'), { error_code: 40403 })
  t.match(await get('/contexts/.shop/schemas/ids/1?fetchMaxId=true'), { maxId: 2 })
  t.hasStrict(await get(`/schemas/guids/${shop.guid.toUpperCase()}`), {
    schema: recordWith(),
    subject: undefined,
  })
  t.strictSame(await get(`/schemas/guids/${plain.guid}/ids`), [
    { context: '.', id: 1 },
    { context: '.shop', id: 2 },
  ])
  t.match(await get('/schemas/guids/none'), { error_code: 40403 })
})

t.test(
  'lists are by context, and a subject that the default context lacks is found in another',
  async (t) => {
    const lists = {
      '/contexts': ['.', '.shop'],
      '/contexts?contextPrefix=.s': ['.shop'],
      '/contexts/.shop/contexts?limit=1': ['.'],
      '/subjects': [':.shop:orders', ':.shop:parcels', 'orders'],
      '/subjects?subjectPrefix=': ['orders'],
      '/contexts/:.:/subjects': ['orders'],
      '/contexts/.shop/subjects?subjectPrefix=p': [':.shop:parcels'],
      '/subjects/:.:orders/versions': [1],
    }
    for (const [path, expected] of Object.entries(lists)) t.strictSame(await get(path), expected, path)
    t.equal(((await get('/schemas?subjectPrefix=:*:orders')) as unknown[]).length, 2)
    t.match(await get('/subjects/parcels/versions/1'), { subject: ':.shop:parcels' })
    t.match((await request('POST', '/subjects/parcels', { schema: recordWith() })).body, {
      subject: ':.shop:parcels',
    })
    t.match((await request('DELETE', '/subjects/parcels')).body, { error_code: 40401 })
  },
)

t.test('references are relative to the context of the schema, and may leave it', async (t) => {
  const referring = (subject: string) => ({ references: [{ name: 'Parcel', subject, version: 1 }] })
  const schema = '["null","Parcel"]'
  t.match(await register('box', schema, referring('parcels')), { error_code: 42201 })
  const inside = await register(':.shop:box', schema, referring('parcels'))
  const outside = await register('box', schema, referring(':.shop:parcels'))
  t.match(await get('/subjects/:.shop:box/versions/1'), whole(referring('parcels')))
  t.match(
    await get('/subjects/:.shop:box/versions/1?referenceFormat=qualified'),
    whole(referring(':.shop:parcels')),
  )
  t.match(await get(`/schemas/guids/${inside.guid}`), whole(referring(':.shop:parcels')))
  t.strictSame(await get('/subjects/:.shop:parcels/versions/1/referencedby'), [outside.id, inside.id])
  t.match(await get('/subjects/box/versions/1/schema?format=resolved'), whole(['null', { name: 'Parcel' }]))
  t.match((await request('DELETE', '/subjects/:.shop:parcels')).body, { error_code: 42206 })
})

t.test(
  'a config or mode comes from the subject, its context, the global context or the registry',
  async (t) => {
    const levelOf = async (subject: string) =>
      ((await get(`/config/${subject}?defaultToGlobal=true`)) as { compatibilityLevel: string })
        .compatibilityLevel
    await request('PUT', '/config/:.__GLOBAL:', { compatibility: 'FULL' })
    await request('PUT', '/contexts/.lab/config', { compatibility: 'NONE' })
    t.strictSame(await Promise.all(['a', ':.shop:a', ':.lab:a'].map(levelOf)), ['FULL', 'FULL', 'NONE'])
    await request('PUT', '/config/:.:', { compatibility: 'FORWARD' })
    t.strictSame(await get('/config'), { compatibilityLevel: 'FORWARD' })
    t.strictSame(await Promise.all(['a', ':.shop:a'].map(levelOf)), ['FORWARD', 'FULL'])

    await request('PUT', '/mode/:.lab:', { mode: 'READONLY' })
    await request('PUT', '/mode/:.lab:open', { mode: 'READWRITE' })
    t.match(await register(':.lab:closed', '"int"'), { error_code: 42205 })
    t.match(await register(':.lab:open', '"int"'), { id: 1 })
    await request('PUT', '/mode', { mode: 'READONLY_OVERRIDE' })
    t.match(await register(':.lab:open', '"long"'), { error_code: 42205 })
    t.strictSame((await request('DELETE', '/mode')).body, { mode: 'READONLY_OVERRIDE' })
    t.strictSame((await request('DELETE', '/mode/:.lab:?recursive=true')).body, { mode: 'READONLY' })
    t.match(await get('/mode/:.lab:open'), { error_code: 40409 })
  },
)

t.test('only an empty context can be deleted, and its ids do not come back', async (t) => {
  await request('DELETE', '/subjects/:.lab:open')
  t.match((await request('DELETE', '/contexts/.lab')).body, { error_code: 42211 })
  await request('DELETE', '/subjects/:.lab:open?permanent=true')
  t.equal((await request('DELETE', '/contexts/.lab')).status, 204)
  t.strictSame(await get('/contexts'), ['.', '.shop'])
  t.match(await register(':.lab:again', '"long"'), { id: 2 })
})

t.test('an alias stands for its target, except in its own config', async (t) => {
  t.match((await request('PUT', '/config/old%2Fname', { alias: 'orders' })).body, { alias: 'orders' })
  await request('PUT', '/config/:.shop:near', { alias: 'parcels' })
  t.match(await get('/subjects/old%2Fname/versions/latest'), { subject: 'orders' })
  t.match(await get('/contexts/.shop/subjects/near/versions/1'), { subject: ':.shop:parcels' })
  t.match(await register('old%2Fname', '"int"'), plain)
  t.strictSame(await get('/schemas?subjectPrefix=old'), [])
  t.match(
    await get('/schemas?subjectPrefix=old&aliases=true'),
    whole([{ subject: 'orders', aliases: ['old/name'] }]),
  )
  t.equal((await request('PUT', '/config', { alias: 'orders' })).status, 200)
  t.match(await get('/subjects/other/versions'), { error_code: 40401 }, "a context's alias has no effect")
  await request('PUT', '/config/old%2Fname', { alias: null })
  t.match(await get('/subjects/old%2Fname/versions'), { error_code: 40401 })
})
