/** What new partitions cost in syncs: each syncs its own files, and all share the rest. */
// @slow creates hundreds of replicas
import t, { type Test } from 'tap'
import type { Client } from '../../../client/client.ts'
import { clusterLog, SimulatedCluster } from '../../support/simulated-cluster.ts'

const count = 40
const range = Array.from({ length: count }, (_, n) => n)
const settings = { 'lograft.election.timeout.ms': 2000, 'offsets.topic.num.partitions': count }

async function sendToAll(client: Client, places: { topic: string; partition: number }[]): Promise<void> {
  const producer = client.producer()
  await Promise.all(places.map((place) => producer.send({ ...place, value: 'first' })))
}

/** Counts the syncs of broker 1 during `work`: those within the directories of partitions, and all others. */
async function syncsOf(cluster: SimulatedCluster, work: (client: Client) => Promise<unknown>) {
  const syncs = { own: 0, shared: 0 }
  cluster.machine(1).onDisk = ({ kind, path }) => {
    const isOwn = path.includes('/partitions/') && !path.includes(clusterLog)
    if (kind.startsWith('sync')) syncs[isOwn ? 'own' : 'shared']++
    return undefined
  }
  await cluster.withClient(work)
  await cluster.pass(500)
  return syncs
}

async function checkCosts(t: Test, cluster: SimulatedCluster, ownMax: number, sharedMax: number) {
  const replicationFactor = cluster.ids.length
  const check = async (what: string, work: (client: Client) => Promise<unknown>): Promise<void> => {
    const { own, shared } = await syncsOf(cluster, work)
    t.ok(own > 0 && own <= ownMax * count, `${what}: ${own} syncs of the partitions' own files`)
    t.ok(shared <= sharedMax, `${what}: ${shared} shared syncs`)
  }
  const wide = (first: number) => range.map((n) => ({ topic: 'wide', partition: first + n }))
  const narrow = range.map((n) => ({ topic: `narrow-${n}`, partition: 0 }))
  await cluster.start()
  await check('one topic', async (client) => {
    await client.admin().createTopics([{ name: 'wide', partitions: count, replicationFactor }])
    await sendToAll(client, wide(0))
  })
  await check('added partitions', async (client) => {
    await client.admin().createPartitions('wide', 2 * count)
    await sendToAll(client, wide(count))
  })
  await check('many topics', async (client) => {
    await client
      .admin()
      .createTopics(narrow.map(({ topic }) => ({ name: topic, partitions: 1, replicationFactor })))
    await sendToAll(client, narrow)
  })
  await check('an internal topic', (client) =>
    client.admin().resetOffsets('billing', { topics: ['narrow-0'], to: 0 }),
  )
  const { own, shared } = await syncsOf(cluster, (client) =>
    client.admin().deleteTopics(['wide', ...narrow.map(({ topic }) => topic)]),
  )
  t.ok(own + shared <= 10, `deletion: ${own + shared} syncs`)
}

t.test('an only replica syncs its three files and its directory once each', (t) =>
  SimulatedCluster.run({ brokers: 1, settings }, (cluster) => checkCosts(t, cluster, 4, 16)),
)

// The number of shared syncs depends on how closely the elections follow each other. Unshared, there would be 80.
t.test(
  'one of three replicas has two syncs for its vote, and three each for its epoch and its first record',
  (t) => SimulatedCluster.run({ brokers: 3, settings }, (cluster) => checkCosts(t, cluster, 8, 48)),
)
