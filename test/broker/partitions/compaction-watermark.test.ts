/** A compaction applies transaction markers above its clean offset, so the files must show that those are committed. */
import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const settings = { 'offsets.topic.num.partitions': 1, 'log.cleaner.backoff.ms': 50 }

t.test('a replica stores its high watermark before it compacts', (t) =>
  SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('table', 3, {
      'cleanup.policy': 'compact',
      'segment.ms': '50',
    })
    await cluster.produce('table', ['a', 'a'])
    await cluster.pass(100)
    await cluster.produce('table', ['b'])
    await cluster.pass(500)
    for (const id of cluster.ids) {
      t.ok(cluster.eventsOf(id, 'log.compacted').length > 0)
      // The entries are the start of the epoch and the two records.
      t.ok((cluster.files(id).get(`${directory}/watermark`)?.readBigInt64BE(4) ?? 0n) >= 3n)
    }
  }),
)
