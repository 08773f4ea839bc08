/** Uploaded empty batches, as a recovery that skips offsets or an earlier compaction leaves them. */
import t from 'tap'
import { emptyBatch } from '../../src/records/empty-batch.ts'
import { Client } from '../server/fixture.ts'
import { hostOf, port } from '../support/machine.ts'
import { NodeClient } from '../support/node.ts'
import { TieredCluster } from './upload/fixture.ts'

const options = { brokers: 1, configs: { 'local.retention.ms': '0' } }

/** Gives the offsets below 100 an object that holds no record. */
async function uploadEmptyBatch(tier: TieredCluster): Promise<void> {
  const { replica } = tier.leader
  replica.propose(emptyBatch(0, 100, replica.epoch))
  await tier.cluster.until(() => tier.leader.localStart === 100)
}

t.test('a fetch continues from an object without records to the local log', (t) =>
  TieredCluster.run(options, async (tier, cluster) => {
    await uploadEmptyBatch(tier)
    await tier.alter({ 'local.retention.ms': '60000', 'local.retention.bytes': '-1' })
    await tier.produce(1)
    const connection = await cluster.net.at('raw').connect({ host: hostOf(1), port, timeoutMs: 1000 })
    const fetched = await new NodeClient(new Client(connection)).fetch('orders', {
      offset: 0,
      maxWaitMs: 500,
    })
    t.match(fetched, { values: { length: 1 } })
  }),
)

t.test('a share fetch waits for the object that follows one without records', (t) =>
  TieredCluster.run(options, async (tier, cluster) => {
    await uploadEmptyBatch(tier)
    await tier.produce(1)
    await cluster.until(() => tier.leader.localStart === 101)
    tier.setFaults({ latencyMs: 50 })
    await cluster.withClient(async (client) => {
      const worker = client.shareConsumer({
        groupId: 'workers',
        discardFailed: true,
        topics: ['orders'],
        from: 'beginning',
      })
      const received: number[] = []
      const running = worker.run(({ offset }) => void received.push(offset))
      await cluster.until(() => received.length > 0)
      await worker.close()
      await running
      t.strictSame(received, [100])
    })
  }),
)
