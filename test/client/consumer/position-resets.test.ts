/** A position that is no longer in the log is reset only after the records before it have been processed. */
import t from 'tap'
import type { ConsumerOptions, Truncation } from '../../../client/client.ts'
import { OffsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { OffsetForLeaderEpoch } from '../../../src/protocol/apis/offset-for-leader-epoch.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { simulated } from '../simulated.ts'
import { fixture, Log, serveGroup } from './fixture.ts'

const upTo = (end: number): number[] => Array.from({ length: end }, (_, i) => i)

/** The log loses its records from offset 6 on, and has others there. Resolves when the consumer has asked about it. */
async function truncate(log: Log, { seen }: { readonly seen: readonly { api: string }[] }): Promise<void> {
  Object.assign(log, { divergedAt: 6, epoch: 4, end: 12 })
  await until('the consumer has asked', () => seen.some(({ api }) => api === OffsetForLeaderEpoch.name))
}

t.test('a truncation ahead of the loop skips nothing, and is no loss to the application', async (t) => {
  const log = new Log()
  const told: Truncation[] = []
  const { broker, consumer } = await fixture(t, log, { onTruncated: (found) => told.push(found) })
  const seen: number[] = []
  for await (const { offset } of consumer) {
    if (seen.push(offset) === 1) {
      await truncate(log, broker)
      await until('the consumer has fetched again', () => consumer.positions[0]?.highWatermark === 12)
    }
    if (offset === 11) break
  }
  t.same(seen, upTo(12))
  t.same(told, [])
})

t.test('a truncation does not skip the unfinished records of run before it', async (t) => {
  const log = new Log()
  const options = { concurrency: 4, order: 'key', retryDelayMs: 200 } as const
  const { broker, consumer } = await fixture(t, log, options)
  const done: number[] = []
  let isStuck = true
  void consumer.run(({ offset }) => {
    if (offset === 2 && isStuck) throw new Error('stuck')
    done.push(offset)
  })
  await until('the others are finished', () => done.length === 9)
  await truncate(log, broker)
  isStuck = false
  await until('the new records are finished', () => done.includes(11))
  t.same(done.slice(9), [2, 6, 7, 8, 9, 10, 11])
})

t.test('retention that overtakes a stuck key takes none of the records that were fetched', async (t) => {
  await simulated({}, async ({ client, logged, sleep, until }) => {
    const producer = client.producer()
    for (const _ of upTo(40)) await producer.send({ topic: 'jobs', key: 'a', value: 'x'.repeat(1_000) })
    const consumer = client.consumer({
      ...{ topics: ['jobs'], from: 'beginning', order: 'key', retryDelayMs: 1_000 },
      ...{ prefetchBytesMax: 10_000, partitionBytesMax: 4_000 },
    })
    const done: number[] = []
    let isStuck = true
    void consumer.run(async ({ offset }) => {
      if (isStuck) throw new Error('stuck')
      await sleep(100)
      done.push(offset)
    })
    await sleep('10s')
    await client.admin().deleteRecords([{ topic: 'jobs', partition: 0, before: 30 }])
    isStuck = false
    await until(() => done.includes(39))
    const lostFrom = Number(/offset (\d+) of jobs-0 is out of range/.exec(logged.join())?.[1])
    t.same(done, [...upTo(lostFrom), ...upTo(40).slice(30)])
  })
})

t.test('an offset after a gap is committed with an epoch that reaches it', async (t) => {
  const log = new Log()
  log.end = 2
  const place = { topic: 'orders', partition: 0 }
  const options = { groupId: 'g', autoCommit: false, topics: [], assignments: [place], order: 'key' } as const
  const { broker, consumer } = await fixture(t, log, { ...options, concurrency: 3 })
  serveGroup(broker)
  const commits: { committedOffset: number; committedLeaderEpoch: number }[] = []
  broker.on(OffsetCommit, ({ topics }) => {
    commits.push(...topics.flatMap(({ partitions }) => partitions))
    return { topics: [] }
  })
  const finishers: (() => void)[] = []
  void consumer.run(() => new Promise<void>((resolve) => finishers.push(resolve)))
  await until('the records of epoch 3 are running', () => finishers.length === 2)
  // Compaction has removed the first records of epoch 4.
  Object.assign(log, { epoch: 4, gap: { from: 2, to: 5 }, end: 6 })
  await until('the record of epoch 4 is running', () => finishers.length === 3)
  for (const finish of finishers.slice(0, 2)) finish()
  await Promise.resolve()
  await consumer.commit()
  t.match(commits, whole([{ committedOffset: 2, committedLeaderEpoch: 3 }]))
})

t.test(
  'an overtaken group reads the records that remain, whatever `from` is, and is told of the others',
  async (t) => {
    await simulated({}, async ({ client, logged, send }) => {
      await send(103)
      const cases: [Partial<ConsumerOptions>, number][] = [
        [{}, 100],
        [{ from: 'end' }, 100],
        [{ from: 50 }, 100],
        [{ from: { timestamp: 0 } }, 100],
        [{ offsetReset: 'latest' }, 0],
      ]
      for (const i of cases.keys()) await client.admin().resetOffsets(`g${i}`, { topics: ['jobs'], to: 1 })
      await client.admin().deleteRecords([{ topic: 'jobs', partition: 0, before: 3 }])
      for (const [i, [options, expected]] of cases.entries()) {
        await using consumer = client.consumer({
          topics: ['jobs'],
          groupId: `g${i}`,
          stopAtEnd: true,
          ...options,
        })
        let count = 0
        for await (const _ of consumer) count++
        t.equal(count, expected, JSON.stringify(options))
        t.match(logged[i], /\(offsetReset\): 2 records were deleted unread$/)
      }
    })
  },
)
