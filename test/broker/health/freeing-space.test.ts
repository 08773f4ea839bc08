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

t.test('a new group can commit after accepted records have used up their share of the reserve', (t) =>
  Scene.run(
    (scene) =>
      scene.cluster.withClient(async (client) => {
        const commit = (groupId: string) =>
          client.admin({ timeoutMs: 3000 }).resetOffsets(groupId, { topics: ['orders'], to: 1 })
        await commit('first')
        await scene.cluster.pass(2000)
        await scene.fill(0, 1)
        const { space, world, dataDir } = scene.broker(1)
        const backlog = world.disk.open(`${dataDir}/backlog`, 'create', 'progress')
        backlog.write([Buffer.alloc(space.allowance('progress'))], 0)
        backlog.close()
        await t.resolves(commit('second'))
        world.disk.remove(backlog.path)
      }),
    { brokers: 1 },
  ),
)

t.test('records can be deleted after changes of the metadata have used up their share of the reserve', (t) =>
  Scene.run(
    (scene) =>
      scene.cluster.withClient(async (client) => {
        await scene.fill(0, 1)
        const admin = client.admin({ timeoutMs: 2000 })
        const flood = async (): Promise<void> => {
          for (let added = 0; added < 200; added++)
            await admin.alterConfigs(
              { type: 'group', name: `${added}`.padEnd(4000, 'x') },
              { 'share.auto.offset.reset': 'earliest' },
            )
        }
        await t.rejects(flood(), { code: 'REQUEST_TIMED_OUT' })
        // Another program takes what the last change has released in vain.
        await scene.fill(0, 1)
        await t.resolves(scene.deleteRecords(20))
        await scene.untilRecovered()
      }),
    { brokers: 1 },
  ),
)

t.test('a transaction can end after dead letters have used up their share of the reserve', (t) =>
  Scene.run(
    (scene) =>
      scene.cluster.withClient(async (client) => {
        const { cluster } = scene
        await client.admin().createQueue('mails', { partitions: 1 })
        const jobs = Array.from({ length: 200 }, (_, at) => ({ topic: 'mails', value: `${at}`.padEnd(500) }))
        await client.producer().sendAll(jobs)
        const worker = client.shareConsumer({ groupId: 'mails', topics: ['mails'] })
        await client.producer({ transactionalId: 'billing' }).transaction(async (transaction) => {
          await transaction.send({ topic: 'orders', value: 'open' })
          await cluster.pass(2000)
          await scene.fill(0, 1)
          const running = worker.run(async () => {
            await cluster.pass(20)
            throw new RejectRecord('no such address')
          })
          await cluster.pass(8000)
          await Promise.all([worker.close(), running])
        })
        const { written } = scene.broker(1).deadLetters.metrics
        t.ok(written > 0 && written < jobs.length, `${written} letters fit`)
        await t.resolves(
          cluster.until(() => scene.broker(1).partition(scene.topicId, 0)?.lastStableOffset === 22),
        )
      }),
    { brokers: 1, settings: { 'transaction.state.log.num.partitions': 1 } },
  ),
)
