// @needs previous
// @release
/** Compaction of records without a key, while some replicas run the last release that removes them. */
import t from 'tap'
import { until } from '../support/until.ts'
import { builds, ReleaseCluster } from './release-cluster.ts'
import { previousRelease } from './releases.ts'

/** Compacts a new topic, and returns the values that each replica then serves. */
async function compacted(cluster: ReleaseCluster, topic: string): Promise<string[][]> {
  const [admin, producer] = [cluster.client.admin(), cluster.client.producer()]
  await admin.createTopics([{ name: topic, partitions: 1, replicationFactor: 3 }])
  await producer.send({ topic, value: 'keyless' })
  for (const value of ['replaced', 'latest']) await producer.send({ topic, key: 'key', value })
  await admin.alterConfigs(
    { type: 'topic', name: topic },
    { 'cleanup.policy': 'compact', 'segment.ms': '100' },
  )
  const served: string[][] = []
  for (const [at, node] of cluster.nodes.entries()) {
    await until(
      `broker ${node.id} has compacted ${topic}`,
      async () => {
        served[at] = (await cluster.readFrom(node, topic, 0)).map(({ value }) => value)
        return !served[at].includes('replaced')
      },
      60_000,
    )
  }
  return served
}

t.test('all replicas agree, before and after the last upgrade', { skip: previousRelease.skip }, async (t) => {
  const cluster = await new ReleaseCluster(builds.previous, { 'log.cleaner.backoff.ms': '200' }).launch(t)
  const [last, ...others] = cluster.nodes
  for (const node of others) await cluster.restart(node, builds.current)
  t.strictSame(await compacted(cluster, 'mixed'), Array(3).fill(['latest']))
  await cluster.restart(last!, builds.current)
  t.strictSame(await compacted(cluster, 'upgraded'), Array(3).fill(['keyless', 'latest']))
  t.strictSame(cluster.errors, [])
})
