// @slow runs clusters under load for several seconds
/** The guarantee across partitions. */
import t from 'tap'
import { settingsOf } from '../../../client/base/settings.ts'
import { Client } from '../../../client/client.ts'
import { Cluster } from '../../../client/connection/cluster.ts'
import { CommitHolds } from '../../../src/broker/transactions/commit-holds.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'
import { Source } from '../../../src/tools/backup/create/source.ts'
import { consume, Site, send } from './site.ts'

const partitions = [0, 1, 2]

t.test(
  'under load, a backup has whole transactions, and exactly the group offsets that they have committed',
  async (t) => {
    const site = await Site.start(t, { nodes: 3, topics: ['input', { name: 'output', partitions: 3 }] })
    const { client, cluster } = site
    await send(site, 'input', ['0'])
    let isFed = true
    const feeder = client.producer()
    const consumer = client.consumer({
      topics: ['input'],
      groupId: 'worker',
      from: 'beginning',
      autoCommit: false,
    })
    const working = client
      .producer({ transactionalId: 'worker' })
      .transform(consumer, async ({ records }, transaction) => {
        for (const { offset } of records)
          for (const partition of partitions)
            await transaction.send({ topic: 'output', partition, key: `${offset}`, value: '' })
        if (isFed) await feeder.send({ topic: 'input', value: '' })
      })
    await cluster.records('output', { count: 3 })
    // Commits would fall between the reads of the brokers, were they not held.
    const slow = cluster.faults.delayRequests({ clientId: 'backup', broker: 2, ms: 10 })
    const backups = [1, 2, 3]
    for (const _ of backups) await site.backup({ client: { ...site.clientOptions, clientId: 'backup' } })
    slow.undo()
    isFed = false
    await cluster.settled({ timeoutMs: 60_000 })
    await consumer.close()
    await working

    const offsets = new Set<number>()
    for (const backup of backups) {
      const restored = await site.restored({ backup })
      const offset = (await restored.client.admin().committedOffsets('worker'))[0]?.offset ?? -1
      const expected = partitions.flatMap((index) =>
        Array.from({ length: offset }, (_, at) => `${index} ${at}=`),
      )
      t.strictSame(
        (await consume(restored, 'output')).map((text) => text.replace(/@\d+/, '')),
        expected,
      )
      t.ok((await consume(restored, 'input')).length >= offset)
      offsets.add(offset)
      await restored.client.producer({ transactionalId: 'worker' }).transaction(async (transaction) => {
        await transaction.commitOffsets({
          groupId: 'worker',
          offsets: [{ topic: 'input', partition: 0, offset }],
        })
      })
    }
    t.ok(offsets.size > 1, 'transactions were committed between the backups')
  },
)

t.test('a backup taken while schemas are registered and used has the schema of every record', async (t) => {
  const site = await Site.start(t, { topics: ['orders'], http: true })
  const load = { isRunning: true }
  const working = (async () => {
    for (let size = 1; load.isRunning; size++) {
      const response = await fetch(`${site.cluster.brokers[0]?.http}/subjects/s${size}/versions`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ schema: JSON.stringify({ type: 'fixed', name: 'F', size }) }),
      })
      await send(site, 'orders', [`id=${((await response.json()) as { id: number }).id}`])
    }
  })()
  await site.cluster.records('orders', { count: 1 })
  site.cluster.faults.delayRequests({ clientId: 'backup', ms: 15 })
  await site.backup({ client: { ...site.clientOptions, clientId: 'backup' }, chunkBytes: 1e6 })
  load.isRunning = false
  await working
  const restored = await site.restored({}, { http: true })
  const id = (await consume(restored, 'orders')).at(-1)?.split('=')[1]
  t.equal((await fetch(`${restored.cluster.brokers[0]?.http}/schemas/ids/${id}`)).status, 200)
})

t.test('a backup fails, and names the partition, while one has no leader', async (t) => {
  const site = await Site.start(t, {
    nodes: 3,
    topics: [{ name: 'orders', partitions: 3, replicationFactor: 1 }],
  })
  const { leader } = await site.client.admin().describeQuorum()
  await site.cluster.brokers.find(({ nodeId }) => nodeId !== leader)?.kill()
  const client = { ...site.clientOptions, callTimeoutMs: 1000, requestTimeoutMs: 1500 }
  await t.rejects(site.backup({ client }), {
    name: 'BackupFailed',
    message: /^partition orders-\d is offline .*lograft cluster status.*start their brokers/,
  })
})

t.test(
  'a commit waits for the release of a hold, and the release fails after a restart of the coordinator',
  async (t) => {
    const site = await Site.start(t, { topics: ['orders'] })
    // A held commit delays the other requests on its connection.
    const writer = new Client(site.clientOptions)
    t.teardown(() => writer.close({ timeoutMs: 0 }))
    const transaction = writer.producer({ transactionalId: 'writer' }).transaction()
    await transaction.send({ topic: 'orders', value: 'held' })
    const cluster = new Cluster(settingsOf(site.clientOptions))
    t.teardown(() => cluster.close())
    const source = new Source(cluster, {})
    const hold = (durationMs: number) =>
      source.holdCommits(1, { holdId: site.cluster.clusterId, durationMs, partitions: [0, 1] })
    await hold(16_000)
    const committed = transaction.commit()
    await send(site, 'orders', ['a', 'b', 'c'])
    t.equal((await site.client.admin().describeTransaction('writer')).state, 'Ongoing')
    await hold(0)
    await committed
    await hold(16_000)
    await site.cluster.brokers[0]?.restart()
    await source.retry('the restarted broker', () => source.refresh())
    await t.rejects(hold(0), /hold on commits has expired/)
  },
)

t.test('a hold on commits expires, and overlapping holds cannot delay a commit without bound', async (t) => {
  const clock = new VirtualClock()
  const holds = new CommitHolds(clock)
  holds.add('abandoned', 2000, new Map())
  await clock.advance(2000)
  t.strictSame([holds.isHeld, holds.release('abandoned')], [false, null])
  holds.add('first', 15_000, new Map())
  const released = holds.whenReleased().then(() => clock.monotonic())
  await clock.advance(14_000)
  holds.add('second', 15_000, new Map())
  await clock.advance(2000)
  t.equal(await released, 18_000)
})
