// @integration measures real time
/** `lograft cluster status` when two of three brokers are gone. */
import t from 'tap'
import { Client } from '../../../../client/client.ts'
import { startProcessCluster } from '../../../support/process-cluster.ts'
import { until } from '../../../support/until.ts'
import { jsonLines, lograft } from '../executable.ts'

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
  const words = ['cluster', 'status', '--bootstrap', cluster.node(1).bootstrap]
  const started = performance.now()
  const { code, stdout, stderr } = await lograft(words)
  t.ok(performance.now() - started < 5_000)
  t.equal(code, 0)
  // On a busy machine the client warns that it is waiting.
  t.match(stderr, /^(lograft: warning: .*\n)*$/)
  t.match(stdout, /^NO CONTROLLER: the majority of the controllers cannot be reached/)
  t.match(jsonLines(await lograft([...words, '--json'])), [{ controllerId: null, quorum: null }])
})
