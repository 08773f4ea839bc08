// @slow starts many processes
import t from 'tap'
import { securedSettings } from '../../../handlers/security/secured.ts'
import { startBroker } from '../../../support/process-cluster.ts'
import { whole } from '../../../support/whole.ts'
import { aclCommandFor, assertAclSession, clientOf } from './acl-session.ts'

const { bootstrap } = await startBroker(t, {
  listeners: 'CLIENTS://127.0.0.1:0',
  'listener.security.protocol.map': 'CLIENTS:SASL_PLAINTEXT',
  ...securedSettings(['shop']),
})
const acl = aclCommandFor(t, bootstrap)

t.test('ACLs are added, listed, checked and removed', (t) => assertAclSession(t, bootstrap))

t.test('the shorthands suffice for a transactional consumer and producer with snapshots', async (t) => {
  await clientOf(t, bootstrap, 'admin')
    .admin()
    .createTopics([{ name: 'carts', configs: { 'cleanup.policy': 'snapshot' } }])
  await acl(
    'add --allow-principal User:shop --producer --consumer --topic carts --topic bills --group shop --transactional-id shop',
  )
  const client = clientOf(t, bootstrap, 'shop')
  await client.producer().send({ topic: 'carts', value: 'a' })
  const consumer = client.consumer({
    topics: ['carts'],
    groupId: 'shop',
    from: 'beginning',
    autoCommit: false,
    stopAtEnd: true,
    isolation: 'read_committed',
  })
  await client.producer({ transactionalId: 'shop' }).transform(consumer, (_batch, transaction) => {
    void transaction.send({ topic: 'bills', value: 'b' })
  })
  await client.snapshots.save({ topic: 'carts', partition: 0, offset: 1, content: 'state' })
  t.match(await client.snapshots.list('carts'), whole([{ offset: 1 }]))
  t.match(await client.admin().describeTopics(['bills']), whole([{ name: 'bills' }]))
  await t.rejects(client.admin().deleteTopics(['carts']), { code: 'TOPIC_AUTHORIZATION_FAILED' })
  await t.rejects(client.admin().describeAcls(), {
    code: 'CLUSTER_AUTHORIZATION_FAILED',
    advice: /^an ACL .* on the cluster/,
  })
})

t.test('check names a super user and a missing rule', async (t) => {
  t.match(await acl('check --principal User:admin --cluster --operation Alter'), {
    code: 0,
    stdout: "allowed: Alter on Cluster 'kafka-cluster': the principal is in super.users\n",
  })
  t.match(await acl('check --principal User:eve --topic carts --topic none --operation Read'), {
    code: 1,
    stdout:
      /no ACL of the resource allows .*\n.*the resource has no ACLs, and allow.everyone.if.no.acl.found is false\n$/,
  })
})

t.test('a command that would not do what it seems to fails', async (t) => {
  t.match(await acl('remove --allow-principal User:eve --producer --topic carts'), {
    code: 1,
    stderr: /nothing was revoked/,
  })
  t.match(await acl('remove --topic carts'), { code: 2, stderr: /--force/ })
  t.match(await acl('add --deny-principal User:eve --operation All --topic cart*'), {
    code: 2,
    stderr: /prefixed/,
  })
  t.match(await acl('add --allow-principal User:eve --operation Read --topic a --topic __snapshots.a'), {
    code: 1,
    stderr: /would have no effect/,
  })
  t.match(await acl('list --principal User:eve'), { stdout: 'no ACLs' })
  t.match(await acl('add --deny-principal User:eve --deny-host 10.0.0.0/8 --operation All --cluster'), {
    code: 2,
    stderr: /neither names nor ranges/,
  })
})
