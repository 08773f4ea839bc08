/** Statistics come from reports that no handler has authorized, so the routes filter them. */
import t from 'tap'
import { onGroup, onTopic } from '../../../src/protocol/acl.ts'
import { whole } from '../../support/whole.ts'
import { SecuredBrokers } from './secured.ts'

t.test('a caller sees only the topics and groups that it may describe', async (t) => {
  const secured = await SecuredBrokers.start(t, [{}], { 'offsets.topic.num.partitions': 1 })
  const admin = secured.as('admin')
  const topics = ['open', 'secret-topic']
  for (const name of topics) {
    await admin('POST', '/api/topics', { name })
    await admin('POST', `/api/topics/${name}/records`, { value: 'x' })
  }
  for (const group of ['mine', 'secret-group'])
    await admin('POST', `/api/groups/${group}/reset-offsets`, { to: 0, topics })
  await secured.allow('alice', [
    onTopic('Describe', 'open'),
    onTopic('DescribeConfigs', 'open'),
    onGroup('Describe', 'mine'),
  ])

  const member = secured.client.consumer({ groupId: 'mine', topics, autoCommit: false })
  const records = member[Symbol.asyncIterator]()
  await records.next()

  const expected = {
    '/api/stats/topics': { total: 1, items: [{ name: 'open', records: 1 }] },
    '/api/stats/groups': { total: 1, items: [{ groupId: 'mine', topics: ['open'], lag: 1 }] },
    '/api/groups/mine': { partitions: [{ topic: 'open', lag: 1, lagSeconds: null }] },
    '/api/topics/open/consumers': { items: [{ groupId: 'mine' }] },
    '/api/topics/open/timeline': { partitions: [{ groups: [{ groupId: 'mine' }] }] },
  }
  for (const [path, visible] of Object.entries(expected)) {
    const { body, text } = await secured.as('alice')('GET', path)
    t.hasStrict(body, whole(visible), path)
    t.notMatch(text, 'secret', path)
    t.match((await admin('GET', path)).text, 'secret', path)
  }
  await records.return?.()
  await member.close()

  const pinning = '/api/topics/open/timeline?set=lograft.snapshot.pin.groups='
  t.equal((await secured.as('alice')('GET', `${pinning}mine`)).status, 200)
  t.equal((await secured.as('alice')('GET', `${pinning}mine,secret-group`)).status, 403)

  await secured.allow('alice', [onTopic('AlterConfigs', 'open'), onTopic('Create', 'new')])
  const configs = { 'lograft.snapshot.pin.groups': 'secret-group' }
  const denied = { status: 403, text: /lograft\.snapshot\.pin\.groups needs Describe on each group/ }
  t.match(await secured.as('alice')('PATCH', '/api/topics/open/configs', configs), denied)
  t.match(await secured.as('alice')('POST', '/api/topics', { name: 'new', configs }), denied)
})
