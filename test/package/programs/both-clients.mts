// Mixes the types, errors and objects of both packages.
import assert from 'node:assert/strict'
import { startCluster } from 'lograft'
import * as full from 'lograft/client'
import * as small from 'lograft-client'
import { avro } from 'lograft-client/avro'
import { jsonSchema } from 'lograft-client/json-schema'
import { protobuf } from 'lograft-client/protobuf'

assert.notEqual(small.Client, full.Client)
const error: full.KafkaError = new small.ClientClosed('client')
assert.ok(error instanceof full.ClientClosed)
assert.ok(!(error instanceof full.TimedOut))
assert.ok(new full.ClientClosed('client') instanceof small.KafkaError)

const cluster = await startCluster({ http: true, topics: ['avro', 'json', 'proto', 'ids'] })
const registry = new full.SchemaRegistry({ url: cluster.brokers[0]?.http ?? '' })
const topics = {
  avro: { value: avro(registry, { type: 'record', name: 'O', fields: [{ name: 'id', type: 'string' }] }) },
  json: { value: jsonSchema<{ id: string }>(registry, { type: 'object' }) },
  proto: { value: protobuf<{ id: string }>(registry, 'syntax = "proto3"; message O { string id = 1; }') },
  ids: { value: full.string },
}
const options: full.ClientOptions = { bootstrap: cluster.bootstrap }
// This compares producers, consumers, tables and `Admin` too. The compiler cannot match the conditional types of `typed`.
const writer = new small.Client(options) satisfies Omit<full.Client, 'typed'>
const reader = new full.Client(options) satisfies Omit<small.Client, 'typed'>
const formats = ['avro', 'json', 'proto'] as const
for (const topic of formats) await writer.typed(topics).producer().send(topic, { id: topic })
const consumer = reader.typed(topics).consumer({
  topics: formats,
  groupId: 'ids',
  from: 'beginning',
  isolation: 'read_committed',
  autoCommit: false,
  stopAtEnd: true,
})
const producer = writer.typed(topics).producer({ transactionalId: 'ids' })
await producer.transform(consumer, async ({ records }, transaction) => {
  for (const { value } of records) await transaction.send('ids', (value as { id: string }).id)
})
assert.deepEqual((await cluster.records('ids')).map(({ value }) => String(value)).sort(), formats)

const key = full.json<number | bigint>({ exactIntegers: true })
const table = await writer.typed({ names: { key, value: full.string } }).table('names')
await table.put(5, 'five')
assert.equal(table.get(5n), 'five')

await Promise.all([writer.close(), reader.close()])
await cluster.stop()
