/** Emptying a topic and adding partitions. */
import t from 'tap'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { send as produce, run, values } from '../../tools/backup/site.ts'
import { newStore, retentionOf, tiered, withStore } from '../../tools/tiered-site.ts'
import { startHttp } from '../fixture.ts'
import { send } from '../send.ts'

const { request, client } = await startHttp(t)
const empty = (topic: string, query = '') => request('DELETE', `/api/topics/${topic}/records${query}`)
const logStartOf = async (topic: string) =>
  (await client.admin().listOffsets([{ topic, partition: 0, at: 'beginning' }]))[0]?.offset

/** Creates a topic with two records in partition 0, one in partition 1, and none in partition 2. */
async function create(name: string, policy = 'delete'): Promise<string> {
  const [created] = await client
    .admin()
    .createTopics([{ name, partitions: 3, configs: { 'cleanup.policy': policy } }])
  await client
    .producer()
    .sendAll([0, 0, 1].map((partition) => ({ topic: name, partition, key: 'k', value: 'v' })))
  return created?.topicId ?? ''
}

t.test('all partitions are emptied, and offsets continue', async (t) => {
  for (const [name, policy] of Object.entries({ plain: 'delete', both: 'compact,delete' })) {
    await create(name, policy)
    t.strictSame((await empty(name)).body, {
      partitions: [2, 1, 0].map((logStart, index) => ({ index, logStart, kept: 0 })),
    })
    t.equal(await logStartOf(name), 2)
    t.match(await client.producer().send({ topic: name, partition: 0, key: 'k', value: 'v' }), { offset: 2 })
    t.match(
      (await request('GET', `/api/topics?search=${name}`)).body,
      whole({ items: [{ cleanupPolicy: policy }] }),
    )
  }
  t.equal((await empty('absent')).status, 404)
})

t.test('compacted, snapshot and internal topics keep their records', async (t) => {
  for (const [policy, detail] of Object.entries({
    compact: /compact,delete/,
    snapshot: /snapshots would stay.*lograft topic retention/,
  })) {
    await create(policy, policy)
    t.match((await empty(policy)).body, { status: 409, detail })
    t.equal(await logStartOf(policy), 0)
  }
  await request('POST', '/subjects/s/versions', { schema: '"int"' })
  await request('POST', '/api/groups/g/reset-offsets', { to: 'end', topics: ['compact'] })
  for (const name of ['_schemas', '__consumer_offsets', '__snapshots.snapshot']) {
    const refusal = { status: 409, title: 'Internal topic' }
    t.match((await empty(name)).body, refusal, name)
    t.match((await request('PATCH', `/api/topics/${name}`, { partitions: 99 })).body, refusal, name)
  }
})

t.test('an open transaction keeps all its records', async (t) => {
  await create('accounts')
  await client.producer({ transactionalId: 'transfers' }).transaction(async (transaction) => {
    await transaction.send({ topic: 'accounts', partition: 0, value: 'debit' })
    t.match(
      (await empty('accounts')).body,
      whole({
        partitions: [
          { logStart: 2, kept: 1 },
          { logStart: 1, kept: 0 },
          { logStart: 0, kept: 0 },
        ],
      }),
    )
  })
  t.match(JSON.stringify((await request('GET', '/api/topics/accounts/records')).body), 'debit')
})

t.test('the id of a deleted topic does not empty its successor', async (t) => {
  const oldId = await create('again')
  await empty('again')
  await client.admin().deleteTopics(['again'])
  const newId = await create('again')
  t.equal((await empty('again', `?topicId=${oldId}`)).status, 409)
  t.equal(await logStartOf('again'), 0)
  await empty('again', `?topicId=${newId}`)
  t.equal(await logStartOf('again'), 2)
})

t.test('a tiered topic loses its remote records too', async (t) => {
  const configs = { ...tiered, 'local.retention.bytes': '1000' }
  const site = await run(t, withStore(newStore(), { http: true, topics: [{ name: 'orders', configs }] }))
  const hasRemote = async () =>
    (await retentionOf(site, 'orders')).segments.some(({ tier }) => tier === 'remote')
  await produce(site, 'orders', values('a', 11))
  await until('records are only remote', hasRemote)
  const { body } = await send(site.cluster.brokers[0]?.http ?? '', 'DELETE', '/api/topics/orders/records')
  t.match(body, whole({ partitions: [{ logStart: 11 }] }))
  await until('they are deleted', async () => !(await hasRemote()))
})

t.test('partitions are added, and never removed', async (t) => {
  await create('growing')
  await empty('growing')
  const grow = (partitions: number) => request('PATCH', '/api/topics/growing', { partitions })
  t.equal((await grow(5)).status, 204)
  t.match((await grow(4)).body, { status: 400, detail: /has 5 partitions already/ })
  t.match(String((await grow(2 ** 31 - 1)).status), /^4/)
  t.match((await empty('growing')).body, { partitions: { length: 5 } })
})

t.test('a topic that keeps a state for each key gets partitions only with force', async (t) => {
  for (const [name, policy] of Object.entries({ saved: 'snapshot', latest: 'compact,delete' })) {
    await create(name, policy)
    const grow = (query: string) => request('PATCH', `/api/topics/${name}${query}`, { partitions: 4 })
    for (const query of ['', '?force=false'])
      t.match((await grow(query)).body, {
        status: 409,
        detail: /force=true/,
        warning: /partitionOfKey\(key, 3\)/,
      })
    t.equal((await grow('?force=true')).status, 204)
  }
})
