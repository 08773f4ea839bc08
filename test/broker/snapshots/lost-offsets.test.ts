// @slow starts a cluster for each case
import t from 'tap'
import { recoveryGapOffsets } from '../../../src/protocol/snapshot-format.ts'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const options = { brokers: 3, settings: { 'log.retention.check.interval.ms': 20_000 } }

/** Leaves all brokers stopped, with two records on broker 1 and a snapshot of eleven on broker 2. */
async function restoreOlderRecords(cluster: SimulatedCluster): Promise<void> {
  await cluster.start()
  await cluster.createTopic('carts', 1, { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' })
  await cluster.reassign('carts', [1])
  await cluster.reassign('__snapshots.carts', [2])
  await cluster.produce('carts', values('old', 2))
  await cluster.pass(3000)
  const files = cluster.files(1)
  await cluster.produce('carts', values('lost', 10))
  await cluster.withClient(({ snapshots }) =>
    snapshots.save({ topic: 'carts', partition: 0, offset: 11, content: Buffer.from('state') }),
  )
  for (const machine of cluster.machines) machine.kill()
  await cluster.pass(6000)
  await cluster.setFiles(1, files)
}

t.test('a snapshot that contains lost records does not delete new ones', (t) =>
  SimulatedCluster.run(options, async (cluster) => {
    await restoreOlderRecords(cluster)
    await cluster.start()
    await cluster.produce('carts', ['new'])
    await cluster.pass(22_000)
    t.strictSame(await cluster.consume('carts'), [`${11 + recoveryGapOffsets} new`])
    const read: string[] = []
    await cluster.withClient(async ({ snapshots }) => {
      const consumer = await snapshots.consumer({
        topics: ['carts'],
        stopAtEnd: true,
        async restore({ content }) {
          for await (const chunk of content) read.push(String(chunk))
        },
      })
      for await (const { value } of consumer) read.push(String(value))
    })
    t.strictSame(read, ['state', 'new'])
  }),
)

t.test('snapshots that are offline do not stop producers, and the loss is reported when they return', (t) =>
  SimulatedCluster.run(options, async (cluster) => {
    await restoreOlderRecords(cluster)
    await cluster.start(1, 3)
    t.equal(await cluster.produce('carts', ['early']), 2)
    await cluster.start(2)
    await cluster.pass(22_000)
    t.match(cluster.eventsOf(1, 'snapshot.offsets.skipped'), whole([{ message: /ended at offset 3/ }]))
    t.equal(await cluster.produce('carts', ['new']), 11 + recoveryGapOffsets)
  }),
)
