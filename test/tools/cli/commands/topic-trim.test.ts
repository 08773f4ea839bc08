import t from 'tap'
import { runTopicTrim } from '../../../../src/tools/cli/commands/topic-trim.ts'
import { whole } from '../../../support/whole.ts'
import { clientFor, clusterFor } from '../../../testkit/embedded/fixture.ts'

t.test('a snapshot topic keeps its records when its policy may not be read', async (t) => {
  const cluster = await clusterFor(t, {
    topics: [{ name: 'state', configs: { 'cleanup.policy': 'snapshot' } }],
    settings: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': true,
    },
  })
  const client = clientFor(t, cluster)
  const admin = client.admin()
  await client.producer().send({ topic: 'state', key: 'a', value: 'b' })
  await admin.createAcls([
    { resourceType: 'Topic', resourceName: 'state', principal: 'User:*', operation: 'Delete' },
  ])
  await t.rejects(
    runTopicTrim('state', 'end', { bootstrap: cluster.bootstrap.join(), yes: true }),
    /no records .* were deleted: .*DescribeConfigs/,
  )
  t.match(
    await admin.listOffsets([{ topic: 'state', partition: 0, at: 'beginning' }]),
    whole([{ offset: 0 }]),
  )
})

t.test('a trim also deletes the records that retention spares for a listed offset', async (t) => {
  const cluster = await clusterFor(t, { topics: [{ name: 'orders', configs: { 'retention.bytes': 1000 } }] })
  const client = clientFor(t, cluster)
  const orders = { topic: 'orders', partition: 0 }
  await client.admin().listOffsets([{ ...orders, at: 'beginning' }])
  const producer = client.producer({ compression: 'none' })
  for (const letter of 'xy') await producer.send({ topic: 'orders', value: letter.repeat(5000) })
  t.match(await client.admin().describeRetention([orders]), whole([{ logStart: 0 }]))
  await runTopicTrim('orders', 1, { bootstrap: cluster.bootstrap.join(), yes: true })
  t.match(await client.admin().describeRetention([orders]), whole([{ logStart: 1 }]))
})
