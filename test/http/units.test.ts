/** Durations, sizes, times and choices in requests. */
import t from 'tap'
import { whole } from '../support/whole.ts'
import { startHttp } from './fixture.ts'

const { request, client } = await startHttp(t)

t.test('configs and quotas are stored as plain values', async (t) => {
  const configs = { 'retention.ms': '7d', 'cleanup.policy': 'Compact, DELETE' }
  await request('POST', '/api/topics', { name: 'kept', configs })
  await request('PATCH', '/api/topics/kept/configs', { 'retention.bytes': '1gib', 'segment.ms': null })
  const described = await client.admin().describeConfigs({ type: 'topic', name: 'kept' })
  t.hasStrict(Object.fromEntries(described.map(({ name, value }) => [name, value])), {
    'retention.ms': '604800000',
    'retention.bytes': '1073741824',
    'cleanup.policy': 'compact,delete',
  })
  t.match(await request('GET', '/api/topics/kept/retention?set=retention.ms=1h'), { status: 200 })
  const setQuota = (rate: string) =>
    request('PATCH', '/api/quotas', { entity: { user: 'a' }, quotas: { producer_byte_rate: rate } })
  await setQuota('10MiB/s')
  t.hasStrict(
    await client.admin().describeClientQuotas(),
    whole([{ quotas: { producer_byte_rate: 10_485_760 } }]),
  )
  const refusal = { status: 400, body: { detail: /units: B, kB/ } }
  t.match(await setQuota('10M'), refusal)
  t.match(await request('PATCH', '/api/topics/kept/configs', { 'retention.bytes': '1G' }), refusal)
})

t.test('parameters may be times, ages, sizes, and choices in any case', async (t) => {
  const path = '/api/topics/timed/records'
  await request('POST', path, [{ value: 'old', timestamp: 1000 }, { value: 'new' }])
  for (const query of ['since=1h', 'since=2001-01-01 00:00Z'])
    t.match((await request('GET', `${path}?${query}`)).body, whole([{ value: 'new' }]), query)
  const newest = await request('GET', `${path}?order=NEWEST&from=End&maxValueBytes=1kB`)
  t.match(newest.body, whole([{ value: 'new' }, { value: 'old' }]))
  t.match(await request('GET', `${path}?since=2001-01-01T00:00`), { status: 400, body: { detail: /zone/ } })
})

t.test('values with a schema accept ordinary times and exponents', async (t) => {
  const time = { type: 'long', logicalType: 'timestamp-millis' }
  const decimal = { type: 'bytes', logicalType: 'decimal', precision: 18, scale: 8 }
  const cases = [
    [time, '"2026-11-21 18:05:04+0000"', '2026-11-21T18:05:04.000Z'],
    [[time, 'string'], '"2026-11-21 18:05:04Z"', '2026-11-21 18:05:04Z'],
    [decimal, '5e-7', '0.00000050'],
    [decimal, '"-1.25E+3"', '-1250.00000000'],
    [decimal, '125e-2', '1.25000000'],
  ] as const
  for (const [at, [schema, value, read]] of cases.entries()) {
    await request('POST', `/subjects/s${at}/versions`, { schema: JSON.stringify(schema) })
    await request('POST', `/api/topics/s${at}/records?valueSubject=s${at}`, { value })
    t.hasStrict(
      (await request('GET', `/api/topics/s${at}/records?encoding=schema`)).body,
      whole([{ value: read }]),
    )
  }
})
