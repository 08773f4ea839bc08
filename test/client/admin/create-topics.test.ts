import t from 'tap'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'

t.test('with ifNotExists, a topic that exists stays as it is, and other errors remain', async (t) => {
  const admin = clientFor(t, await clusterFor(t, { topics: [{ name: 'old', partitions: 2 }] })).admin()
  const topics = ['old', 'new'].map((name) => ({ name, partitions: 3, configs: { 'retention.ms': '1h' } }))
  const sizes = [
    { name: 'old', partitions: 2 },
    { name: 'new', partitions: 3 },
  ]
  t.match(await admin.createTopics(topics, { ifNotExists: true, validateOnly: true }), sizes)
  t.match(await admin.listTopics(), [{ name: 'old' }])
  t.match(await admin.createTopics(topics, { ifNotExists: true }), sizes)
  t.match(await admin.describeConfigs({ type: 'topic', name: 'old' }, ['retention.ms']), [
    { isDefault: true },
  ])
  await t.rejects(admin.createTopics([...topics, { name: 'a b' }], { ifNotExists: true }), {
    code: 'INVALID_TOPIC_EXCEPTION',
  })
  await t.rejects(admin.createTopics(topics, { ifNotExists: false }), { code: 'TOPIC_ALREADY_EXISTS' })
})
