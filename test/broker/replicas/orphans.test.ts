import t from 'tap'
import { clusterLogName } from '../../../src/broker/partitions/internal-topics.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

/** Orphans a topic whose last record is only in the write-ahead log. Resolves with the orphan's segment. */
async function orphanedSegment(change: (synced: Buffer) => Buffer): Promise<string> {
  let segment = ''
  await SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await cluster.start()
    const metadata = [...cluster.files(1)].filter(([path]) => path.includes(clusterLogName))
    const path = `${await cluster.createTopic('orders', 1)}/00000000000000000000.log`
    await cluster.produce('orders', ['early'])
    await cluster.machine(1).stop()
    await cluster.start()
    await cluster.produce('orders', ['middle'])
    const synced = cluster.files(1).get(path) ?? Buffer.alloc(0)
    await cluster.produce('orders', ['late'])
    cluster.machine(1).kill()
    const others = [...cluster.files(1)].filter(([name]) => !name.includes(clusterLogName))
    await cluster.setFiles(1, new Map([...others, ...metadata, [path, change(synced)]]))
    await cluster.start()
    segment = String([...cluster.files(1)].find(([name]) => /^orphans.*\.log$/.test(name))?.[1])
  })
  return segment
}

void t.test('an orphan keeps the records that only the write-ahead log holds', async (t) => {
  t.match(await orphanedSegment((synced) => synced), /early.*late/s)
})

void t.test('an orphan that those records do not continue is moved as it is', async (t) => {
  t.equal(await orphanedSegment(() => Buffer.from('damaged')), 'damaged')
})

void t.test('a damaged orphan keeps those records, too', async (t) => {
  t.match(
    await orphanedSegment((synced) =>
      Buffer.from(synced.toString('latin1').replace('early', 'EARLY'), 'latin1'),
    ),
    /EARLY.*late/s,
  )
})
