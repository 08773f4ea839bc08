/** The producer against a scripted broker: records, partitions, limits, topics, acks and flush. */
import { Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { ReadableStream } from 'node:stream/web'
import t from 'tap'
import type { Headers } from '../../../client/base/record.ts'
import { Client } from '../../../client/client.ts'
import { InitProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { codecOf } from '../../../src/records/batch.ts'
import { codecs } from '../../../src/records/codecs.ts'
import { hangUp, silence, stall } from '../scripted-broker.ts'
import { fixture, numbers, values } from './fixture.ts'

t.test('send resolves with the metadata of the record, whose bytes arrive unchanged', async (t) => {
  const { broker, producer } = await fixture(t, { orders: 3 })
  const place = await producer.send({
    topic: 'orders',
    partition: 2,
    key: 'k',
    value: Buffer.from([0, 255, 10]),
    headers: [
      ['a', '1'],
      ['a', null],
    ],
    timestamp: 1_700_000_000_000,
  })
  t.same(place, { topic: 'orders', partition: 2, offset: 0, timestamp: 1_700_000_000_000 })
  const [record] = broker.log('orders', 2).records
  t.match(record, { key: Buffer.from('k'), value: Buffer.from([0, 255, 10]), timestamp: 1_700_000_000_000 })
  t.same(record?.headers, [
    { key: 'a', value: Buffer.from('1') },
    { key: 'a', value: null },
  ])
  const places = await producer.sendAll([
    { topic: 'orders', partition: 0, value: null },
    { topic: 'orders', partition: 0, value: '', headers: { h: 'v' } },
  ])
  t.same(
    places.map(({ offset }) => offset),
    [0, 1],
  )
  t.same(
    broker.log('orders', 0).records.map(({ value }) => value),
    [null, Buffer.alloc(0)],
    'a tombstone is not an empty value',
  )
  t.same(await producer.sendAll([]), [])
})

t.test('keys choose the same partition as in Java, records without keys share a batch', async (t) => {
  const { broker, producer } = await fixture(t, { orders: 10 })
  const { partition } = await producer.send({ topic: 'orders', key: 'foobar', value: '' })
  t.equal(partition, (-790332482 & 0x7fffffff) % 10)
  const before = broker.seen.length
  await Promise.all(numbers(100).map((value) => producer.send({ topic: 'orders', value })))
  t.ok(broker.seen.length - before <= 2, 'records without keys share a batch')
})

for (const compression of codecs) {
  t.test(`compression ${compression}`, async (t) => {
    const { broker, producer } = await fixture(t, { orders: 1 }, { compression })
    const seen: string[] = []
    broker.on(Produce, (request) => {
      const [bytes] = request.topicData[0]?.partitionData[0]?.records ?? []
      if (bytes !== undefined) seen.push(codecOf(bytes, 0))
      return broker.produce(request)
    })
    await producer.sendAll(numbers(500).map((value) => ({ topic: 'orders', value })))
    t.same(values(broker), numbers(500))
    t.ok(seen.every((codec) => codec === compression))
  })
}

t.test('limits', async (t) => {
  await t.test('a record above requestBytesMax fails without a request', async (t) => {
    const { broker, producer } = await fixture(t, { orders: 1 }, { requestBytesMax: 1000 })
    await t.rejects(producer.send({ topic: 'orders', value: 'x'.repeat(1000) }), {
      code: 'MESSAGE_TOO_LARGE',
      message: /over the limit of 1000/,
    })
    t.notOk(broker.seen.some(({ api }) => api === 'Produce'))
  })
  await t.test('above bufferBytesMax records wait, in order', async (t) => {
    const { broker, clock, producer } = await fixture(
      t,
      { orders: 1 },
      { bufferBytesMax: 2_000, batchBytesMax: 500 },
    )
    let release = (): void => {}
    const held = new Promise<void>((resolve) => {
      release = resolve
    })
    broker.on(Produce, async (request) => {
      await held
      return broker.produce(request)
    })
    await producer.enqueue({ topic: 'orders', value: 'first' }, () => {})
    let accepted = 0
    const sends = numbers(200).map((value) => producer.send({ topic: 'orders', value: value.padStart(50) }))
    for (const send of sends) send.then(() => accepted++).catch(() => {})
    await clock.pass(50)
    t.ok(producer.bufferedBytes < 2_200, `${producer.bufferedBytes} bytes`)
    t.equal(accepted, 0)
    release()
    await Promise.all(sends)
    t.same(values(broker).slice(1).map(Number), numbers(200).map(Number))
    t.equal(producer.bufferedBytes, 0)
  })
  await t.test('the wait for room is limited in time and number', async (t) => {
    const options = { bufferBytesMax: 100, waitTimeoutMs: 500, waitingMax: 2 }
    const { broker, producer } = await fixture(t, { orders: 1 }, options)
    broker.on(Produce, () => stall)
    await producer.enqueue({ topic: 'orders', value: 'x'.repeat(200) }, () => {})
    const sends = ['a', 'b', 'c'].map((value) =>
      producer.send({ topic: 'orders', value }).catch((e: unknown) => e),
    )
    t.match(await sends[2], { code: 'BUFFER_EXHAUSTED', message: /2 records are already waiting/ })
    t.match(await sends[0], { code: 'BUFFER_EXHAUSTED', retriable: true })
  })
})

t.test('flush under load', async (t) => {
  await t.test('a full buffer ends the linger', async (t) => {
    const { producer } = await fixture(t, { orders: 1 }, { bufferBytesMax: 1_000, lingerMs: 60_000 })
    const sent = producer.sendAll(numbers(50).map((n) => ({ topic: 'orders', value: n.padStart(100) })))
    await producer.flush()
    t.equal((await sent).length, 50)
  })
  await t.test('flush does not wait for records that are sent after it', async (t) => {
    const { producer } = await fixture(t, { orders: 1 }, { bufferBytesMax: 200 })
    let isFlushed = false
    let laterCount = 0
    const senders = numbers(20).map(async (value) => {
      for (; !isFlushed && laterCount < 2_000; laterCount++)
        await producer.send({ topic: 'orders', value: value.padStart(100) })
    })
    await producer.flush()
    isFlushed = true
    t.ok(laterCount < 2_000, `${laterCount} others were stored first`)
    await Promise.all(senders)
  })
})

t.test('topics', async (t) => {
  await t.test('a missing topic is created on request and awaited', async (t) => {
    const { broker, producer } = await fixture(t)
    let asked = 0
    broker.on(Metadata, (request) => {
      if (
        request.allowAutoTopicCreation &&
        request.topics?.some(({ name }) => name === 'new') &&
        ++asked === 2
      ) {
        broker.addTopic('new', 1)
      }
      return broker.metadata(request)
    })
    t.match(await producer.send({ topic: 'new', value: 'x' }), { topic: 'new', offset: 0 })
    await t.rejects(producer.send({ topic: 'orders', partition: 7, value: 'x' }), {
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
      message: /orders-7: no such partition, the topic has 1/,
    })
  })
  await t.test('a topic that does not appear fails only its own records', async (t) => {
    const { producer } = await fixture(t)
    const missing = producer.send({ topic: 'missing', value: 'x' })
    await producer.send({ topic: 'orders', value: 'x' })
    await t.rejects(missing, { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  })
})

t.test('acks 0 and 1', async (t) => {
  const { broker, client } = await fixture(t)
  broker.on(Produce, (request) => {
    const answer = broker.produce(request)
    return request.acks === 0 ? silence : answer
  })
  t.match(await client.producer({ acks: 0 }).send({ topic: 'orders', value: 'a' }), { offset: -1 })
  t.match(await client.producer({ acks: 1 }).send({ topic: 'orders', value: 'b' }), { offset: 1 })
  t.same(values(broker), ['a', 'b'])
  t.notOk(
    broker.seen.some(({ api }) => api === 'InitProducerId'),
    'neither can be idempotent',
  )
})

t.test('a lost connection may cost records with acks 0, which the client logs', async (t) => {
  const { broker } = await fixture(t)
  broker.on(Produce, () => hangUp)
  const warned = new Promise<string>((resolve) => {
    const ignore = (): void => {}
    const logger = {
      debug: ignore,
      info: ignore,
      warn: (_: object, text: string) => resolve(text),
      error: ignore,
    }
    const client = new Client({ bootstrap: broker.bootstrap, logger })
    t.teardown(() => client.close())
    void client.producer({ acks: 0 }).send({ topic: 'orders', value: 'a' })
  })
  t.match(await warned, /^lost the connection to broker .*: records sent with acks 0 may be lost/)
})

t.test('linger, flush and close', async (t) => {
  const { broker, client, clock } = await fixture(t)
  const producer = client.producer({ lingerMs: 60_000 })
  const sent = producer.send({ topic: 'orders', value: 'a' })
  await producer.flush()
  t.match(await sent, { offset: 0 }, 'flush does not wait for the linger')
  const last = producer.send({ topic: 'orders', value: 'b' })
  await producer.close()
  t.match(await last, { offset: 1 }, 'close also ends the linger')
  const lingering = client.producer({ lingerMs: 30 })
  const before = broker.seen.filter(({ api }) => api === 'Produce').length
  await Promise.all([
    lingering.send({ topic: 'orders', value: 'c' }),
    clock.pass(10).then(() => lingering.send({ topic: 'orders', value: 'd' })),
  ])
  t.equal(broker.seen.filter(({ api }) => api === 'Produce').length, before + 1, 'one batch for both')

  broker.on(Produce, () => stall)
  const stuck = client.producer()
  const hopeless = stuck.send({ topic: 'orders', value: 'e' }).catch((error: unknown) => error)
  await stuck.close({ timeoutMs: 30 })
  t.match(
    await hopeless,
    { code: 'CLIENT_CLOSED', message: /may or may not be stored/ },
    'close respects its timeout',
  )
})

t.test('headers in every form, also as a consumer gives them', async (t) => {
  const { broker, producer } = await fixture(t)
  const stored = [
    { key: 'a', value: Buffer.from('1') },
    { key: 'b', value: null },
  ]
  const pairs: [string, string | null][] = [
    ['a', '1'],
    ['b', null],
  ]
  const forms: (Headers | undefined)[] = [{ a: '1', b: null }, pairs, new Map(pairs), stored]
  for (const headers of forms) await producer.send({ topic: 'orders', value: 'x', headers })
  const [record] = broker.log('orders', 0).records
  await producer.send({ topic: 'orders', value: 'x', headers: record?.headers })
  for (const { headers } of broker.log('orders', 0).records) t.same(headers, stored)
  t.equal(broker.log('orders', 0).records.length, 5)
  for (const headers of ['a=1', [{ a: '1' }], [null]] as unknown as Headers[]) {
    await t.rejects(producer.send({ topic: 'orders', value: 'x', headers }), { message: /^headers must be/ })
  }
})

t.test('an invalid topic or partition is refused by name', async (t) => {
  const { client, producer } = await fixture(t, { orders: 2 })
  for (const partition of [-1, 0.5, Number.NaN, Infinity, '1' as unknown as number]) {
    const refused = { code: 'INVALID_ARGUMENT', message: /^partition must be/ }
    await t.rejects(producer.send({ topic: 'orders', partition, value: 'x' }), refused, `${partition}`)
    const chosen = client.producer({ partitioner: () => partition })
    const answer = { code: 'INVALID_ARGUMENT', message: /^partitioner must return a partition from 0 to 1/ }
    if (typeof partition === 'number')
      await t.rejects(chosen.send({ topic: 'orders', value: 'x' }), answer, `partitioner: ${partition}`)
  }
  for (const topic of ['', undefined as unknown as string]) {
    await t.rejects(producer.send({ topic, value: 'x' }), { message: /^topic must be/ })
  }
  const broken = client.producer({
    partitioner: () => {
      throw new Error('broken')
    },
  })
  await t.rejects(broken.send({ topic: 'orders', value: 'x' }), { message: 'broken' })
})

t.test('a refused producer id fails all records of an idempotent producer', async (t) => {
  const { broker, producer } = await fixture(t)
  broker.on(InitProducerId, () => ({ errorCode: 31, producerId: -1, producerEpoch: -1 }))
  await t.rejects(producer.send({ topic: 'orders', value: 'x' }), {
    code: 'CLUSTER_AUTHORIZATION_FAILED',
    advice: /Write on some topic/,
  })
})

t.test('a pipeline into the producer', async (t) => {
  const { broker, producer } = await fixture(
    t,
    { orders: 1 },
    { bufferBytesMax: 5_000, batchBytesMax: 1_000 },
  )
  let most = 0
  async function* records(count: number) {
    for (let n = 0; n < count; n++) {
      most = Math.max(most, producer.bufferedBytes)
      yield { topic: 'orders', value: `${n}` }
    }
  }
  await pipeline(records(2_000), Writable.fromWeb(producer.writable(), { objectMode: true }))
  t.same(
    values(broker),
    Array.from({ length: 2_000 }, (_, n) => `${n}`),
    'acknowledged, in order, when it ends',
  )
  t.ok(most < 6_000, `never more than it may hold: ${most}`)
  await t.rejects(
    ReadableStream.from([{ topic: 'orders', value: 1 as unknown as string }]).pipeTo(producer.writable()),
    { code: 'INVALID_ARGUMENT' },
    'and fails when a record does',
  )
})
