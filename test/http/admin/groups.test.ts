/** Groups over HTTP and in the metrics. */
import t from 'tap'
import type { ResponseFrom } from '../../../src/http/operations/all.ts'
import { startHttp } from '../fixture.ts'

const { request, client } = await startHttp(t, { 'offsets.topic.num.partitions': '2' })
const admin = client.admin()
const producer = client.producer()
async function filled(topic: string): Promise<void> {
  await admin.createTopics([{ name: topic, partitions: 2 }])
  await producer.sendAll(
    [0, 1].flatMap((partition) =>
      [1000, 2000, 3000].map((timestamp) => ({ topic, partition, timestamp, value: 'x' })),
    ),
  )
}
await filled('orders')
const reset = (group: string, body: object) => request('POST', `/api/groups/${group}/reset-offsets`, body)
const describe = async (group: string) =>
  (await request('GET', `/api/groups/${group}`)).body as ResponseFrom<'GET /api/groups/:group'>
const committed = async (group: string) =>
  (await describe(group)).partitions.map(({ committed }) => committed)
const samples = async (pattern: RegExp) =>
  String((await request('GET', '/metrics')).body)
    .split('\n')
    .filter((line) => pattern.test(line))

t.test('a reset goes to a time or shifts offsets, and its preview changes nothing', async (t) => {
  await reset('billing', { to: { timestamp: 1500 }, topics: ['orders'] })
  const shift = { to: { shiftBy: 5 }, partitions: [{ topic: 'orders', partition: 1 }] }
  const change = [{ topic: 'orders', partition: 1, from: 1, to: 3, end: 3 }]
  t.strictSame((await reset('billing', { ...shift, dryRun: true })).body, change)
  t.strictSame(await committed('billing'), [1, 1])
  t.strictSame((await reset('billing', shift)).body, change)
  await reset('billing', { to: { shiftBy: -2 } })
  t.strictSame(await committed('billing'), [0, 1])
})

t.test('an invalid reset names its cause and changes nothing', async (t) => {
  const partitions = [{ topic: 'orders', partition: 2 }]
  const invalid: [object, number, RegExp][] = [
    [{ to: null }, 400, /^body\/to must be/],
    [{ to: true }, 400, /^body\/to must be/],
    [{ to: 'end', dryRun: null }, 400, /^body\/dryRun must be boolean/],
    [
      { to: 'end', dryrun: true },
      400,
      /unknown field 'dryrun' \(it accepts to, topics, partitions, dryRun\)/,
    ],
    [{ to: 'end', topics: ['orders'], partitions }, 400, /both topics and partitions/],
    [{ to: 'end', partitions }, 404, /has 2 partitions/],
    [{ to: 'end', topics: ['orders', 'nothing'] }, 404, /nothing/],
  ]
  for (const [body, status, detail] of invalid)
    t.match((await reset('billing', body)).body, { status, detail })
  t.strictSame(await committed('billing'), [0, 1])
  t.match((await reset('new', { to: { shiftBy: 1 }, topics: ['orders'] })).body, {
    status: 400,
    detail: /orders-0/,
  })
})

t.test('a topic that was created again has neither the lag nor the consumers of the old one', async (t) => {
  await filled('again')
  await reset('old', { to: 'beginning', topics: ['again'] })
  await admin.deleteTopics(['again'])
  await filled('again')
  t.strictSame((await request('GET', '/api/topics/again/consumers')).body, {
    items: [],
    unreportedBrokers: [],
  })
  t.strictSame(await samples(/^lograft_group_lag.*again/), [])
})

t.test('the metrics hold the lag of every one of many groups', async (t) => {
  const partitions = [{ topic: 'orders', partition: 0 }]
  for (let from = 0; from < 520; from += 40)
    await Promise.all(
      Array.from({ length: 40 }, (_, i) => admin.resetOffsets(`many${from + i}`, { partitions, to: 2 })),
    )
  t.equal((await samples(/^lograft_group_lag_records\{group="many\d+",topic="orders"\} 1$/)).length, 520)
  t.match((await request('GET', '/api/stats/groups?search=many&offset=519')).body, {
    total: 520,
    items: { length: 1 },
  })
})
