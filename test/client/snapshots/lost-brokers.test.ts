// @slow starts three brokers six times
/** Snapshots while a broker is lost, and after the recovery of a cluster that has lost its majority. */
import t from 'tap'
import type { Client } from '../../../client/client.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { recover } from '../../tools/recovery/offline.ts'
import { carts, load, snapshot, storage } from './carts.ts'

const withCarts = (scenario: (cluster: SimulatedCluster) => Promise<void>) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('carts', 3, snapshot)
    await cluster.produce('carts', ['a', 'b'])
    await scenario(cluster)
  })

function lead(client: Client, leaders: { records: number; snapshots: number }): Promise<void> {
  const to = (id: number) => ({ from: -1, to: id, replicas: [...[1, 2, 3].filter((n) => n !== id), id] })
  return client.admin().transferLeadership([
    { ...carts, ...to(leaders.records) },
    { ...storage, ...to(leaders.snapshots) },
  ])
}

for (const [what, leaders] of [
  ['records', { records: 1, snapshots: 2 }],
  ['snapshots', { records: 2, snapshots: 1 }],
  ['records and snapshots', { records: 1, snapshots: 1 }],
] as const) {
  t.test(`a save waits for the next leader of the ${what}`, (t) =>
    withCarts((cluster) =>
      cluster.withClient(async (client) => {
        await lead(client, leaders)
        async function* content() {
          yield 'x'.repeat(600_000)
          await cluster.pass(1000)
          cluster.machine(1).kill()
          yield 'y'
        }
        await client.snapshots.save({ ...carts, offset: 1, content: content() })
        const [state, ...tail] = await load(client)
        t.equal(state?.length, 600_001)
        t.strictSame(tail, ['b'])
      }),
    ),
  )
}

async function recoverBroker1(cluster: SimulatedCluster): Promise<void> {
  await cluster.pass(1000)
  for (const id of [1, 2, 3]) cluster.machine(id).losePower()
  await recover(cluster.clock, [cluster.machine(1)])
  await cluster.start(1)
}

for (const [offset, tail] of [
  [1, ['b']],
  [2, []],
] as const) {
  t.test(`a consumer continues a snapshot at offset ${offset} past the gap of a recovery`, (t) =>
    withCarts(async (cluster) => {
      await cluster.withClient((client) => client.snapshots.save({ ...carts, offset, content: 'state' }))
      await recoverBroker1(cluster)
      t.strictSame(await cluster.withClient(load), ['state', ...tail], 'at the end of the log')
      await cluster.produce('carts', ['new'])
      t.strictSame(await cluster.withClient(load), ['state', ...tail, 'new'])
    }),
  )
}

t.test('a consumer continues a snapshot that contains records which the recovery has lost', (t) =>
  withCarts(async (cluster) => {
    await recoverBroker1(cluster)
    await cluster.withClient((client) => client.snapshots.save({ ...carts, offset: 50, content: 'state' }))
    await cluster.produce('carts', ['new'])
    t.strictSame(await cluster.withClient(load), ['state', 'new'])
  }),
)
