// @slow creates 2,000 topics and 520 groups
import t from 'tap'
import type { ResponseFrom } from '../../../src/http/routes/all.ts'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'

t.test('each of 2,000 topics is found by search, by sorting and by paging', async (t) => {
  const { request, client } = await startHttp(t)
  const names = Array.from({ length: 2000 }, (_, i) => `topic-${1000 + i}`)
  await client.admin().createTopics(names.map((name) => ({ name, partitions: 1 })))
  await client.producer().send({ topic: 'topic-2999', value: 'x' })
  const last = { items: [{ name: 'topic-2999' }] }
  for (const path of [
    'topics?search=2999',
    'stats/topics?search=2999',
    'stats/topics?sort=bytes&order=desc&limit=1',
  ])
    t.match((await request('GET', `/api/${path}`)).body, whole(last), path)
  const paged: string[] = []
  for (const offset of [0, 700, 1400]) {
    const { body } = await request(
      'GET',
      `/api/stats/topics?internal=false&sort=records&limit=700&offset=${offset}`,
    )
    paged.push(...(body as ResponseFrom<'GET /api/stats/topics'>).items.map(({ name }) => name))
  }
  t.strictSame(paged, names)
  t.match(
    String((await request('GET', '/metrics')).body),
    'lograft_records_committed_total{topic="(others)"} 1\n',
  )
})

t.test('the metrics hold the lag of each of 520 groups', async (t) => {
  const { request, client } = await startHttp(t, { 'offsets.topic.num.partitions': '2' })
  await client.producer().send({ topic: 'orders', value: 'x' })
  const reset = (i: number) => client.admin().resetOffsets(`g${i}`, { topics: ['orders'], to: 'beginning' })
  for (let from = 0; from < 520; from += 40)
    await Promise.all(Array.from({ length: 40 }, (_, i) => reset(from + i)))
  const metrics = String((await request('GET', '/metrics')).body)
  t.equal(metrics.match(/^lograft_group_lag_records\{group="g\d+",topic="orders"\} 1$/gm)?.length, 520)
  t.match((await request('GET', '/api/stats/groups?offset=519')).body, { total: 520, items: { length: 1 } })
})
