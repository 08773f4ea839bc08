// @slow
import t from 'tap'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'

t.test('through any broker, one of the writers that expect the same end is first', async (t) => {
  await using cluster = await startCluster({ nodes: 3, http: true })
  const post = (url: string, body: unknown, headers: Record<string, string> = {}) =>
    fetch(url, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(body),
    })
  const [first] = cluster.brokers
  // What serves HTTP is loaded with the first request, which can take longer than an election timeout.
  for (const { http } of cluster.brokers) await fetch(`${http}/api/session/methods`)
  t.equal((await post(`${first?.http}/api/topics`, { name: 'account', replicationFactor: 3 })).status, 201)
  for (let end = 0; end < 5; end++) {
    const answers = await Promise.all(
      cluster.brokers.map(({ http, nodeId }) =>
        post(`${http}/api/topics/account/records`, { value: `${nodeId}` }, { 'if-match': `"${end}"` }),
      ),
    )
    t.strictSame(answers.map(({ status }) => status).sort(), [200, 412, 412])
  }
  const stored = (await (await fetch(`${first?.http}/api/topics/account/records`)).json()) as unknown[]
  t.equal(stored.length, 5)
})

t.test('no internal topic accepts a conditional append', async (t) => {
  const { request, client } = await startHttp(t)
  await request('POST', '/api/topics', { name: 'state', configs: { 'cleanup.policy': 'snapshot' } })
  await client.producer({ transactionalId: 'a' }).transaction(async (transaction) => {
    await transaction.send({ topic: 'state', value: 'x' })
  })
  await request('GET', '/api/groups/g')
  for (const topic of ['__consumer_offsets', '__transaction_state', '__snapshots.state']) {
    const [end] = await client.admin().listOffsets([{ topic, partition: 0, at: 'end' }])
    const headers = { 'if-match': `"${end?.offset}"` }
    const response = await request('POST', `/api/topics/${topic}/records`, { key: 'k', value: 'v' }, headers)
    t.match(response, { status: 400, body: { code: 'INVALID_TOPIC_EXCEPTION' } }, topic)
  }
})

t.test('a conditional append is admitted by the rules of its topic, as any other', async (t) => {
  const { request } = await startHttp(t)
  const cases = [
    [{ 'max.message.bytes': '100' }, { value: 'x'.repeat(200) }, 413, 'MESSAGE_TOO_LARGE'],
    [{ 'cleanup.policy': 'compact' }, { value: 'no key' }, 400, 'INVALID_RECORD'],
    [{ 'lograft.value.schema.validation': 'true' }, { value: 'no schema' }, 400, 'INVALID_RECORD'],
    [{ 'lograft.value.schema.validation': 'true' }, { value: '\0\0\0\0\x09' }, 400, 'INVALID_RECORD'],
    [{ 'message.timestamp.before.max.ms': '1000' }, { value: 'old', timestamp: 1 }, 400, 'INVALID_TIMESTAMP'],
    [{}, { value: 'x', partition: 1 }, 404, 'UNKNOWN_TOPIC_OR_PARTITION'],
  ] as const
  for (const [at, [configs, record, status, code]] of cases.entries()) {
    await request('POST', '/api/topics', { name: `t${at}`, configs })
    const response = await request('POST', `/api/topics/t${at}/records`, record, { 'if-match': '"0"' })
    t.match(response, { status, body: { code } }, JSON.stringify([configs, record]))
  }
  t.match(await request('POST', '/api/topics/missing/records', { value: 'x' }, { 'if-match': '"0"' }), {
    status: 404,
  })
})

t.test(
  "a conditional append gets its topic's compression and timestamps, and a new schema is found",
  async (t) => {
    const { request } = await startHttp(t)
    const configs = {
      'compression.type': 'gzip',
      'message.timestamp.type': 'LogAppendTime',
      'lograft.value.schema.validation': 'true',
    }
    await request('POST', '/api/topics', { name: 'orders', configs })
    t.match(await request('POST', '/subjects/orders-value/versions', { schema: '"null"' }), {
      body: { id: 1 },
    })
    const record = { value: '\0\0\0\0\x01', timestamp: 5 }
    const appended = await request('POST', '/api/topics/orders/records', record, { 'if-match': '"0"' })
    const [stored] = (await request('GET', '/api/topics/orders/records')).body as { timestamp: number }[]
    t.match(appended, whole({ status: 200, body: [{ offset: 0, timestamp: stored?.timestamp }] }))
    t.not(stored?.timestamp, 5)
    t.match(await request('POST', '/api/topics/orders/records', record, { 'if-match': '"0"' }), {
      status: 412,
    })
  },
)
