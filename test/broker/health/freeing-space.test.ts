// @slow
/** Tests that the writes which free space are not refused for lack of it. */

import t from 'tap'
import { RejectRecord } from '../../../client/client.ts'
import { low, Scene } from './full-disk-scene.ts'

t.test('a dead letter is written although every disk is full', (t) =>
  Scene.run(async (scene) => {
    const { cluster } = scene
    await cluster.withClient(async (client) => {
      await client.admin().createQueue('mails', { partitions: 1, replicationFactor: 3 })
      await client.producer().send({ topic: 'mails', value: 'job' })
      await scene.fill(low, ...cluster.ids)
      const worker = client.shareConsumer({ groupId: 'mails', topics: ['mails'] })
      const running = worker.run(() => Promise.reject(new RejectRecord('no such address')))
      await t.resolves(
        cluster.until(() => cluster.ids.some((id) => scene.broker(id).deadLetters.metrics.written === 1)),
      )
      await Promise.all([worker.close(), running])
      t.match(await scene.tryProduce(), /disk/)
    })
  }),
)

t.test('a trimmed segment is copied although earlier copies have just ended the shortage', (t) =>
  Scene.run(
    async (scene) => {
      const { space, loopBudget } = scene.broker(1)
      await scene.deleteRecords(1)
      scene.cluster.machine(1).fillDisk(space.plan.freeBytesMin + 5000)
      space.refresh()
      t.notOk(space.isOutOfSpace)
      t.ok((await scene.replica(1).maintenance.reclaimDeleted(20, loopBudget)) > 0)
    },
    { brokers: 1 },
  ),
)
