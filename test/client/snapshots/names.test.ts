// @slow starts several clusters
import assert from 'node:assert/strict'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { Client, type NewSnapshot } from '../../../client/client.ts'
import { crc32c } from '../../../src/base/crc32c.ts'
import { type ClusterOptions, startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'

const topic = 'carts'
const companion = `__snapshots.${topic}`
const place = { topic, partition: 0 }

async function start(t: Test, options: ClusterOptions = {}) {
  const cluster = await startCluster(options)
  const client = new Client(cluster.clientConfig('lograft'))
  t.teardown(() => client.close().then(() => cluster.stop()))
  const admin = client.admin()
  await admin.createTopics([
    { name: topic, configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' } },
  ])
  await client.producer().sendAll(Array.from({ length: 100 }, () => ({ topic, key: 'zoë', value: '1' })))
  return {
    ...{ cluster, client, admin },
    save: (name: string, offset: number, more: Partial<NewSnapshot> = {}) =>
      client.snapshots.save({ ...place, name, offset, content: `${name}${offset}`, ...more }),
    read: async (name: string) =>
      text((await client.snapshots.restore({ ...place, name }))?.content ?? assert.fail(`${name} is gone`)),
    logStart: async () => (await admin.listOffsets([{ ...place, at: 'beginning' }]))[0]?.offset,
  }
}

t.test('the slowest name holds the log, through a failover, until it is retired', async (t) => {
  const { cluster, client, admin, save, read, logStart } = await start(t, { nodes: 3 })
  for (const [name, offset] of [
    ['slow', 10],
    ['fast', 90],
    ['default', 50],
  ] as const)
    await save(name, offset)
  await (await cluster.leader(companion, 0)).kill()
  await save('fast', 95)
  t.equal(await logStart(), 10)
  t.match(await client.snapshots.list(topic), whole([{ offset: 50 }]))
  await t.rejects(save('slow', 10), { code: 'DUPLICATE_RESOURCE' })
  await t.rejects(admin.retireSnapshots({ topic, name: 'slow', version: 1 }), /no other version/)
  await admin.retireSnapshots({ topic, name: 'default', allowLoss: true })
  t.strictSame([await read('slow'), await client.snapshots.list(topic)], ['slow10', []])
  await admin.retireSnapshots({ topic, name: 'slow', allowLoss: true })
  t.strictSame([await logStart(), await read('fast')], [95, 'fast95'])
  await t.rejects(client.snapshots.consumer({ topics: [topic], restore() {} }), /no snapshot contains them/)
  const consumer = await client.snapshots.consumer({ topics: [topic], name: 'fast', restore() {} })
  t.match(await consumer[Symbol.asyncIterator]().next(), { value: { offset: 95 } })
})

t.test('a snapshot can be replaced at its offset', async (t) => {
  const { client, save, read } = await start(t)
  for (const name of ['default', 'named']) {
    await save(name, 10)
    await t.rejects(save(name, 11, { replace: true }), /only the newest/)
    await save(name, 10, { replace: true, content: 'right' })
    t.equal(await read(name), 'right')
  }
  await save('empty', 10, { content: '' })
  t.equal(await read('empty'), '')
  await t.rejects(
    client.producer().send({ topic: companion, key: 'lograft.catalog', value: '', timestamp: -1 }),
    /only brokers/,
  )
  t.throws(() => save('a/b', 10), /the name of a snapshot/)
})

t.test(
  'an upload cannot claim a catalog as its chunk, which a move would make the current one',
  async (t) => {
    const { cluster, client, save } = await start(t)
    await save('named', 10)
    const { key, value, offset } = (await cluster.records(companion)).at(-1)!
    const chunk = Buffer.from(value!)
    const description = {
      offset: 20,
      sizeBytes: chunk.length,
      checksum: crc32c(chunk),
      firstChunk: offset,
      savedAtMs: 0,
    }
    await t.rejects(
      client.producer().send({ topic: companion, key, value: JSON.stringify(description), timestamp: 20 }),
      /only brokers/,
    )
  },
)

for (const [idle, busy] of [
  ['default', 'busy'],
  ['idle', 'default'],
] as const) {
  t.test(
    `${busy} saves often, and neither piles up snapshots behind ${idle} nor trims its upload`,
    async (t) => {
      const { cluster, save, read } = await start(t)
      const content = 'x'.repeat(600_000)
      await save(idle, 1)
      async function* slow() {
        yield content
        await until('a chunk is stored', async () =>
          (await cluster.records(companion)).some(({ value }) => (value?.length ?? 0) > 1000),
        )
        for (let offset = 10; offset < 14; offset++) await save(busy, offset, { content })
      }
      await save(idle, 2, { content: slow() })
      for (let offset = 20; offset < 35; offset++) await save(busy, offset, { content })
      t.ok(
        (await cluster.records(companion)).reduce((sum, { value }) => sum + (value?.length ?? 0), 0) <
          4_000_000,
      )
      t.ok((await read(idle)) === content && (await read(busy)) === content)
    },
  )
}

t.test('HTTP shows who holds the log and what a key has saved, and retires a name', async (t) => {
  const { cluster, client } = await start(t, { http: true })
  const snapshot = { name: 'sets', every: 1, keepHistory: true }
  await (
    await client.table(topic, { initial: () => new Set(), evolve: (set, event) => set.add(event), snapshot })
  ).close()
  const call = (path: string, method = 'GET') =>
    fetch(`${cluster.brokers[0]?.http}/api/topics/${topic}/${path}`, { method })
  t.match(
    await (await call('retention')).json(),
    whole([
      { outlook: { heldBy: 'snapshot name' }, holders: [{ name: 'sets', holdsFrom: 0, reason: 'history' }] },
    ]),
  )
  t.match(
    await (await call('snapshots/state?key=zoë')).json(),
    whole([{ name: 'sets', version: 1, offset: 100, state: [1] }]),
  )
  for (const status of [204, 404])
    t.equal((await call('snapshots?name=sets&allowLoss=true', 'DELETE')).status, status)
})

t.test('Write allows a save, but neither a replacement nor a retirement', async (t) => {
  const acls = [{ user: 'app', allow: ['Read', 'Write'], topic }] as const
  const { cluster } = await start(t, {
    security: { users: { admin: 'a', app: 'b' }, superUsers: ['admin'], acls },
  })
  await using client = new Client(cluster.clientConfig('lograft', { user: 'app' }))
  const snapshot = { ...place, name: 'app', offset: 1, content: 'a' }
  await client.snapshots.save(snapshot)
  const denied = { code: 'TOPIC_AUTHORIZATION_FAILED' }
  await t.rejects(client.snapshots.save({ ...snapshot, replace: true }), denied)
  await t.rejects(client.admin().retireSnapshots({ topic, name: 'app', allowLoss: true }), denied)
})
