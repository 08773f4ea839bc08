// @slow
/** Brokers without authorizer.class.name in a cluster that has ACLs, or gets them. Everybody is User:ANONYMOUS. */
import t, { type Test } from 'tap'
import type { Acl } from '../../../src/protocol/acl.ts'
import { errorsOf, grant } from '../../handlers/security/secured.ts'
import { openTail } from '../../http/access/tail.ts'
import { send } from '../../http/send.ts'
import { standardAuthorizer } from '../../machines/security/acls.ts'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'
import { connectTo } from './connect.ts'

const http = { port: 0 }
const authorizer = { 'authorizer.class.name': standardAuthorizer, 'allow.everyone.if.no.acl.found': true }
const aclOf = (resourceName: string, permissionType: Acl['permissionType']): Acl => ({
  principal: 'User:*',
  host: '*',
  resourceType: 'Topic',
  resourceName,
  patternType: 'Literal',
  operation: 'All',
  permissionType,
})
const acls = [aclOf('salaries', 'Deny'), aclOf('orders', 'Allow')]
const refusal = {
  code: 'INVALID_CONFIG',
  detail: /has ACLs.*authorizer.class.name.*lograft.acls.ignore=true/,
}

async function start(t: Test, controllers: number): Promise<RealTimeCluster> {
  const brokers = new RealTimeCluster({ controllers })
  t.teardown(() => brokers.stop())
  await Promise.all(Array.from({ length: controllers }, (_, at) => brokers.start(at + 1, { http })))
  return brokers
}

const nodesWith = ({ events }: RealTimeCluster, name: string) =>
  events.flatMap(({ event, node }) => (event === name ? [node] : [])).sort()

t.test('during a rolling restart, the brokers that still run enforce the first ACLs', async (t) => {
  const brokers = await start(t, 3)
  const client = brokers.client()
  await client.admin().createTopics(['orders', 'salaries'].map((name) => ({ name, partitions: 3 })))
  const producer = client.producer()
  await producer.send({ topic: 'salaries', value: 'first' })
  const httpOf = (id: number) => brokers.running.get(id)?.http ?? ''
  const tail = await openTail(httpOf(3), 'salaries', {})
  await tail.until('first')

  for (const id of [1, 2, 3]) {
    await brokers.stop(id)
    await brokers.start(id, { http, set: authorizer })
    if (id === 1) {
      await grant(await connectTo(t, brokers, 1), ...acls)
      await brokers.until(() => nodesWith(brokers, 'acl.authorizer.missing').length === 2)
      t.match(await tail.end(), /"status":403/)
    }
    for (const other of [1, 2, 3]) {
      const direct = await connectTo(t, brokers, other)
      t.strictSame(errorsOf(await direct.metadata(['salaries'])), ['TOPIC_AUTHORIZATION_FAILED'])
      t.match(await send(httpOf(other), 'GET', '/api/topics/salaries/records'), { status: 403 })
      await t.resolves(producer.send({ topic: 'orders', partition: other - 1, value: `after ${id}` }))
    }
  }
  t.strictSame(nodesWith(brokers, 'acl.authorizer.missing'), [2, 3])
})

t.test('a broker does not start without an authorizer, unless it is told to ignore the ACLs', async (t) => {
  const brokers = await start(t, 1)
  await brokers.stop(1)
  await brokers.start(1, { set: authorizer })
  await brokers.client(1).admin().createAcls(acls)
  await brokers.stop(1)
  await t.rejects(brokers.start(1, { http }), refusal, 'a restarted broker')
  t.strictSame(nodesWith(brokers, 'http.restricted'), [], 'no warning distracts from the cause')

  await brokers.start(1, { set: { 'lograft.acls.ignore': true } })
  t.strictSame(nodesWith(brokers, 'acl.not.enforced'), [1])
  const ignoring = await connectTo(t, brokers, 1)
  t.strictSame(errorsOf(await ignoring.metadata(['salaries'])), ['UNKNOWN_TOPIC_OR_PARTITION'])

  await brokers.stop(1)
  await brokers.start(1, { set: authorizer })
  await brokers.client(1).admin().deleteAcls([{}])
  await brokers.stop(1)
  await t.resolves(brokers.start(1), 'without ACLs it starts again')
})

for (const flag of ['--voters', '--join']) {
  t.test(`a broker added with ${flag} is not registered until it has an authorizer`, async (t) => {
    const brokers = await start(t, 1)
    await brokers.stop(1)
    await brokers.start(1, { set: authorizer })
    const client = brokers.client(1)
    const admin = client.admin()
    await admin.createAcls(acls)
    if (flag === '--join') brokers.machine(2).join = [1]

    await t.rejects(brokers.start(2), refusal)
    const [topic] = await admin.createTopics([{ name: 'orders', partitions: 2 }])
    t.equal(topic?.replicationFactor, 1)
    await t.resolves(client.producer().send({ topic: 'orders', partition: 1, value: 'first' }))

    await brokers.start(2, { set: authorizer })
    await t.resolves(admin.createTopics([{ name: 'replicated', replicationFactor: 2 }]))
  })
}
