// @slow runs brokers and commands in processes of their own
/** One of four brokers is killed for good under load, and the cluster heals by itself. Then the commands are tried. */
import t from 'tap'
import { Client } from '../../../../client/client.ts'
import { partitionsOf } from '../../../../client/connection/metadata.ts'
import { startProcessCluster } from '../../../support/process-cluster.ts'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor } from '../executable.ts'

const patienceMs = 120_000

const settings = { 'lograft.balancer.absence.ms': 3000, 'offsets.topic.num.partitions': 2 }
const cluster = await startProcessCluster({ count: 0, settings, http: true, readyWithinMs: 60_000 }, t)
const voters = cluster.votersOf([1, 2, 3])
for (const id of [1, 2, 3, 4, 5])
  cluster.add(id, { voters, settings: { 'lograft.host': `host-${Math.min(id, 4)}` } })
await cluster.start(1, 2, 3, 4)

const bootstrap = [2, 3, 4].map((id) => cluster.addressOf(id)).join()
const { run, json } = commandsFor(bootstrap)
const client = new Client({ bootstrap, logger: { debug() {}, info() {}, warn() {}, error() {} } })
const admin = client.admin()
t.teardown(() => client.close({ timeoutMs: 0 }))

const partitions = async () => partitionsOf(await admin.listTopics({ internal: true }))

t.test(
  'the cluster replaces the replicas and the vote of a killed broker, and loses no record',
  async (t) => {
    await admin.createTopics([{ name: 'orders', partitions: 8, replicationFactor: 3 }])
    await admin.committedOffsets('creates-the-internal-topic')
    t.match((await run('cluster', 'balancer', '--enable')).stdout, /the balancer is on/)
    const producer = client.producer({ lingerMs: 10 })
    const load = { sent: 0, isStopped: false }
    const producing = (async () => {
      while (!load.isStopped) {
        const keys = Array.from({ length: 20 }, () => String(load.sent++))
        await Promise.all(keys.map((key) => producer.send({ topic: 'orders', key, value: key.padEnd(200) })))
      }
    })()
    await until('load', () => load.sent > 500, patienceMs)
    await cluster.kill(1)
    await until(
      'healing',
      async () => {
        const isHealed = (await partitions()).every(
          ({ replicas, inSync }) => replicas.length === 3 && inSync.length === 3 && !replicas.includes(1),
        )
        return (
          isHealed && (await admin.describeQuorum()).voters.map(({ nodeId }) => nodeId).join() === '2,3,4'
        )
      },
      patienceMs,
    )
    load.isStopped = true
    await producing
    const keys: number[] = []
    for await (const { key } of client.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true }))
      keys.push(Number(String(key)))
    t.strictSame([keys.length, new Set(keys).size], [load.sent, load.sent])
    t.match((await run('cluster', 'balancer')).stdout, /^1 +host-1 +absent +0 /m)
    const response = await fetch(`${cluster.node(2).http}/api/cluster/balancer`)
    t.match(
      await response.json(),
      whole({
        brokers: [{ nodeId: 1, presence: 'absent', replicas: 0 }, ...Array(3).fill({ presence: 'up' })],
      }),
    )
  },
)

t.test('drain, status, rebalance and decommission know the hosts', async (t) => {
  await run('cluster', 'balancer', '--disable')
  await run('cluster', 'decommission', '1')
  await cluster.start(5)
  await t.rejects(
    run('cluster', 'drain', '2'),
    /exit 1: .*has 3 replicas, and the other brokers are on 2 hosts/,
  )
  await t.rejects(run('cluster', 'decommission', '2'), /exit 1: .*only 2 hosts are left/)
  t.strictSame(await json('cluster', 'drain', '4'), [{ nodeId: 4, isDraining: true, replicas: 0 }])
  await run('cluster', 'drain', '4', '--cancel')
  await run('cluster', 'reassign', '--topic', 'orders', '--partition', '0', '--replicas', '2,4,5', '--wait')
  await t.rejects(run('cluster', 'status', '--check'), /1 partition with two replicas on one host/)
  await run('cluster', 'rebalance')
  await until(
    'the moves',
    async () => (await partitions()).every(({ replicas }) => replicas.length === 3),
    patienceMs,
  )
  t.ok((await partitions()).every(({ replicas }) => replicas.includes(4) !== replicas.includes(5)))
  t.match((await run('cluster', 'status')).stdout, /^host host-4: brokers 4, 5$/m)
})
