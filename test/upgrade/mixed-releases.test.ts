// @needs previous
// @release
import { rmSync } from 'node:fs'
import t from 'tap'
import type { BrokerProcess } from '../support/broker-process.ts'
import { whole } from '../support/whole.ts'
import { builds, ReleaseCluster } from './release-cluster.ts'
import { previousRelease } from './releases.ts'

t.setTimeout(900_000)
const { skip } = previousRelease
const earlier = { name: previousRelease.commit, build: builds.previous }
const partitions = [0, 1, 2]

async function request(node: BrokerProcess, path: string, body?: unknown, headers = {}) {
  const post = {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify(body),
  }
  const response = await fetch(`${node.http}${path}`, body === undefined ? {} : post)
  return { status: response.status, body: (await response.json()) as unknown }
}

t.test(
  `HTTP, the registry and settings work in both directions between ${earlier.name} and this build`,
  { skip },
  async (t) => {
    const cluster = await new ReleaseCluster(earlier.build, {
      'lograft.election.timeout.ms': '3000',
    }).launch(t)
    const [one, two, old] = cluster.nodes as [BrokerProcess, BrokerProcess, BrokerProcess]
    for (const node of [one, two]) await cluster.restart(node, builds.current)
    const admin = cluster.client.admin()
    await admin.createTopics([{ name: 'orders', partitions: 3, replicationFactor: 3 }])
    const [orders] = await admin.describeTopics(['orders'])
    t.strictSame(
      orders?.partitions.map(({ leader }) => leader).sort(),
      [1, 2, 3],
      'each broker leads a partition',
    )

    const records = '/api/topics/orders/records'
    for (const node of cluster.nodes) {
      for (const partition of partitions) {
        const append = async (headers = {}) =>
          (await request(node, records, { value: 'x', partition }, headers)).status
        const ifMatch = { 'if-match': `"${2 * node.id - 1}"` }
        const statuses = [await append(), await append(ifMatch), await append(ifMatch)]
        t.strictSame(statuses, [200, 200, 412], `through broker ${node.id} to partition ${partition}`)
      }
      t.match((await request(node, records)).body, { length: 6 * node.id })
      const schema = JSON.stringify({ type: 'fixed', name: 'Id', size: node.id })
      t.match(await request(node, `/subjects/s${node.id}/versions`, { schema }), {
        status: 200,
        body: { id: node.id },
      })
    }

    const withMetadata = { schema: '"int"', metadata: { properties: { team: 'depot' } } }
    t.match((await request(one, '/subjects/s/versions', withMetadata)).body, { id: 4 })
    t.match((await request(old, '/subjects/s/versions/1')).body, withMetadata)

    await admin.resetOffsets('billing', { topics: ['orders'], to: 'beginning' })
    t.hasStrict(
      (await request(one, '/api/stats/topics?name=orders')).body,
      whole({
        items: [{ records: 18 }],
        unreportedBrokers: [],
      }),
    )
    t.hasStrict(
      (await request(one, '/api/stats/groups')).body,
      whole({
        items: [{ groupId: 'billing', type: 'classic' }],
      }),
    )
    t.hasStrict(
      (await request(one, '/api/groups/billing')).body,
      whole({
        partitions: partitions.map(() => ({ lag: 6 })),
      }),
    )

    // The controller decides how a value is stored, and the earlier release has to apply it.
    await cluster.restart(old, earlier.build)
    t.not((await admin.describeCluster()).controllerId, old.id)
    const topic = { type: 'topic', name: 'orders' } as const
    await admin.alterConfigs(topic, {
      'min.cleanable.dirty.ratio': '1.0E-7',
      'retention.bytes': '-5',
      'local.retention.ms': '1000',
    })
    await cluster.restart(old, earlier.build)
    t.match((await request(old, records)).body, { length: 18 })
    t.strictSame(cluster.errors, [])
    t.strictSame(
      cluster.nodes.filter(({ counts }) => counts.has('peer.frame')).map(({ id }) => id),
      [],
    )
  },
)

const current = { name: 'this build', build: builds.current }
for (const [controllers, replacement] of [
  [earlier, current],
  [current, earlier],
] as const) {
  t.test(
    `controllers of ${controllers.name} admit a new disk of ${replacement.name}`,
    { skip },
    async (t) => {
      const cluster = await new ReleaseCluster(earlier.build).launch(t)
      const [lost, ...others] = cluster.nodes as [BrokerProcess, ...BrokerProcess[]]
      await cluster.client.admin().createTopics([{ name: 'orders', partitions: 1, replicationFactor: 3 }])
      await cluster.client.producer().send({ topic: 'orders', value: 'kept' })
      for (const node of others) await cluster.restart(node, controllers.build)
      await lost.kill()
      rmSync(lost.dataDir, { recursive: true })
      await cluster.restart(lost, replacement.build)
      t.match(await cluster.readFrom(lost, 'orders', 0), whole([{ value: 'kept' }]))

      for (const node of cluster.nodes) await cluster.restart(node, earlier.build)
      t.match(await cluster.readFrom(lost, 'orders', 0), whole([{ value: 'kept' }]), 'after a rollback')
    },
  )
}
