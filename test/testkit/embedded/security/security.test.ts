// @slow starts many clusters of three brokers, with HTTP
import t from 'tap'
import { startCluster } from '../../../../src/testkit/embedded/embedded.ts'
import { CertificateAuthority } from '../../../support/certificates.ts'
import { clientFor, clusterFor, kafkajsFor, valuesOf } from '../fixture.ts'

const users = { admin: 'admin secret', alice: 'with "quotes", ] and \\' }

t.test(
  'users, ACLs and quotas are in force on three brokers with TLS, and the kit keeps working',
  async (t) => {
    const cluster = await clusterFor(t, {
      nodes: 3,
      topics: ['orders.eu', 'payroll'],
      security: {
        tls: true,
        users,
        superUsers: ['admin'],
        acls: [{ user: 'alice', allow: ['Read', 'Write'], topic: 'orders.*', group: 'billing' }],
        quotas: [{ user: 'alice', producerByteRate: 1_000_000 }],
      },
    })
    const checkpoint = await cluster.checkpoint()
    const alice = clientFor(t, cluster, cluster.clientConfig('lograft', { user: 'alice' }))
    const producer = alice.producer()
    const fault = cluster.faults.dropResponses({ api: 'Produce', times: 1 })
    await producer.send({ topic: 'orders.eu', value: 'a' })
    await t.rejects(producer.send({ topic: 'payroll', value: 'a' }), { code: 'TOPIC_AUTHORIZATION_FAILED' })
    t.strictSame([fault.fired, await valuesOf(cluster, 'orders.eu')], [1, ['a']])
    await cluster.clock.advance('400d')
    await cluster.brokers[0]?.restart()
    await checkpoint.restore()
    await producer.send({ topic: 'orders.eu', value: 'b' })
    await cluster.settled()
    t.strictSame(await valuesOf(cluster, 'orders.eu'), ['b'])
    const admin = clientFor(t, cluster, cluster.clientConfig('lograft')).admin()
    t.match(JSON.stringify(await admin.describeClientQuotas()), /alice.*1000000/)
  },
)

t.test('kafkajs authenticates with each mechanism, and not with a wrong password', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'], security: { users } })
  for (const mechanism of ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const) {
    const admin = kafkajsFor(cluster, cluster.clientConfig('kafkajs', { user: 'alice', mechanism })).admin()
    t.strictSame(await admin.listTopics(), ['orders'], mechanism)
    await admin.disconnect()
  }
  const sasl = { mechanism: 'PLAIN', username: 'alice', password: 'wrong' } as const
  await t.rejects(clientFor(t, cluster, { sasl }).admin().listTopics(), { name: 'AuthenticationFailed' })
  t.throws(() => cluster.clientConfig('kafkajs', { user: 'alise' }), { message: "did you mean 'alice'?" })
})

t.test('with mutual TLS the certificate names the user', async (t) => {
  const acls = [{ user: 'alice', allow: ['Describe'], topic: 'orders' }] as const
  const cluster = await clusterFor(t, { topics: ['orders'], security: { tls: 'mutual', acls } })
  const topicsOf = (user: string) =>
    clientFor(t, cluster, cluster.clientConfig('lograft', { user })).admin().listTopics()
  t.strictSame([(await topicsOf('alice')).length, (await topicsOf('bob')).length], [1, 0])
})

t.test('the schema registry of a secured cluster takes the passwords of its users', async (t) => {
  const cluster = await clusterFor(t, { http: true, security: { users, superUsers: ['admin'] } })
  const url = `${cluster.brokers[0]?.http}/subjects`
  t.equal((await fetch(url)).status, 401)
  t.equal(
    (await fetch(url, { headers: { authorization: `Basic ${btoa(`admin:${users.admin}`)}` } })).status,
    200,
  )
})

t.test('settings alone secure several brokers in memory, with a key store on the real disk', async (t) => {
  const identity = new CertificateAuthority().issue()
  const { keyStore, password } = identity.save(t.testdir(), 'broker')
  const settings = {
    listeners: 'SASL_SSL://127.0.0.1:0,SSL://127.0.0.1:0',
    'ssl.keystore.location': keyStore,
    'ssl.keystore.type': 'PKCS12',
    'ssl.keystore.password': password,
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
    'lograft.scram.initial.users': 'SCRAM-SHA-256=[name=admin,password=secret]',
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin',
  }
  const cluster = await clusterFor(t, { nodes: 2, topics: ['orders'], settings })
  const tls = { ca: identity.ca }
  await cluster.brokers[1]?.restart()
  const sasl = { mechanism: 'SCRAM-SHA-256', username: 'admin', password: 'secret' } as const
  await clientFor(t, cluster, { tls, sasl }).producer().send({ topic: 'orders', value: 'a' })
  t.strictSame(await valuesOf(cluster, 'orders'), ['a'])
  const anonymous = clientFor(t, cluster, { ...cluster.clientConfig('lograft', { listener: 'SSL' }), tls })
  t.strictSame(await anonymous.admin().listTopics(), [])
})

t.test('a rule that would have no effect is rejected', async (t) => {
  for (const [security, message] of [
    [{ ssl: true }, "did you mean 'tls'?"],
    [{ users: { alice: 1234 } }, "users['alice'] must be a password"],
    [{ users, superUsers: ['User:admin'] }, "a user cannot be 'User:admin'"],
    [{ users, acls: [{ user: 'alice', allow: ['read'], topic: 'a' }] }, "did you mean 'Read'?"],
    [{ users, acls: [{ user: 'alice', allow: ['Read'] }] }, 'needs one of topic, group'],
    [{ quotas: [{ producerByteRate: 1 }] }, 'needs one of user, clientId'],
  ] as const)
    await t.rejects(startCluster({ security: security as never }), { name: 'TypeError', message })
})
