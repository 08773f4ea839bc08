// @slow
/** No request and no setting makes `_schemas` lose a schema. */
import t from 'tap'
import { startHttp } from '../../http/fixture.ts'
import { until } from '../../support/until.ts'

const refused = { code: 'POLICY_VIOLATION' }

t.test('requests that would lose schemas are refused, and the registry keeps working', async (t) => {
  const { request, client } = await startHttp(t)
  const admin = client.admin()
  await t.rejects(admin.createTopics([{ name: '_schemas', configs: { 'retention.ms': '5' } }]), refused)
  await request('POST', '/subjects/a/versions', { schema: '"int"' })
  t.match(await request('DELETE', '/api/topics/_schemas'), {
    status: 409,
    body: { ...refused, detail: /holds the schema registry.*delete their subjects/ },
  })
  await t.rejects(admin.deleteRecords([{ topic: '_schemas', partition: 0, before: 1 }]), refused)
  await t.rejects(admin.createPartitions('_schemas', 2), refused)
  const configure = (name: string, value: string) =>
    request('PATCH', '/api/topics/_schemas/configs', { [name]: value })
  for (const [name, value] of Object.entries({
    'retention.ms': '1000',
    'retention.bytes': '0',
    'cleanup.policy': 'snapshot',
    'lograft.value.schema.validation': 'true',
  })) {
    t.match((await configure(name, value)).body, { ...refused, detail: `${name}=${value}` })
  }
  t.equal((await configure('cleanup.policy', 'compact')).status, 204, "Confluent's registry needs it")
  t.match((await request('POST', '/subjects/b/versions', { schema: '"long"' })).body, { id: 2 })
})

t.test("the brokers' default retention does not apply to a topic that a client has created", async (t) => {
  const { client } = await startHttp(t, { 'log.retention.ms': '1', 'log.retention.check.interval.ms': '10' })
  const admin = client.admin()
  const producer = client.producer()
  for (const topic of ['_schemas', 'plain']) {
    await admin.createTopics([{ name: topic, partitions: 1 }])
    await producer.send({ topic, value: 'old' })
  }
  const startOf = async (topic: string) =>
    (await admin.listOffsets([{ topic, partition: 0, at: 'beginning' }]))[0]?.offset
  await until('retention', async () => (await startOf('plain')) === 1)
  t.equal(await startOf('_schemas'), 0)
})
