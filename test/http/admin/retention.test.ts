/** What retention does with each segment, as the HTTP API shows it. */
import t from 'tap'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'

const value = 'x'.repeat(1024)

t.test('each segment of a topic, with its settings and with others', async (t) => {
  const { client, request } = await startHttp(t, { 'log.segment.bytes': '1500' })
  await client.admin().createTopics([{ name: 'orders', configs: { 'retention.ms': '3600000' } }])
  const producer = client.producer()
  for (let i = 0; i < 3; i++) await producer.send({ topic: 'orders', value })
  const ask = async (query = '') => await request('GET', `/api/topics/orders/retention${query}`)
  const segment = (baseOffset: number) => ({
    ...{ baseOffset, endOffset: baseOffset + 1, bytes: Number, ageMs: Number, rule: null, heldBy: null },
    ...{ expiresInMs: Number, bytesLeft: null },
  })
  const found = await ask()
  t.equal(found.status, 200)
  t.match(
    found.body,
    whole([{ partition: 0, logStart: 0, highWatermark: 3, segments: [segment(0), segment(1), segment(2)] }]),
  )
  const rules = async (query: string) =>
    ((await ask(query)).body as { segments: { rule: string | null }[] }[])[0]?.segments.map(
      ({ rule }) => rule,
    )
  t.strictSame(await rules('?set=retention.bytes=2000'), ['retention.bytes', null, null])
  t.strictSame(await rules('?set=retention.bytes=-1&set=retention.ms=-1'), [null, null, null])
  t.match(await ask('?set=retention.ms=soon'), { status: 400, body: { code: 'INVALID_CONFIG' } })
  t.match(await ask('?set=retention.ms'), { status: 400, body: { detail: /NAME=VALUE/ } })
  t.match(await ask('?sett=retention.ms=1'), { status: 400 })
  t.match(await request('GET', '/api/topics/nothing/retention'), { status: 404 })
  const configs = await client.admin().describeConfigs({ type: 'topic', name: 'orders' }, ['retention.bytes'])
  t.match(configs, whole([{ value: '-1' }]), 'nothing was changed')
})
