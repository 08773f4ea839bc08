// @slow starts the command line several times
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { vitalsFieldsOf } from '../../../src/operations/vitals-fields.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { slownessProblemsOf } from '../../../src/tools/cli/slow-brokers.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { commandsFor } from './executable.ts'

t.test('a fault fails the check, and load does not', async (t) => {
  const brokers = [
    {},
    { slowCause: 'link' },
    { slowCause: 'load' },
    { degradedBy: 'disk' },
    { slowCause: 'frozen' },
  ]
  t.same(
    slownessProblemsOf(
      brokers.map((one, nodeId) => ({ ...vitalsFieldsOf([], nodeId), nodeId, behindSlowLeader: 0, ...one })),
    ),
    ['broker 1 is slow (link)', 'broker 3 is degraded (disk)', 'broker 4 is frozen'],
  )
})

t.test('status, HTTP and metrics name a degraded broker, and --from avoids it', async (t) => {
  await using cluster = await startCluster({ nodes: 3, http: true })
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const admin = client.admin()
  const { run, json } = commandsFor(cluster.bootstrap.join())
  const get = (path: string) => fetch(`${cluster.brokers[1]?.http}${path}`)
  await admin.createTopics([{ name: 'orders', partitions: 3, replicationFactor: 3 }])
  await admin.alterConfigs({ type: 'broker', name: '2' }, { 'lograft.broker.degraded': 'always' })
  await until(
    'broker 2 leads nothing',
    async () =>
      (await admin.describeTopics(['orders']))[0]?.partitions.every(
        ({ leader, inSync }) => leader !== 2 && inSync.length === 3,
      ) === true,
  )
  t.match(await run('cluster', 'status', '--check'), { code: 0, stdout: /\nbroker 2 is degraded by/ })
  const brokers = [null, 'operator', null].map((degradedBy) => ({ degradedBy }))
  t.has(await json('cluster', 'status'), whole([{ brokers }]))
  t.has(await (await get('/api/stats/cluster')).json(), whole({ brokers }))
  t.match(await (await get('/metrics')).text(), 'lograft_broker_degraded{cause="operator"} 1')
  const transfers = await json('cluster', 'transfer-leadership', '--from', '1')
  t.ok(transfers.length > 0)
  for (const transfer of transfers) t.has(transfer, { to: 3 })
})
