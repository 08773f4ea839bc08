// @slow
import t from 'tap'
import { binaryContent, contentsOf, failureHeaders, sendAborted } from '../../support/dead-letters.ts'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'

t.test('a record is sent again with its bytes, even one that fits only compressed', async (t) => {
  const http = await startHttp(t)
  const { client } = http
  await client
    .admin()
    .createTopics([{ name: 'orders', partitions: 3, configs: { 'max.message.bytes': '1000' } }])
  const original = { partition: 2, ...binaryContent }
  await client.producer({ compression: 'gzip' }).send({ topic: 'orders', ...original, timestamp: 5 })
  const path = '/api/topics/orders/partitions/2/records/0/resend'
  t.match(await http.request('POST', path, { timestamp: 6 }), {
    status: 409,
    body: { detail: 'created again' },
  })
  t.match(
    await http.request('POST', path, { timestamp: 5 }),
    whole({
      body: [{ partition: 2, offset: 1, timestamp: /\d{13}/ }],
    }),
  )
  t.strictSame(await contentsOf(client, 'orders'), [original, original])
})

t.test("the registry's records are not sent again", async (t) => {
  const http = await startHttp(t)
  await http.request('POST', '/subjects/orders-value/versions', { schema: '"int"' })
  t.match(await http.request('POST', '/api/topics/_schemas/partitions/0/records/0/resend', {}), {
    status: 409,
    body: { detail: 'schema registry' },
  })
})

t.test('a dead letter goes only to an origin that the caller has named', async (t) => {
  const http = await startHttp(t)
  const { client } = http
  await client
    .admin()
    .createTopics([{ name: 'orders', partitions: 3 }, { name: 'other' }, { name: 'failed' }])
  const letter = (more = {}) => ({
    topic: 'failed',
    ...binaryContent,
    headers: [...binaryContent.headers, ...failureHeaders({ topic: 'orders', partition: 1, ...more })],
  })
  await client
    .producer()
    .sendAll([
      letter(),
      letter({ truncated: 'true' }),
      letter({ topic: 'absent' }),
      { topic: 'failed', value: '' },
      letter({ topic: 'other' }),
    ])
  await sendAborted(client, letter())
  const replay = (offset: number, to: string) =>
    http.request('POST', `/api/topics/failed/partitions/0/records/${offset}/replay`, { to })
  t.match(await replay(0, 'other'), { status: 409, body: { detail: "its origin is 'orders'" } })
  t.match(await replay(1, 'orders'), { status: 409, body: { detail: 'without its value' } })
  t.match(await replay(2, 'absent'), { status: 404 })
  t.match(await replay(3, 'orders'), { status: 409, body: { detail: 'no dead-letter headers' } })
  t.match(
    await replay(4, 'other'),
    whole({ body: [{ partition: 0, offset: 0 }] }),
    'its partition does not exist',
  )
  t.match(await replay(5, 'orders'), { status: 404 }, 'aborted')
  await replay(0, 'orders')
  t.match(await replay(0, 'orders'), { status: 409, body: { title: 'Already replayed' } })
  await client.admin().createTopics([{ name: 'latest', configs: { 'cleanup.policy': 'compact' } }])
  const { offset } = await client.producer().send(letter({ topic: 'latest' }))
  t.match(await replay(offset, 'latest'), { status: 409, body: { title: 'Compacted topic' } })
  t.strictSame(await contentsOf(client, 'orders'), [{ partition: 1, ...binaryContent }])
})
