// @slow
/** Retention spares pending dead letters, whoever has written them. */
import { randomBytes } from 'node:crypto'
import t from 'tap'
import { type Client, RejectRecord } from '../../../client/client.ts'
import { planDismissal } from '../../../src/operations/dead-letters/dismissal.ts'
import { command } from '../../operations/dead-letters/command.ts'
import { contentsOf } from '../../support/dead-letters.ts'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'
import { Queue, target } from './queue.ts'

const reject = () => Promise.reject(new RejectRecord('no'))
const valuesOf = async (client: Client, topic: string) =>
  (await contentsOf(client, topic)).map(({ value }) => String(value))

t.test(
  "a queue's dead letters stay through a failover, and expire once they are replayed or dismissed",
  async (t) => {
    const cluster = await clusterFor(t, { nodes: 3 })
    const client = clientFor(t, cluster)
    await client.admin().createQueue('jobs', { replicationFactor: 3 })
    for (const [at, value] of ['a', 'b'].entries()) {
      await using worker = client.shareConsumer({ groupId: 'jobs', topics: ['jobs'] })
      void worker.run(reject)
      await client.producer().send({ topic: 'jobs', value })
      await cluster.records('dlq.jobs', { count: at + 1 })
      await cluster.settled({ groups: ['jobs'] })
      await worker.close()
      await cluster.clock.advance('40d')
    }
    await (await cluster.leader('dlq.jobs', 0)).kill()
    t.strictSame(await valuesOf(client, 'dlq.jobs'), ['a', 'b'])
    t.strictSame(await command(client, { record: ['0:0'] }, 'dlq.jobs'), ['replayed'])
    await cluster.clock.advance('1d')
    t.strictSame(await valuesOf(client, 'dlq.jobs'), ['b'])
    await (await planDismissal(client, 'dlq.jobs', {})).store(client.admin())
    await cluster.clock.advance('1d')
    t.strictSame(await valuesOf(client, 'dlq.jobs'), [])
  },
)

t.test("a queue's pending dead letters expire once their topic opts out", async (t) => {
  const cluster = await clusterFor(t)
  const client = clientFor(t, cluster)
  await client.admin().createQueue('jobs')
  await using worker = client.shareConsumer({ groupId: 'jobs', topics: ['jobs'] })
  void worker.run(reject)
  await client.producer().send({ topic: 'jobs', value: 'a' })
  await cluster.records('dlq.jobs', { count: 1 })
  await worker.close()
  await client
    .admin()
    .alterConfigs({ type: 'topic', name: 'dlq.jobs' }, { 'lograft.dead.letters.keep': false })
  await cluster.clock.advance('40d')
  t.strictSame(await valuesOf(client, 'dlq.jobs'), [])
})

t.test("a consumer's dead letters are whole and stay, unless their topic opts out", async (t) => {
  const cluster = await clusterFor(t, {
    topics: [
      { name: 'orders', configs: { 'max.message.bytes': '4MiB' } },
      { name: 'existing' },
      { name: 'expiring', configs: { 'lograft.dead.letters.keep': 'false', 'max.message.bytes': '4MiB' } },
    ],
  })
  const client = clientFor(t, cluster)
  const value = randomBytes(2_000_000)
  await client.producer({ requestBytesMax: 4_000_000 }).send({ topic: 'orders', value })
  const targets = ['missing', 'existing', 'expiring']
  for (const topic of targets) {
    const options = { groupId: topic, topics: ['orders'], from: 'beginning', stopAtEnd: true } as const
    await client.consumer({ ...options, deadLetter: { topic } }).run(reject)
  }
  const copies = () =>
    Promise.all(
      targets.map(async (topic) => (await contentsOf(client, topic)).map((one) => one.value?.equals(value))),
    )
  await cluster.clock.advance('40d')
  t.strictSame(await copies(), [[true], [true], []])
  t.strictSame(await command(client, {}, 'existing'), ['replayed'])
  await cluster.clock.advance('1d')
  t.strictSame(await copies(), [[true], [], []])
})

t.test('a job outlasts its original if its group names only a topic', (t) =>
  Queue.run({}, async (queue) => {
    await queue.createTarget()
    await queue.send(1)
    const worker = queue.work()
    await queue.letters(1)
    await worker.close()
    await queue.client.admin().deleteRecords([{ topic: 'jobs', partition: 0, before: 'end' }])
    t.strictSame(await command(queue.client, {}, target), ['replayed'])
    t.strictSame(await valuesOf(queue.client, 'jobs'), ['job'])
  }),
)
