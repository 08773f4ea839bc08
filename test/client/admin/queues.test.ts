// @slow
/** Tests queues end to end: startup order, concurrent declarations, full partitions, and deletion. */
import t from 'tap'
import type { Admin, Client } from '../../../client/client.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

function run(
  brokers: number,
  scenario: (admin: Admin, client: Client, cluster: SimulatedCluster) => Promise<void>,
  seed = 1,
) {
  const settings = { 'offsets.topic.num.partitions': 1, 'num.partitions': 2 }
  return SimulatedCluster.run({ brokers, seed, settings }, async (cluster) => {
    await cluster.start()
    await cluster.withClient((client) => scenario(client.admin(), client, cluster))
  })
}

async function loseGroup(admin: Admin, name: string): Promise<void> {
  await admin.alterConfigs({ type: 'topic', name }, { 'lograft.queue': false })
  await admin.deleteGroups([name])
  await admin.alterConfigs({ type: 'topic', name }, { 'lograft.queue': true })
}

const topicsOf = async (admin: Admin) => (await admin.listTopics()).map(({ name }) => name)
const job = { topic: 'jobs', value: 'x'.repeat(1000) }

t.test('a job that is sent before its queue is declared runs, and the queue has its options', (t) =>
  run(1, async (admin, client, cluster) => {
    await client.producer().send({ topic: 'jobs', value: 'early' })
    const options = { attempts: 3, partitions: 1 }
    t.match(await admin.createQueue('jobs', options), { isNew: true, partitions: 2 })
    t.match(await admin.createQueue('jobs', options), { isNew: false }, 'the next start succeeds too')
    t.strictSame(await admin.describeQueue('jobs'), {
      ...{ name: 'jobs', partitions: 2, replicationFactor: 1, attempts: 3, backoffMs: 5000 },
      ...{ bytesMax: 10 * 2 ** 30, deadLetterTopic: 'dlq.jobs', workers: 0 },
      jobs: { ready: 1, delayed: 0, active: 0, failed: 0, incomplete: [] },
    })
    const handled: string[] = []
    void client
      .shareConsumer({ groupId: 'jobs', topics: ['jobs'] })
      .run(({ value }) => void handled.push(`${value}`))
    await cluster.until(() => handled.length > 0)
    t.strictSame(handled, ['early'])
  }),
)

t.test("a queue's group and its offsets cannot be deleted", (t) =>
  run(3, async (admin) => {
    await admin.createQueue('jobs', { partitions: 1 })
    const refusal = { code: 'POLICY_VIOLATION', message: /is a queue.*queue delete jobs/ }
    await t.rejects(admin.deleteGroups(['jobs']), refusal)
    await t.rejects(admin.deleteOffsets('jobs', [{ topic: 'jobs', partition: 0 }]), refusal)
    await admin.alterConfigs({ type: 'topic', name: 'jobs' }, { 'lograft.queue': null })
    await t.resolves(admin.deleteGroups(['jobs']))
  }),
)

t.test('every order of sending, working and declaring runs each job once, and none early', (t) =>
  run(1, async (admin, client, cluster) => {
    const producer = client.producer()
    const orders = [
      ['send', 'work', 'declare'],
      ['send', 'declare', 'work'],
      ['work', 'send', 'declare'],
      ['work', 'declare', 'send'],
      ['declare', 'send', 'work'],
      ['declare', 'work', 'send'],
      ['send', 'work', 'send', 'declare'],
    ] as const
    for (const order of orders) {
      const topic = order.join('-')
      const worker = client.shareConsumer({ groupId: topic, topics: [topic] })
      let [sends, runs] = [0, 0]
      const jobs = [{ partition: 0 }, { partition: 1 }, { delayMs: 3_600_000 }]
      const steps = {
        send: () => producer.sendAll(jobs.map((one) => ({ topic, value: 'x', ...one }))).then(() => sends++),
        declare: () => admin.createQueue(topic),
        work() {
          void worker.run(() => runs++)
          return cluster.pass(2000)
        },
      }
      for (const step of order) await steps[step]()
      await cluster.until(() => runs >= 2 * sends)
      await worker.close()
      const counts = (await admin.describeQueue(topic)).jobs
      t.match({ runs, ...counts }, { runs: 2 * sends, ready: 0, delayed: sends }, topic)
    }
  }),
)

t.test('a group starts at the end if it asks for that, although its topic could become its queue', (t) =>
  run(1, async (admin, client, cluster) => {
    await admin.alterConfigs({ type: 'group', name: 'configured' }, { 'share.auto.offset.reset': 'latest' })
    const producer = client.producer()
    const cases = { configured: {}, asked: { from: 'end' } } as const
    for (const [topic, options] of Object.entries(cases)) {
      await producer.send({ topic, partition: 0, value: 'early' })
      const handled: string[] = []
      const worker = client.shareConsumer({ groupId: topic, topics: [topic], ...options })
      void worker.run(({ value }) => handled.push(`${value}`))
      await cluster.until(() => worker.assignment.length > 0)
      await producer.send({ topic, partition: 0, value: 'late' })
      await cluster.until(() => handled.includes('late'))
      await worker.close()
      t.strictSame(handled, ['late'], topic)
    }
  }),
)

t.test('a topic with a different use does not become a queue', (t) =>
  run(1, async (admin, client, cluster) => {
    await admin.createTopics([{ name: 'created' }])
    await client
      .producer()
      .sendAll(['created', 'configured', 'read', 'early'].map((topic) => ({ topic, value: 'x' })))
    await admin.alterConfigs({ type: 'topic', name: 'configured' }, { 'retention.ms': -1 })
    await admin.resetOffsets('billing', { topics: ['read'], to: 'end' })
    await cluster.stop()
    await cluster.start()
    await t.rejects(admin.createQueue('created'), /not a queue: it was not created by sending a job/)
    await t.rejects(admin.createQueue('configured'), /not a queue: it has the config retention.ms/)
    await t.rejects(admin.createQueue('read'), /not a queue: group billing reads it/)
    await t.rejects(admin.deleteQueue('read'), /is not a queue/)
    await t.rejects(admin.describeQueue('read'), /is not a queue/)
    await admin.createQueue('early')
    t.strictSame(await topicsOf(admin), ['configured', 'created', 'dlq.early', 'early', 'read'])
    t.strictSame(await admin.listQueues(), [{ name: 'early', partitions: 2, replicationFactor: 1 }])
  }),
)

t.test('a call without options never overwrites those of a concurrent one', (t) =>
  run(3, async (admin, client, cluster) => {
    const options = { backoffMs: 60_000, bytesMax: 1_000_000, deadLetterTopic: 'dlq.all' }
    for (let i = 0; i < 12; i++) {
      const name = `jobs-${i}`
      const declare = async (delayMs: number, given = {}) => {
        await cluster.pass(delayMs)
        await cluster.withClient(
          (one) => one.admin().createQueue(name, given),
          cluster.ids,
          `client-${delayMs}`,
        )
      }
      const sent = i % 2 === 0 ? client.producer().send({ ...job, topic: name }) : null
      await Promise.all([sent, declare(6, options), declare(i), declare(2 * i)])
      await cluster.pass(200)
      t.has(await admin.describeQueue(name), options, name)
    }
  }),
)

t.test('jobs without a key go where there is room, and are refused when there is none', (t) =>
  run(3, async (admin, client) => {
    await admin.createQueue('jobs', { partitions: 3, bytesMax: 20_000 })
    const filler = client.producer()
    for (const partition of [0, 2]) await filler.send({ topic: 'jobs', partition, value: 'x'.repeat(20_000) })
    for (let i = 0; i < 4; i++) {
      const producer = client.producer()
      const named = producer.send({ ...job, partition: 0 }).catch(({ code }) => code)
      const sent = await producer.sendAll([job, { ...job, delayMs: 60_000 }])
      t.strictSame([await named, ...sent.map(({ partition }) => partition)], ['POLICY_VIOLATION', 1, 1])
      t.equal(producer.bufferedBytes, 0)
    }
    t.match((await admin.describeQueue('jobs')).jobs, { ready: 6, delayed: 4 }, 'each job is stored once')
    await filler.send({ ...job, value: 'x'.repeat(20_000) })
    await t.rejects(filler.send(job), { code: 'POLICY_VIOLATION', message: /the queue is full/ })
    await admin.createQueue('jobs', { bytesMax: '1MiB' })
    await t.resolves(filler.send(job))
  }),
)

t.test('a queue without workers is deleted as a whole, and a new one inherits nothing', (t) =>
  run(1, async (admin, client, cluster) => {
    await admin.createQueue('jobs', { attempts: 3 })
    const worker = client.shareConsumer({ groupId: 'jobs', topics: ['jobs'] })
    void worker.run(() => {})
    await cluster.until(async () => (await admin.describeQueue('jobs')).workers === 1)
    await t.rejects(admin.deleteQueue('jobs'), { code: 'NON_EMPTY_GROUP', message: /has 1 worker/ })
    await worker.close()
    await t.rejects(admin.deleteQueue('jobs', { dryRun: true } as never), /no option 'dryRun'/)
    t.strictSame(await topicsOf(admin), ['dlq.jobs', 'jobs'])
    t.strictSame(await admin.deleteQueue('jobs'), { name: 'jobs', keptDeadLetterTopic: null })
    t.strictSame([await topicsOf(admin), await admin.listGroups()], [[], []])
    await t.rejects(admin.deleteQueue('jobs'), {
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
      message: /no such queue/,
      advice: /lograft queue ls/,
    })
    await admin.createQueue('jobs')
    t.match(await admin.describeQueue('jobs'), { attempts: 5 })
  }),
)

t.test('a deletion completes one that has left parts, and spares what others use', (t) =>
  run(1, async (admin) => {
    for (const name of ['a', 'b', 'c', 'd']) await admin.createQueue(name)
    await admin.createQueue('e', { deadLetterTopic: 'dlq.d' })
    await admin.deleteTopics(['a'])
    await loseGroup(admin, 'b')
    t.match(await admin.describeQueue('b'), { jobs: null })
    await admin.resetOffsets('c', { type: 'share', topics: ['d'], to: 'end' })
    await t.rejects(admin.deleteQueue('c'), /would lose its progress in topic d/)
    await admin.deleteOffsets(
      'c',
      [0, 1].map((partition) => ({ topic: 'd', partition })),
    )
    const kept = []
    for (const name of ['a', 'b', 'c', 'd', 'e'])
      kept.push((await admin.deleteQueue(name, { keepDeadLetters: name === 'c' })).keptDeadLetterTopic)
    t.strictSame(kept, [null, null, 'dlq.c', 'dlq.d', 'dlq.d'])
    t.strictSame([await topicsOf(admin), await admin.listGroups()], [['dlq.c', 'dlq.d'], []])
  }),
)

t.test('a deletion spares the dead letters of a queue that has lost its group', (t) =>
  run(1, async (admin) => {
    await admin.createQueue('a')
    await admin.createQueue('b', { deadLetterTopic: 'dlq.a' })
    await loseGroup(admin, 'b')
    t.match(await admin.deleteQueue('a'), { keptDeadLetterTopic: 'dlq.a' })
    t.strictSame(await topicsOf(admin), ['b', 'dlq.a'])
  }),
)
