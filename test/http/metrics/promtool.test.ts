// @integration needs promtool
import t from 'tap'
import { attempt, missing } from '../../wire/clients.ts'
import { startHttp } from '../fixture.ts'

t.test("Prometheus's checker accepts /metrics", { skip: missing('promtool') }, async (t) => {
  const { request, client } = await startHttp(t)
  await client.admin().createTopics([{ name: 'orders', partitions: 1 }])
  await client.producer().sendAll(['a', 'b', 'c'].map((value) => ({ topic: 'orders', value })))
  const consumer = client.consumer({ topics: ['orders'], groupId: 'billing "1"\n', from: 'beginning' })
  for await (const { offset } of consumer) if (offset === 1) break
  await consumer.close()

  const input = String((await request('GET', '/metrics')).body)
  t.match(input, /^lograft_group_lag_records\{/m, 'with labels that need escaping')
  const { code, stdout, stderr } = await attempt('promtool', ['check', 'metrics'], { input })
  t.strictSame({ code, complaints: `${stdout}${stderr}` }, { code: 0, complaints: '' })
})
