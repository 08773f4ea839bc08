import t from 'tap'
import { startHttp } from '../fixture.ts'

t.test('quotas hold over HTTP, and /metrics counts the throttling', async (t) => {
  const { request, client } = await startHttp(t)
  const admin = client.admin()
  await admin.createTopics([{ name: 'orders', partitions: 1 }])
  await admin.alterClientQuotas({ user: null }, { producer_byte_rate: 100_000, consumer_byte_rate: 100_000 })
  const value = 'x'.repeat(130_000)
  const path = '/api/topics/orders/records'
  const startMs = performance.now()
  for (const record of [{ value }, { value: 'a' }]) t.ok((await request('POST', path, record)).status < 300)
  t.ok(performance.now() - startMs > 290, 'the second record has waited for the 30 kB beyond the burst')
  for (let i = 0; i < 2; i++)
    t.match(JSON.stringify((await request('GET', `${path}?from=beginning`)).body), value)
  const metrics = String((await request('GET', '/metrics')).body)
  t.match(metrics, /^lograft_throttles_total\{quota="producer_byte_rate"\} [1-9]/m)
  t.match(metrics, /^lograft_throttle_seconds_total\{quota="producer_byte_rate"\} 0\.[1-9]/m)
  t.match(metrics, /^lograft_connections_muted \d/m)
})
