/** A request that fails before it is sent does not affect the others on its connection. */
import t, { type Test } from 'tap'
import { Connection } from '../../../client/connection/connection.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { loopTransport } from '../loop-transport.ts'
import { ScriptedBroker } from '../scripted-broker.ts'

/** A connection with one request in flight and one queued at most. The broker responds after `release`. */
async function start(t: Test) {
  const broker = await ScriptedBroker.listen(t)
  const received: (string | null | undefined)[] = []
  let release = (): void => {}
  const released = new Promise<void>((resolve) => {
    release = resolve
  })
  broker.on(Metadata, async (request) => {
    received.push(request.topics?.[0]?.name)
    await released
    return broker.metadata(request)
  })
  const { net, clock } = loopTransport(t)
  const stream = await net.connect({ host: '127.0.0.1', port: broker.port, timeoutMs: Infinity })
  const limits = { inFlightMax: 1, queueMax: 1, responseBytesMax: 1 << 20 }
  const connection = new Connection(stream, { address: 'broker', clientId: 'c', clock, ...limits })
  const request = (name: string, timeoutMs = 60_000) =>
    connection.send(Metadata, { topics: [{ name }] }, 8, timeoutMs)
  return { request, release, received, stream }
}

t.test('a full queue refuses requests until it has drained', async (t) => {
  const { request, release, received } = await start(t)
  const accepted = [request('a'), request('b')]
  await t.rejects(request('c'), { code: 'BUFFER_EXHAUSTED', retriable: true, mayHaveSucceeded: false })
  release()
  await Promise.all(accepted)
  await request('d')
  t.strictSame(received, ['a', 'b', 'd'])
})

t.test('a request that times out in the queue is never sent', async (t) => {
  const { request, release, received } = await start(t)
  const first = request('a')
  await t.rejects(request('b', 5), { name: 'TimedOut' })
  release()
  await Promise.all([first, request('c')])
  t.strictSame(received, ['a', 'c'])
})

t.test('a request that cannot be encoded leaves the connection usable', async (t) => {
  const { request, release, received } = await start(t)
  release()
  await t.rejects(request('x'.repeat(2 ** 15)), { code: 'INVALID_REQUEST', message: /^Metadata: / })
  await request('a')
  t.strictSame(received, ['a'])
})

t.test('no request is sent after an unsolicited response', async (t) => {
  const { request, release, received, stream } = await start(t)
  release()
  await request('a')
  stream.onData(Buffer.from([0, 0, 0, 4, 0, 0, 0, 2]))
  await t.rejects(request('b'), { name: 'NotKafka', message: /a response without a request/ })
  t.strictSame(received, ['a'])
})
