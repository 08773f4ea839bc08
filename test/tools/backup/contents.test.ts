// @slow
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { boundsOf, compact, compacted, consume, logger, type Running, Site, send, values } from './site.ts'

t.test(
  'records keep their offsets, timestamps and headers, in all codecs and across leader epochs',
  async (t) => {
    const site = await Site.start(t, { topics: [{ name: 'orders', partitions: 3 }] })
    for (const compression of ['none', 'gzip', 'lz4'] as const) {
      const producer = site.client.producer({ compression })
      const record = { topic: 'orders', key: compression, value: 'v'.repeat(500), headers: { trace: 'a' } }
      await Promise.all([0, 0, 0, 1].map((partition) => producer.send({ ...record, partition })))
      await producer.close()
      await site.cluster.brokers[0]?.restart()
    }
    await site.backup()
    const restored = await site.restored()
    t.equal((await restored.cluster.records('orders')).length, 12)
    t.strictSame(await restored.cluster.records('orders'), await site.cluster.records('orders'))
    t.not(restored.cluster.clusterId, site.cluster.clusterId)
    await send(restored, 'orders', ['next'])
    await send(restored, 'orders', ['first'], 2)
    await restored.cluster.brokers[0]?.restart()
    t.strictSame(
      (await consume(restored, 'orders')).filter((text) => text.length < 50),
      ['0@9 next=next', '2@0 first=first'],
    )
  },
)

t.test('records that have not reached their segment yet are in the backup', async (t) => {
  const site = await Site.start(t, { topics: [{ name: 'orders', partitions: 1 }] })
  for (const value of ['a', 'b', 'c']) await send(site, 'orders', [value])
  await site.backup()
  t.strictSame(await consume(await site.restored(), 'orders'), ['0@0 a=a', '0@1 b=b', '0@2 c=c'])
})

t.test('the log start offset is kept inside a batch, and in a log without records', async (t) => {
  const site = await Site.start(t, { topics: [{ name: 'orders', partitions: 3 }] })
  const producer = site.client.producer()
  for (const partition of [0, 0, 1, 2])
    await Promise.all(['a', 'b', 'c'].map((value) => producer.send({ topic: 'orders', partition, value })))
  await site.client
    .admin()
    .deleteRecords([4, 3, 1].map((before, partition) => ({ topic: 'orders', partition, before })))
  await site.backup()
  const restored = await site.restored()
  t.strictSame(await consume(restored, 'orders'), ['0@4 =b', '0@5 =c', '2@1 =b', '2@2 =c'])
  t.strictSame(await Promise.all([0, 1, 2].map((index) => boundsOf(restored, 'orders', index))), [
    [4, 6],
    [3, 3],
    [1, 3],
  ])
})

t.test('the gaps of compaction are kept', async (t) => {
  const site = await Site.start(t, { topics: [{ name: 'state', configs: compacted }] })
  await send(site, 'state', ['a=1', 'b=1', 'a=2', 'c=1', 'c='])
  await compact(site, 'state')
  await site.backup()
  const restored = await site.restored()
  t.strictSame(await consume(restored, 'state'), ['0@1 b=1', '0@2 a=2', '0@7 round=2'])
  t.strictSame(await boundsOf(restored, 'state'), [0, 8])
})

t.test('aborted records stay hidden, an open transaction is aborted, and producer ids are new', async (t) => {
  const site = await Site.start(t, { topics: ['orders'] })
  const record = (value: string) => ({ topic: 'orders', partition: 0, value })
  const writer = site.client.producer({ transactionalId: 'writer' })
  const aborted = writer.transaction()
  await aborted.send(record('aborted'))
  await aborted.abort()
  await writer.transaction((transaction) => void transaction.send(record('committed')))
  await writer.transaction().send(record('open'))
  await send(site, 'orders', ['plain'])
  await site.backup()
  const restored = await site.restored()
  t.strictSame(await consume(restored, 'orders'), ['0@2 =committed', '0@5 plain=plain'])
  t.equal((await restored.cluster.records('orders', { isolation: 'read_uncommitted' })).length, 4)
  await restored.client
    .producer({ transactionalId: 'writer' })
    .transaction((one) => void one.send(record('again')))
  await restored.cluster.records('orders', { count: 3 })
  t.equal((await consume(restored, 'orders')).at(-1), '0@7 =again')
  t.ok((await restored.client.admin().describeTransaction('writer')).producerId > 1e9)
})

t.test('groups of all three types keep their offsets and lose their members', async (t) => {
  const site = await Site.start(t, { topics: ['orders'] })
  await send(site, 'orders', ['a', 'b', 'c'])
  const join = ({ client }: Running, groupProtocol: 'classic' | 'consumer') =>
    client.consumer({ topics: ['orders'], groupId: groupProtocol, groupProtocol, from: 'beginning' })
  const protocols = ['classic', 'consumer'] as const
  for (const protocol of protocols) {
    const consumer = join(site, protocol)
    await consumer.batches().next()
    await consumer.commit([{ topic: 'orders', partition: 0, offset: 2 }])
  }
  await site.client.admin().resetOffsets('share', { topics: ['orders'], to: 1, type: 'share' })
  await site.backup()
  const restored = await site.restored()
  const groups = await restored.client.admin().listGroups()
  t.strictSame(groups.map(({ groupId, type, state }) => `${groupId} ${type} ${state}`).sort(), [
    'classic classic Empty',
    'consumer consumer Empty',
    'share share Empty',
  ])
  for (const protocol of protocols) {
    const { value } = await join(restored, protocol).batches().next()
    t.equal(value?.records[0]?.offset, 2, protocol)
  }
  const worker = restored.client.shareConsumer({ groupId: 'share', discardFailed: true, topics: ['orders'] })
  const offset = await new Promise((resolve, reject) => {
    worker.run((record) => resolve(record.offset)).catch(reject)
  })
  t.equal(offset, 1)
})

t.test('a share group keeps its start position in a partition from which it has not fetched', async (t) => {
  const site = await Site.start(t, { topics: [{ name: 'orders', partitions: 1 }] })
  const admin = site.client.admin()
  await admin.resetOffsets('share', { topics: ['orders'], to: 'end', type: 'share' })
  await admin.createPartitions('orders', 2)
  await site.client.producer().send({ topic: 'orders', partition: 1, value: 'a' })
  await site.backup()
  const { client } = await site.restored()
  t.match((await client.admin().jobCounts('share')).topics, whole([{ topic: 'orders', ready: 1 }]))
})

t.test('configs, quotas, schemas and snapshots come along, and replication throttles do not', async (t) => {
  const topics = [
    {
      name: 'events',
      configs: {
        'cleanup.policy': 'snapshot',
        'lograft.snapshot.undo.ms': '0',
        'leader.replication.throttled.replicas': '*',
      },
    },
  ]
  const site = await Site.start(t, { topics, http: true })
  const admin = site.client.admin()
  const resources = [
    [{ type: 'topic', name: 'events' }, 'max.message.bytes'],
    [{ type: 'broker', name: '1' }, 'log.retention.ms'],
    [{ type: 'group', name: 'billing' }, 'consumer.session.timeout.ms'],
  ] as const
  for (const [resource, name] of resources) await admin.alterConfigs(resource, { [name]: '50000' })
  await admin.alterClientQuotas({ clientId: 'slow' }, { producer_byte_rate: 1000 })
  const register = async ({ cluster }: Running, type: string) => {
    const response = await fetch(`${cluster.brokers[0]?.http}/subjects/${type}/versions`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ schema: `"${type}"` }),
    })
    return await response.json()
  }
  for (const type of ['int', 'long']) await register(site, type)
  await send(site, 'events', values('e', 5))
  await site.client.snapshots.save({
    topic: 'events',
    partition: 0,
    offset: 3,
    content: Buffer.from('state'),
  })
  await site.backup()

  const restored = await site.restored({}, { http: true })
  const after = restored.client.admin()
  for (const [resource, name] of resources)
    t.match(await after.describeConfigs(resource, [name]), whole([{ value: '50000' }]))
  t.equal(
    (await after.describeConfigs(resources[0][0], ['leader.replication.throttled.replicas']))[0]?.value,
    '',
  )
  t.strictSame(await after.describeClientQuotas(), await admin.describeClientQuotas())
  t.match(
    [await register(restored, 'long'), await register(restored, 'string')],
    whole([{ id: 2 }, { id: 3 }]),
  )
  const snapshot = await restored.client.snapshots.restore({ topic: 'events', partition: 0 })
  const content: Buffer[] = []
  for await (const part of snapshot?.content ?? []) content.push(part)
  t.strictSame([snapshot?.offset, Buffer.concat(content).toString()], [3, 'state'])
})

t.test('a table opens on a restored log with transactions', async (t) => {
  const site = await Site.start(t, { topics: [] })
  const options = { initial: () => 0, evolve: (sum: number, change: number) => sum + change }
  const table = await site.client.table('ledger', options)
  const producer = site.client.producer({ transactionalId: 'teller' })
  for (const end of ['abort', 'commit'] as const) {
    const transaction = producer.transaction()
    await transaction.send({ topic: 'ledger', key: 'ada', value: '1' })
    await transaction[end]()
  }
  await table.update('ada', () => [10])
  await site.backup()
  const { client } = await site.restored()
  t.equal((await client.table('ledger', options)).get('ada'), 11)
})

t.test('names keep their snapshots, and hold the restored log', async (t) => {
  const site = await Site.start(t, {
    topics: [{ name: 'events', configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' } }],
  })
  const state = { topic: 'events', partition: 0, content: 'state' }
  await send(site, 'events', values('e', 5))
  await site.client.snapshots.save({ ...state, name: 'slow', offset: 1 })
  await site.backup()
  await site.client.snapshots.save({ ...state, name: 'slow', offset: 2 })
  await site.backup()
  const { client } = await site.restored()
  await client.snapshots.save({ ...state, offset: 5 })
  t.match(await client.snapshots.list('events', { name: 'slow' }), whole([{ offset: 2 }]))
})

t.test('an incremental backup follows a discard, and the restored cluster can discard too', async (t) => {
  const configs = { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '3600000' }
  const site = await Site.start(t, { topics: [{ name: 'events', configs }] })
  const events = { topic: 'events', partition: 0 }
  await send(site, 'events', values('e', 5))
  for (const offset of [1, 2, 3]) await site.client.snapshots.save({ ...events, offset, content: 'state' })
  await site.backup()
  await site.client.admin().discardSnapshot({ ...events, offset: 3 })
  await site.backup()
  const { client } = await site.restored()
  await client.admin().discardSnapshot({ ...events, offset: 2 })
  t.match(await client.snapshots.list('events'), whole([{ offset: 1 }]))
})

t.test(
  'with TLS, SASL and ACLs: the documented rights suffice, and credentials are copied only on request',
  async (t) => {
    const site = await Site.start(t, {
      topics: [
        'orders',
        { name: 'events', configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' } },
      ],
      security: {
        tls: true,
        users: {
          admin: 'admin-secret',
          backup: 'backup-secret',
          partial: 'partial-secret',
          reader: 'reader-secret',
        },
        superUsers: ['admin'],
        acls: [
          ...['backup', 'partial'].map((user) => ({
            user,
            allow: ['ClusterAction' as const],
            cluster: true,
          })),
          ...['backup', 'reader'].map((user) => ({ user, allow: ['Read' as const], topic: '*' })),
        ],
      },
    })
    const as = (user: string) => ({ client: { ...site.cluster.clientConfig('lograft', { user }), logger } })
    await send(site, 'orders', ['a'])
    await site.client.snapshots.save({
      topic: 'events',
      partition: 0,
      offset: 0,
      content: Buffer.from('state'),
    })
    await t.rejects(site.backup(as('reader')), { code: 'CLUSTER_AUTHORIZATION_FAILED' })
    await t.rejects(site.backup(as('partial')), { code: 'TOPIC_AUTHORIZATION_FAILED' })
    await t.rejects(site.backup({ ...as('backup'), includeCredentials: true }), {
      code: 'CLUSTER_AUTHORIZATION_FAILED',
    })
    t.ok((await site.backup(as('backup'))).omittedCredentials > 0)
    t.equal((await site.backup({ ...as('admin'), includeCredentials: true })).omittedCredentials, 0)

    await t.rejects(site.restored({ backup: 1 }), /the cluster has ACLs, but this broker has no authorizer/)
    const open = await site.restored({ backup: 1 }, { settings: { 'lograft.acls.ignore': true } })
    t.strictSame(await open.client.admin().describeUserScramCredentials(), [])
    const settings = {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    }
    const { cluster } = await site.restored({}, { settings })
    const login = (username: string) => {
      const sasl = { mechanism: 'SCRAM-SHA-256', username, password: `${username}-secret` } as const
      const client = new Client({ bootstrap: cluster.bootstrap, sasl, logger })
      t.teardown(() => client.close({ timeoutMs: 0 }))
      return { cluster, client }
    }
    t.strictSame(await consume(login('reader'), 'orders'), ['0@0 a=a'])
    await t.rejects(consume(login('partial'), 'orders'), { code: 'TOPIC_AUTHORIZATION_FAILED' })
  },
)
