// @slow
/** Which dead letters are pending, and which have their original, after a restore or a loss. */
import t from 'tap'
import type { Client } from '../../../client/client.ts'
import { consent, headersOnly, Queue, reject, target, topicConfig } from '../../broker/dead-letters/queue.ts'
import { failureHeaders } from '../../support/dead-letters.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'
import { Site } from '../../tools/backup/site.ts'
import { command } from './command.ts'

async function createGroup(client: Client): Promise<void> {
  await client.admin().resetOffsets('workers', { topics: ['jobs'], to: 'beginning', type: 'share' })
  await client.admin().alterConfigs({ type: 'group', name: 'workers' }, { [topicConfig]: target })
}

const letter = { topic: target, value: 'job', headers: failureHeaders({ topic: 'jobs', group: 'workers' }) }
const addLetters = (client: Client, count: number) => client.producer().sendAll(Array(count).fill(letter))
const failedJobs = async (client: Client) => (await client.admin().jobCounts('workers')).topics[0]?.failed
const replayPending = async (client: Client) => (await command(client, { pending: true }, target)).length

t.test('marks and the dead-letter topic of a group survive a backup', async (t) => {
  const site = await Site.start(t, { topics: ['jobs', { name: target, configs: consent }] })
  await createGroup(site.client)
  await addLetters(site.client, 3)
  await command(site.client, { record: ['0:2'] }, target)
  await site.backup()
  const { client, cluster } = await site.restored()
  t.equal(await failedJobs(client), 2)
  const worker = client.shareConsumer({ groupId: 'workers', discardFailed: true, topics: ['jobs'] })
  const running = worker.run(reject)
  await cluster.records(target, { count: 4 })
  await Promise.all([worker.close(), running])
  t.equal(await replayPending(client), 3)
})

t.test('the marks of lost dead letters do not cover new ones at their offsets', (t) =>
  SimulatedCluster.run({ brokers: 1, settings: { 'offsets.topic.num.partitions': 1 } }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('jobs', 1)
    const directory = await cluster.createTopic(target, 1, consent)
    await cluster.withClient(createGroup)
    await cluster.withClient((client) => addLetters(client, 4))
    t.equal(await cluster.withClient(replayPending), 4)
    await cluster.stop(1)
    await cluster.remove(1, directory)
    cluster.acceptLoss(1, directory, '1')
    await cluster.start()
    await cluster.withClient(async (client) => {
      t.match(await addLetters(client, 3), whole([{ offset: 1 }, { offset: 2 }, { offset: 3 }]))
      t.equal(await failedJobs(client), 3)
      await command(client, { record: ['0:3'] }, target)
      t.equal(await failedJobs(client), 2, 'a new mark does not revive the old ones')
      t.equal(await replayPending(client), 2)
      t.equal(await failedJobs(client), 0)
    })
  }),
)

t.test('a dead letter finds its original after a restore', async (t) => {
  const site = await Site.start(t, { topics: ['jobs', { name: target, configs: consent }] })
  await createGroup(site.client)
  await site.client.producer().send({ topic: 'jobs', value: 'job' })
  const worker = site.client.shareConsumer({ groupId: 'workers', discardFailed: true, topics: ['jobs'] })
  const running = worker.run(reject)
  await site.cluster.records(target, { count: 1 })
  await Promise.all([worker.close(), running])
  await site.backup()
  const { client } = await site.restored()
  t.strictSame(await command(client, {}, target), ['replayed'])
})

t.test('a record that has taken the offset of a lost original is not replayed', (t) =>
  Queue.run({}, async (queue) => {
    const { cluster } = queue
    await queue.configure(headersOnly)
    const directory = await cluster.createTopic('lost', 1)
    await queue.createTarget()
    await cluster.produce('lost', ['done', 'failed'])
    const worker = queue.work(({ offset }) => offset === 1 && reject(), { topics: ['lost'] })
    await queue.letters(1)
    await worker.close()
    await cluster.stop(1)
    await cluster.remove(1, directory)
    cluster.acceptLoss(1, directory, '1')
    await cluster.start()
    await cluster.produce('lost', ['unrelated'])
    t.match(await command(queue.client, {}, target), whole(['a different record has its offset']))
  }),
)
