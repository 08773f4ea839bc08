import t from 'tap'
import { whole } from '../../support/whole.ts'
import { type HttpFixture, startHttp } from '../fixture.ts'

const records = '/api/topics/orders/records'

/** Leaves the caller's producer with the metadata of a topic that no longer exists. */
async function produceAndDelete({ request }: HttpFixture): Promise<void> {
  await request('POST', '/api/topics', { name: 'orders', partitions: 4 })
  await request('POST', records, { value: 'old', partition: 3 })
  await request('DELETE', '/api/topics/orders')
}

t.test('records for a deleted topic create it again, as they create any unknown topic', async (t) => {
  const http = await startHttp(t)
  await produceAndDelete(http)
  t.match(
    await http.request('POST', records, { value: 'new' }),
    whole({ status: 200, body: [{ offset: 0 }] }),
  )
})

t.test('records for a deleted topic get 404 without automatic creation', async (t) => {
  const http = await startHttp(t, { 'auto.create.topics.enable': 'false' })
  await produceAndDelete(http)
  t.match(await http.request('POST', records, { value: 'new' }), {
    status: 404,
    body: { code: 'UNKNOWN_TOPIC_OR_PARTITION' },
  })
})

t.test('records go to the partitions that a re-created topic has now', async (t) => {
  const http = await startHttp(t)
  await produceAndDelete(http)
  await http.request('POST', '/api/topics', { name: 'orders', partitions: 1 })
  const keyed = [...'abcd'].map((key) => ({ key, value: 'new' }))
  t.match(
    await http.request('POST', records, keyed),
    whole({
      status: 200,
      body: keyed.map((_, offset) => ({ partition: 0, offset })),
    }),
  )
  t.match(await http.request('POST', records, { value: 'new', partition: 3 }), { status: 404 })
})

t.test('keys are spread over partitions that were added since the last request', async (t) => {
  const { request, client } = await startHttp(t)
  await request('POST', '/api/topics', { name: 'orders', partitions: 1 })
  await request('POST', records, { value: 'old' })
  await client.admin().createPartitions('orders', 4)
  const keyed = [...'abcd'].map((key) => ({ key, value: 'new' }))
  const stored: { partition: number }[] = (await request('POST', records, keyed)).body
  t.ok(stored.some(({ partition }) => partition > 0))
})
