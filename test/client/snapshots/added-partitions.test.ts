// @slow
/** The names of a topic hold the partitions that are added while their applications are stopped. */
import t from 'tap'
import type { SimulateOptions } from '../../../src/testkit/simulate/testing.ts'
import { type Stage, simulated } from '../simulated.ts'

const topic = 'jobs'
const settings = { 'log.retention.check.interval.ms': 10_000 }

function fixture({ client }: Pick<Stage, 'client'>) {
  const producer = client.producer()
  const admin = client.admin()
  return {
    admin,
    async fill(partition: number) {
      await producer.refreshTopic(topic)
      await producer.sendAll(['1', '2', '3'].map((value) => ({ topic, partition, value })))
    },
    save: (name: string, partition: number, keepHistory = false) =>
      client.snapshots.save({ topic, partition, name, offset: 3, content: name, keepHistory }),
    logStart: async (partition: number) =>
      (await admin.listOffsets([{ topic, partition, at: 'beginning' }]))[0]?.offset,
    names: async (partition: number) =>
      (await client.snapshots.series(topic, { partitions: [partition] })).map(({ name }) => name).sort(),
  }
}

function test(
  title: string,
  { partitions = 1, ...options }: Omit<SimulateOptions, 'seeds'> & { partitions?: number },
  scenario: (stage: Stage & ReturnType<typeof fixture>) => Promise<void>,
): void {
  const topics = [
    { name: topic, partitions, configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' } },
  ]
  t.test(title, () =>
    simulated({ summary: false, topics, settings, ...options }, (stage) =>
      scenario({ ...stage, ...fixture(stage) }),
    ),
  )
}

for (const [stopped, running] of [
  ['billing', 'audit'],
  ['default', 'audit'],
  ['billing', 'default'],
] as const)
  test(`a save of ${running} keeps the records for ${stopped}, also after a failover`, {
    nodes: 3,
  }, async (stage) => {
    const { admin, cluster, fill, save, logStart, sleep } = stage
    await fill(0)
    await save(stopped, 0)
    await admin.createPartitions(topic, 2)
    await fill(1)
    await save(running, 1)
    t.equal(await logStart(1), 0)
    await (await cluster.leader(`__snapshots.${topic}`, 1)).kill()
    await sleep('30s')
    t.equal(await logStart(1), 0)
    await save(stopped, 1)
    t.equal(await logStart(1), 3)
  })

test('nothing is deleted while the names of a lower partition are unknown', { nodes: 2 }, async (stage) => {
  const { admin, client, connect, cluster, sleep } = stage
  await admin.createTopics([
    {
      name: 'apart',
      replicationFactor: 1,
      configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' },
    },
  ])
  await admin.createPartitions('apart', 4)
  const leaders = await Promise.all([0, 1, 2, 3].map((index) => cluster.leader('__snapshots.apart', index)))
  const other = await cluster.leader('__snapshots.apart', 0)
  const place = { topic: 'apart', partition: leaders.findIndex((leader) => leader !== other) }
  await connect()
    .producer()
    .send({ ...place, value: '1' })
  await other.kill()
  const logStart = async () => (await admin.listOffsets([{ ...place, at: 'beginning' }]))[0]?.offset
  await client.snapshots.save({ ...place, name: 'audit', offset: 1, content: '' })
  t.equal(await logStart(), 0)
  await other.restart()
  await sleep('30s')
  t.equal(await logStart(), 1)
})

test('a name holds only the partitions that it has chosen, and those added later', {
  partitions: 2,
}, async (stage) => {
  const { admin, fill, save, logStart, names, sleep } = stage
  for (const partition of [0, 1]) {
    await fill(partition)
    await save(`worker-${partition}`, partition)
    t.equal(await logStart(partition), 3)
  }
  await admin.createPartitions(topic, 3)
  await fill(2)
  await save('worker-2', 2)
  t.strictSame([await logStart(2), await names(2)], [0, ['worker-0', 'worker-1', 'worker-2']])
  for (const name of ['worker-0', 'worker-1']) await admin.retireSnapshots({ topic, name, partitions: [2] })
  await sleep('30s')
  t.strictSame([await logStart(2), await names(2), await names(0)], [3, ['worker-2'], ['worker-0']])
})

test('kept history extends to an added partition, and a retired name does not', {}, async (stage) => {
  const { admin, fill, save, logStart, names } = stage
  await fill(0)
  await save('history', 0, true)
  await save('gone', 0)
  await admin.createPartitions(topic, 2)
  await admin.retireSnapshots({ topic, name: 'gone' })
  await fill(1)
  await save('audit', 1)
  await save('history', 1)
  t.strictSame([await logStart(1), await names(1)], [0, ['audit', 'history']])
})
