// @slow simulates 9 and 15 brokers, whose costs must not grow faster than their cluster
import t from 'tap'
import type { Results } from '../../bench/benchmark.ts'
import { readResults, runOf, valueIn } from '../../bench/results.ts'
import { excessesIn } from '../../bench/scale/growth.ts'
import { servingMetric } from '../../bench/scale/phases.ts'
import { scale } from '../../bench/scale/scale.ts'
import { frameCounter } from '../../bench/scale/traffic-meter.ts'
import { beginFrame, endFrame } from '../../src/peers/frames.ts'

t.setTimeout(300_000)

t.test(
  'in small clusters counts grow no faster than the manual says, and a lost rack loses no record',
  async (t) => {
    const results: Results = {}
    for await (const [{ name }, samples] of scale.run(scale.scenarios, { quick: true, run: 1 }))
      results[name] = [runOf(samples)]
    const countOf = (phase: string, metric: string, brokers: number) =>
      valueIn(results[phase] ?? [], metric, `${brokers} brokers`)?.median ?? Number.NaN
    // At startup the controller sends each broker's registration to every broker, so the controller's cost may grow
    // quadratically with the number of brokers.
    t.strictSame(
      excessesIn(results).filter((excess) => !excess.startsWith('start: controller: ')),
      [],
    )
    for (const metric of ['controller: messages', 'controller: kB'])
      t.ok(countOf('start', metric, 15) / countOf('start', metric, 9) < (15 / 9) ** 2, metric)
    t.ok(countOf('rack', 'acknowledged records, none lost', 15) > 1000)
    const perFurtherPeer =
      (countOf('idle', 'broker: messages', 15) - countOf('idle', 'broker: messages', 9)) / 6
    t.ok(
      perFurtherPeer < 0.2,
      `an idle broker pays ${perFurtherPeer} messages a second for a broker it shares nothing with`,
    )
  },
)

t.test('the published results have no excess', async (t) => {
  const results = readResults('scale')
  t.strictSame(
    Object.keys(results),
    scale.scenarios.map(({ name }) => name),
  )
  t.strictSame(excessesIn(results), [])
})

t.test('growth beyond the number of peers, and a wait that more than doubles, are named', async (t) => {
  const sample = (linear: number, square: number, ms: number) => [{ linear, square, [servingMetric]: ms }]
  const samples = {
    '3 brokers': sample(2, 4, 10),
    '5 brokers': sample(4, 16, 15),
    '9 brokers': sample(8, 32, 25),
  }
  t.strictSame(excessesIn({ rack: [runOf(samples)] }), [
    'rack: square grows 4.00 times from 3 brokers to 5 brokers',
    `rack: ${servingMetric} grows 2.50 times from 3 brokers to 9 brokers`,
  ])
})

t.test('connections are judged by the number of peers, whatever a smaller cluster had', async (t) => {
  const samples = {
    '3 brokers': [{ connections: 6 }],
    '5 brokers': [{ connections: 16 }],
    '9 brokers': [{ connections: 33 }],
  }
  t.strictSame(excessesIn({ rack: [runOf(samples)] }), ['rack: connections exceed 4 per peer with 9 brokers'])
})

t.test('frames are counted wherever the stream is cut', async (t) => {
  const frames = [0, 1, 300].map((bytes) => endFrame(beginFrame(7), [Buffer.alloc(bytes, 0xff)]))
  const stream = Buffer.concat(frames.flatMap(({ pieces }) => pieces))
  for (const step of [1, 3, 17, 18, stream.length]) {
    const count = frameCounter()
    let counted = 0
    for (let at = 0; at < stream.length; at += step) counted += count(stream.subarray(at, at + step))
    t.equal(counted, 3, `in pieces of ${step} bytes`)
  }
})
