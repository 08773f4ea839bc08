/** Producing and consuming records: codecs, start positions, seek, pause, back-pressure and transactions. */
import type { Test } from 'tap'
import type { ConsumerRecord } from '../../../client/base/record.ts'
import { codecs } from '../../../src/records/codecs.ts'
import { whole } from '../../support/whole.ts'
import { failure } from '../failure.ts'
import { type ContractContext, readAll, values } from './context.ts'

export async function records(t: Test, { client, newTopic, fill }: ContractContext): Promise<void> {
  await t.test('records arrive unchanged with every codec', async (t) => {
    const topic = await newTopic(3)
    const wanted = new Map<string, Buffer | null>()
    for (const compression of codecs) {
      const producer = client.producer({ compression, batchBytesMax: 4_000 })
      await producer.sendAll(
        Array.from({ length: 300 }, (_, i) => {
          const key = `${compression}-${i}`
          const value = i % 50 === 0 ? null : Buffer.alloc(i * 3, `${key} `)
          wanted.set(key, value)
          return {
            topic,
            key,
            value,
            headers: { codec: compression, empty: null },
            timestamp: 1_700_000_000_000 + i,
          }
        }),
      )
      await producer.close()
    }
    const records = await readAll(client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true }))
    t.equal(records.length, wanted.size)
    for (const { key, value, headers, timestamp } of records) {
      const name = String(key)
      const expected = wanted.get(name)
      if (expected === undefined || !(value === expected || (value !== null && expected?.equals(value))))
        t.fail(name)
      if (String(headers[0]?.value) !== name.split('-')[0] || headers[1]?.value !== null)
        t.fail(`headers of ${name}`)
      if (timestamp !== 1_700_000_000_000 + Number(name.split('-')[1])) t.fail(`timestamp of ${name}`)
    }
    for (const partition of [0, 1, 2]) {
      const offsets = records.filter((record) => record.partition === partition).map(({ offset }) => offset)
      t.same(offsets, [...offsets.keys()], `partition ${partition} is dense and in order`)
    }
  })

  await t.test('start positions of a consumer', async (t) => {
    const topic = await newTopic()
    await fill(topic, 100)
    const from = async (position: NonNullable<Parameters<typeof client.consumer>[0]['from']>) =>
      values(await readAll(client.consumer({ topics: [topic], from: position, stopAtEnd: true })))
    t.equal((await from('beginning')).length, 100)
    t.same(await from('end'), [])
    t.same(await from(97), ['0/97', '0/98', '0/99'])
    t.same(await from({ timestamp: 1_700_000_000_098 }), ['0/98', '0/99'])
    t.same(await from({ timestamp: 1_800_000_000_000 }), [], 'a timestamp after the last record is the end')
    t.equal((await from({ timestamp: 0 })).length, 100)

    const each = client.consumer({ assignments: [{ topic, partition: 0, from: 99 }], stopAtEnd: true })
    t.same(values(await readAll(each)), ['0/99'], 'the start position of a single partition')

    const past = client.consumer({ topics: [topic], from: 5_000, stopAtEnd: true })
    t.same(await readAll(past), [], 'with stopAtEnd there is nothing to read')
    t.match(
      past.positions,
      whole([{ position: 100 }]),
      'and the position is the end, which a group may commit',
    )

    const beyond = client.consumer({ topics: [topic], from: 5_000 })
    t.equal((await failure(readAll(beyond))).code, 'NO_OFFSET', 'an offset outside the log is an error')
    const reset = client.consumer({ topics: [topic], from: 5_000, offsetReset: 'earliest' })
    for await (const record of reset) {
      t.equal(record.offset, 0, 'offsetReset applies')
      break
    }
    await Promise.all([past.close(), beyond.close(), reset.close()])
  })

  await t.test('seek, pause, batches and close', async (t) => {
    const topic = await newTopic(2)
    await fill(topic, 50, 0)
    await fill(topic, 50, 1)
    const consumer = client.consumer({ topics: [topic], from: 'beginning' })
    const seen: ConsumerRecord[] = []
    for await (const record of consumer) {
      seen.push(record)
      if (seen.length === 100) break
    }
    t.same(seen.map(({ value }) => String(value)).sort().length, 100)
    consumer.pause([{ topic, partition: 0 }])
    consumer.seek({ topic, partition: 0 }, 'beginning')
    consumer.seek({ topic, partition: 1 }, 40)
    const again: ConsumerRecord[] = []
    for await (const record of consumer) {
      again.push(record)
      if (again.length === 10) break
    }
    t.same(
      values(again),
      Array.from({ length: 10 }, (_, i) => `1/${40 + i}`),
      'the paused partition is silent',
    )
    consumer.resume([{ topic, partition: 0 }])
    let batches = 0
    let count = 0
    for await (const batch of consumer.batches()) {
      batches++
      if (batch.partition === 0) count += batch.records.length
      t.ok(batch.records.every((record) => record.partition === batch.partition))
      t.equal(batch.highWatermark, 50)
      if (count === 50) break
    }
    t.ok(batches <= 5, 'batches have many records')
    t.throws(() => consumer.seek({ topic: 'other', partition: 0 }, 0), { code: 'INVALID_ARGUMENT' })

    // Both loops were left before their last item was processed.
    for (const partition of [0, 1]) consumer.seek({ topic, partition }, 50)
    const waiting = consumer[Symbol.asyncIterator]().next()
    await fill(topic, 1, 0)
    t.match(await waiting, { done: false, value: { offset: 50 } }, 'a record that is sent later')
    const last = consumer[Symbol.asyncIterator]().next()
    await consumer.close()
    t.same(await last, { value: undefined, done: true }, 'close ends the loop')
  })

  await t.test('a slow consumer receives all records within its buffer limits', async (t) => {
    const topic = await newTopic(4)
    const producer = client.producer()
    const value = Buffer.alloc(10_000)
    await producer.sendAll(Array.from({ length: 400 }, (_, i) => ({ topic, partition: i % 4, value })))
    const consumer = client.consumer({
      topics: [topic],
      from: 'beginning',
      stopAtEnd: true,
      partitionBytesMax: 20_000,
      fetchBytesMax: 50_000,
      prefetchBytesMax: 100_000,
    })
    let count = 0
    for await (const _ of consumer)
      if (++count % 40 === 0) await new Promise((resolve) => setTimeout(resolve, 5))
    t.equal(count, 400)
  })

  await t.test('a busy loop over fetched records yields to the event loop', async (t) => {
    const topic = await newTopic()
    await fill(topic, 3_000)
    let turns = 0
    let isOver = false
    const turn = (): void => {
      turns++
      if (!isOver) setImmediate(turn)
    }
    let begun = false
    for await (const _ of client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true })) {
      if (!begun) turn()
      begun = true
      const until = performance.now() + 0.1
      while (performance.now() < until);
    }
    isOver = true
    t.ok(turns > 10, `${turns} turns in a loop of 300 ms`)
  })

  await t.test('read_committed', async (t) => {
    const topic = await newTopic()
    const producer = client.producer({ transactionalId: topic })
    t.teardown(() => producer.close({ timeoutMs: 1000 }))
    const write = async (value: string) => {
      const transaction = producer.transaction()
      await Promise.all([1, 2].map((n) => transaction.send({ topic, value: `${value} ${n}` })))
      return transaction
    }
    await (await write('aborted')).abort()
    await (await write('committed')).commit()
    await fill(topic, 1)
    const open = await write('open')
    await fill(topic, 1)
    const read = async (isolation: 'read_committed' | 'read_uncommitted') =>
      values(
        await readAll(client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true, isolation })),
      )
    const waiting = read('read_committed')
    t.equal((await read('read_uncommitted')).length, 8)
    const following = client.consumer({ topics: [topic], from: 'beginning', isolation: 'read_committed' })
    const seen: string[] = []
    for await (const { value } of following) {
      seen.push(String(value))
      if (seen.length === 3) await open.abort()
      if (seen.length === 4) break
    }
    await following.close()
    t.same(seen.slice(3), ['0/0'], 'aborted records are skipped, later ones are read')
    t.same(await waiting, ['committed 1', 'committed 2', '0/0', '0/0'], 'stopAtEnd waits for the outcome')
  })
}
