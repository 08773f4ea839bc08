// @slow waits for real elections
/** `lograft cluster status` when two of three brokers are gone. */
import t from 'tap'
import { Client } from '../../../../client/client.ts'
import { startProcessCluster } from '../../../support/process-cluster.ts'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor } from '../executable.ts'

t.test('the status says at once that the majority is lost', async (t) => {
  const cluster = await startProcessCluster({ count: 3 }, t)
  await Promise.all([cluster.node(2).kill(), cluster.node(3).kill()])
  const client = new Client({ bootstrap: cluster.node(1).bootstrap })
  t.teardown(() => client.close())
  // A controller notices after its election timeout that nobody follows it.
  await until('broker 1 knows no controller', async () => {
    const { controllerId } = await client.admin().describeCluster()
    return controllerId < 0
  })
  // A command that waited for the usual timeout of a call would be killed first.
  const { run, json } = commandsFor(cluster.node(1).bootstrap)
  const { stdout, stderr } = await run('cluster', 'status')
  // On a busy machine the client warns that it is waiting.
  t.match(stderr, /^(lograft: warning: .*\n)*$/)
  t.match(stdout, /^NO CONTROLLER: the majority of the controllers cannot be reached/)
  t.match(await json('cluster', 'status'), whole([{ controllerId: null, quorum: null }]))
})
