// @slow
/** Groups that read a topic beside an application that saves snapshots. */
import t, { type Test } from 'tap'
import type { Client } from '../../../client/client.ts'
import { append, carts, logStart, snapshot, valuesOf } from '../../client/snapshots/carts.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const settings = { 'offsets.topic.num.partitions': 6, 'group.initial.rebalance.delay.ms': 0 }
const save = (client: Client, offset: number) =>
  client.snapshots.save({ ...carts, name: 'totals', offset, content: 'state' })
const commit = (client: Client, groupId: string, to: number, partition = 0) =>
  client.admin().resetOffsets(groupId, { partitions: [{ ...carts, partition }], to })
const warnings = ({ events }: SimulatedCluster) =>
  events.filter(({ event }) => event === 'snapshot.groups.overtaken')

function test(
  title: string,
  { brokers = 1, undoMs = 0 },
  scenario: (t: Test, cluster: SimulatedCluster, client: Client) => Promise<void>,
): void {
  t.test(title, (t) =>
    SimulatedCluster.run({ brokers, settings }, async (cluster) => {
      await cluster.start()
      await cluster.withClient(async (client) => {
        const configs = { ...snapshot, 'lograft.snapshot.undo.ms': undoMs }
        await client.admin().createTopics([{ name: 'carts', partitions: 2, configs }])
        await append(client, 40, 2)
        await scenario(t, cluster, client)
      })
    }),
  )
}

test('one line names the furthest groups of all coordinators', { brokers: 3 }, async (t, cluster, client) => {
  for (let offset = 0; offset <= 25; offset++) await commit(client, `at-${offset}`, offset)
  await save(client, 25)
  await cluster.pass(31_000)
  const furthest = Array.from({ length: 20 }, (_, n) => `at-${24 - n}`)
  t.strictSame(
    warnings(cluster).map(({ partition, offset, groups }) => [partition, offset, groups]),
    [['carts-0', 25, furthest]],
  )
  t.match(warnings(cluster)[0]?.message, /at-24, .* at-5 and 5 more have not committed/)
})

test(
  'running and stopped groups are named once, and share groups in their own event',
  {},
  async (t, cluster, client) => {
    await commit(client, 'stopped', 3)
    await commit(client, 'elsewhere', 40, 1)
    await client.admin().resetOffsets('workers', { topics: ['carts'], to: 1, type: 'share' })
    await using running = client.consumer({ topics: ['carts'], groupId: 'running', autoCommit: false })
    await running[Symbol.asyncIterator]().next()
    await save(client, 10)
    await cluster.pass(1000)
    t.strictSame(warnings(cluster)[0]?.groups, ['running', 'stopped', 'elsewhere'])
    await save(client, 20)
    await cluster.pass(1000)
    t.equal(warnings(cluster).length, 1)
    t.match(cluster.eventsOf(1, 'share.records.deleted')[0]?.message, /workers/)
  },
)

test(
  'a running group that continues behind the deletion at once is named',
  {},
  async (t, cluster, client) => {
    await commit(client, 'slow', 3)
    await commit(client, 'stopped', 2)
    await save(client, 10)
    await commit(client, 'slow', 10)
    await cluster.pass(31_000)
    t.strictSame(
      warnings(cluster).map(({ groups }) => groups),
      [['slow', 'stopped']],
    )
  },
)

test("a group that commits its own snapshot's offset late is not named", {}, async (t, cluster, client) => {
  await commit(client, 'totals', 0)
  await save(client, 10)
  await cluster.pass(5000)
  await using totals = client.consumer({ topics: ['carts'], groupId: 'totals', stopAtEnd: true })
  await valuesOf(totals)
  await cluster.pass(30_000)
  t.strictSame([await logStart(client), warnings(cluster)], [10, []])
})

test('a period that ends during a restart names its groups', { undoMs: 5000 }, async (t, cluster, client) => {
  await commit(client, 'billing', 1)
  await save(client, 10)
  await cluster.pass(2000)
  t.strictSame(warnings(cluster), [])
  await cluster.stop(1)
  await cluster.pass(10_000)
  await cluster.start()
  await cluster.until(() => warnings(cluster).length > 0)
  t.match(warnings(cluster)[0]?.message, /carts-0 below offset 10, which group billing has not committed/)
})
