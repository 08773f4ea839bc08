// @slow runs long histories on a cluster
/** Pages and tails that are resumed at random, while records, transactions and partitions are being added. */
import t from 'tap'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { startHttp } from '../fixture.ts'
import { getPage, startTail, valuesOf } from './fixture.ts'

const seeds = process.env.LOGRAFT_LONG_RUN === undefined ? 2 : 60

for (let seed = 1; seed <= seeds; seed++) {
  t.test(`seed ${seed}: every committed record is seen exactly once, in both directions`, async (t) => {
    const { url, client } = await startHttp(t)
    const [writing, reading] = [new SeededRandom(seed), new SeededRandom(-seed)]
    const admin = client.admin()
    let partitions = 1 + writing.below(4)
    await admin.createTopics([{ name: 'orders', partitions }])
    const producer = client.producer({ compression: seed % 2 === 0 ? 'gzip' : 'none' })
    const transactional = client.producer({ transactionalId: 'writer' })
    const committed: string[] = []
    let serial = 0
    let isWriting = true
    const write = async (): Promise<void> => {
      for (let round = 0; round < 30; round++) {
        if (round % 10 === 9) {
          await admin.createPartitions('orders', ++partitions)
          for (const one of [producer, transactional]) await one.refreshTopic('orders')
        }
        const batch = Array.from({ length: 1 + writing.below(25) }, () => ({
          topic: 'orders',
          partition: writing.below(partitions),
          key: writing.below(12) === 0 ? 'k'.repeat(writing.below(120_000)) : null,
          value: `${serial++}`,
          timestamp: 1000 + serial + writing.below(50),
        }))
        const kind = writing.below(4)
        if (kind > 1) await producer.sendAll(batch)
        else {
          const transaction = transactional.transaction()
          await Promise.all(batch.map((record) => transaction.send(record)))
          await (kind === 0 ? transaction.abort() : transaction.commit())
        }
        if (kind !== 0) committed.push(...batch.map(({ value }) => value))
      }
      isWriting = false
    }
    const query = (): string => `isolation=read_committed&maxValueBytes=9&limit=${1 + reading.below(30)}`
    const seen: { partition: number; offset: number; value?: unknown }[] = []
    let cursor = (await getPage(url, query())).previous
    const read = async (): Promise<void> => {
      while (isWriting || seen.length < committed.length) {
        const page = await getPage(url, `${query()}&cursor=${cursor}`)
        if (page.records.length === 0 || reading.below(2) === 0) {
          seen.push(...page.records)
          cursor = page.next
          continue
        }
        // The page is dropped, and a tail that is cut off delivers as many records.
        const tail = await startTail(url, query(), cursor)
        for (const _ of page.records) seen.push((await tail.next()).data as (typeof seen)[number])
        cursor = tail.id
        await tail.close()
      }
    }
    await Promise.all([write(), read()])
    t.strictSame(valuesOf(seen).sort(), committed.toSorted())
    const offsets = (list: typeof seen) =>
      list.toSorted((a, b) => a.partition - b.partition).map(({ partition, offset }) => [partition, offset])
    t.strictSame(
      offsets(seen),
      offsets(seen.toSorted((a, b) => a.offset - b.offset)),
      'in the order of offsets',
    )

    const backwards: typeof seen = []
    for (let more = true; more;) {
      const page = await getPage(url, `${query()}&order=newest&cursor=${cursor}`)
      backwards.push(...page.records)
      await producer.send({ topic: 'orders', value: 'newer than the cursor' })
      ;({ more, next: cursor } = page)
    }
    t.strictSame(offsets(backwards.reverse()), offsets(seen))
  })
}
