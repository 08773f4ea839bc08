// @slow
import t from 'tap'
import { settingsOf } from '../../../client/base/settings.ts'
import { Cluster } from '../../../client/connection/cluster.ts'
import { Writer } from '../../../src/base/writer.ts'
import { DescribeLogDirs } from '../../../src/protocol/apis/describe-log-dirs.ts'
import { simulated } from '../simulated.ts'

t.test("an emptied partition has the size 0 for Kafka's clients, and its disk space for ours", async (t) => {
  const settings = { 'log.retention.check.interval.ms': 500 }
  await simulated({ settings }, async ({ client, cluster, send, sleep }) => {
    const admin = client.admin()
    await send(400)
    for (let before = 1; before <= 400; before++)
      await admin.deleteRecords([{ topic: 'jobs', partition: 0, before }])
    await sleep('15s')
    const plain = new Cluster(settingsOf({ bootstrap: cluster.bootstrap }))
    const { results } = await plain.request('any', DescribeLogDirs, {
      topics: [{ topic: 'jobs', partitions: [0] }],
    })
    plain.close()
    t.equal(results[0]?.topics[0]?.partitions[0]?.partitionSize, 0)
    const [directory] = await admin.describeLogDirs()
    t.ok(
      directory?.partitions.some(({ topic, bytes }) => topic === 'jobs' && bytes > 0),
      'its journal remains',
    )
  })
})

t.test('a version without tagged fields omits the request for disk space', async (t) => {
  const writer = new Writer()
  DescribeLogDirs.encodeRequest(writer, { topics: null, wantsDiskBytes: true }, 1)
  t.equal(writer.toBuffer().toString('hex'), 'ffffffff')
})
