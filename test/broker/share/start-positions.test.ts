// @slow
/** What is sent after a share group has subscribed is delivered, and every worker gets a part of it. */
import t from 'tap'
import type { Client, KafkaError, ShareConsumerOptions } from '../../../client/client.ts'
import { standardAuthorizer } from '../../machines/security/acls.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

function run(
  brokers: number,
  scenario: (cluster: SimulatedCluster, client: Client) => Promise<void>,
): Promise<void> {
  return SimulatedCluster.run(
    { brokers, settings: { 'offsets.topic.num.partitions': 1 } },
    async (cluster) => {
      await cluster.start()
      await cluster.withClient((client) => scenario(cluster, client))
    },
  )
}

function work(client: Client, options: Partial<ShareConsumerOptions> = {}) {
  const handled: string[] = []
  const worker = client.shareConsumer({
    groupId: 'workers',
    discardFailed: true,
    topics: ['jobs'],
    ...options,
  })
  void worker.run(({ value }) => void handled.push(String(value)))
  return { worker, handled }
}

async function untilMembers(cluster: SimulatedCluster, client: Client, count: number): Promise<void> {
  const describe = () => client.admin().describeGroup('workers')
  await cluster.until(async () => (await describe().catch(() => null))?.members.length === count)
}

const startAtEnd = (client: Client) =>
  client.admin().alterConfigs({ type: 'group', name: 'workers' }, { 'share.auto.offset.reset': 'latest' })

/** Joins and leaves the group. */
async function subscribe(cluster: SimulatedCluster, client: Client): Promise<void> {
  const { worker } = work(client)
  await untilMembers(cluster, client, 1)
  await worker.close()
}

/** What a worker without options gets, up to a job that is sent to each partition now. */
async function drain(cluster: SimulatedCluster, client: Client, partitions = 1): Promise<string[]> {
  const { worker, handled } = work(client)
  await untilMembers(cluster, client, 1)
  await cluster.withClient(async (sender) => {
    for (let partition = 0; partition < partitions; partition++)
      await sender.producer().send({ topic: 'jobs', partition, value: 'last' })
  })
  await cluster.until(() => handled.filter((value) => value === 'last').length === partitions)
  await worker.close()
  return handled.filter((value) => value !== 'last').sort()
}

t.test('a worker that runs before its topic exists gets the first jobs, also delayed ones', (t) =>
  run(1, async (cluster, client) => {
    const { handled } = work(client)
    await untilMembers(cluster, client, 1)
    await cluster.pass(3500)
    await client.producer().sendAll([
      { topic: 'jobs', value: 'now' },
      { topic: 'jobs', value: 'later', delayMs: 8000 },
    ])
    await cluster.until(() => handled.length === 2)
    t.strictSame(handled, ['now', 'later'])
  }),
)

t.test('a topic that appears while no worker runs is delivered whole, also after a restart', (t) =>
  run(1, async (cluster, client) => {
    await subscribe(cluster, client)
    await cluster.createTopic('jobs', 1)
    await cluster.produce('jobs', ['a', 'b'])
    await cluster.stop()
    await cluster.start()
    t.match(
      (await client.admin().jobCounts('workers')).topics,
      whole([{ topic: 'jobs', ready: 2, incomplete: [] }]),
    )
    t.strictSame(await drain(cluster, client), ['a', 'b'])
  }),
)

t.test('added partitions and a re-created topic are delivered whole, but not what preceded the group', (t) =>
  run(3, async (cluster, client) => {
    const admin = client.admin()
    await cluster.createTopic('jobs', 3)
    await cluster.produce('jobs', ['old'])
    await startAtEnd(client)
    t.strictSame(await drain(cluster, client), [])
    await admin.createPartitions('jobs', 2)
    await cluster.withClient((sender) =>
      sender.producer().send({ topic: 'jobs', partition: 1, value: 'added' }),
    )
    t.strictSame(await drain(cluster, client, 2), ['added'])
    await admin.deleteTopics(['jobs'])
    await cluster.createTopic('jobs', 3)
    await cluster.produce('jobs', ['recreated'])
    t.strictSame(await drain(cluster, client), ['recreated'])
  }),
)

t.test('a group that a reset has created gets added partitions whole', (t) =>
  run(1, async (cluster, client) => {
    await cluster.createTopic('jobs', 1)
    await cluster.produce('jobs', ['old'])
    await client.admin().resetOffsets('workers', { type: 'share', topics: ['jobs'], to: 'end' })
    await client.admin().createPartitions('jobs', 2)
    await cluster.withClient((sender) =>
      sender.producer().send({ topic: 'jobs', partition: 1, value: 'added' }),
    )
    t.strictSame(await drain(cluster, client, 2), ['added'])
  }),
)

t.test('after its offsets are deleted, a group starts at its next subscription', (t) =>
  run(1, async (cluster, client) => {
    await subscribe(cluster, client)
    await cluster.createTopic('jobs', 1)
    await cluster.produce('jobs', ['a'])
    await client.admin().deleteOffsets('workers', [{ topic: 'jobs', partition: 0 }])
    await startAtEnd(client)
    t.strictSame(await drain(cluster, client), [])
  }),
)

t.test('a partition that has no leader at the subscription starts at the time of it', (t) =>
  run(3, async (cluster, client) => {
    await cluster.createTopic('jobs', 1)
    await cluster.produce('jobs', ['old'])
    await client.admin().resetOffsets('other', { type: 'share', topics: ['jobs'], to: 'end' })
    const leader = (await cluster.leaderNamedBy(1, 'jobs')) ?? -1
    await startAtEnd(client)
    await cluster.stop(leader)
    await subscribe(cluster, client)
    await cluster.start(leader)
    await cluster.produce('jobs', ['new'])
    t.strictSame(await drain(cluster, client), ['new'])
  }),
)

t.test('workers share the jobs of one partition among three, on three brokers', (t) =>
  run(3, async (cluster, client) => {
    await client.admin().createTopics([{ name: 'jobs', partitions: 3 }])
    const counts = [0, 0, 0]
    const workers = counts.map(() =>
      client.shareConsumer({ groupId: 'workers', discardFailed: true, topics: ['jobs'] }),
    )
    for (const [at, worker] of workers.entries()) {
      void worker.run(async () => {
        await cluster.pass(200)
        counts[at] = (counts[at] ?? 0) + 1
      })
    }
    await cluster.until(() => workers.every(({ assignment }) => assignment.length === 3))
    await client.producer().sendAll(Array(60).fill({ topic: 'jobs', partition: 1, value: 'job' }))
    const startMs = cluster.clock.monotonic()
    await cluster.until(() => counts.reduce((sum, count) => sum + count) === 60)
    t.ok(Math.min(...counts) >= 18, `jobs of each worker: ${counts}`)
    t.ok(cluster.clock.monotonic() - startMs < 4500, 'the 4 s of work are hardly interrupted')
  }),
)

/** Runs a worker with `from` that may read the topic and the group, and has only the `more` rights besides. */
async function firstJobOf(configs: Record<string, string>) {
  const settings = {
    'authorizer.class.name': standardAuthorizer,
    'allow.everyone.if.no.acl.found': true,
  }
  return await SimulatedCluster.run({ brokers: 1, settings }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('jobs', 1)
    await cluster.produce('jobs', ['old'])
    return await cluster.withClient(async (client) => {
      await client.admin().alterConfigs({ type: 'group', name: 'workers' }, configs)
      const onGroup = { principal: 'User:ANONYMOUS', resourceType: 'Group', resourceName: 'workers' } as const
      await client.admin().createAcls([{ ...onGroup, operation: 'Read' }])
      const worker = client.shareConsumer({
        groupId: 'workers',
        discardFailed: true,
        topics: ['jobs'],
        from: 'beginning',
      })
      return await new Promise<string>((resolve) => {
        worker.run(({ value }) => resolve(String(value))).catch((error: KafkaError) => resolve(error.code))
      })
    })
  })
}

t.test("the option from needs only a consumer's rights", async (t) => {
  t.equal(await firstJobOf({ 'share.auto.offset.reset': 'latest' }), 'old')
})

/** Runs a scenario with one old record, in which a resource without ACLs is open to everybody. */
function withAcls(scenario: (cluster: SimulatedCluster, client: Client) => Promise<void>): Promise<void> {
  const settings = {
    'authorizer.class.name': standardAuthorizer,
    'allow.everyone.if.no.acl.found': true,
    'offsets.topic.num.partitions': 1,
  }
  return SimulatedCluster.run({ brokers: 1, settings }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('jobs', 1)
    await cluster.produce('jobs', ['old'])
    await cluster.withClient((client) => scenario(cluster, client))
  })
}

const principal = 'User:ANONYMOUS'
const mayOnlyReadGroup = {
  principal,
  resourceType: 'Group',
  resourceName: 'workers',
  operation: 'Read',
} as const

t.test('a member that may not read a topic cannot make its group skip records', (t) =>
  withAcls(async (cluster, client) => {
    const admin = client.admin()
    const onTopic = { principal, resourceType: 'Topic', resourceName: 'jobs' } as const
    await admin.alterConfigs({ type: 'group', name: 'workers' }, { 'share.auto.offset.reset': 'earliest' })
    await admin.createAcls([mayOnlyReadGroup, { ...onTopic, operation: 'Describe' }])
    const intruder = client.shareConsumer({
      groupId: 'workers',
      discardFailed: true,
      topics: ['jobs'],
      from: 'end',
    })
    await t.rejects(
      intruder.run(() => {}),
      { code: 'TOPIC_AUTHORIZATION_FAILED' },
    )
    await admin.createAcls([{ ...onTopic, operation: 'All' }])
    t.strictSame(await drain(cluster, client), ['old'])
  }),
)

t.test('a worker with the option from is not denied anything at each start', (t) =>
  withAcls(async (cluster, client) => {
    const admin = client.admin()
    const startOnce = async (from: 'beginning' | 'end'): Promise<void> => {
      const { worker } = work(client, { from })
      await untilMembers(cluster, client, 1)
      await worker.close()
    }
    await startOnce('end')
    await startOnce('beginning')
    const [config] = await admin.describeConfigs({ type: 'group', name: 'workers' }, [
      'share.auto.offset.reset',
    ])
    t.equal(config?.value, 'earliest', 'it sets the config if it may')
    await admin.createAcls([mayOnlyReadGroup])
    await startOnce('beginning')
    t.strictSame(
      cluster.events.filter(({ event }) => event === 'audit.denied'),
      [],
    )
  }),
)
