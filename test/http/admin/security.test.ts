/** The routes for users, ACLs, quotas and broker configs. */
import t from 'tap'
import { settingsOf } from '../../../client/base/settings.ts'
import { Cluster } from '../../../client/connection/cluster.ts'
import { type Acl, onCluster, onTopic } from '../../../src/protocol/acl.ts'
import { encodeAcl } from '../../../src/protocol/acl-codes.ts'
import { CreateAcls } from '../../../src/protocol/apis/create-acls.ts'
import { passwordOf, SecuredBrokers } from '../access/secured.ts'
import { basic } from '../send.ts'

const secured = await SecuredBrokers.start(t)
const admin = secured.as('admin')
const kafka = secured.client.admin()

t.test('a user is created, gets a new password for all its mechanisms, and is deleted', async (t) => {
  const user = 'dörte/a+b'
  const path = `/api/users/${encodeURIComponent(user)}`
  const signIn = async (password: string) =>
    (await secured.with(basic(user, password))('GET', '/api/session')).status
  t.equal(
    (await admin('POST', '/api/users', { user, password: 'first-secret', iterations: 5000 })).status,
    204,
  )
  t.equal((await admin('POST', '/api/users', { user, password: 'other' })).status, 409)
  t.equal(await signIn('first-secret'), 200)

  await admin('PUT', path, { password: 'second' })
  t.strictSame([await signIn('first-secret'), await signIn('second')], [401, 200])
  const credentials = ['SCRAM-SHA-256', 'SCRAM-SHA-512'].map((mechanism) => ({ mechanism, iterations: 5000 }))
  t.strictSame((await admin('GET', '/api/users')).body, { items: [{ user, credentials }], total: 1 })
  await admin('PUT', path, { password: 'third', mechanisms: ['SCRAM-SHA-512'] })
  t.equal(await signIn('second'), 401)

  t.equal((await admin('DELETE', path)).status, 204)
  t.equal((await admin('PUT', path, { password: 'x' })).status, 404)
  t.equal((await admin('POST', '/api/users', { user: 'é'.repeat(4000), password: 'x' })).status, 400)
  t.strictSame(await kafka.describeUserScramCredentials(), [])
})

t.test('a user deletes all of its own credentials', async (t) => {
  await admin('POST', '/api/users', { user: 'leaving', password: 'secret' })
  await secured.allow('leaving', [onCluster('Alter')])
  t.equal((await secured.with(basic('leaving', 'secret'))('DELETE', '/api/users/leaving')).status, 204)
  t.strictSame(await kafka.describeUserScramCredentials(), [])
  await secured.revoke('leaving')
})

const acl: Acl = {
  ...onTopic('All', '*'),
  principal: 'User:*',
  host: '*',
  patternType: 'Literal',
  permissionType: 'Allow',
}
const remove = async (fields: Partial<Acl>) =>
  (await admin('DELETE', `/api/acls?${new URLSearchParams(fields)}`)).status

t.test('deleting an ACL leaves all that differ in one field', async (t) => {
  const differences: Partial<Acl>[] = [
    { principal: 'User:CN=a b+c&d' },
    { host: '127.0.0.1' },
    { operation: 'Read' },
    { permissionType: 'Deny' },
    { patternType: 'Prefixed' },
    { resourceName: '007' },
    { resourceType: 'Group' },
  ]
  const others = differences.map((difference) => ({ ...acl, ...difference }))
  await kafka.createAcls([acl, ...others])
  for (const omitted of Object.keys(acl))
    t.equal(
      await remove(Object.fromEntries(Object.entries(acl).filter(([name]) => name !== omitted))),
      400,
      omitted,
    )
  t.equal(await remove({ ...acl, host: '::ffff:127.0.0.1' }), 404)
  t.equal(await remove({ ...acl, principal: '' }), 404)
  for (const one of [acl, ...others]) t.strictSame([await remove(one), await remove(one)], [204, 404])
})

t.test('two ACLs that differ only in the spelling of their host are both kept', async (t) => {
  const twins = ['::1', '0:0:0:0:0:0:0:1'].map((host) => ({ ...acl, host }))
  // Kafka's clients can create them, but ours normalizes the host.
  const sasl = { mechanism: 'PLAIN', username: 'admin', password: passwordOf('admin') } as const
  const cluster = new Cluster(
    settingsOf({ bootstrap: secured.brokers.running.get(1)?.bootstrap ?? '', sasl }),
  )
  t.teardown(() => cluster.close())
  const creations = twins.map(encodeAcl).map((one) => ({ ...one, resourcePatternType: one.patternType }))
  await cluster.request('any', CreateAcls, { creations })
  t.equal(await remove({ ...acl, host: '::1' }), 409)
  t.equal((await kafka.deleteAcls([{}])).length, 2)
})

t.test('ACLs are created together or not at all, and listed in pages', async (t) => {
  for (const invalid of [
    { principal: 'alice' },
    { host: 'name' },
    { operation: 'Any' },
    { resourceName: 'secret.*' },
  ])
    t.equal((await admin('POST', '/api/acls', [acl, { ...acl, ...invalid }])).status, 400)
  t.strictSame(await kafka.describeAcls(), [])
  const many = Array.from({ length: 1000 }, (_, n) => ({
    principal: 'User:bob',
    ...onTopic('Read', `t${1999 - n}`),
  }))
  await admin('POST', '/api/acls', many)
  t.strictSame((await admin('GET', '/api/acls?search=T15&offset=7&limit=1')).body, {
    items: [{ ...acl, principal: 'User:bob', ...onTopic('Read', 't1507') }],
    total: 100,
  })
})

t.test('quotas are set, changed and removed, and a default differs from an absent part', async (t) => {
  const alter = (entity: object, quotas: object) => admin('PATCH', '/api/quotas', { entity, quotas })
  const entity = { user: 'bob', clientId: null }
  await alter(entity, { producer_byte_rate: 1000, request_percentage: 0.5 })
  await alter(entity, { producer_byte_rate: null })
  await alter({ user: 'bob' }, { request_percentage: null })
  for (const quotas of [{ producer_rate: null }, { producer_byte_rate: 0 }, { connection_creation_rate: 1 }])
    t.equal((await alter(entity, quotas)).status, 400)
  t.equal((await alter({}, { producer_byte_rate: 1 })).status, 400)
  t.strictSame((await admin('GET', '/api/quotas')).body, {
    items: [{ entity, quotas: { request_percentage: 0.5 } }],
    total: 1,
  })
})

t.test('the configs of a broker have no secrets, and a reader changes nothing', async (t) => {
  await secured.allow('carol', [onCluster('Describe'), onCluster('DescribeConfigs')])
  const carol = secured.as('carol')
  const { text } = await carol('GET', '/api/brokers/1/configs')
  t.match(text, 'plain.sasl.jaas.config","value":null')
  t.notMatch(text, /pässword|token-from-the-file/)
  t.equal((await carol('GET', '/api/brokers/7/configs')).status, 404)
  t.equal((await carol('POST', '/api/users', { user: 'x', password: 'x' })).status, 403)
  t.equal((await carol('POST', '/api/acls', [acl])).status, 403)
})

t.test(
  'the cleanup policy is listed only with DescribeConfigs, and Delete is enough to empty a topic',
  async (t) => {
    await admin('POST', '/api/topics', { name: 'orders' })
    await secured.allow('alice', [onTopic('Delete', 'orders')])
    const alice = secured.as('alice')
    for (const path of ['/api/topics', '/api/stats/topics']) {
      t.match((await admin('GET', path)).text, '"cleanupPolicy":"delete"')
      t.notMatch((await alice('GET', path)).text, 'cleanupPolicy')
    }
    t.equal((await alice('DELETE', '/api/topics/orders/records')).status, 200)
  },
)
