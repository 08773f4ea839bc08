import { runInNewContext } from 'node:vm'
import t, { type Test } from 'tap'
import { string } from '../../../client/base/serdes.ts'
import type { ProducerRecord } from '../../../client/client.ts'
import type { ClusterOptions } from '../../../src/testkit/embedded/embedded.ts'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor, valuesOf } from '../../testkit/embedded/fixture.ts'
import { fixture, numbers, values } from './fixture.ts'

const topic = 'jobs'
const name = 'lograft-deliver-at'
const hour = 3_600_000
const year = 8760 * hour

async function start(t: Test, options: ClusterOptions = {}) {
  const cluster = await clusterFor(t, { topics: [topic], ...options })
  return { cluster, client: clientFor(t, cluster) }
}

const outcomesOf = (sends: Promise<unknown>[]): Promise<string[]> =>
  Promise.all(sends.map((sent) => sent.then(() => 'stored', String)))

t.test('every way to send sets the header, in place of an earlier one', async (t) => {
  const { client } = await start(t)
  const deliverAt = Date.now() + hour
  const job = { value: 'a', deliverAt }
  const producer = client.producer({ compression: 'gzip' })
  await producer.append({ topic, partition: 0, expectedOffset: 0, records: [job] })
  await producer.send({ topic, ...job, headers: { [name]: '5' } })
  await producer.sendAll([{ topic, ...job, deliverAt: runInNewContext(`new Date(${deliverAt})`) as Date }])
  await ReadableStream.from([{ topic, ...job, deliverAt: deliverAt - 0.9 }]).pipeTo(producer.writable())
  await client
    .typed({ jobs: { value: string } })
    .producer()
    .send(topic, 'a', { deliverAt })
  await client.producer({ transactionalId: 'x' }).transaction((tx) => tx.send({ topic, ...job }))
  await producer.send({ topic, value: 'a', delayMs: hour, timestamp: 1 })
  const times: number[] = []
  for await (const { headers } of client.consumer({
    topics: [topic],
    from: 'beginning',
    stopAtEnd: true,
    isolation: 'read_uncommitted',
  }))
    times.push(...headers.filter(({ key }) => key === name).map(({ value }) => Number(value)))
  const relative = times.pop() ?? 0
  t.strictSame(times, Array(6).fill(deliverAt))
  t.ok(relative >= deliverAt && relative <= Date.now() + hour, 'delayMs counts from now')
})

t.test('invalid options are refused with their cause', async (t) => {
  const { producer } = await fixture(t)
  const cases: [object, RegExp][] = [
    [{ delayMs: 1, deliverAt: 1 }, /not both/],
    ...[-Infinity, Number.NaN, Infinity, '10m', null].map((delayMs): [object, RegExp] => [
      { delayMs },
      /^delayMs must/,
    ]),
    [{ deliverAt: new Date('soon') }, /not Invalid Date/],
    [{ deliverAt: '2027-01-31' }, /must be a Date/],
    [{ deliverAt: Date.now() * 1000 }, /year 9999/],
    [{ deliverAt: Date.now() / 1000 }, /looks like seconds/],
    [{ delayMs: '5000' }, /must be a number/],
    ...[600_000, 720 * hour, year].map((deliverAt): [object, RegExp] => [{ deliverAt }, /use delayMs/]),
  ]
  for (const [fields, message] of cases)
    await t.rejects(producer.send({ topic: 'orders', value: 'a', ...fields }), {
      name: 'InvalidArgument',
      message,
    })
})

t.test('a misspelled delay is refused in any record, unlike other unknown fields', async (t) => {
  const { client } = await start(t)
  const producer = client.producer()
  const send = (fields: object) => producer.send({ topic, value: 'a', ...fields })
  await send({ deliverAt: 0 })
  await t.resolves(send({ id: 1, delayed: true, deliveredAt: 1, delay: undefined }))
  for (const field of ['delay', 'delayMS', 'delayms', 'delay_ms'])
    await t.rejects(send({ id: 1, [field]: hour }), /did you mean 'delayMs'/)
  for (const field of ['deliverat', 'deliver_at', 'deliverAtMs'])
    await t.rejects(send({ [field]: Date.now() }), /did you mean 'deliverAt'/)
})

t.test('a delay that has just passed is due at once', async (t) => {
  const { client } = await start(t)
  const before = Date.now()
  await client.producer().send({ topic, value: 'a', delayMs: -3 })
  for await (const { headers } of client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true }))
    t.ok(Number(headers[0]?.value) >= before && Number(headers[0]?.value) <= Date.now())
})

t.test("other queues' options for a job are refused in the first record for a topic", async (t) => {
  const { client } = await start(t)
  const producer = client.producer()
  for (const option of ['jobId', 'attempts', 'priority', 'backoff'])
    await t.rejects(
      producer.send({ topic, value: 'a', [option]: 0 }),
      new RegExp(`no option '${option}'; \\w`),
    )
})

t.test('a delay beyond retention fails alone, and the other records keep their order', async (t) => {
  // One batch with more errors than a response lists, and then many batches in flight.
  for (const [count, options] of [
    [3300, {}],
    [60, { batchBytesMax: 400 }],
  ] as const) {
    const { cluster, client } = await start(t)
    const producer = client.producer(options)
    const all = numbers(count)
    const outcomes = await outcomesOf(
      all.map((value, i) => producer.send({ topic, value, delayMs: [undefined, year, hour][i % 3] })),
    )
    t.ok(outcomes.every((outcome, i) => (i % 3 === 1 ? /retention\.ms of jobs-0/ : /^stored$/).test(outcome)))
    t.equal((await valuesOf(cluster, topic)).join(), all.filter((_, i) => i % 3 !== 1).join())
    t.equal(producer.bufferedBytes, 0)
  }
})

t.test('a refused delay aborts its transaction, and the next one commits', async (t) => {
  const { cluster, client } = await start(t)
  const producer = client.producer({ transactionalId: 'x' })
  const commit = (delayMs: number) =>
    producer.transaction(
      (tx) =>
        void tx.sendAll([
          { topic, value: 'a' },
          { topic, value: 'b', delayMs },
        ]),
    )
  await t.rejects(commit(year), /retention/)
  await commit(hour)
  t.strictSame(await valuesOf(cluster, topic), ['a', 'b'])
})

t.test('only retention by age limits a delay', async (t) => {
  const topics = [
    { name: 'forever', configs: { 'retention.ms': -1 } },
    { name: 'compacted', configs: { 'cleanup.policy': 'compact' } },
    {
      name: 'tiered',
      configs: { 'remote.storage.enable': true, 'local.retention.ms': 0, 'retention.ms': 2 * year },
    },
    { name: 'both', configs: { 'cleanup.policy': 'compact,delete' } },
  ]
  const producer = (await start(t, { topics, tieredStorage: true })).client.producer()
  const sends = topics.map(({ name }) => producer.send({ topic: name, key: 'k', value: 'a', delayMs: year }))
  t.match(await outcomesOf(sends), whole([/^stored/, /^stored/, /^stored/, /retention/]))
})

t.test('Kafka gets no delayed record, but the others, and a copied header', async (t) => {
  const { client, broker, producer } = await fixture(t)
  const records: ProducerRecord[] = [
    { topic: 'orders', value: 'a' },
    { topic: 'orders', value: 'b'.repeat(200_000), delayMs: 1 },
    { topic: 'orders', value: 'c', headers: { [name]: '5' } },
  ]
  const send = (by = producer) => outcomesOf(records.map((record) => by.send(record)))
  const expected = [/^stored/, /cannot delay records/, /^stored/]
  t.match(await send(), whole(expected))
  t.match(await send(), whole(expected), 'with an open connection')
  t.strictSame(values(broker), ['a', 'c', 'a', 'c'])
  t.match(await send(client.producer({ acks: 0 })), whole(expected))
})

t.test('a batch with a delayed record stays within 64 KiB', async (t) => {
  const { cluster, client } = await start(t)
  // The records that fail together have shared a batch.
  const sizeOfFirstBatch = async (delayedIndex: number) => {
    cluster.faults.failRequests({ api: 'Produce', error: 'TOPIC_AUTHORIZATION_FAILED', times: 1 })
    const producer = client.producer()
    const sends = numbers(10).map((_, index) =>
      producer.send({
        topic,
        value: Buffer.alloc(10_000),
        delayMs: index === delayedIndex ? hour : undefined,
      }),
    )
    return (await outcomesOf(sends)).filter((outcome) => outcome !== 'stored').length
  }
  t.equal(await sizeOfFirstBatch(-1), 10, 'without delays')
  t.equal(await sizeOfFirstBatch(0), 6)
  t.equal(await sizeOfFirstBatch(8), 8, 'a delayed record does not join a larger batch')
})
