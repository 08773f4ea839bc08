// @slow minutes of virtual time on several brokers
/** Dead letters under failures of brokers, disks and the object store, and with the schema registry. */
import t from 'tap'
import { TieredCluster } from '../../remote/upload/fixture.ts'
import { until } from '../../support/until.ts'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'
import { consent, copying, Queue, reject, target, topicConfig } from './queue.ts'

const three = { brokers: 3, settings: { 'auto.leader.rebalance.enable': false } }

async function lead({ cluster, client }: Queue, topic: string, to: number): Promise<void> {
  await cluster.untilInSync()
  const from = (await cluster.leaderNamedBy(to, topic)) ?? -1
  const replicas =
    (await client.admin().listTopics()).find(({ name }) => name === topic)?.partitions[0]?.replicas ?? []
  if (from !== to) await client.admin().transferLeadership([{ topic, partition: 0, replicas, from, to }])
}

for (const [role, victim] of [
  ['source', 1],
  ['target', 2],
] as const) {
  t.test(`no dead letter is lost when the leader of the ${role} is killed`, (t) =>
    Queue.run(three, async (queue) => {
      const { cluster } = queue
      await queue.configure(copying)
      await queue.createTarget()
      await lead(queue, 'jobs', 1)
      await lead(queue, target, 2)
      await queue.send(60)
      queue.work(async ({ offset }) => {
        if (offset === 30 && cluster.machine(victim).isUp) cluster.machine(victim).kill()
        await cluster.pass(2)
        await reject()
      })
      await cluster.until(async () => new Set(await queue.sources(0)).size === 60)
      t.strictSame(new Set(await queue.contents(0)), new Set(['null=job']))
      t.strictSame(queue.messages('failed'), [], 'an election raises no alarm')
    }),
  )
}

t.test('a new leader writes the pending dead letters without delivering their records again', (t) =>
  Queue.run(three, async (queue) => {
    await lead(queue, 'jobs', 1)
    await queue.send(3)
    queue.work()
    await queue.cluster.until(() => queue.acknowledged === 3)
    await queue.cluster.stop(1)
    await queue.cluster.createTopic(target, 2, consent)
    t.strictSame(await queue.sources(3), [0, 1, 2])
    t.equal(queue.acknowledged, 3)
  }),
)

t.test('pending dead letters are written after the last worker has left', (t) =>
  Queue.run({}, async (queue) => {
    await queue.send(1)
    const worker = queue.work()
    await queue.cluster.until(() => queue.acknowledged === 1)
    await worker.close()
    await queue.cluster.pass(120_000)
    await queue.createTarget()
    t.strictSame(await queue.sources(1), [0])
  }),
)

t.test('dead letters wait for min.insync.replicas, and the retries leave no duplicates', (t) =>
  Queue.run(three, async (queue) => {
    await queue.createTarget({ 'min.insync.replicas': '3' })
    await queue.cluster.stop(3)
    await queue.cluster.pass(15_000)
    await queue.send(1)
    queue.work()
    await queue.untilFailure(/min.insync.replicas is 3/)
    await queue.cluster.start(3)
    t.strictSame(await queue.sources(1), [0])
  }),
)

t.test('a dead letter that exceeds its share of the reserve waits for disk space', (t) =>
  Queue.run({ settings: { 'lograft.disk.free.bytes.min': 100_000_000 } }, async (queue) => {
    const { disk } = queue.cluster.machine(1)
    await queue.createTarget()
    await queue.configure({ 'errors.deadletterqueue.copy.record.enable': 'true' })
    await queue.send(1, 'x'.repeat(900_000))
    queue.work(async () => {
      await queue.cluster.pass(3000)
      disk.fill(0)
      await queue.cluster.until(() => queue.cluster.eventsOf(1, 'disk.low').length > 0)
      await reject()
    })
    await queue.untilFailure(/partition 0 on broker 1: the disk of this broker is full/)
    disk.fill(null)
    t.strictSame(await queue.sources(1), [0])
  }),
)

t.test('a copy waits for the object store', (t) =>
  TieredCluster.run(
    { brokers: 1, configs: { 'local.retention.ms': '600000', 'local.retention.bytes': '-1' } },
    (tier, cluster) =>
      cluster.withClient(async (client) => {
        const queue = new Queue(cluster, client)
        await queue.configure({ [topicConfig]: target, ...copying })
        await cluster.produce('orders', ['job'])
        queue.work(reject, { topics: ['orders'] })
        await cluster.until(() => queue.acknowledged === 1)
        await tier.alter({ 'local.retention.ms': '0' })
        await cluster.until(() => tier.leader.localStart === 1)
        tier.setFaults({ state: 'down' })
        await queue.createTarget()
        await cluster.pass(100_000)
        t.equal(queue.metric('written'), 0)
        tier.setFaults({ state: 'up' })
        t.strictSame(await queue.contents(1), ['job=job'])
      }),
  ),
)

t.test(
  'a topic with schema validation gets no truncated copy, and the whole ones once it allows them',
  async (t) => {
    const configs = { ...consent, 'lograft.value.schema.validation': 'true' }
    const events: string[] = []
    const cluster = await clusterFor(t, {
      http: true,
      onEvent: ({ event }) => events.push(event),
      topics: ['jobs', { name: target, configs }],
    })
    const response = await fetch(`${cluster.brokers[0]?.http}/subjects/${target}-value/versions`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ schema: '"int"' }),
    })
    t.match(await response.json(), { id: 1 })
    const client = clientFor(t, cluster)
    await client
      .admin()
      .alterConfigs({ type: 'group', name: 'workers' }, { [topicConfig]: target, ...copying })
    const values = [Buffer.from('text'), Buffer.from([0, 0, 0, 0, 1, 2]), Buffer.from([0, 0, 0, 0, 9, 2])]
    await client.producer().sendAll(values.map((value) => ({ topic: 'jobs', value })))
    void client.shareConsumer({ groupId: 'workers', topics: ['jobs'], from: 'beginning' }).run(reject)
    await until('the broker reports the cause', () => events.includes('share.dead.letter.failed'))
    await client
      .admin()
      .alterConfigs({ type: 'topic', name: target }, { 'lograft.value.schema.validation': false })
    await until('all dead letters are written', async () => (await cluster.records(target)).length === 3)
    t.strictSame(
      (await cluster.records(target)).map(({ value }) => value),
      values,
    )
  },
)
