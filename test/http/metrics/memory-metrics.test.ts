import t from 'tap'
import { fillRatio, memoryShares, shareLabel, sumOfParts } from '../../../src/config/memory-budget.ts'
import { startHttp } from '../fixture.ts'

t.test('every share has metrics, which follow what clients create', async (t) => {
  const { request, client } = await startHttp(t)
  const scrape = async (metric: string): Promise<Map<string, number>> => {
    const body = String((await request('GET', '/metrics')).body)
    const lines = body.matchAll(new RegExp(`^lograft_memory_${metric}\\{use="(\\w+)"\\} (.+)$`, 'gm'))
    return new Map([...lines].map(([, use = '', value]) => [use, Number(value)]))
  }
  const before = await scrape('fill_ratio')
  await client.admin().createTopics([{ name: 'orders', partitions: 1 }])
  await client.producer({ transactionalId: 'x'.repeat(200) }).transaction(async (transaction) => {
    await transaction.send({ topic: 'orders', value: 'paid' })
  })
  await client.admin().createQueue('jobs')
  const after = await scrape('fill_ratio')
  for (const use of [
    'partitions',
    'producer_states',
    'transactional_ids',
    'transactions',
    'committed_offsets',
  ])
    t.ok(before.get(use) === 0 && Number(after.get(use)) > 0, use)
  t.notOk(after.has('segment_indexes'), 'a full cache raises no alert')
  for (const samples of [await scrape('bytes'), await scrape('limit_bytes')]) {
    t.strictSame([...samples.keys()], Object.keys(memoryShares).map(shareLabel))
    t.ok([...samples.values()].every(Number.isFinite))
  }
})

t.test('a divided share is as full as its fullest part', async (t) => {
  t.equal(fillRatio(sumOfParts([90, 0].map((bytes) => ({ bytes, bytesMax: 100 })))), 0.9)
})
