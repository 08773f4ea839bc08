// @slow runs simulations
// @release
/** Updates beside an ordinary producer, whose records reach the leader more often than an update can. */
import t from 'tap'
import type { ProducerOptions } from '../../../client/client.ts'
import type { Stage } from '../simulated.ts'
import { openStock, simulatedTests, takeOne, topic } from './fixture.ts'

const test = simulatedTests(t)
const desk = { topic, key: 'desk', value: '1' }
const soon = { timeoutMs: 2_000 }
/** Long enough for several attempts. */
const briefly = { timeoutMs: 400 }

/** Delays the appends of the client 'far', and repeats `write` until the result is disposed. */
function keepWriting({ cluster, sleep }: Stage, write: () => Promise<unknown>): AsyncDisposable {
  cluster.faults.delayRequests({ api: 'ConditionalProduce', clientId: 'far', ms: 50 })
  let isDone = false
  const loop = async () => {
    while (!isDone) await Promise.all([write(), sleep(10)])
  }
  const running = loop()
  return {
    [Symbol.asyncDispose]: () => {
      isDone = true
      return running
    },
  }
}

const variants: [string, { isolateKeys?: true }, ProducerOptions][] = [
  ['without options', {}, {}],
  ['with isolateKeys and compression', { isolateKeys: true }, { compression: 'gzip' }],
]

for (const [title, options, producerOptions] of variants)
  test(`records of other keys starve no update ${title}`, async (t, stage) => {
    const stock = await openStock(stage.connect('far'), options)
    const producer = stage.client.producer(producerOptions)
    await using _ = keepWriting(stage, () => producer.send(desk))
    for (let i = 1; i <= 3; i++) t.equal(await stock.update('lamp', () => [stock.get('bulb') + 1], soon), i)
    await t.rejects(stock.update('desk', takeOne, briefly), { code: 'REQUEST_TIMED_OUT' })
  })

test('appends at an expected offset starve no update', async (t, stage) => {
  const stock = await openStock(stage.connect('far'))
  const producer = stage.client.producer()
  const records = [{ key: 'desk', value: '1' }]
  let expectedOffset = 0
  await using _ = keepWriting(stage, async () => {
    await producer.append({ topic, partition: 0, expectedOffset, records }).catch(() => {})
    expectedOffset++
  })
  t.equal(await stock.update('lamp', () => [1], soon), 1)
  await t.rejects(stock.update('desk', takeOne, briefly), { code: 'REQUEST_TIMED_OUT' })
})

test('an update does not pass the keys that it may depend on', async (t, stage) => {
  const stock = await openStock(stage.connect('far'))
  const producer = stage.client.producer()
  await using _ = keepWriting(stage, () => producer.send(desk))
  const starves = (decide: () => number[]) =>
    t.rejects(stock.update('lamp', decide, briefly), {
      code: 'REQUEST_TIMED_OUT',
      message: /a conflict with another write \(\d+ in all\); write with update/,
    })
  await starves(() => [stock.get('desk')])
  await starves(() => [stock.size])
  stock.watch(() => {})
  await starves(() => [1])
})

test('an update passes transactions once, although its response is lost', async (t, stage) => {
  const stock = await openStock(stage.connect('far'), { isolateKeys: true })
  const producer = stage.client.producer({ transactionalId: 'import' })
  {
    await using _ = keepWriting(stage, async () => {
      const transaction = producer.transaction()
      await transaction.send(desk)
      await transaction.abort()
    })
    t.equal(await stock.update('lamp', () => [1], soon), 1)
    let decisions = 0
    const decide = () => {
      if (++decisions === 2) stage.cluster.faults.dropResponses({ api: 'ConditionalProduce', times: 1 })
      return [1]
    }
    t.equal(await stock.update('lamp', decide), 2)
    t.equal(decisions, 2)
  }
  await stock.refresh()
  t.strictSame([...stock], [['lamp', 2]])
})

for (const read of ['has', 'size'])
  test(`an update warns once if ${read} reads other partitions`, async (t, { client, logged }) => {
    const stock = await openStock(client, { partitions: 2, partitionOf: (key) => key.length % 2 })
    await stock.update('lamp', () => [stock.get('lamp') + stock.get('desk')])
    t.strictSame(logged, [])
    for (const key of ['lamp', 'desk'])
      await stock.update(key, () => [read === 'has' ? Number(stock.has('chair')) : stock.size])
    t.match(logged, { length: 1, 0: /other partitions.*unique value the key/ })
  })

test('an update warns if size leaves out a key with a bad record', async (t, { client, logged }) => {
  const stock = await openStock(client, { isolateKeys: true })
  await client.producer().send({ ...desk, value: '{' })
  await stock.refresh()
  t.equal(await stock.update('lamp', () => [stock.size + 1]), 1)
  t.match(logged.join(), /leaves out the failed keys/)
})
