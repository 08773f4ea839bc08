// @needs previous
import t from 'tap'
import { whole } from '../support/whole.ts'
import { testRaise, testRefusal } from './older-clusters.ts'
import { builds, ReleaseCluster } from './release-cluster.ts'
import { previousRelease, releaseBeforePrevious } from './releases.ts'

t.setTimeout(900_000)

const values = Array.from({ length: 50 }, (_, n) => `${n}`)
const { commit, skip } = previousRelease

t.test(`${commit}: every replica opens whole, after a clean stop or a kill`, { skip }, async (t) => {
  const cluster = await new ReleaseCluster(builds.previous).launch(t)
  const { nodes, client } = cluster
  const admin = client.admin()
  await admin.createTopics([{ name: 'orders', replicationFactor: 3, configs: { 'segment.bytes': '1024' } }])
  await using producer = client.producer({ transactionalId: 'id' })
  await producer.transaction(async (transaction) => {
    for (const value of values) await transaction.send({ topic: 'orders', partition: 0, value })
  })
  await admin.resetOffsets('billing', { topics: ['orders'], to: 7 })
  await cluster.untilInSync()

  await cluster.restartAll(builds.current)

  t.match(await admin.committedOffsets('billing'), whole([{ offset: 7 }]))
  await using plain = client.producer()
  await plain.send({ topic: 'orders', partition: 0, value: 'new' })
  for (const node of nodes) {
    await cluster.untilInSync()
    const records = await cluster.readFrom(node, 'orders', 0)
    t.strictSame(
      records.map(({ value }) => value),
      [...values, 'new'],
    )
  }
  t.strictSame(cluster.errors, [])
})

testRaise(t, releaseBeforePrevious)
testRefusal(t, releaseBeforePrevious)
testRefusal(t, releaseBeforePrevious, previousRelease)
