// @slow waits for elections in real time
import t from 'tap'
import { readVersion } from '../../../src/io/package-files.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { send } from '../send.ts'

t.test('one broker describes the others, and claims nothing about a dead one', async (t) => {
  const cluster = await startCluster({
    nodes: 3,
    http: true,
    settings: { 'lograft.election.timeout.ms': 1500 },
  })
  t.teardown(() => cluster.stop())
  const request = (method: string, path: string, body?: unknown) =>
    send(cluster.brokers[0]?.http ?? '', method, path, { body })
  const version = readVersion()
  await until('all have reported', async () => !(await request('GET', '/api/brokers')).text.includes('null'))
  t.match(
    (await request('GET', '/api/brokers')).body,
    whole([1, 2, 3].map((nodeId) => ({ nodeId, version, freeBytes: Number, diskBytes: Number }))),
  )
  t.match((await request('GET', '/api/brokers/3/configs')).text, '"name":"node.id","value":"3"')
  await request('POST', '/api/topics', { name: 'orders', partitions: 3, replicationFactor: 3 })
  await request(
    'POST',
    '/api/topics/orders/records',
    [0, 1, 2].map((partition) => ({ partition, value: 'v' })),
  )

  const { leader } = (await request('GET', '/api/cluster/quorum')).body as { leader: number }
  const dead = leader === 3 ? 2 : 3
  await cluster.brokers[dead - 1]?.kill()
  await until('it is missed', async () => (await request('GET', '/api/brokers')).text.includes('false'))
  t.strictSame((await request('GET', '/api/brokers')).body[dead - 1], {
    nodeId: dead,
    isReachable: false,
    version: null,
    diskBytes: null,
    freeBytes: null,
  })
  t.equal((await request('GET', `/api/brokers/${dead}/configs`)).status, 503)
  const { voters } = (await request('GET', '/api/cluster/quorum')).body as { voters: { lag: number }[] }
  t.equal(voters[dead - 1]?.lag, -1)

  const empty = () => request('DELETE', '/api/topics/orders/records')
  await until('the topic is emptied after its failover', async () => (await empty()).status === 200)
  t.match((await empty()).body, whole({ partitions: [{ logStart: 1 }, { logStart: 1 }, { logStart: 1 }] }))
})
