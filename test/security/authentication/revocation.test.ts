// @slow
/** What the deletion of a SCRAM user does to its open connections, in a cluster of three. */
import t, { type Test } from 'tap'
import { onTopic } from '../../../src/protocol/acl.ts'
import { AlterUserScramCredentials } from '../../../src/protocol/apis/alter-user-scram-credentials.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { connect, portOf } from '../../broker/security/connect.ts'
import { SecuredBrokers } from '../../http/access/secured.ts'
import { openTail } from '../../http/access/tail.ts'
import { basic } from '../../http/send.ts'
import type { Client } from '../../server/fixture.ts'
import { whole } from '../../support/whole.ts'
import { authenticate, logIn, scramFinal } from './fixture.ts'

const mechanism = 'SCRAM-SHA-256'
const secured = await SecuredBrokers.start(t, [{}, {}, {}], { 'super.users': 'User:admin;User:root' })
const { brokers } = secured
const admin = secured.client.admin()
const ids = [1, 2, 3]

async function setPassword(user: string, password: string): Promise<void> {
  await admin.setScramCredential({ user, mechanism, password })
  for (const id of ids)
    await brokers.until(
      async () => (await secured.with(basic(user, password), id)('GET', '/api/session')).status === 200,
    )
}

async function signIn(t: Test, id: number, user: string, password: string): Promise<Client> {
  const client = await connect(t, portOf(brokers, id))
  const bare = `n=${user},r=abc`
  const { reply } = await logIn(client, mechanism, `n,,${bare}`)
  t.equal((await authenticate(client, scramFinal('sha256', password, bare, reply))).outcome, 'NONE')
  return client
}

async function isServed(client: Client): Promise<boolean> {
  client.ask(ApiVersions, 0, {})
  return (await client.frame()) !== null
}

t.test('every broker ends waiting fetches and live tails before the next record', async (t) => {
  const [created] = await admin.createTopics([{ name: 'orders', partitions: 1 }])
  await secured.allow('leaver', [onTopic('Read', 'orders')])
  await setPassword('leaver', 'secret')
  const producer = secured.client.producer()
  await producer.send({ topic: 'orders', value: 'first' })
  const leader = (await admin.describeTopics(['orders']))[0]?.partitions[0]?.leader ?? -1
  const idle = await Promise.all(ids.map((id) => signIn(t, id, 'leaver', 'secret')))
  const fetching = await signIn(t, leader, 'leaver', 'secret')
  const partitions = [{ partition: 0, fetchOffset: 1, partitionMaxBytes: 1000 }]
  fetching.ask(Fetch, 13, {
    maxWaitMs: 60_000,
    minBytes: 1,
    topics: [{ topicId: created?.topicId ?? '', partitions }],
  })
  await brokers.until(() => brokers.running.get(leader)?.figures().fetchesParked === 1)
  const tail = await openTail(secured.url(leader), 'orders', basic('leaver', 'secret'))
  await tail.until('first')

  await admin.deleteScramCredential({ user: 'leaver', mechanism })
  t.strictSame(await Promise.all(idle.map((client) => client.frame())), [null, null, null])
  await producer.send({ topic: 'orders', value: 'second' })
  t.equal(await fetching.frame(), null)
  const received = await tail.end()
  t.match(received, /"status":401/)
  t.notMatch(received, 'second')
  t.ok(brokers.events.some(({ event }) => event === 'authentication.revoked'))
})

t.test('a new password keeps connections, but a new user of the same name does not', async (t) => {
  await setPassword('rotating', 'old')
  await setPassword('staying', 'secret')
  const [rotating, staying] = [await signIn(t, 2, 'rotating', 'old'), await signIn(t, 2, 'staying', 'secret')]
  await setPassword('rotating', 'new')
  t.ok(await isServed(rotating))
  await admin.deleteScramCredential({ user: 'rotating', mechanism })
  await setPassword('rotating', 'old')
  t.equal(await rotating.frame(), null)
  t.ok(await isServed(staying))
})

t.test('a user who deletes itself gets the response', async (t) => {
  for (const id of ids) {
    await setPassword('root', 'secret')
    const root = await signIn(t, id, 'root', 'secret')
    root.ask(AlterUserScramCredentials, 0, { deletions: [{ name: 'root', mechanism: 1 }], upsertions: [] })
    t.match((await root.answer(AlterUserScramCredentials, 0))?.response.results, whole([{ errorCode: 0 }]))
    t.equal(await root.frame(), null)
  }
})
