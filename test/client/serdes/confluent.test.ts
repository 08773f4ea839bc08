// @needs python
// @slow runs the example of the manual
// @release
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { SchemaRegistry, type Serde } from '../../../client/client.ts'
import { jsonSchema } from '../../../client/json-schema/json-schema.ts'
import { protobuf } from '../../../client/protobuf/protobuf.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { notInstalled, toolsDirectory } from '../../install/cache.ts'
import { run } from '../../wire/clients.ts'
import { createClient } from '../create-client.ts'
import { blocksOf, runExample } from '../pages.ts'

const { LOGRAFT_PYTHON: python = join(toolsDirectory, 'python/bin/python') } = process.env
const script = fileURLToPath(new URL('./confluent_peer.py', import.meta.url))
const isHere = spawnSync(python, ['-c', 'import confluent_kafka.schema_registry.protobuf']).status === 0
const skip = !isHere && notInstalled("Confluent's serializers")

const cluster = await startCluster({ http: true })
t.teardown(cluster.stop)
const [bootstrap, url] = [cluster.bootstrap.join(), cluster.brokers[0]?.http ?? '']

interface Outcome {
  readonly read: unknown
  readonly written: readonly { value: string; headers: Record<string, string> }[]
}

t.test("Confluent's serializers read what the serdes write, and the reverse", { skip }, async (t) => {
  const registry = new SchemaRegistry({ url })
  const fields = [
    { name: 'id', type: 'long' },
    { name: 'note', type: 'string' },
  ]
  const proto =
    'syntax = "proto3"; package shop; message Refund {} message Order { sint64 id = 1; string note = 2; }'
  const serdes: Record<string, Serde<unknown>[]> = {
    avro: [avro(registry, JSON.stringify({ type: 'record', name: 'Order', fields })), avro(registry)],
    json: [jsonSchema(registry, { title: 'Order', type: 'object', required: ['id'] }), jsonSchema(registry)],
    protobuf: [protobuf(registry, proto, { message: 'Order' }), protobuf(registry)],
  }
  const order = { id: -(2 ** 40), note: 'Zürich 🚲' }
  const given: Record<string, string | undefined> = {}
  for (const [topic, [serde]] of Object.entries(serdes))
    given[topic] = (await serde?.serialize(order, { topic, part: 'value' }))?.toString('hex')
  const { stdout } = await run(python, [script, url, JSON.stringify(given)])
  const client = createClient(t, bootstrap)
  const outcomes = Object.entries(JSON.parse(stdout.toString()) as Record<string, Outcome>)
  t.equal(outcomes.length, 3)
  for (const [topic, { read, written }] of outcomes) {
    t.strictSame(read, order, `Python reads ${topic}`)
    t.strictSame(
      written.map(({ headers }) => Object.keys(headers)),
      [[], ['__value_schema_id']],
    )
    for (const { value, headers } of written) {
      const pairs = Object.entries(headers).map(([name, hex]) => [name, Buffer.from(hex, 'hex')] as const)
      await client.producer().send({ topic, value: Buffer.from(value, 'hex'), headers: pairs })
    }
    for (const serde of serdes[topic] ?? []) {
      const consumer = client
        .typed({ [topic]: { value: serde } })
        .consumer({ topics: [topic], from: 'beginning', stopAtEnd: true })
      const values: unknown[] = []
      for await (const { value } of consumer) values.push(value)
      t.strictSame(values, [order, order], `lograft reads ${topic}`)
    }
  }
})

t.test('the example in docs/registry.md prints what the page says', async (t) => {
  const heading = 'JSON, JSON Schema and Protobuf'
  const [code = ''] = blocksOf('registry.md', 'js', heading)
  const local = code.replace('127.0.0.1:9092', bootstrap).replace('http://127.0.0.1:8081', url)
  t.equal(await runExample(local), blocksOf('registry.md', 'text', heading)[0])
})
