// @slow waits for a stalled leader, and runs commands in processes of their own
/** The command and the route report the same lag. */
import t from 'tap'
import { replayGroupOf } from '../../src/protocol/replay-marks.ts'
import { send } from '../http/send.ts'
import { whole } from '../support/whole.ts'
import { clientFor, clusterFor } from '../testkit/embedded/fixture.ts'
import { commandsFor, jsonLines } from '../tools/cli/executable.ts'

t.test('marks are no lag, and a stalled leader hides only its own partitions', async (t) => {
  const cluster = await clusterFor(t, {
    nodes: 3,
    http: true,
    settings: { 'offsets.topic.num.partitions': 1 },
    topics: [{ name: 'orders', partitions: 3, replicationFactor: 1 }],
  })
  const client = clientFor(t, cluster)
  const { json, run } = commandsFor(cluster.bootstrap.join())
  await client.producer().sendAll([0, 1, 2].map((partition) => ({ topic: 'orders', partition, value: 'x' })))
  for (const group of ['billing', replayGroupOf('orders')])
    await client.admin().resetOffsets(group, { topics: ['orders'], to: 'beginning' })
  t.strictSame(
    (await json('group', 'list', '--lag')).map(({ lag }) => lag),
    [3, null],
  )
  const other = await cluster.leader('orders', 0)
  const totals = await send(other.http ?? '', 'GET', '/api/stats/groups')
  t.hasStrict(totals.body, whole({ items: [{ lag: 3 }, { lag: null }] }), 'the totals of the route')

  const { nodeId: broker } = await cluster.leader('orders', 1)
  cluster.faults.delayRequests({ api: 'ListOffsets', broker, ms: Infinity })
  const [described, { body }] = await Promise.all([
    run('group', 'describe', 'billing', '--json'),
    send(other.http ?? '', 'GET', '/api/groups/billing'),
  ])
  const rows = (unknown: number | null) =>
    whole({ partitions: [1, unknown, 1].map((lag) => ({ committed: 0, end: lag, lag })) })
  t.hasStrict(jsonLines(described)[0], rows(null), 'the command')
  t.match(described.stderr, 'the end of partition 1 of orders is unknown')
  t.hasStrict(body, rows(-1), 'the route')
})
