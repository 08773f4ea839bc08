// @needs previous
import t from 'tap'
import { builds, missingBuilds, peerReleases, ReleaseCluster } from './release-cluster.ts'

const values = Array.from({ length: 50 }, (_, n) => `${n}`)

for (const { name, build } of peerReleases.slice(-2)) {
  const skip = missingBuilds(build)
  t.test(`${name}: every replica opens whole, after a clean stop or a kill`, { skip }, async (t) => {
    const cluster = await new ReleaseCluster(build).launch(t)
    const { nodes, client } = cluster
    const admin = client.admin()
    await admin.createTopics([{ name: 'orders', replicationFactor: 3, configs: { 'segment.bytes': '1024' } }])
    await using producer = client.producer({ transactionalId: 'id' })
    await producer.transaction(async (transaction) => {
      for (const value of values) await transaction.send({ topic: 'orders', partition: 0, value })
    })
    await admin.resetOffsets('billing', { topics: ['orders'], to: 7 })
    await cluster.untilInSync()

    await Promise.all(nodes.map((node) => (node.id === 3 ? node.kill() : node.stop())))
    for (const node of nodes) node.configure({ executable: builds.current })
    await Promise.all(nodes.map((node) => node.start()))

    t.match(await admin.committedOffsets('billing'), [{ offset: 7 }])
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
}
