// @slow interrupts the command line, and freezes a broker's process
import t from 'tap'
import { Client } from '../../../../client/client.ts'
import { startProcessCluster } from '../../../support/process-cluster.ts'
import { until } from '../../../support/until.ts'
import { outcomeOf, start } from '../executable.ts'

t.test('an interrupted add-controllers is withdrawn', { timeout: 120_000 }, async (t) => {
  // With the long timeout, a busy machine causes no election.
  const cluster = await startProcessCluster(
    { count: 0, settings: { 'lograft.election.timeout.ms': 60_000 } },
    t,
  )
  await cluster.add(1, { voters: cluster.votersOf([1]) }).start()
  await Promise.all([2, 3].map((id) => cluster.add(id, { join: cluster.peerOf(1) }).start()))
  const { bootstrap } = cluster.node(1)
  const { pid } = cluster.node(3)
  await using client = new Client({ bootstrap })
  const untilVoters = (count: number) =>
    until(`${count} voters`, async () => (await client.admin().describeQuorum()).voters.length === count)
  // Broker 3 freezes after the command has checked that it runs, and before the command stores the new controllers.
  const freeze = `import { subscribe } from 'node:diagnostics_channel'
    subscribe('lograft:client:request', ({ api }) => {
      if (api === 'DescribeConfigs') process.kill(${pid}, 'SIGSTOP')
    })`
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(freeze)}` }
  const command = start(['cluster', 'add-controllers', '2,3', '--bootstrap', bootstrap], { env })
  const outcome = outcomeOf(command)
  await untilVoters(2)
  command.kill('SIGINT')
  t.match(await outcome, { stderr: /broker 3 has not become a controller, and the request is withdrawn/ })
  process.kill(pid, 'SIGCONT')
  await untilVoters(1)
})
