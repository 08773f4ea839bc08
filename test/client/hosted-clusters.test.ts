// @slow runs three simulations
/** What hosted clusters, their load balancers and older brokers do differently. */
import { Socket } from 'node:net'
import t, { type Test } from 'tap'
import { nodeTransport } from '../../client/base/transport.ts'
import { errorCode } from '../../src/base/error-codes.ts'
import { ApiVersions } from '../../src/protocol/apis/api-versions.ts'
import { CreateTopics } from '../../src/protocol/apis/create-topics.ts'
import { DescribeConfigs } from '../../src/protocol/apis/describe-configs.ts'
import { InitProducerId } from '../../src/protocol/apis/init-producer-id.ts'
import { Metadata } from '../../src/protocol/apis/metadata.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'
import { createClient } from './create-client.ts'
import { failure } from './failure.ts'
import { loopTransport } from './loop-transport.ts'
import { numbers, values } from './producer/fixture.ts'
import { hangUp, ScriptedBroker } from './scripted-broker.ts'
import { simulated } from './simulated.ts'
import { watch } from './watch.ts'

const order = { topic: 'orders', value: 'paid' }
const listen = (t: Test) => ScriptedBroker.listen(t, { orders: 1 })

function limitVersion(broker: ScriptedBroker, api: { key: number }, maxVersion: number): void {
  const apiKeys = broker
    .apiVersions()
    .apiKeys?.map((row) => (row.apiKey === api.key ? { ...row, maxVersion } : row))
  broker.on(ApiVersions, () => ({ errorCode: 0, apiKeys: apiKeys ?? [] }))
}

/** A bootstrap address that names `old` as the only broker, and `next` after `move`. */
async function movingCluster(t: Test) {
  const [entrance, old, next] = [await listen(t), await listen(t), await listen(t)]
  entrance.on(Metadata, (request) => old.metadata(request))
  const client = createClient(t, entrance.bootstrap, { transport: loopTransport(t), requestTimeoutMs: 200 })
  const producer = client.producer()
  await producer.send(order)
  const disconnected = watch(t, 'disconnected')
  entrance.hangUp()
  await until('only the old broker is connected', () => disconnected.length > 0)
  entrance.on(Metadata, (request) => next.metadata(request))
  return { client, producer, old, next }
}

t.test('after REBOOTSTRAP_REQUIRED the client finds the brokers through its bootstrap address', async (t) => {
  const { client, producer, old, next } = await movingCluster(t)
  old.on(Metadata, () => ({ brokers: [], topics: [], errorCode: errorCode('REBOOTSTRAP_REQUIRED') }))
  t.match(await client.admin().listTopics(), whole([{ name: 'orders' }]))
  await producer.send(order)
  t.strictSame([values(old), values(next)], [['paid'], ['paid']])
})

t.test('so it does when the known brokers accept connections and give no metadata', async (t) => {
  const { client, old, next } = await movingCluster(t)
  old.on(Metadata, () => hangUp)
  t.match(await client.admin().describeCluster(), whole({ brokers: [{ port: next.port }] }))
})

t.test('responses to records with acks 0 are discarded', async (t) => {
  const broker = await listen(t)
  const [connected, client] = [watch(t, 'connected'), createClient(t, broker.bootstrap)]
  const producer = client.producer({ acks: 0 })
  for (const value of numbers(10)) {
    await producer.send({ ...order, value })
    await client.admin().listTopics()
  }
  t.strictSame(values(broker), numbers(10))
  t.equal(connected.length, 1)
})

t.test(
  'without producer ids a producer continues in order, unless it has asked for idempotence',
  async (t) => {
    const broker = await listen(t)
    broker.on(ApiVersions, () => broker.apiVersions(({ key }) => key !== InitProducerId.key))
    let requests = 0
    broker.on(Produce, (request) =>
      ++requests === 2 ? broker.refuse(request, 'NOT_ENOUGH_REPLICAS') : broker.produce(request),
    )
    const warnings: string[] = []
    const logger = {
      debug() {},
      info() {},
      error() {},
      warn: (_: object, text: string) => warnings.push(text),
    }
    const client = createClient(t, broker.bootstrap, { logger })
    await client.producer({ batchBytesMax: 200 }).sendAll(numbers(100).map((value) => ({ ...order, value })))
    t.strictSame(values(broker), numbers(100))
    t.match(warnings, whole([/without idempotence/]))
    t.match(await failure(client.producer({ idempotent: true }).send(order)), { code: 'UNSUPPORTED_VERSION' })
  },
)

t.test('zstd is refused with its reason where the broker is too old for it', async (t) => {
  const broker = await listen(t)
  limitVersion(broker, Produce, 6)
  const producer = createClient(t, broker.bootstrap).producer({ compression: 'zstd' })
  t.match(await failure(producer.send(order)), {
    name: 'UnsupportedVersion',
    message: /zstd needs Kafka 2.1/,
  })
})

t.test('a broker that knows no defaults in CreateTopics is asked for its settings', async (t) => {
  const broker = await listen(t)
  limitVersion(broker, CreateTopics, 3)
  const configs = Object.entries({ 'default.replication.factor': '3', 'num.partitions': '6' }).map(
    ([name, value]) => ({ name, value, readOnly: true, isSensitive: false }),
  )
  const found = { errorCode: 0, errorMessage: null }
  broker.on(DescribeConfigs, () => ({ results: [{ ...found, resourceType: 4, resourceName: '1', configs }] }))
  broker.on(CreateTopics, ({ topics }) => {
    t.match(topics, whole([{ numPartitions: 6, replicationFactor: 3 }]))
    return { topics: [{ ...found, name: 'orders' }] }
  })
  t.match(
    await createClient(t, broker.bootstrap)
      .admin()
      .createTopics([{ name: 'orders' }]),
    whole([{ name: 'orders' }]),
  )
})

for (const api of ['InitProducerId', 'Metadata', 'Produce'] as const) {
  t.test(`a record outlasts failures of ${api} for longer than callTimeoutMs, until its own timeout`, (t) =>
    simulated({ topics: ['orders'] }, async ({ cluster, connect, sleep }) => {
      const client = connect()
      await client.admin().describeCluster()
      const fault = cluster.faults.disconnect({ api, times: Infinity })
      const send = (timeoutMs: number) =>
        client.producer({ deliveryTimeoutMs: timeoutMs, waitTimeoutMs: timeoutMs }).send(order)
      const patient = send(200_000)
      t.match(await failure(send(100_000)), { name: 'TimedOut', message: /100000 ms.*lost the connection/ })
      await sleep(50_000)
      await fault.undo()
      t.match(await patient, { offset: 0 })
    }).then(() => {}),
  )
}

t.test('an idle connection is replaced before a load balancer can swallow a request', async (t) => {
  const broker = await listen(t)
  const { clock } = nodeTransport
  let passedMs = 0
  const transport = { ...nodeTransport, clock: { ...clock, monotonic: () => clock.monotonic() + passedMs } }
  const usedAt = new Map<Socket, number>()
  let swallowed = 0
  broker.admits = (_, socket) => {
    const isDropped = passedMs - (usedAt.get(socket) ?? passedMs) >= 240_000
    usedAt.set(socket, passedMs)
    if (isDropped) swallowed++
    return !isDropped
  }
  const client = createClient(t, broker.bootstrap, { transport, metadataMaxAgeMs: Infinity })
  const [sure, unsure] = [client.producer(), client.producer({ acks: 0 })]
  const calls = [() => sure.send(order), () => client.admin().listTopics(), () => unsure.send(order)]
  for (const pauseMs of [100_000, 250_000]) {
    for (const call of calls) {
      passedMs += pauseMs
      await call()
      await client.admin().listTopics()
    }
    t.equal(usedAt.size, pauseMs < 180_000 ? 1 : 4, `connections after pauses of ${pauseMs} ms`)
  }
  t.equal(swallowed, 0)
  t.equal(values(broker).length, 4)
})

t.test('a connection sends keep-alive probes while it waits for a response', async (t) => {
  const calls = t.capture(Socket.prototype, 'setKeepAlive', Reflect.get(Socket.prototype, 'setKeepAlive'))
  await createClient(t, (await listen(t)).bootstrap)
    .admin()
    .listTopics()
  t.strictSame(calls.args(), [[true, 30_000]])
})
