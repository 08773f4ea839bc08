import t from 'tap'
import { clientFor, clusterFor } from '../../../testkit/embedded/fixture.ts'
import { commandsFor } from '../executable.ts'

t.test('a preview succeeds without rights on a pinned group, and says what is unknown', async (t) => {
  const cluster = await clusterFor(t, {
    topics: [
      {
        name: 'state',
        configs: {
          'cleanup.policy': 'snapshot',
          'lograft.snapshot.undo.ms': '0',
          'lograft.snapshot.pin.groups': 'audit',
        },
      },
    ],
    settings: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': true,
    },
  })
  const client = clientFor(t, cluster)
  await client.producer().send({ topic: 'state', value: '1' })
  await client.snapshots.save({ topic: 'state', partition: 0, offset: 1, content: '1' })
  await client
    .admin()
    .createAcls([
      { resourceType: 'Group', resourceName: 'audit', principal: 'User:auditor', operation: 'All' },
    ])
  const { run } = commandsFor(cluster.bootstrap.join())
  t.match(await run('topic', 'retention', 'state', '--set', 'lograft.snapshot.keep=2'), {
    code: 0,
    stderr: /it is unknown who would lose records/,
  })
})
