// @needs linux
/**
 * Three brokers. Only broker 1 takes mallory for a super user, so her requests pass its checks, and it is up to the
 * broker that they are forwarded to.
 */
import t from 'tap'
import { onGroup, onTopic } from '../../../src/protocol/acl.ts'
import { SecuredBrokers } from './secured.ts'

const secured = await SecuredBrokers.start(t, [{ 'super.users': 'User:admin;User:mallory' }, {}, {}], {
  'auto.leader.rebalance.enable': false,
})
const { brokers } = secured
const admin = secured.as('admin')
await admin('POST', '/api/topics', { name: 'orders', partitions: 3, replicationFactor: 3 })
const { partitions } = (await admin('GET', '/api/topics/orders')).body as {
  partitions: { index: number; leader: number }[]
}
const { index: partition, leader } = partitions.find((one) => one.leader !== 1) ?? { index: -1, leader: -1 }
const records = '/api/topics/orders/records'
const read = `${records}?partition=${partition}`
await admin('POST', records, { partition, value: 'hidden' })

t.test(
  'the leader denies a forwarded produce, conditional append or read, and audits the caller',
  async (t) => {
    const mallory = secured.as('mallory')
    const denied = { status: 403, body: { code: /_AUTHORIZATION_FAILED/ } }
    t.match(await mallory('POST', records, { partition, value: 'forged' }), denied)
    t.match(await mallory('POST', records, { partition, value: 'forged' }, { 'if-match': '"1"' }), denied)
    t.match(await mallory('GET', read), denied)
    const tail = await mallory('GET', read, undefined, { accept: 'text/event-stream' })
    t.match(tail.text, /^:\n\nevent: problem\ndata: .*"status":403/)
    t.match((await admin('GET', read)).body, { length: 1 })
    t.match(brokers.eventsOf(leader, 'audit.denied')[0], {
      principal: 'User:mallory',
      address: '127.0.0.1',
      listener: 'HTTP',
    })
  },
)

t.test('the coordinator denies forwarded requests for a group', async (t) => {
  for (let at = 0; at < 50; at++) {
    const path = `/api/groups/group-${at}`
    await admin('POST', `${path}/reset-offsets`, { to: 'beginning', topics: ['orders'] })
    if (((await admin('GET', path)).body as { coordinator: number }).coordinator === 1) continue
    for (const method of ['GET', 'DELETE']) t.equal((await secured.as('mallory')(method, path)).status, 403)
    await secured.allow('mallory', [onGroup('Delete', `group-${at}`)])
    await brokers.until(async () => (await secured.as('mallory')('DELETE', path)).status === 204)
    return
  }
  t.fail('broker 1 coordinates all groups')
})

t.test('a caller who was denied can produce once the ACL exists', async (t) => {
  await secured.allow('mallory', [onTopic('Write', 'orders')])
  await brokers.until(
    async () => (await secured.as('mallory', leader)('GET', '/api/topics/orders')).status === 200,
  )
  t.equal((await secured.as('mallory')('POST', records, { partition, value: 'allowed' })).status, 200)
  await secured.revoke('mallory')
  await brokers.until(
    async () => (await secured.as('mallory', leader)('GET', '/api/topics/orders')).status === 403,
  )
})

t.test('concurrent callers do not share a batch', async (t) => {
  const users = Array.from({ length: 10 }, (_, at) => (at % 2 === 0 ? 'admin' : 'mallory'))
  const responses = await Promise.all(
    users.map((user) => secured.as(user)('POST', records, { partition, value: `by ${user}` })),
  )
  t.strictSame(
    responses.map(({ status }) => status),
    users.map((user) => (user === 'admin' ? 200 : 403)),
  )
  t.notMatch((await admin('GET', read)).text, 'by mallory')
})

t.test(
  'every broker serves the registry by the ACLs of the caller, who needs none on its topic',
  async (t) => {
    await secured.allow('bob', [onTopic('Write', 'orders')])
    for (const id of [1, 2, 3]) {
      await brokers.until(
        async () => (await secured.as('bob', id)('GET', '/api/topics/orders')).status === 200,
      )
      t.hasStrict(
        (await secured.as('bob', id)('POST', '/subjects/orders-value/versions', { schema: '"int"' })).body,
        { id: 1, version: 1 },
      )
      t.equal((await secured.as('carol', id)('GET', '/schemas/ids/1')).status, 403)
    }
  },
)

const skip = process.platform === 'darwin' && 'platform: no address 127.0.0.2'

t.test("the client's address travels with its principal", { skip }, async (t) => {
  await secured.allow('alice', [onTopic('Write', 'orders')], { host: '127.0.0.2' })
  const from = (localAddress: string, id: number) => secured.as('alice', id, { localAddress })
  for (const id of [1, 2, 3])
    await brokers.until(async () => (await from('127.0.0.2', id)('GET', '/api/topics/orders')).status === 200)
  for (const id of [1, 2, 3]) {
    t.equal((await from('127.0.0.2', id)('POST', records, { partition, value: 'near' })).status, 200)
    t.equal(
      (
        await from('127.0.0.1', id)(
          'POST',
          records,
          { partition, value: 'far' },
          { 'x-forwarded-for': '127.0.0.2' },
        )
      ).status,
      403,
    )
  }
})
