// @slow runs simulations
/** Updates beside an ordinary producer, whose records reach the leader more often than an update can. */
import t from 'tap'
import { json, type ProducerOptions } from '../../../client/client.ts'
import type { Stage } from '../simulated.ts'
import { openStock, simulatedTests, topic } from './fixture.ts'

const test = simulatedTests(t)
const desk = { topic, key: 'desk', value: '1' }
const soon = { timeoutMs: 2_000 }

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

async function outlasts({ sleep }: Stage, work: Promise<unknown>, ms: number): Promise<boolean> {
  const isLate = await Promise.race([work.then(() => false), sleep(ms).then(() => true)])
  await work
  return isLate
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
})

test('a producer starves no update of a key with a serde', async (t, stage) => {
  const rows = await stage
    .connect('far')
    .typed({ [topic]: { key: json<{ id: number }>(), value: json<number>() } })
    .table(topic)
  const producer = stage.client.producer()
  await using _ = keepWriting(stage, () => producer.send({ ...desk, key: '{"id":2}' }))
  for (let i = 1; i <= 3; i++) t.equal(await rows.update({ id: 1 }, (count = 0) => count + 1, soon), i)
})

for (const sender of ['another', 'the same'])
  test(
    `an update that depends on a producer of ${sender} client sees all its records`,
    async (t, stage) => {
      const far = stage.connect('far')
      const stock = await openStock(far)
      const producer = (sender === 'another' ? stage.client : far).producer()
      let [sent, watched] = [0, 0]
      stock.watch(() => watched++)
      await using _ = keepWriting(stage, () => producer.send({ ...desk, key: `desk-${sent++}` }))
      // Each record has a new key, so the number of keys is the offset of the next record.
      for (const [key, count] of Object.entries({
        size: () => stock.size,
        loop: () => [...stock].length,
        watch: () => watched,
      })) {
        const seen = await stock.update(key, () => [count()], soon)
        t.equal(`${(await stage.cluster.records(topic))[seen]?.key}`, key)
      }
    },
    { nodes: 3 },
  )

test('a producer and two busy instances all make progress with one key', async (t, stage) => {
  const [far, near] = [await openStock(stage.connect('far')), await openStock(stage.connect('near'))]
  const producer = stage.client.producer()
  let [sent, updated] = [0, 0]
  {
    await using _producing = keepWriting(stage, () => producer.send(desk).then(() => sent++))
    await using _updating = keepWriting(stage, () =>
      near.update('desk', () => [1], soon).then(() => updated++),
    )
    for (let i = 0; i < 10; i++) await far.update('desk', () => [1], soon)
  }
  t.ok(sent > 10 && updated > 10, `${sent} records and ${updated} updates`)
  t.equal(await far.update('desk', () => []), sent + updated + 10)
})

for (const [title, durations, reads, clients] of [
  ['short', [0], 'size', 'own'],
  ['long', [5_000], 'size', 'own'],
  ['overlapping', [100, 170, 230], 'size', 'own'],
  ['long overlapping', [4_000, 5_300, 12_000], 'key', 'own'],
  ["one client's", [20, 33], 'key', 'shared'],
  ["one client's", [20, 33], 'size', 'shared'],
] as const)
  test(`${title} transactions starve no update that reads the ${reads}, and do not stall`, async (t, stage) => {
    const stock = await openStock(stage.connect('far'), { isolateKeys: true })
    let stalls = 0
    const writers = durations.map((ms) => {
      const client = clients === 'shared' ? stage.client : stage.connect(`import-${ms}`)
      const producer = client.producer({ transactionalId: `import-${ms}` })
      return keepWriting(stage, async () => {
        const transaction = producer.transaction()
        if (await outlasts(stage, transaction.send(desk), 500)) stalls++
        await stage.sleep(ms)
        await transaction.send(desk)
        await transaction.commit()
      })
    })
    await stage.sleep(2_000)
    stalls = 0
    const decide = () => [reads === 'size' && stock.size > 2 ? 0 : 1]
    const timeoutMs = 8_000 + 3 * Math.max(...durations)
    for (let i = 1; i <= 3; i++) t.equal(await stock.update('lamp', decide, { timeoutMs }), i)
    for (const writer of writers) await writer[Symbol.asyncDispose]()
    t.equal(stalls, 0)
  })

test('updates of other keys delay no producer, and need one attempt each', async (t, stage) => {
  const stock = await openStock(stage.connect('far'))
  const producer = stage.client.producer()
  await producer.send(desk)
  let [delays, decisions] = [0, 0]
  await using _ = keepWriting(stage, async () => {
    if (await outlasts(stage, producer.send(desk), 35)) delays++
  })
  for (let i = 0; i < 10; i++) await stock.update('lamp', () => [++decisions], soon)
  t.strictSame({ delays, decisions }, { delays: 0, decisions: 11 })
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
      if (++decisions === 1) stage.cluster.faults.dropResponses({ api: 'ConditionalProduce', times: 1 })
      return [1]
    }
    t.equal(await stock.update('lamp', decide), 2)
    t.equal(decisions, 1)
  }
  await stock.refresh()
  t.strictSame([...stock], [['lamp', 2]])
})

test('an update beside a producer is written once, although responses are lost', async (t, stage) => {
  const stock = await openStock(stage.connect('far'), { isolateKeys: true })
  const producer = stage.client.producer()
  await using _ = keepWriting(stage, () => producer.send(desk))
  for (let lost = 1; lost <= 3; lost++) {
    let decisions = 0
    const decide = () => {
      if (++decisions === lost) stage.cluster.faults.dropResponses({ api: 'ConditionalProduce', times: 1 })
      return [stock.size > 2 ? 0 : 1]
    }
    t.equal(await stock.update('lamp', decide), lost)
  }
  t.equal(await stock.update('lamp', () => []), 3)
})

for (const [fault, producerOptions] of [
  ['no fault', { acks: 0 }],
  ['a lost connection', {}],
  ['a failover', {}],
] as const)
  test(
    `paused batches keep their order after ${fault}, and an update of their key misses none`,
    async (t, stage) => {
      const { cluster } = stage
      const stock = await openStock(stage.connect('far'), {
        evolve: (count) => count + 1,
        replicationFactor: 3,
      })
      const producer = stage.client.producer(producerOptions)
      const sends: Promise<unknown>[] = []
      const injectFault = async () => {
        await stage.sleep(25)
        if (fault === 'a failover') await (await cluster.leader(topic)).kill()
        if (fault === 'a lost connection') cluster.faults.disconnect({ api: 'Produce', times: 1 })
      }
      const faults: Promise<void>[] = []
      {
        await using _ = keepWriting(stage, async () =>
          sends.push(producer.send({ ...desk, value: `${sends.length}` })),
        )
        await sends[0]
        let decisions = 0
        for (let i = 0; i < 2; i++)
          await stock.update('desk', (count) => {
            // Producers wait during the third attempt.
            if (++decisions === 3) faults.push(injectFault())
            return [-1 - count]
          })
      }
      await Promise.all([...sends, ...faults, stage.sleep(100)])
      const values = (await cluster.records(topic)).map(({ value }) => Number(`${value}`))
      t.equal(faults.length, 1)
      t.strictSame(
        values.filter((value) => value >= 0),
        [...sends.keys()],
      )
      const missed = values.flatMap((value, offset) => (value < 0 ? [offset + 1 + value] : []))
      t.strictSame(missed, [0, 0])
    },
    { nodes: 3 },
  )

test('an update whose attempts outlast a turn times out, and says why', async (t, stage) => {
  const stock = await openStock(stage.connect('slow'))
  const producer = stage.client.producer()
  stage.cluster.faults.delayRequests({ api: 'ConditionalProduce', clientId: 'slow', ms: 3_200 })
  await using _ = keepWriting(stage, () => producer.send(desk))
  await t.rejects(
    stock.update('lamp', () => [stock.size], { timeoutMs: 11_000 }),
    {
      code: 'REQUEST_TIMED_OUT',
      message: /a conflict with another write \(3 in all\)/,
      advice: /makes every record conflict/,
    },
  )
})
