// @slow waits for real elections
/** Records of a topic while the only replica of one of its partitions is down. */
import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { whole } from '../../support/whole.ts'

t.test('a partition without a leader is named soon, and the others can be read', async (t) => {
  const cluster = await startCluster({ nodes: 3, http: true })
  t.teardown(() => cluster.stop())
  const client = new Client({ bootstrap: cluster.bootstrap })
  t.teardown(() => client.close())
  const admin = client.admin()
  await admin.createTopics([{ name: 'orders', partitions: 3, replicationFactor: 1 }])
  const leaders = async () => (await admin.describeTopics(['orders']))[0]?.partitions ?? []
  const lost = (await leaders()).findIndex(({ leader }) => leader === 3)
  await client
    .producer()
    .sendAll([0, 1, 2].map((partition) => ({ topic: 'orders', partition, value: `${partition}` })))
  await cluster.brokers[2]?.stop()
  while ((await leaders())[lost]?.leader !== -1) await setTimeout(100)

  const read = (query: string, accept = '*/*') =>
    fetch(`${cluster.brokers[0]?.http}/api/topics/orders/records${query}`, {
      headers: { accept },
      signal: AbortSignal.timeout(50_000),
    })
  const problem = { code: 'LEADER_NOT_AVAILABLE', detail: `partition ${lost} of 'orders' cannot be read` }
  const all = await read('')
  t.equal(all.status, 503)
  t.match(await all.json(), problem)
  t.match(await (await read(`?partition=${(lost + 1) % 3}`)).json(), whole([{ value: `${(lost + 1) % 3}` }]))

  const tail = await read('', 'text/event-stream')
  t.equal(tail.status, 200, 'an EventSource connects again')
  const [, data = ''] = /^event: problem\ndata: (.*)$/m.exec(await tail.text()) ?? []
  t.match(JSON.parse(data), problem)
})
