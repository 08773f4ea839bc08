/** The option `world`, as programs that were written against the releases use it. */

import t from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { whole } from '../../support/whole.ts'

t.test('a disk with the released names stores records across a restart', async (t) => {
  const disk = new SimDisk().mount()
  t.match([disk.syncFolder, disk.removeFolder, disk.stat('/')?.isFolder], whole([Function, Function, true]))
  const cluster = await startCluster({ topics: ['orders', 'drafts'], world: { disk } })
  const client = new Client(cluster.clientConfig('lograft'))
  t.teardown(() => client.close().then(cluster.stop))
  await client.producer().send({ topic: 'orders', value: 'paid' })
  await client.admin().deleteTopics(['drafts'])
  await cluster.brokers[0]?.restart()
  t.match(await cluster.records('orders', { encoding: 'utf8' }), { length: 1, 0: { value: 'paid' } })
})
