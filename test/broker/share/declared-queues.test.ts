// @slow
/** Declared queues: their creation, their hold on retention, and their size limit. */
import { EventEmitter, once } from 'node:events'
import t from 'tap'
import { type Client, type KafkaError, PostponeRecord, RejectRecord } from '../../../client/client.ts'
import type { SettingValues } from '../../support/settings.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const job = { topic: 'jobs', value: 'x'.repeat(1000) }
const topic = { type: 'topic', name: 'jobs' } as const
const partition = { topic: 'jobs', partition: 0 }

class Scene {
  readonly cluster: SimulatedCluster
  readonly client: Client
  readonly admin: ReturnType<Client['admin']>
  readonly producer: ReturnType<Client['producer']>
  readonly handled: string[] = []

  constructor(
    cluster: SimulatedCluster,
    client: Client,
    admin = client.admin(),
    producer = client.producer(),
  ) {
    this.cluster = cluster
    this.client = client
    this.admin = admin
    this.producer = producer
  }

  work() {
    const worker = this.client.shareConsumer({ groupId: 'jobs', topics: ['jobs'], discardFailed: true })
    void worker.run(({ value }) => {
      this.handled.push(String(value))
      if (String(value) === 'bad') throw new RejectRecord('bad')
    })
    return worker
  }

  async finish(count: number): Promise<void> {
    const worker = this.work()
    await this.cluster.until(() => this.handled.length >= count)
    await worker.close()
  }

  async logStart(): Promise<number | undefined> {
    return (await this.admin.listOffsets([{ ...partition, at: 'beginning' }]))[0]?.offset
  }

  /** Sends jobs until one is refused. */
  async fill(): Promise<{ sent: number; error: KafkaError | null }> {
    for (let sent = 0; sent < 100; sent++) {
      const error = await this.producer.send(job).then(
        () => null,
        (cause: KafkaError) => cause,
      )
      if (error !== null) return { sent, error }
    }
    return { sent: 100, error: null }
  }

  events(name: string): string[] {
    return this.cluster.events.filter(({ event }) => event === name).map(({ message }) => message)
  }

  get deleted(): number {
    return this.cluster.machines.reduce((sum, { broker }) => {
      const { waiting = 0, other = 0 } = broker?.figures().shareGroups?.waiting?.deleted ?? {}
      return sum + waiting + other
    }, 0)
  }
}

function run(
  brokers: number,
  scenario: (scene: Scene) => Promise<void>,
  more?: SettingValues,
): Promise<void> {
  const settings = { 'offsets.topic.num.partitions': 2, ...more }
  return SimulatedCluster.run({ brokers, settings }, async (cluster) => {
    await cluster.start()
    await cluster.withClient((client) => scenario(new Scene(cluster, client)))
  })
}

t.test('a queue delivers earlier jobs, skips aborted ones, and keeps failed ones', (t) =>
  run(1, async (scene) => {
    const { admin, client, cluster, producer } = scene
    const created = { name: 'jobs', partitions: 1, replicationFactor: 1, deadLetterTopic: 'dlq.jobs' }
    t.strictSame(await admin.createQueue('jobs'), { ...created, isNew: true })
    const aborted = client.producer({ transactionalId: 'shop' }).transaction(async (transaction) => {
      await transaction.send({ topic: 'jobs', value: 'aborted' })
      throw new Error('no payment')
    })
    await t.rejects(aborted, /no payment/)
    await producer.sendAll([
      { topic: 'jobs', value: 'good' },
      { topic: 'jobs', value: 'bad' },
      { topic: 'jobs', value: 'next year', delayMs: 365 * 86_400_000 },
    ])
    t.match((await admin.jobCounts('jobs')).topics, whole([{ ready: 2, delayed: 1 }]))
    await scene.finish(2)
    await cluster.until(async () => (await cluster.consume('dlq.jobs')).length > 0)
    t.strictSame(await cluster.consume('dlq.jobs'), ['0 bad'])
    t.strictSame(await admin.createQueue('jobs'), { ...created, isNew: false })
    await producer.send({ topic: 'jobs', value: 'last' })
    await scene.finish(3)
    t.strictSame(scene.handled, ['good', 'bad', 'last'], 'creating it again repeats no job')
  }),
)

t.test('concurrent calls create one queue, and a later one changes only what it names', (t) =>
  run(3, async ({ admin, cluster }) => {
    const create = () => cluster.withClient((client) => client.admin().createQueue('jobs', { attempts: 3 }))
    const results = await Promise.all([create(), create(), create()])
    t.equal(results.filter(({ isNew }) => isNew).length, 1)
    t.match(await admin.createQueue('jobs', { partitions: 2, backoffMs: '1m', bytesMax: '1MiB' }), {
      partitions: 2,
    })
    await cluster.pass(500)
    const names = ['share.delivery.count.limit', 'lograft.share.backoff.ms']
    const configs = [
      ...(await admin.describeConfigs({ type: 'group', name: 'jobs' }, names)),
      ...(await admin.describeConfigs(topic, ['retention.bytes'])),
    ]
    t.strictSame(configs.map(({ value }) => value).sort(), ['1048576', '3', '60000'])
    await t.rejects(admin.createQueue('jobs', { partitions: 1 }), /has 2 partitions/)
    await t.rejects(admin.createQueue('jobs', { replicationFactor: 1 }), /has replication factor 3/)
  }),
)

t.test('a refused call leaves nothing behind', (t) =>
  run(1, async ({ admin, cluster }) => {
    await cluster.createTopic('orders', 1)
    await admin.resetOffsets('billing', { topics: ['orders'], to: 'end' })
    await t.rejects(admin.createQueue('orders'), { code: 'TOPIC_ALREADY_EXISTS', message: /is not a queue/ })
    await t.rejects(admin.createQueue('billing'), /group billing is a classic group/)
    await t.rejects(admin.createQueue('jobs', { attempts: 99 }), { code: 'INVALID_CONFIG' })
    await t.rejects(admin.createQueue('jobs', { replicationFactor: 2 }), {
      code: 'INVALID_REPLICATION_FACTOR',
    })
    await t.rejects(admin.createQueue('jobs', { deadLetterTopic: 'failed' }), /does not start with 'dlq.'/)
    await t.rejects(admin.createQueue('jobs', { priority: 1 } as never), /no option 'priority'/)
    await t.rejects(admin.createQueue('a/b'), { code: /INVALID/ })
    t.strictSame(
      (await admin.listTopics()).map(({ name }) => name),
      ['orders'],
    )
    await admin.alterConfigs({ type: 'topic', name: 'orders' }, { 'lograft.queue': true })
    t.match(await admin.createQueue('orders'), { isNew: false, deadLetterTopic: 'dlq.orders' })
    await t.rejects(
      admin.alterConfigs({ type: 'topic', name: 'orders' }, { 'cleanup.policy': 'compact' }),
      /in a queue/,
    )
  }),
)

t.test('unfinished jobs hold back retention, through a failover, until they are finished', (t) =>
  run(3, async (scene) => {
    const { admin, cluster, producer } = scene
    await admin.createQueue('jobs')
    await admin.alterConfigs(topic, { 'retention.ms': 2000 })
    await producer.send({ topic: 'jobs', value: 'first' })
    await cluster.pass(8000)
    await producer.send({ topic: 'jobs', value: 'delayed', delayMs: 25_000 })
    t.equal(await scene.logStart(), 0, 'a job that no worker has fetched')
    const [retention] = await admin.describeRetention([partition])
    t.match(retention?.outlook, { heldBy: 'unfinished jobs', overdueMs: 0 })
    await scene.finish(1)
    await cluster.until(async () => (await scene.logStart()) === 1)
    cluster.machine((await cluster.leaderNamedBy(1, 'jobs')) ?? -1).kill()
    await cluster.pass(10_000)
    t.equal(await scene.logStart(), 1, 'a job that waits for its time')
    await scene.finish(2)
    await cluster.until(async () => (await scene.logStart()) === 2)
    t.strictSame(scene.handled, ['first', 'delayed'])
    t.strictSame(scene.events('share.records.deleted'), [])
  }),
)

t.test('finished jobs are kept again as soon as the group is reset', (t) =>
  run(1, async (scene) => {
    await scene.admin.createQueue('jobs')
    await scene.producer.send(job)
    await scene.finish(1)
    await scene.cluster.pass(3000)
    await scene.admin.resetOffsets('jobs', { topics: ['jobs'], to: 'beginning' })
    await scene.admin.alterConfigs(topic, { 'retention.ms': 1 })
    await scene.cluster.pass(8000)
    t.equal(await scene.logStart(), 0)
  }),
)

t.test('a full queue refuses producers, also after a restart, until workers have caught up', (t) =>
  run(1, async (scene) => {
    const { admin, cluster, producer } = scene
    await admin.createQueue('jobs', { bytesMax: 20_000 })
    const full = { code: 'POLICY_VIOLATION', message: /the queue is full/ }
    t.match(await scene.fill(), { sent: 19, error: full })
    await cluster.until(() => scene.events('queue.full').length === 1)
    await cluster.stop()
    await cluster.start()
    await t.rejects(producer.send(job), full)
    for (const round of [1, 2]) {
      await scene.finish(19 * round)
      t.match(await scene.fill(), { sent: 19, error: full }, 'at once')
    }
    await scene.finish(57)
    await cluster.until(async () => ((await scene.logStart()) ?? 0) > 19)
    await cluster.stop()
    await cluster.start()
    t.match(await producer.send(job), { offset: 57 }, 'finished jobs do not count under a new leader')
    t.equal(scene.deleted, 0)
  }),
)

t.test('jobs that other groups lose are reported once, while no worker runs', (t) =>
  run(3, async (scene) => {
    const { admin, cluster, producer } = scene
    await cluster.createTopic('jobs', 3, { 'retention.ms': '2000' })
    await admin.resetOffsets('stopped', { type: 'share', topics: ['jobs'], to: 'beginning' })
    await producer.sendAll(Array(10).fill(job))
    await cluster.until(() => scene.deleted === 10)
    t.match(scene.events('share.records.deleted'), whole([/share group 'stopped' had not finished/]))
    await producer.sendAll(Array(5).fill(job))
    await admin.deleteRecords([{ ...partition, before: 12 }])
    await cluster.until(() => scene.deleted === 15)
    await cluster.pass(5000)
    t.equal(scene.deleted, 15)
    const open = cluster.machines.map(({ broker }) => broker?.figures().shareGroups?.partitions)
    t.strictSame(open, [0, 0, 0], 'the deliveries are closed again')
  }),
)

t.test("a different group on a queue's topic gets its job back before retention deletes it", (t) =>
  run(1, async (scene) => {
    const { admin, client, cluster, producer } = scene
    await admin.createQueue('jobs')
    await admin.alterConfigs(topic, { 'retention.ms': 20_000 })
    await producer.send(job)
    await scene.finish(1)
    let deliveries = 0
    void client
      .shareConsumer({ groupId: 'audit', discardFailed: true, topics: ['jobs'], from: 'beginning' })
      .run(() => {
        if (++deliveries === 1) throw new PostponeRecord({ delayMs: 60_000 })
      })
    await cluster.until(() => deliveries === 2 || scene.deleted > 0)
    t.equal(deliveries, 2)
  }),
)

t.test('a job whose dead letter cannot be written holds back retention, also under a new leader', (t) =>
  run(3, async (scene) => {
    const { admin, cluster, producer } = scene
    const allowDeadLetters = (isAllowed: boolean) =>
      admin.alterConfigs(
        { type: 'topic', name: 'dlq.jobs' },
        { 'errors.deadletterqueue.group.enable': isAllowed },
      )
    await admin.createQueue('jobs')
    await admin.alterConfigs(topic, { 'retention.ms': 2000 })
    await allowDeadLetters(false)
    await producer.send({ topic: 'jobs', value: 'bad' })
    await scene.finish(1)
    const leader = (await cluster.leaderNamedBy(1, 'jobs')) ?? -1
    await cluster.stop(leader)
    await cluster.pass(8000)
    await cluster.start(leader)
    t.equal(await scene.logStart(), 0)
    await allowDeadLetters(true)
    scene.work()
    await cluster.until(async () => (await scene.logStart()) === 1)
    t.strictSame(await cluster.consume('dlq.jobs'), ['0 bad'])
  }),
)

for (const [event, apply] of Object.entries({
  'a restart': async ({ cluster }: Scene, leader: number) => {
    await cluster.stop(leader)
    await cluster.start(leader)
  },
  'a move': async ({ admin, cluster }: Scene, leader: number) => {
    const to = (leader % 3) + 1
    await admin.alterPartitionReassignments([{ ...partition, replicas: [to] }])
    await cluster.until(async () => (await cluster.leaderNamedBy(1, 'jobs')) === to)
  },
})) {
  t.test(`a job that has just begun in a partition with one replica survives ${event}`, (t) =>
    run(3, async (scene) => {
      const { admin, client, cluster, producer } = scene
      await admin.createQueue('jobs', { replicationFactor: 1 })
      const leader = (await cluster.leaderNamedBy(1, 'jobs')) ?? -1
      const steps = new EventEmitter()
      let starts = 0
      void client
        .shareConsumer({ groupId: 'jobs', topics: ['jobs'], concurrency: 2, discardFailed: true })
        .run(() => {
          starts++
          steps.emit('started')
          return once(steps, 'finished')
        })
      await cluster.pass(2000)
      await Promise.all([producer.send(job), once(steps, 'started').then(() => apply(scene, leader))])
      await cluster.pass(8000)
      steps.emit('finished')
      t.equal(starts, 1)
    }),
  )
}
