// @isolated registers a global tracer
import * as api from '@opentelemetry/api'
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import { InMemorySpanExporter } from '@opentelemetry/sdk-trace'
import t, { type Test } from 'tap'
import { type Client, json } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { whole } from '../../support/whole.ts'
import { readAll } from '../contract/context.ts'
import { createClient } from '../create-client.ts'
import { failure } from '../failure.ts'
import { registerTracerProvider } from './tracer-provider.ts'

class ManualReader extends MetricReader {
  protected override async onForceFlush(): Promise<void> {}
  protected override async onShutdown(): Promise<void> {}
}

/** Registers an SDK until the test ends. */
function startSdk(t: Test) {
  const [exporter, reader] = [new InMemorySpanExporter(), new ManualReader()]
  registerTracerProvider(exporter)
  api.metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }))
  t.teardown(() => {
    for (const part of [api.trace, api.metrics, api.context, api.propagation]) part.disable()
  })
  return {
    spans: (name: string) => exporter.getFinishedSpans().filter((span) => span.name === name),
    async points(name: string) {
      const metrics = (await reader.collect()).resourceMetrics.scopeMetrics.flatMap((scope) => scope.metrics)
      return metrics.find(({ descriptor }) => descriptor.name === name)?.dataPoints
    },
  }
}

async function start(t: Test) {
  const cluster = await startCluster({ topics: ['orders', 'bills'] })
  const client = createClient(t, cluster.bootstrap.join(), { clientId: 'shop' })
  t.teardown(() => client.close().then(cluster.stop))
  return { cluster, client, producer: client.producer() }
}

const wholeTopic = { topics: ['orders'], from: 'beginning', stopAtEnd: true } as const
const order = { topic: 'orders', key: '42', value: '"paid"' }
const headerNames = async (client: Client) =>
  (await readAll(client.consumer(wholeTopic))).map(({ headers }) => headers.map(({ key }) => key).join())
const idOf = (span?: { spanContext(): api.SpanContext }) => span?.spanContext().spanId ?? 'missing'

t.test(
  'records have a trace context only while an SDK is registered, and unless that is turned off',
  async (t) => {
    const { cluster, client, producer } = await start(t)
    await producer.send(order)
    startSdk(t)
    await producer.send({ ...order, headers: { Traceparent: 'garbage', tracestate: 'a=b', own: 'kept' } })
    for (const openTelemetry of [false, api])
      await createClient(t, cluster.bootstrap.join(), { openTelemetry }).producer().send(order)
    t.strictSame(await headerNames(client), ['', 'own,traceparent', '', 'traceparent'])
    t.throws(() => createClient(t, 'a:1', { openTelemetry: 'yes' as never }), { code: 'INVALID_ARGUMENT' })
  },
)

t.test('a send and its handler have the spans and metrics of the conventions', async (t) => {
  const [{ client, producer }, sdk] = [await start(t), startSdk(t)]
  const baggage = api.propagation.createBaggage({ tenant: { value: 'ada' } })
  await api.context.with(api.propagation.setBaggage(api.ROOT_CONTEXT, baggage), () => producer.send(order))
  await failure(producer.send({ topic: 'orders', partition: 9, key: Buffer.from([0xff]), value: null }))
  const seen: unknown[] = []
  const typed = client.typed({ orders: { value: json() } })
  await typed.consumer({ ...wholeTopic, groupId: 'billing' }).run(async () => {
    await Promise.resolve()
    seen.push(idOf(api.trace.getActiveSpan()), api.propagation.getActiveBaggage()?.getEntry('tenant')?.value)
  })
  const [[sent, failed], [processed]] = [sdk.spans('send orders'), sdk.spans('process orders')]
  const operation = (name: string) => ({
    'messaging.system': 'kafka',
    'messaging.operation.name': name,
    'messaging.operation.type': name,
    'messaging.destination.name': 'orders',
  })
  const partition = { 'messaging.destination.partition.id': '0' }
  const sending = { ...operation('send'), ...partition }
  const processing = { ...operation('process'), ...partition, 'messaging.consumer.group.name': 'billing' }
  const failing = { ...operation('send'), 'error.type': 'UNKNOWN_TOPIC_OR_PARTITION' }
  const shop = { 'messaging.client.id': 'shop' }
  const record = { ...shop, 'messaging.kafka.message.key': '42', 'messaging.kafka.offset': 0 }
  t.strictSame([sent?.kind, sent?.attributes], [api.SpanKind.PRODUCER, { ...sending, ...record }])
  t.strictSame(
    [processed?.kind, processed?.attributes],
    [api.SpanKind.CONSUMER, { ...processing, ...record }],
  )
  t.strictSame(failed?.attributes, { ...failing, ...shop, 'messaging.kafka.message.tombstone': true })
  t.equal(failed?.status.code, api.SpanStatusCode.ERROR)
  t.equal(processed?.parentSpanContext?.spanId, idOf(sent))
  t.strictSame(seen, [idOf(processed), 'ada'])
  const once = { count: 1 }
  for (const [name, points] of Object.entries({
    'messaging.client.sent.messages': [
      { attributes: sending, value: 1 },
      { attributes: failing, value: 1 },
    ],
    'messaging.client.operation.duration': [
      { attributes: sending, value: once },
      { attributes: failing, value: once },
      { attributes: { 'messaging.operation.name': 'commit' } },
    ],
    'messaging.client.consumed.messages': [{ attributes: processing, value: 1 }],
    'messaging.process.duration': [{ attributes: processing, value: once }],
  })) {
    t.match(await sdk.points(name), whole(points), name)
  }
})

t.test('retries and the dead letter stay in the trace of their record', async (t) => {
  const [{ client, producer }, sdk] = [await start(t), startSdk(t)]
  await producer.send(order)
  const consumer = client.consumer({
    ...wholeTopic,
    retryDelayMs: 0,
    deadLetter: { topic: 'bills', deliveriesMax: 2 },
  })
  await api.trace.getTracer('test').startActiveSpan('startup', () =>
    consumer.run(({ deliveryCount }) => {
      if (deliveryCount === 1) throw new RangeError('at once')
      return Promise.reject('later')
    }),
  )
  const parentSpanContext = { spanId: idOf(sdk.spans('send orders')[0]) }
  t.match(
    sdk.spans('process orders'),
    whole([
      { parentSpanContext, attributes: { 'error.type': 'RangeError' }, status: { message: 'at once' } },
      {
        parentSpanContext,
        attributes: { 'error.type': '_OTHER' },
        status: { message: 'later' },
        events: [{ attributes: { 'exception.stacktrace': 'string: later' } }],
      },
    ]),
  )
  t.match(sdk.spans('send bills'), whole([{ parentSpanContext }]))
})

t.test('the handler of a share consumer continues the trace', async (t) => {
  const [{ client, producer }, sdk] = [await start(t), startSdk(t)]
  await producer.send(order)
  const worker = client.shareConsumer({
    groupId: 'workers',
    discardFailed: true,
    topics: ['orders'],
    from: 'beginning',
  })
  await worker.run(() => void worker.close())
  const parentSpanContext = { spanId: idOf(sdk.spans('send orders')[0]) }
  t.match(sdk.spans('process orders'), whole([{ parentSpanContext }]))
  const attributes = { 'messaging.operation.type': 'settle', 'messaging.kafka.offset': 0 }
  t.match(sdk.spans('accept orders'), whole([{ parentSpanContext, attributes, kind: api.SpanKind.CLIENT }]))
})

t.test('polls and commits have spans and durations, with their errors', async (t) => {
  const [{ cluster, client, producer }, sdk] = [await start(t), startSdk(t)]
  await producer.sendAll([order, order])
  const consumer = client.consumer({ ...wholeTopic, groupId: 'billing', batchRecordsMax: 1 })
  const job = await api.trace.getTracer('test').startActiveSpan('job', async (span) => {
    for await (const { records } of consumer.batches()) {
      if (records[0]?.offset !== 0) continue
      cluster.faults.failRequests({ api: 'OffsetCommit', error: 'GROUP_AUTHORIZATION_FAILED', times: 1 })
      await failure(consumer.commit())
    }
    await consumer.close()
    return idOf(span)
  })
  const assignments = [{ topic: 'orders', partition: 0, from: 9 }]
  await failure(readAll(client.consumer({ assignments, offsetReset: 'none' })))
  const shared = (name: string, type: string) => ({
    'messaging.system': 'kafka',
    'messaging.operation.name': name,
    'messaging.operation.type': type,
    'messaging.destination.name': 'orders',
    'messaging.consumer.group.name': 'billing',
  })
  const [polling, committing] = [shared('poll', 'receive'), shared('commit', 'settle')]
  const denied = { ...committing, 'error.type': 'GROUP_AUTHORIZATION_FAILED' }
  t.match(
    sdk.spans('poll orders'),
    whole(
      sdk.spans('send orders').map((sent) => ({
        kind: api.SpanKind.CLIENT,
        parentSpanContext: { spanId: job },
        attributes: { ...polling, 'messaging.batch.message_count': 1 },
        links: [{ context: { spanId: idOf(sent) } }],
      })),
    ),
  )
  const [manual, automatic] = sdk.spans('commit orders')
  t.match(manual, { parentSpanContext: { spanId: job }, attributes: denied })
  t.match(automatic, { attributes: { ...committing, 'messaging.kafka.offset': 2 } })
  t.equal(automatic?.parentSpanContext, undefined)
  t.match(sdk.spans('poll'), whole([{ status: { code: api.SpanStatusCode.ERROR } }]))
  t.match(
    (await sdk.points('messaging.client.operation.duration'))?.slice(1, 4),
    whole([
      { attributes: polling, value: { count: 2 } },
      { attributes: denied, value: { count: 1 } },
      { attributes: committing, value: { count: 1 } },
    ]),
  )
})

t.test('a batch of transform links its records, and is the parent of what it sends', async (t) => {
  const [{ client, producer }, sdk] = [await start(t), startSdk(t)]
  await producer.sendAll([order, order])
  const consumer = client.consumer({ ...wholeTopic, groupId: 'billing', autoCommit: false })
  await client
    .producer({ transactionalId: 'billing' })
    .transform(consumer, (_, transaction) => void transaction.send({ topic: 'bills', value: 'both' }))
  const [batch] = sdk.spans('process orders')
  t.equal(batch?.attributes['messaging.batch.message_count'], 2)
  t.strictSame(
    batch?.links.map(({ context }) => context.spanId),
    sdk.spans('send orders').map(idOf),
  )
  t.match(sdk.spans('send bills'), whole([{ parentSpanContext: { spanId: idOf(batch) } }]))
  t.match(sdk.spans('commit orders'), whole([{ attributes: { 'messaging.kafka.offset': 2 } }]))
})

t.test(
  'a loop continues the trace of an append with consumer.trace, and its records are counted',
  async (t) => {
    const [{ client, producer }, sdk] = [await start(t), startSdk(t)]
    const append = {
      topic: 'orders',
      partition: 0,
      expectedOffset: 0,
      records: [{ value: 'a' }, { value: 'b' }],
    }
    await producer.append(append)
    await failure(producer.append(append))
    const consumer = client.consumer(wholeTopic)
    for await (const record of consumer) t.equal(await consumer.trace(record, async () => 'result'), 'result')
    const [sent, conflict] = sdk.spans('send orders')
    t.equal(conflict?.attributes['error.type'], 'OFFSET_CONFLICT')
    t.strictSame(
      sdk.spans('process orders').map((span) => span.parentSpanContext?.spanId),
      [idOf(sent), idOf(sent)],
    )
    t.match(await sdk.points('messaging.client.consumed.messages'), whole([{ value: 2 }]))
  },
)

t.test(
  'snapshots work while they are traced, and an embedded broker traces nothing of its own',
  async (t) => {
    const sdk = startSdk(t)
    const topics = [{ name: 'orders', configs: { 'cleanup.policy': 'snapshot' } }]
    const cluster = await startCluster({ topics, http: true })
    const client = createClient(t, cluster.bootstrap.join())
    t.teardown(() => client.close().then(cluster.stop))
    const headers = { 'content-type': 'application/json' }
    await fetch(`${cluster.brokers[0]?.http}/api/topics/orders/records`, {
      method: 'POST',
      headers,
      body: '{"value":"a"}',
    })
    t.strictSame([await headerNames(client), sdk.spans('send orders')], [[''], []])
    await client.snapshots.save({ topic: 'orders', partition: 0, offset: 1, content: 'state' })
    t.match(await client.snapshots.list('orders'), whole([{ offset: 1, sizeBytes: 5 }]))
  },
)
