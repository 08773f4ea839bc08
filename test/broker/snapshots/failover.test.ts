// @slow
/** Snapshots while their partitions change leaders and replicas. */
import t, { type Test } from 'tap'
import type { TopicPartition } from '../../../client/client.ts'
import { Refused } from '../../../src/base/errors.ts'
import { SettledLog } from '../../../src/broker/snapshots/settled-log.ts'
import { WaitList } from '../../../src/io/waiting.ts'
import { append, carts, load, logStart, snapshot, storage } from '../../client/snapshots/carts.ts'
import { until } from '../../support/until.ts'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'

const chunk = 'a'.repeat(512 * 1024)

async function start(t: Test, replicas: number[]) {
  const cluster = await clusterFor(t, { nodes: 3, settings: { 'log.retention.check.interval.ms': 50 } })
  const client = clientFor(t, cluster)
  const admin = client.admin()
  await admin.createTopics([
    { name: 'carts', partitions: 1, replicationFactor: replicas.length, configs: snapshot },
  ])
  await append(client, 10)
  const lead = (partition: TopicPartition, to: number) =>
    admin.transferLeadership([
      { ...partition, from: -1, to, replicas: [...replicas.filter((id) => id !== to), to] },
    ])
  const untilStored = (records: number) =>
    until(
      'the chunks are stored',
      async () => ((await admin.listOffsets([{ ...storage, at: 'end' }]))[0]?.offset ?? 0) >= records,
    )
  return { cluster, client, admin, lead, untilStored }
}

t.test('a save continues when the leader of its chunks stops', async (t) => {
  const { cluster, client, lead, untilStored } = await start(t, [1, 2, 3])
  await lead(storage, 1)
  async function* content() {
    yield chunk
    await untilStored(1)
    await cluster.brokers[0]?.stop()
    yield 'end'
  }
  await client.snapshots.save({ ...carts, offset: 9, content: content() })
  t.ok((await load(client)).join() === `${chunk}end,9`)
})

t.test('a save continues while its partitions are reassigned', async (t) => {
  const { client, admin, untilStored } = await start(t, [1])
  await client.snapshots.save({ ...carts, offset: 2, content: 'two' })
  async function* content() {
    yield chunk
    await untilStored(3)
    const [topic] = await admin.describeTopics(['carts'])
    const others = [1, 2, 3].filter((id) => id !== topic?.partitions[0]?.leader)
    await admin.alterPartitionReassignments([
      { ...carts, replicas: others.slice(0, 1) },
      { ...storage, replicas: others.slice(1) },
    ])
    await admin.awaitReassignments([carts, storage])
    yield 'end'
  }
  await client.snapshots.save({ ...carts, offset: 9, content: content() })
  t.ok((await load(client)).join() === `${chunk}end,9`)
})

t.test('a trim that was decided in an earlier leadership spares a snapshot published since', async (t) => {
  const { cluster, client, lead, untilStored } = await start(t, [1, 2, 3])
  await lead(storage, 1)
  const [mayFinish, mayTrim, trimming] = [new WaitList(), new WaitList(), new WaitList()]
  async function* slow() {
    yield chunk
    await mayFinish.wait()
  }
  const early = client.snapshots.save({ ...carts, offset: 9, content: slow() })
  await untilStored(1)

  // The trim that follows the later upload is held back, on broker 1 and on its successor.
  const { trim } = SettledLog.prototype
  t.teardown(() => Object.assign(SettledLog.prototype, { trim }))
  let isFirst = true
  SettledLog.prototype.trim = async function (this: SettledLog, ...args) {
    if (isFirst) {
      isFirst = false
      trimming.resolveAll()
      await mayTrim.wait()
    } else if (args[0] > 0) throw new Refused('NOT_LEADER_OR_FOLLOWER')
    return await trim.apply(this, args)
  }
  const isTrimming = trimming.wait()
  const late = clientFor(t, cluster).snapshots.save({ ...carts, offset: 5, content: 'five' })
  await isTrimming
  await lead(storage, 2)
  mayFinish.resolveAll()
  await early
  await lead(storage, 1)
  mayTrim.resolveAll()
  await late
  t.equal(await logStart(client), 9)
  t.ok((await load(client)).join() === `${chunk},9`)
})
