// @slow starts the HTTP routes of several brokers
import { SchemaRegistry as ConfluentRegistry, SchemaType } from '@kafkajs/confluent-schema-registry'
import { Kafka, logLevel } from 'kafkajs'
import t from 'tap'
import { Client, SchemaRegistry } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { type Scenario, simulate } from '../../../src/testkit/simulate/testing.ts'
import { failureOf, quiet } from './failures.ts'

const schema = JSON.stringify({
  type: 'record',
  name: 'Order',
  namespace: 'shop',
  fields: [{ name: 'id', type: 'int' }],
})
const savedFetch = fetch

t.test('node:http, fetch and our own client reach the registry, and a seed replays', async (t) => {
  const scenario: Scenario = async ({ cluster }) => {
    const writer = new ConfluentRegistry({ host: 'http://schema-registry:8081' })
    const { id } = await writer.register({ type: SchemaType.AVRO, schema }, { subject: 'orders-value' })
    const reader = new ConfluentRegistry({ host: cluster.brokers[1]?.http ?? '' })
    const ours = new SchemaRegistry({ url: 'http://localhost:8081' })
    await ours.register('a-value', 'syntax = "proto3"; message A { int32 id = 1; }', [], 'PROTOBUF')
    await ours.register('b-value', '{"type":"object"}', [], 'JSON')
    await new Client({ bootstrap: cluster.bootstrap })
      .producer()
      .send({ topic: 'orders', value: await writer.encode(id, { id: 7 }) })
    const [record] = await cluster.records('orders')
    const response = await savedFetch(new URL('/subjects', cluster.brokers[2]?.http ?? ''))
    return [{ ...(await reader.decode(record?.value as Buffer)) }, response.status, await response.json()]
  }
  const options = { faults: [], topics: ['orders'] }
  const first = await simulate(options, scenario)
  t.strictSame(first.value, [{ id: 7 }, 200, ['a-value', 'b-value', 'orders-value']])
  t.strictSame(await simulate(options, scenario), first)
})

t.test('the registry is down with its broker, and keeps its schemas', async (t) => {
  const faults = [{ kind: 'kill', atMs: 2000, broker: 1 }] as const
  const { value } = await simulate({ nodes: 1, faults }, async ({ sleep, stopFaults }) => {
    const url = 'http://localhost:8081'
    const id = await new SchemaRegistry({ url }).register('orders-value', schema)
    const aborted = await fetch(url, { signal: AbortSignal.abort('enough') }).catch(
      (reason: unknown) => reason,
    )
    await sleep(2000)
    const refused = await fetch(url).catch((error: { cause: { code: string } }) => error.cause.code)
    await stopFaults()
    return [aborted, refused, (await new SchemaRegistry({ url }).schema(id)).schema]
  })
  t.strictSame(value, ['enough', 'ECONNREFUSED', schema])
})

t.test('other services are not contacted, and the original kafkajs is told what to install', async (t) => {
  await using real = await startCluster({ http: true })
  const url = real.brokers[0]?.http ?? ''
  const fetching = await failureOf(quiet, () => fetch(url))
  t.match(
    fetching.message,
    new RegExp(`a real network connection .*, to ${new URL(url).host}.*fakes in memory`),
  )
  const kafkajs = await failureOf(quiet, () =>
    new Kafka({ brokers: real.bootstrap, logLevel: logLevel.NOTHING }).admin().connect(),
  )
  t.match(kafkajs.message, 'lograft-kafkajs in docs/kafkajs.md')
  t.equal(real.brokers[0]?.figures().connections, 0)
})
