// @slow runs clusters of processes
/** Brokers that return with an empty disk or an older copy, or join later, as an operator runs them. */
import { cpSync, renameSync } from 'node:fs'
import t from 'tap'
import { commandsFor } from '../cli/executable.ts'
import { filled, Processes } from './processes.ts'

t.test(
  'an empty disk and an older copy are restored under their ids, and then serve on their own',
  async (t) => {
    const cluster = await new Processes(3).launch(t)
    const copy = `${cluster.directory}/copy`
    await cluster.node(3).stop()
    cpSync(cluster.node(3).dataDir, copy, { recursive: true })
    await cluster.start(3)
    await cluster.fill()

    await cluster.loseDisk(2)
    await cluster.start(2)
    await cluster.untilRestored(2)
    await cluster.untilInSync()

    await cluster.loseDisk(3)
    renameSync(copy, cluster.node(3).dataDir)
    await cluster.start(3)
    await cluster.untilRestored(3)
    await cluster.untilInSync()
    t.strictSame(
      [2, 3].map((id) => cluster.node(id).countOf('disk.replaced')),
      [1, 1],
    )

    await cluster.node(1).stop()
    t.strictSame(await cluster.contents(), filled)
  },
)

t.test('brokers join through any broker, also after all first controllers are gone', async (t) => {
  const cluster = await new Processes(0).launch(t)
  await cluster.add(1, { voters: cluster.votersOf([1]) }).start()
  await cluster.withClient((client) => client.admin().createTopics([{ name: 'orders', partitions: 1 }]))
  await cluster.produce('a')
  await cluster.add(2, { join: cluster.peerOf(1) }).start()
  await commandsFor(cluster.bootstrap).run('cluster', 'decommission', '1')
  await cluster.kill(1)

  await cluster.add(3, { join: cluster.peerOf(2) }).start()
  await t.rejects(
    cluster.add(4, { voters: cluster.votersOf([1]) }).start(2000),
    'the first --voters lead nowhere',
  )
  await cluster.add(4, { voters: cluster.votersOf([2]) }).start()
  await cluster.add(5, { join: cluster.peerOf(3) }).start()
  await cluster.kill(3, 5)
  await cluster.start(5)
  t.strictSame(await cluster.consume('orders'), ['a'])
  const { brokers } = await cluster.withClient((client) => client.admin().describeCluster())
  t.match(
    brokers.find(({ nodeId }) => nodeId === 5),
    { nodeId: 5 },
  )
})
