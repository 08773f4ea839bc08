// @slow runs brokers and commands in processes
/** After a restore or a recovery one broker leads everything. That ends long before the next periodic check, after 300 s. */
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { partitionsOf } from '../../../client/connection/metadata.ts'
import { until } from '../../support/until.ts'
import { commandsFor, lograft } from '../cli/executable.ts'
import { filled, Processes } from './processes.ts'

async function startFilled(t: Test): Promise<Processes> {
  const cluster = await new Processes(3).launch(t)
  await cluster.fill()
  await cluster.withClient((client) =>
    client.admin().createTopics([{ name: 'wide', partitions: 6, replicationFactor: 3 }]),
  )
  await cluster.untilInSync()
  return cluster
}

const untilLeaders = (cluster: Processes, expected: readonly number[]): Promise<void> =>
  cluster.withClient((client) =>
    until(
      `the leaders are ${expected}`,
      async () => {
        const partitions = partitionsOf(await client.admin().describeTopics(['wide']))
        return `${partitions.map(({ leader }) => leader).sort((a, b) => a - b)}` === `${expected}`
      },
      30_000,
    ),
  )

t.test('leadership is spread again after a restore', async (t) => {
  const cluster = await startFilled(t)
  const backups = join(cluster.directory, 'backups')
  await commandsFor(cluster.bootstrap).run('backup', 'create', backups)
  for (const id of [1, 2, 3]) await cluster.loseDisk(id)
  const { dataDir } = cluster.node(1)
  const flags = ['--data-dir', dataDir, '--node-id', '1', '--voters', cluster.votersOf([1, 2, 3])]
  t.match(await lograft(['backup', 'restore', backups, ...flags]), {
    code: 0,
    stderr: /names brokers 1, 2, 3\..*cluster rebalance --replication-factor/s,
  })
  await cluster.start(1, 2, 3)
  await untilLeaders(cluster, [1, 1, 1, 1, 1, 1])
  const file = join(dataDir, 'original-replicas.json')
  await commandsFor(cluster.bootstrap).run('cluster', 'reassign', '--wait', '--file', file)
  await untilLeaders(cluster, [1, 1, 2, 2, 3, 3])
  t.strictSame(await cluster.contents(), { ...filled, transactionalIds: [] })
})

t.test('leadership is spread again after a recovery', async (t) => {
  const cluster = await startFilled(t)
  for (const id of [2, 3]) await cluster.loseDisk(id)
  await cluster.node(1).stop()
  t.match(await lograft(['cluster', 'recover', cluster.node(1).dataDir, '--skip-offsets', '0', '--yes']), {
    code: 0,
  })
  await cluster.start(1)
  await untilLeaders(cluster, [1, 1, 1, 1, 1, 1])
  await cluster.start(2, 3)
  await untilLeaders(cluster, [1, 1, 2, 2, 3, 3])
  t.pass('each broker leads two partitions')
})
