import t from 'tap'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'

t.test('with ifNotExists, a topic that exists stays as it is, and other errors remain', async (t) => {
  const admin = clientFor(t, await clusterFor(t, { topics: [{ name: 'old', partitions: 2 }] })).admin()
  const topics = ['old', 'new'].map((name) => ({ name, partitions: 3, configs: { 'retention.ms': '1h' } }))
  const sizes = [
    { name: 'old', partitions: 2 },
    { name: 'new', partitions: 3 },
  ]
  t.match(await admin.createTopics(topics, { ifNotExists: true, validateOnly: true }), whole(sizes))
  t.match(await admin.listTopics(), whole([{ name: 'old' }]))
  t.match(await admin.createTopics(topics, { ifNotExists: true }), whole(sizes))
  t.match(
    await admin.describeConfigs({ type: 'topic', name: 'old' }, ['retention.ms']),
    whole([{ isDefault: true }]),
  )
  await t.rejects(admin.createTopics([...topics, { name: 'a b' }], { ifNotExists: true }), {
    code: 'INVALID_TOPIC_EXCEPTION',
  })
  await t.rejects(admin.createTopics(topics, { ifNotExists: false }), { code: 'TOPIC_ALREADY_EXISTS' })
})

t.test('with ifNotExists, a user who may only create topics can repeat the call', async (t) => {
  const cluster = await clusterFor(t, {
    security: { users: { alice: 'secret' }, acls: [{ user: 'alice', allow: ['Create'], topic: '*' }] },
  })
  const sasl = { mechanism: 'PLAIN', username: 'alice', password: 'secret' } as const
  const admin = clientFor(t, cluster, { sasl }).admin()
  for (const call of ['first', 'second'])
    t.match(
      await admin.createTopics([{ name: 'a' }], { ifNotExists: true }),
      whole([{ partitions: -1 }]),
      call,
    )
})
