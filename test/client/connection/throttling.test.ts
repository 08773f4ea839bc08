import t from 'tap'
import { nodeTransport } from '../../../client/base/transport.ts'
import { Connection } from '../../../client/connection/connection.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { ScriptedBroker } from '../scripted-broker.ts'
import { watch } from '../watch.ts'

t.test('a throttled connection pauses, and the pause does not count towards timeouts', async (t) => {
  const broker = await ScriptedBroker.listen(t)
  const events = watch(t, 'throttled')
  const arrivals: number[] = []
  // The test advances the clock and fires the timer itself.
  let now = 1
  let timer = { at: 0, callback: () => {} }
  const setTimer = (delayMs: number, callback: () => void) => {
    timer = { at: now + delayMs, callback }
    return { cancel: () => {} }
  }
  broker.on(Metadata, (request) => ({
    ...broker.metadata(request),
    throttleTimeMs: arrivals.push(now) === 1 ? 5_000 : 0,
  }))
  const stream = await nodeTransport.net.connect({ host: '127.0.0.1', port: broker.port, timeoutMs: 60_000 })
  const connection = new Connection(stream, {
    ...{ address: 'broker', clientId: 'c', inFlightMax: 1, queueMax: 9, responseBytesMax: 1 << 20 },
    clock: { ...nodeTransport.clock, monotonic: () => now, setTimer },
  })
  const request = () => connection.send(Metadata, { topics: [] }, 9, 1_000)
  const [first, queued] = [request(), request()]
  await first
  const responses = Promise.all([queued, request()])
  for (let i = 0; i < 5 && now < 5_001; i++) {
    now = timer.at
    timer.callback()
  }
  await responses
  t.strictSame(arrivals, [1, 5_001, 5_001])
  t.strictSame(events, [{ clientId: 'c', address: 'broker', api: 'Metadata', throttleTimeMs: 5_000 }])
})
