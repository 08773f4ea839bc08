/** The promises in the README's "How it works", each on three brokers. test/broker/guarantees.test.ts has every kind of failure. */
import t from 'tap'
import { carts, load, logStart } from './client/snapshots/carts.ts'
import type { Machine } from './support/machine.ts'
import { SimulatedCluster } from './support/simulated-cluster.ts'

const { topic } = carts

interface Scene {
  readonly cluster: SimulatedCluster
  readonly leader: Machine
  readonly followers: readonly Machine[]
  /** Returns the ids of the brokers that have the text in a file of the partition. */
  brokersWith(this: void, text: string): number[]
}

/** Runs a scenario on a partition with three replicas, each of which has the record 'first'. */
const onThreeBrokers = (configs: Record<string, string>, scenario: (scene: Scene) => Promise<void>) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic(topic, 3, configs)
    const brokersWith = (text: string) =>
      cluster.ids.filter((id) =>
        [...cluster.files(id)].some(([path, bytes]) => path.includes(directory) && bytes?.includes(text)),
      )
    await cluster.produce(topic, ['first'])
    await cluster.until(() => brokersWith('first').length === 3)
    const leader = cluster.machine((await cluster.leaderNamedBy(1, topic))!)
    const followers = cluster.machines.filter((machine) => machine !== leader)
    await scenario({ cluster, leader, followers, brokersWith })
  })

for (const acks of [0, 1, 'all'] as const) {
  const waits = acks === 'all'
  t.test(`acks=${acks} ${waits ? 'waits' : 'does not wait'} for a majority, and consumers do`, (t) =>
    onThreeBrokers({}, ({ cluster, leader, followers }) =>
      cluster.withClient(async (client) => {
        const seen: string[] = []
        const consumer = client.consumer({ topics: [topic], from: 'beginning' })
        const consumed = (async () => {
          for await (const { value } of consumer) if (seen.push(String(value)) === 3) break
        })()
        const producer = client.producer({ acks })
        await producer.send({ topic, value: 'second' })
        await cluster.until(() => seen.length === 2)

        for (const { host } of followers) cluster.net.clog(leader.host, host, 150)
        let isAcknowledged = false
        const sent = producer.send({ topic, value: 'third' }).then(() => {
          isAcknowledged = true
        })

        await cluster.pass(100)
        t.equal(isAcknowledged, !waits)
        t.strictSame(seen, ['first', 'second'], 'the record is above the high watermark')
        await Promise.all([sent, consumed])
        t.strictSame(seen, ['first', 'second', 'third'])
      }),
    ),
  )
}

t.test('a record that acks=all has acknowledged survives a power loss of all brokers', (t) =>
  onThreeBrokers({}, async ({ cluster }) => {
    await cluster.produce(topic, ['second'])
    for (const machine of cluster.machines) machine.losePower()
    await cluster.start()
    t.strictSame(await cluster.consume(topic), ['0 first', '1 second'])
  }),
)

t.test('a failover keeps the records and their offsets, and the former leader catches up', (t) =>
  onThreeBrokers({}, async ({ cluster, leader, brokersWith }) => {
    const killedMs = cluster.clock.monotonic()
    leader.kill()
    await cluster.produce(topic, ['second'])
    t.ok(cluster.clock.monotonic() - killedMs < 1000, 'within a simulated second')
    t.strictSame(await cluster.consume(topic), ['0 first', '1 second'])
    await leader.serve()
    await cluster.until(() => brokersWith('second').length === 3)
  }),
)

t.test('retention by time deletes an expired record from every replica, and no other', (t) =>
  onThreeBrokers({ 'retention.ms': '20s' }, async ({ cluster, brokersWith }) => {
    await cluster.pass(15_000)
    await cluster.produce(topic, ['second'])
    t.strictSame(await cluster.consume(topic), ['0 first', '1 second'])
    await cluster.until(() => brokersWith('first').length === 0)
    t.strictSame(await cluster.consume(topic), ['1 second'])
  }),
)

t.test('a snapshot replaces the records that it covers, also for the next leader', (t) =>
  onThreeBrokers({ 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' }, ({ cluster, leader }) =>
    cluster.withClient(async (client) => {
      await cluster.produce(topic, ['second', 'third'])
      await client.snapshots.save({ ...carts, offset: 2, content: 'two records' })
      t.strictSame(await cluster.consume(topic), ['2 third'])
      leader.kill()
      t.equal(await logStart(client), 2)
      t.strictSame(await load(client), ['two records', 'third'])
    }),
  ),
)
