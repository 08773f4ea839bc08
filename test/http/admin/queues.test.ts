// @slow
/** Tests the routes under /api/queues. */
import t from 'tap'
import { onTopic } from '../../../src/protocol/acl.ts'
import { whole } from '../../support/whole.ts'
import { SecuredBrokers } from '../access/secured.ts'

t.test('a queue is created, shown and deleted as a whole', async (t) => {
  const secured = await SecuredBrokers.start(t, [{}], { 'offsets.topic.num.partitions': 1 })
  const [admin, alice] = [secured.as('admin'), secured.as('alice')]
  t.match(await admin('POST', '/api/queues', { name: 'mails', backoffMs: '1m' }), { status: 201 })
  t.match(await admin('POST', '/api/queues', { name: 'mails', attempts: 3 }), { status: 200 })
  t.match(await admin('POST', '/api/queues', { name: 'mails', priority: 1 }), { status: 400 })
  t.hasStrict((await admin('GET', '/api/queues')).body, whole({ items: [{ name: 'mails', hasGroup: true }] }))
  t.hasStrict((await admin('GET', '/api/queues/mails')).body, {
    attempts: 3,
    backoffMs: 60_000,
    jobs: { ready: 0 },
  })
  t.hasStrict((await admin('GET', '/api/groups/mails')).body, { isQueue: true })
  t.equal((await admin('DELETE', '/api/queues/dlq.mails')).status, 404)

  t.strictSame((await alice('GET', '/api/queues')).body, { items: [], next: null })
  await secured.allow('alice', [onTopic('Delete', 'mails'), onTopic('DescribeConfigs', 'mails')])
  t.equal((await alice('DELETE', '/api/queues/mails')).status, 403)
  t.equal(
    (await admin('GET', '/api/queues/mails')).status,
    200,
    'without rights on the group, nothing is deleted',
  )

  const deleted = await admin('DELETE', '/api/queues/mails?keepDeadLetters=true')
  t.strictSame(deleted.body, { name: 'mails', keptDeadLetterTopic: 'dlq.mails' })
  for (const path of ['queues', 'groups', 'topics'])
    t.equal((await admin('GET', `/api/${path}/mails`)).status, 404, path)
})
