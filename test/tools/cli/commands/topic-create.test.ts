// @slow starts the executable
import t from 'tap'
import { clusterFor } from '../../../testkit/embedded/fixture.ts'
import { commandsFor } from '../executable.ts'

t.test(
  'a creation that loses a response while it waits for brokers reports its topic as created',
  async (t) => {
    const cluster = await clusterFor(t, { nodes: 3 })
    await cluster.brokers[2]!.kill()
    const once = { api: 'CreateTopics', times: 1 } as const
    const dropped = cluster.faults.dropResponses(once)
    const creating = commandsFor(String(cluster.bootstrap[0])).run('topic', 'create', 'orders', '-r', '2')
    await dropped.whenFired({ timeoutMs: 120_000 })
    const refused = cluster.faults.failRequests({ ...once, error: 'INVALID_REPLICATION_FACTOR' })
    t.match((await creating).stdout, 'topic orders created')
    t.equal(refused.fired, 1)
  },
)
