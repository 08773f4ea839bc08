/** Requests that change only what the caller has seen. */
import t from 'tap'
import { startHttp } from '../fixture.ts'

const { client, request } = await startHttp(t)
const admin = client.admin()

t.test('a request with a topicId neither creates a topic nor changes its successor', async (t) => {
  const create = async () => (await admin.createTopics([{ name: 'orders', partitions: 1 }]))[0]?.topicId
  const statuses = async (topicId: string | undefined) => {
    const found = []
    for (const [method, path, body] of [
      ['POST', '/records?', { value: 'x' }],
      ['PATCH', '/configs?', { 'retention.ms': '1h' }],
      ['PATCH', '?', { partitions: 2 }],
      ['DELETE', '/records?', undefined],
      ['DELETE', '?', undefined],
    ] as const)
      found.push((await request(method, `/api/topics/orders${path}topicId=${topicId}`, body)).status)
    return found
  }
  const first = await create()
  await admin.deleteTopics(['orders'])
  t.strictSame(await statuses(first), [404, 404, 404, 404, 404])
  const second = await create()
  t.strictSame(await statuses(first), [409, 409, 409, 409, 409])
  t.equal((await request('DELETE', `/api/topics/orders/snapshots?name=a&topicId=${first}`)).status, 409)
  t.strictSame(await statuses(second), [200, 204, 204, 200, 204])
})

t.test('with onlyNew, a queue is not created over a queue, a topic or a group', async (t) => {
  const create = (name: string, attempts: number) =>
    request('POST', '/api/queues?onlyNew=true', { name, attempts, partitions: attempts })
  await admin.createTopics([{ name: 'empty', partitions: 1 }])
  await admin.resetOffsets('readers', { topics: ['empty'], to: 'end', type: 'share' })
  t.equal((await create('mail', 2)).status, 201)
  for (const name of ['mail', 'empty', 'readers'])
    t.match(await create(name, 9), { status: 409, body: { detail: /exists already/ } }, name)
  t.match(await admin.describeQueue('mail'), { attempts: 2, partitions: 2 })
})

t.test('a limit of a field is named in plain words', async (t) => {
  const detail = async (body: object) => (await request('POST', '/api/topics', body)).body
  t.match(await detail({ name: '' }), { detail: 'body/name must not be empty' })
  t.match(await detail({ name: 'x'.repeat(250) }), { detail: 'body/name must have at most 249 characters' })
  t.match(await detail({ name: 'x', partitions: 0 }), { detail: 'body/partitions must be at least 1' })
})
