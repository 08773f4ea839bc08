/** A client as its application sees it: signals, disposal, events and logs. */
import { getEventListeners } from 'node:events'
import { pino } from 'pino'
import t from 'tap'
import { Aborted } from '../../client/base/errors.ts'
import { Client } from '../../client/client.ts'
import { Metadata } from '../../src/protocol/apis/metadata.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'
import { createClient } from './create-client.ts'
import { failure } from './failure.ts'
import { loopTransport } from './loop-transport.ts'
import { hangUp, ScriptedBroker, stall } from './scripted-broker.ts'
import { watch } from './watch.ts'

t.test('aborting a signal rejects pending calls', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  const stop = new AbortController()
  const transport = loopTransport(t)
  const client = createClient(t, broker.bootstrap, { transport })
  const producer = client.producer()
  await producer.send({ topic: 'orders', value: 'x' })
  broker.on(Produce, () => stall)
  const sent = failure(producer.send({ topic: 'orders', value: 'y' }, { signal: stop.signal }))
  const all = failure(producer.sendAll([{ topic: 'orders', value: 'z' }], { signal: stop.signal }))
  broker.on(Metadata, () => stall)
  const described = failure(client.admin({ signal: stop.signal }).describeCluster())
  const listed = failure(client.admin({ signal: stop.signal }).listTopics())
  await transport.clock.pass(20)
  const reason = new Error('enough')
  stop.abort(reason)
  for (const error of await Promise.all([sent, all, described, listed])) {
    t.type(error, Aborted)
    t.match(error, { name: 'AbortError', code: 'ABORTED', cause: reason, retriable: false })
  }
  t.equal(getEventListeners(stop.signal, 'abort').length, 0, 'no listener is left')
  t.type(await failure(producer.send({ topic: 'orders', value: 'y' }, { signal: stop.signal })), Aborted)
  t.type(await failure(client.admin({ signal: stop.signal }).listTopics()), Aborted)
})

t.test('a timeout for a single call', async (t) => {
  const broker = await ScriptedBroker.listen(t)
  broker.on(Metadata, () => hangUp)
  const error = await failure(createClient(t, broker.bootstrap).admin({ timeoutMs: 100 }).describeCluster())
  t.match(error, { code: 'REQUEST_TIMED_OUT', message: /within 100 ms/ })

  // The timeouts of a request are longer.
  broker.on(Metadata, () => stall)
  const transport = loopTransport(t)
  const client = createClient(t, broker.bootstrap, { transport, callTimeoutMs: 100 })
  const other = createClient(t, broker.bootstrap, { transport })
  for (const admin of [client.admin(), other.admin({ timeoutMs: 100 })]) {
    const late = await Promise.race([failure(admin.describeCluster()), transport.clock.pass(1_000)])
    t.match(late, { code: 'REQUEST_TIMED_OUT', message: /^the cluster: no success within 100 ms/ })
  }
})

t.test('aborting the signal of a client closes it', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  const stop = new AbortController()
  const client = createClient(t, broker.bootstrap, { signal: stop.signal })
  await client.producer().send({ topic: 'orders', value: 'x' })
  stop.abort()
  await client.close()
  t.throws(() => client.producer(), { code: 'CLIENT_CLOSED' })
  t.throws(() => createClient(t, broker.bootstrap, { signal: stop.signal }).producer(), {
    code: 'CLIENT_CLOSED',
  })
})

t.test('await using closes the client and the producer', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  const ended = watch(t, 'disconnected')
  {
    await using client = new Client({ bootstrap: broker.bootstrap })
    await using producer = client.producer({ lingerMs: 60_000 })
    void producer.send({ topic: 'orders', value: 'lingers' })
  }
  t.equal(broker.log('orders', 0).records.length, 1, 'sent before it closed')
  t.match(ended, whole([{ reason: { code: 'CLIENT_CLOSED' } }]))
})

t.test('events', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  const [connected, requests, retried, produced] = [
    watch(t, 'connected'),
    watch(t, 'request'),
    watch(t, 'retried'),
    watch(t, 'produced'),
  ]
  const client = createClient(t, broker.bootstrap, { clientId: 'tester' })
  let calls = 0
  broker.on(Metadata, (request) => (++calls === 1 ? hangUp : broker.metadata(request)))
  await client.producer().sendAll([
    { topic: 'orders', value: 'x' },
    { topic: 'orders', value: 'y' },
  ])
  t.match(connected[0], { clientId: 'tester', address: broker.bootstrap })
  t.match(
    requests.find(({ api, error }) => api === 'Metadata' && error !== null),
    { error: { code: 'NETWORK_EXCEPTION' } },
  )
  const request = requests.find(({ api }) => api === 'Produce')
  t.match(request, { clientId: 'tester', address: broker.bootstrap, version: Produce.clientMax, error: null })
  t.ok((request?.durationMs ?? -1) >= 0)
  t.match(retried, whole([{ what: 'topic orders', failures: 1, error: { code: 'NETWORK_EXCEPTION' } }]))
  t.match(produced, whole([{ topic: 'orders', partition: 0, records: 2, error: null }]))
})

t.test('a pino logger', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  const lines: string[] = []
  const logger = pino({ level: 'debug' }, { write: (line: string) => void lines.push(line) })
  const client = createClient(t, broker.bootstrap, { logger })
  await client.admin().describeCluster()
  await client.close()
  const logged = lines.map((line) => JSON.parse(line) as { msg: string; address: string })
  t.match(logged[0], { msg: `connected to broker ${broker.bootstrap}`, address: broker.bootstrap })
})

t.test('the log says why a call waits', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  const warnings: string[] = []
  const ignore = (): void => {}
  const logger = {
    debug: ignore,
    info: ignore,
    warn: (_: object, message: string) => void warnings.push(message),
    error: ignore,
  }
  broker.on(Produce, (request) => broker.refuse(request, 'NOT_ENOUGH_REPLICAS'))
  const producer = createClient(t, broker.bootstrap, { logger }).producer()
  const sent = failure(producer.send({ topic: 'orders', value: 'x' }))
  await until('it has warned', () => warnings.length > 0)
  t.match(
    warnings[0],
    /^producer for orders-0: retrying after an error: .* too few replicas are in sync .* bring the missing/,
  )
  await producer.close({ timeoutMs: 0 })
  await sent

  warnings.length = 0
  const transport = loopTransport(t)
  const unconnected = createClient(t, `127.0.0.1:${await freePort()}`, { logger, transport })
  const listed = failure(unconnected.admin({ timeoutMs: 3_000 }).listTopics())
  await transport.clock.pass(2_000)
  t.match(warnings[0], /^list of topics: retrying after an error: .* refused the connection/)
  await listed
  t.equal(warnings.length, 1, 'once')
})

t.test('an error has a code, advice and a cause', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  const client = createClient(t, broker.bootstrap, { topicTimeoutMs: 0 })
  const error = await failure(client.producer().send({ topic: 'none', value: 'x' }))
  t.match(error, {
    name: 'BrokerRefused',
    code: 'UNKNOWN_TOPIC_OR_PARTITION',
    retriable: true,
    advice: /create the topic/,
  })
  t.equal((await failure(client.admin().describeTopics(['none']))).code, 'UNKNOWN_TOPIC_OR_PARTITION')
})
