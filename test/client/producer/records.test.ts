/** What a producer makes of the records and signals that an application passes to it. */
import { getEventListeners } from 'node:events'
import t from 'tap'
import { fixture, numbers, values } from './fixture.ts'

t.test('buffers may be reused as soon as send has returned', async (t) => {
  const { broker, producer } = await fixture(t, { orders: 1 }, { bufferBytesMax: 1 })
  const bytes = Buffer.alloc(1)
  const sendReusing = (text: string) => {
    bytes.write(text)
    return producer.send({ topic: 'orders', key: bytes, value: bytes, headers: { h: bytes } })
  }
  // The first records wait for their topic, and the later ones for room.
  await Promise.all(['0', '1'].map(sendReusing))
  await Promise.all(['2', '3', '4'].map(sendReusing))
  t.same(
    broker.log('orders', 0).records.map(({ key, value, headers }) => `${key}${value}${headers[0]?.value}`),
    ['000', '111', '222', '333', '444'],
  )
})

t.test('headers may be any iterable of pairs', async (t) => {
  const { broker, producer } = await fixture(t)
  for (const headers of [
    new Headers({ a: '1' }),
    new URLSearchParams('a=1'),
    new Map([['a', '1']]).entries(),
  ])
    await producer.send({ topic: 'orders', value: 'x', headers })
  t.same(
    broker.log('orders', 0).records.map(({ headers }) => headers.map(({ key, value }) => `${key}=${value}`)),
    [['a=1'], ['a=1'], ['a=1']],
  )
})

t.test('calls that share a signal share one listener', async (t) => {
  const { client, producer } = await fixture(t, { orders: 1 }, { lingerMs: 60_000 })
  const stop = new AbortController()
  const { signal } = stop
  const send = (value: string) => producer.send({ topic: 'orders', value }, { signal })
  const calls = [...numbers(20).map(send), ...numbers(20).map(() => client.admin({ signal }).listTopics())]
  t.equal(getEventListeners(signal, 'abort').length, 1)
  await Promise.all([...calls, producer.flush()])
  t.equal(getEventListeners(signal, 'abort').length, 0)
  const aborted = numbers(3).map((value) => t.rejects(send(value), { code: 'ABORTED' }))
  stop.abort()
  await Promise.all(aborted)
})

t.test('a request timeout that the protocol cannot express is the nearest one that it can', async (t) => {
  const { broker, client } = await fixture(t)
  for (const requestTimeoutMs of [Infinity, 2 ** 40, 10_000 / 3])
    await client.producer({ requestTimeoutMs }).send({ topic: 'orders', value: 'x' })
  t.same(values(broker), ['x', 'x', 'x'])
})
