import t from 'tap'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'

t.test('brokers that share a host can create the topic of the schemas', async (t) => {
  const cluster = await startCluster({ nodes: 2, http: true, settings: { 'lograft.host': 'only' } })
  t.teardown(() => cluster.stop())
  const response = await fetch(`${cluster.brokers[0]?.http}/subjects/orders-value/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ schema: '"string"' }),
  })
  t.match(await response.json(), { id: 1 })
})
