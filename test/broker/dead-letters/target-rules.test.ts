/** Which topics get dead letters, and who decides that. */
import t from 'tap'
import { AlterShareGroupOffsets } from '../../../src/protocol/apis/alter-share-group-offsets.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { alterGroup } from '../../handlers/configs/group-configs.ts'
import { grant, startSecured } from '../../handlers/security/secured.ts'
import { type Asker, Member } from '../../handlers/share/member.ts'
import { Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'
import { consent, copying, Queue, target, topicConfig } from './queue.ts'

const prefix = 'errors.deadletterqueue.topic.name.prefix'
const autoCreate = 'errors.deadletterqueue.auto.create.topics.enable'

t.test('a topic that may not get dead letters is rejected when it is configured', async (t) => {
  const node = await Node.start(t, { settings: consent })
  const set = (topic: string) => alterGroup(node, 'g', { [topicConfig]: topic })
  const refused = async (topic: string, message: RegExp) =>
    t.match(await set(topic), { error: 'INVALID_CONFIG', message })
  await node.createTopic(target)
  t.match(await set(target), { error: 'NONE' }, 'as in Kafka, the consent may follow')
  await node.createTopic('dlq.keyed', 1, { ...consent, 'cleanup.policy': 'compact,delete' })
  await refused('dlq.keyed', /is compacted.*lograft topic alter dlq.keyed --config cleanup.policy=delete/)
  await refused('failed', /does not start with 'dlq.'/)
  await refused('dlq.a b', /must be a topic name/)
  await node.alter({ broker: '' }, { [prefix]: '' })
  await node.alter({ topic: target }, consent)
  await refused('__consumer_offsets', /does not start with '__'/)
  await refused('_schemas', /reserved/)
  await refused('._transaction_state', /reserved/)
  for (const topic of [target, 'failed', '']) t.match(await set(topic), { error: 'NONE' })
})

t.test('dead letters wait for a missing topic, and follow it when it is re-created with consent', (t) =>
  Queue.run({}, async (queue) => {
    await queue.send(1)
    queue.work()
    await queue.untilFailure(
      /'workers' in jobs-0 .* the topic does not exist: run `lograft topic create dlq.jobs/,
    )
    await queue.cluster.until(() => queue.metric('failedWrites') > 6)
    t.equal(queue.messages('failed').length, 1)
    await queue.createTarget()
    t.strictSame(await queue.sources(1), [0])

    await queue.client.admin().deleteTopics([target])
    await queue.cluster.createTopic(target, 1)
    await queue.send(1)
    await queue.cluster.pass(60_000)
    await queue.untilFailure(/does not accept dead letters/)
    t.strictSame(await queue.sources(1), [])
    await queue.alterTopic(target, consent)
    t.strictSame(await queue.sources(2), [1])
  }),
)

t.test('a missing topic is created if the cluster allows that, and only within the prefix', (t) =>
  Queue.run({}, async (queue) => {
    const admin = queue.client.admin()
    await admin.alterConfigs({ type: 'broker', name: '' }, { [autoCreate]: 'true', [prefix]: 'dead.' })
    await queue.send(1)
    queue.work()
    await queue.untilFailure(/does not start with 'dead.'/)
    t.strictSame(
      (await admin.listTopics()).map(({ name }) => name),
      ['jobs'],
    )
    await admin.alterConfigs({ type: 'broker', name: '' }, { [prefix]: null })
    t.strictSame(await queue.sources(1), [0])
  }),
)

t.test('a created topic ignores a compacting default, and dead letters wait while it is compacted', (t) =>
  Queue.run({}, async (queue) => {
    const admin = queue.client.admin()
    await queue.alterTopic('jobs', { 'cleanup.policy': 'delete' })
    await admin.alterConfigs(
      { type: 'broker', name: '' },
      { [autoCreate]: 'true', 'log.cleanup.policy': 'compact' },
    )
    await queue.send(1)
    queue.work()
    t.strictSame(await queue.contents(1), ['null=job'])
    await admin.alterConfigs({ type: 'topic', name: target }, { 'cleanup.policy': null })
    await queue.send(1)
    await queue.untilFailure(/is compacted, so it would lose dead letters/)
    await queue.alterTopic(target, { 'cleanup.policy': 'delete' })
    t.strictSame(await queue.sources(2), [0, 1])
  }),
)

t.test('pending dead letters take no locks, and are discarded when the config is deleted', (t) =>
  Queue.run({}, async (queue) => {
    await queue.configure({ 'share.partition.max.record.locks': '100' })
    await queue.createTarget({ 'errors.deadletterqueue.group.enable': 'false' })
    for (const count of [100, 20]) await queue.send(count)
    queue.work()
    await queue.untilFailure(/does not accept dead letters/)
    await queue.cluster.until(() => queue.acknowledged === 120)
    await queue.configure({ [topicConfig]: null })
    const admin = queue.client.admin()
    await queue.cluster.until(
      async () => (await admin.groupOffsets(await admin.describeGroup('workers')))[0]?.lag === 0,
    )
    t.strictSame(await queue.sources(0), [])
  }),
)

t.test('a worker needs no right on the dead-letter topic, and cannot choose or read it', async (t) => {
  const { node, admin, as } = await startSecured(t)
  const groupId = 'workers'
  const topicId = await admin.createTopic('jobs')
  await admin.createTopic(target, 1, consent)
  await admin.produce('jobs', ['job'], { timestamp: node.clock.now() })
  await admin.ask(FindCoordinator, { keyType: 0, coordinatorKeys: [groupId] })
  await admin.ask(AlterShareGroupOffsets, { groupId, topics: [] })
  await alterGroup(admin, groupId, {
    [topicConfig]: target,
    ...copying,
    'share.auto.offset.reset': 'earliest',
  })
  await grant(
    admin,
    { resourceName: 'jobs', operation: 'Read' },
    { resourceType: 'Group', resourceName: groupId, operation: 'Read' },
  )
  const ann = await as('ann')
  t.match(await alterGroup(ann, groupId, { [topicConfig]: 'dlq.ann' }), {
    error: 'GROUP_AUTHORIZATION_FAILED',
  })
  const timed: Asker = { ask: (api, request) => node.inTime(ann.ask(api, request)) }
  const member = new Member(timed, { groupId, memberId: 'a' }, topicId)
  t.equal(await member.fetch(), '0-0#1')
  t.equal(await member.acknowledge('reject 0'), 'NONE')
  t.match(await node.inTime(admin.fetch(target, { maxWaitMs: 1000 })), whole({ values: ['job'] }))
  t.equal(await ann.fetch(target, {}), 'TOPIC_AUTHORIZATION_FAILED')
})
