// @integration needs builds of the earlier releases
/** Rebalancing and fetching from followers while a broker still runs 68264e8. */
import t from 'tap'
import { settingsOf } from '../../client/base/settings.ts'
import { Cluster } from '../../client/connection/cluster.ts'
import { rackAwareSelector } from '../../src/config/fetch-table.ts'
import { commandsFor } from '../cli/executable.ts'
import { SessionClient } from '../handlers/records/session-client.ts'
import type { BrokerNode } from '../nemesis/node.ts'
import { until } from '../until.ts'
import { builds, missingReleases, ReleaseCluster } from './release-cluster.ts'

const skip = missingReleases
const settings = { 'lograft.election.timeout.ms': '3000' }
const partitions = [0, 1, 2, 3, 4, 5]
type Three = [BrokerNode, BrokerNode, BrokerNode]

t.setTimeout(300_000)

async function fill({ client }: ReleaseCluster): Promise<void> {
  const producer = client.producer()
  for (const partition of partitions)
    await producer.send({ topic: 'orders', partition, value: `${partition}` })
  await producer.close()
}

async function read({ client }: ReleaseCluster, rack = ''): Promise<number[]> {
  const values: number[] = []
  for await (const { value } of client.consumer({
    topics: ['orders'],
    from: 'beginning',
    stopAtEnd: true,
    rack,
  }))
    values.push(Number(`${value}`))
  return values.sort()
}

t.test('a throttled rebalance moves replicas off and onto each release', { skip }, async (t) => {
  const cluster = await ReleaseCluster.start(t, builds.level2, settings)
  const [one] = cluster.nodes as Three
  await cluster.restart(one, builds.current)
  const admin = cluster.client.admin()
  await admin.createTopics([{ name: 'orders', partitions: partitions.length, replicationFactor: 1 }])
  await fill(cluster)
  const { run } = commandsFor(cluster.bootstrap)
  for (const [words, replicas, leaders] of [
    [
      ['--exclude', '2,3'],
      [6, 0, 0],
      [6, 0, 0],
    ],
    [
      ['--exclude', '1'],
      [0, 3, 3],
      [0, 3, 3],
    ],
    [
      ['--replication-factor', '2'],
      [4, 4, 4],
      [2, 2, 2],
    ],
  ] as const) {
    await run('cluster', 'rebalance', '--throttle', '10MB', ...words)
    await until(`the layout after ${words.join(' ')}`, async () => {
      const all = (await admin.describeTopics(['orders']))[0]?.partitions ?? []
      return cluster.nodes.every(
        ({ id }) =>
          all.filter((one) => one.replicas.includes(id)).length === replicas[id - 1] &&
          all.filter(({ leader }) => leader === id).length === leaders[id - 1],
      )
    })
    t.strictSame(await read(cluster), partitions, words.join(' '))
  }
  for (const resource of [
    { type: 'topic', name: 'orders' },
    { type: 'broker', name: '' },
  ] as const) {
    await until(`the ${resource.type} has no throttle`, async () =>
      (await admin.describeConfigs(resource)).every(
        ({ name, source }) => !name.includes('.throttled.') || source === 'default',
      ),
    )
  }
  t.strictSame(cluster.errors, [])
})

t.test('consumers with a rack read from leaders until the level is finalized', { skip }, async (t) => {
  const cluster = await ReleaseCluster.start(t, builds.level2, settings)
  const [one, two, old] = cluster.nodes as Three
  const upgrade = (node: BrokerNode) =>
    cluster.restart(node, builds.current, {
      'broker.rack': `rack-${node.id}`,
      'replica.selector.class': rackAwareSelector,
    })
  await cluster.restart(old, builds.level2, { 'broker.rack': 'rack-3' })
  for (const node of [one, two]) await upgrade(node)
  const admin = cluster.client.admin()
  await admin.createTopics([{ name: 'orders', partitions: partitions.length, replicationFactor: 3 }])
  await fill(cluster)
  const wire = new Cluster(settingsOf({ bootstrap: cluster.bootstrap }))
  t.teardown(() => wire.close())
  /** What broker 1 tells a consumer in the rack of broker 3 about a partition that it leads. */
  const response = async (): Promise<string> => {
    const [orders] = await admin.describeTopics(['orders'])
    const index = orders?.partitions.findIndex(({ leader }) => leader === one.id)
    await wire.metadata.fetch([], false)
    const session = new SessionClient((api, request) => wire.request(one.id, api, request), {
      orders: orders?.topicId ?? '',
    })
    return `${await session.fetch({ [`orders-${index}`]: 0 }, { rackId: 'rack-3', sessionEpoch: -1 })}`
  }
  t.match(await response(), /^orders-\d 0\/1\/1 \d$/, 'the leader serves')
  for (const { id } of cluster.nodes)
    t.strictSame(await read(cluster, `rack-${id}`), partitions, `rack ${id}`)

  await upgrade(old)
  await admin.updateFeatures({ 'lograft.version': 3 })
  await until('the leader names the follower', async () => (await response()).endsWith('read from 3'))
  t.strictSame(await read(cluster, 'rack-3'), partitions)
  t.strictSame(cluster.errors, [])
})
