/** A record that the broker finds invalid fails alone, although the broker rejects its whole batch. */
import t from 'tap'
import type { ProducerOptions, ProducerRecord } from '../../../client/client.ts'
import { simulated } from '../simulated.ts'

const topics = [{ name: 'jobs', configs: { 'cleanup.policy': 'compact' } }]
const producers: ProducerOptions[] = [{}, { acks: 1, inFlightMax: 1 }, { compression: 'lz4' }]
const faults: [string, Partial<ProducerRecord>][] = [
  ['INVALID_TIMESTAMP', { timestamp: 4e12 }],
  ['INVALID_TIMESTAMP', { timestamp: Number.MAX_SAFE_INTEGER }],
  ['INVALID_TIMESTAMP', { timestamp: Number.MIN_SAFE_INTEGER }],
  ['INVALID_RECORD', { key: null }],
]

t.test('the other records are stored once, in order and unchanged', async (t) => {
  await simulated({ topics }, async ({ client, cluster }) => {
    const admin = client.admin()
    await admin.alterConfigs(
      { type: 'topic', name: 'jobs' },
      { 'message.timestamp.before.max.ms': '3600000' },
    )
    const expected: { value: string; timestamp: number }[] = []
    for (const options of producers) {
      const producer = client.producer(options)
      for (const [code, fault] of faults) {
        const isBad = (i: number) => i === 0 || i === 6
        const records = Array.from({ length: 10 }, (_, i) => ({
          value: `${expected.length + i}`,
          timestamp: cluster.clock.now() - i,
        }))
        const outcomes = await Promise.allSettled(
          records.map((one, i) =>
            producer.send({ topic: 'jobs', key: `${expected.length} ${i}`, ...one, ...(isBad(i) && fault) }),
          ),
        )
        t.same(
          outcomes.map((outcome) => (outcome.status === 'rejected' ? outcome.reason.code : null)),
          records.map((_, i) => (isBad(i) ? code : null)),
          JSON.stringify([options, fault]),
        )
        expected.push(...records.filter((_, i) => !isBad(i)))
      }
    }
    const stored = await cluster.records('jobs', { encoding: 'utf8' })
    t.same(
      stored.map(({ value, timestamp }) => ({ value, timestamp })),
      expected,
    )
  })
})

t.test('a lost response does not store the other records twice', async (t) => {
  await simulated({}, async ({ client, cluster }) => {
    const producer = client.producer()
    cluster.faults.dropResponses({ api: 'Produce', topic: 'jobs', times: 1 })
    const outcomes = await Promise.allSettled(
      ['a', 'bad', 'b'].map((value) =>
        producer.send({ topic: 'jobs', value, timestamp: value === 'bad' ? 4e12 : undefined }),
      ),
    )
    const stored = (await cluster.records('jobs', { encoding: 'utf8' })).map(({ value }) => value)
    t.same(stored, ['a', 'b'])
    t.same(
      outcomes.map(({ status }) => status),
      ['fulfilled', 'rejected', 'fulfilled'],
    )
  })
})
