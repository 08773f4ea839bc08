// @slow
/** A share consumer without options reads every committed record, and loses no failed job. */
import t from 'tap'
import { type Client, RejectRecord, type ShareConsumerOptions } from '../../../client/client.ts'
import { standardAuthorizer } from '../../machines/security/acls.ts'
import { sendAborted } from '../../support/dead-letters.ts'
import type { SettingValues } from '../../support/settings.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

function run(
  scenario: (cluster: SimulatedCluster, client: Client) => Promise<void>,
  more: SettingValues = {},
) {
  const settings = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1, ...more }
  return SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    await cluster.start()
    await cluster.withClient((client) => scenario(cluster, client))
  })
}

function work(client: Client, groupId: string, options: Partial<ShareConsumerOptions> = {}): string[] {
  const handled: string[] = []
  void client
    .shareConsumer({ groupId, topics: ['jobs'], discardFailed: true, ...options })
    .run(({ value }) => void handled.push(String(value)))
  return handled
}

const configure = (client: Client, name: string, configs: Record<string, string>) =>
  client.admin().alterConfigs({ type: 'group', name }, configs)

t.test('a group gets earlier and committed records unless it sets otherwise', (t) =>
  run(async (cluster, client) => {
    await cluster.createTopic('jobs', 3)
    await cluster.produce('jobs', ['old'])
    await sendAborted(client, { topic: 'jobs', value: 'aborted' })
    await configure(client, 'late', { 'share.auto.offset.reset': 'latest' })
    await configure(client, 'dirty', { 'share.isolation.level': 'read_uncommitted' })
    const groups = ['plain', 'late', 'dirty'].map((groupId) => work(client, groupId))
    await cluster.until(async () => (await client.admin().listGroups()).length === 3)
    await cluster.produce('jobs', ['new'])
    await cluster.until(() => groups.every((handled) => handled.includes('new')))
    t.strictSame(groups, [['old', 'new'], ['new'], ['old', 'aborted', 'new']])
    const configs = await client.admin().describeConfigs({ type: 'group', name: 'plain' })
    t.strictSame(
      configs.filter(({ source }) => source === 'group'),
      [],
    )
  }),
)

t.test('run refuses a group that would discard failed jobs', (t) =>
  run(async (cluster, client) => {
    await cluster.createTopic('jobs', 3)
    for (const groupId of ['workers', 'jobs'])
      await t.rejects(
        client.shareConsumer({ groupId, topics: ['jobs'] }).run(() => {}),
        { code: 'INVALID_CONFIG', message: /no dead-letter topic.*discardFailed/ },
      )
    t.strictSame(await client.admin().listGroups(), [])
    await configure(client, 'workers', { 'errors.deadletterqueue.topic.name': 'dlq.jobs' })
    const handled = work(client, 'workers', { discardFailed: false })
    await cluster.produce('jobs', ['a'])
    await cluster.until(() => handled.length === 1)
  }),
)

t.test('a group that starts at the end gets a transaction that was open then, once it commits', (t) =>
  run(async (cluster, client) => {
    await cluster.createTopic('jobs', 3)
    await cluster.produce('jobs', ['old'])
    let handled: string[] = []
    await client.producer({ transactionalId: 'slow' }).transaction(async (transaction) => {
      await transaction.send({ topic: 'jobs', value: 'open' })
      handled = work(client, 'workers', { from: 'end' })
      await cluster.pass(5000)
      t.strictSame(handled, [])
    })
    await cluster.until(() => handled.length > 0)
    t.strictSame(handled, ['open'])
  }),
)

t.test('a worker that starts before its queue keeps its failed jobs for the dead-letter topic', (t) =>
  run(async (cluster, client) => {
    await client.producer().sendAll(['rejected', 'failing'].map((value) => ({ topic: 'jobs', value })))
    const actions: string[] = []
    const onFailure = ({ action }: { action: string }) => actions.push(action)
    void client.shareConsumer({ groupId: 'jobs', topics: ['jobs'], onFailure }).run(({ value }) => {
      throw String(value) === 'rejected' ? new RejectRecord() : new Error('down')
    })
    await cluster.until(() => actions.length >= 10)
    t.strictSame([...new Set(actions)], ['retry'])
    await client.admin().createQueue('jobs')
    await cluster.until(async () => (await cluster.consume('dlq.jobs')).length === 2)
    t.match((await client.admin().describeQueue('jobs')).jobs, { failed: 2 })
  }),
)

t.test(
  'a worker with only Read on its group works for a queue, is refused elsewhere, and is denied nothing',
  (t) =>
    run(
      async (cluster, client) => {
        await client.admin().createQueue('jobs')
        const acl = { principal: 'User:ANONYMOUS', resourceType: 'Group', operation: 'Read' } as const
        await client.admin().createAcls([{ ...acl, resourceName: '*' }])
        await cluster.produce('jobs', ['a'])
        const handled = work(client, 'jobs', { discardFailed: false })
        await cluster.until(() => handled.length === 1)
        await t.rejects(
          client.shareConsumer({ groupId: 'other', topics: ['jobs'] }).run(() => {}),
          { code: 'INVALID_CONFIG' },
        )
        t.strictSame(
          cluster.events.filter(({ event }) => event === 'audit.denied'),
          [],
        )
      },
      { 'authorizer.class.name': standardAuthorizer, 'allow.everyone.if.no.acl.found': true },
    ),
)
