/** Transactions whose markers were not uploaded keep their outcomes through restores and backups. */
import t, { type Test } from 'tap'
import { stamp } from '../../../src/records/batch.ts'
import { buildEndTransactionMarker } from '../../../src/records/end-transaction-marker.ts'
import { isIssuable } from '../../../src/records/retired-producer-ids.ts'
import { RemoteTier } from '../../../src/remote/remote-tier.ts'
import { unmarkedAfter } from '../../../src/tools/backup/create/unmarked-transactions.ts'
import { batchAt } from '../../remote/uploaded-log.ts'
import { boundsOf, consume, type Running, run, Site, values } from '../backup/site.ts'
import { newStore, tiered, untilUploaded, withStore } from '../tiered-site.ts'

/** Writes four records, of which the first three fill a segment. */
async function transact({ client }: Running, topic: string, isCommit: boolean): Promise<void> {
  await using producer = client.producer({ transactionalId: 'app' })
  const transaction = producer.transaction()
  for (const value of values('t', 4)) await transaction.send({ topic, value })
  await (isCommit ? transaction.commit() : transaction.abort())
}

const topics = ['aborted', 'committed']
const consumeAll = (site: Running) => Promise.all(topics.map((topic) => consume(site, topic)))

/** Restores both topics into a cluster that has already issued the id of their producer. */
async function restored(t: Test) {
  const store = newStore()
  const old = await run(t, withStore(store, { topics: topics.map((name) => ({ name, configs: tiered })) }))
  for (const topic of topics) {
    await transact(old, topic, topic === 'committed')
    await untilUploaded(old, store, topic)
  }
  await old.cluster.stop()
  const site = await Site.start(t, withStore(store, { topics: ['other'] }))
  await transact(site, 'other', true)
  for (const topic of topics) await site.client.admin().restoreTopic(topic)
  return { store, site }
}

for (const hasMarkers of [true, false]) {
  t.test(
    `a topic that was restored ${hasMarkers ? 'with' : 'without'} markers is backed up whole`,
    async (t) => {
      if (!hasMarkers) t.capture(RemoteTier.prototype, 'unendedTransactions', async () => [])
      const { store, site } = await restored(t)
      for (const topic of topics) {
        t.strictSame(await boundsOf(site, topic), [0, hasMarkers ? 4 : 3])
        await site.backup()
        await transact(site, topic, topic === 'aborted')
        await untilUploaded(site, store, topic)
      }
      const expected = await consumeAll(site)
      t.strictSame(
        expected.map(({ length }) => length),
        [4, 3],
      )
      await site.backup()
      const unmarked = site.directory.manifest(3).partitions.flatMap((copy) => copy.unmarked ?? [])
      t.equal(unmarked.length, hasMarkers ? 0 : 2)
      t.notOk(
        unmarked.some(({ producerId }) => isIssuable(producerId)),
        'the old producer has a retired id',
      )
      t.strictSame(await consumeAll(await site.restored()), expected)
    },
  )
}

t.test('a marker confirms only those earlier batches of its producer id that have its outcome', async (t) => {
  const producer = { producerId: 7, producerEpoch: 0 }
  const at = (
    baseOffset: number,
    bytes = batchAt([1], 1, { ...producer, isTransactional: true }),
  ): Buffer => {
    stamp(bytes, 0, { baseOffset, leaderEpoch: 1 })
    return bytes
  }
  const marker = (isCommit: boolean) =>
    buildEndTransactionMarker({ ...producer, coordinatorEpoch: 0, isCommit }, 1)
  const old = unmarkedAfter([], [at(0), at(1)], [{ producerId: 7, firstOffset: 0 }])
  const reused = unmarkedAfter(old, [at(2), at(3, marker(true))], [])
  t.strictSame(reused, [{ producerId: 7, baseOffset: 0, endOffset: 2, isCommit: false, isOpen: false }])
  t.strictSame(unmarkedAfter(reused, [at(4), at(5, marker(false))], null), reused)
  t.strictSame(unmarkedAfter(old, [at(2, marker(false))], null), [])
})
