// @slow
import t from 'tap'
import { errorName } from '../../../../src/base/error-codes.ts'
import { DeleteRecords } from '../../../../src/protocol/apis/delete-records.ts'
import { DescribeJobs, jobStates } from '../../../../src/protocol/apis/describe-jobs.ts'
import { OffsetCommit } from '../../../../src/protocol/apis/offset-commit.ts'
import { Produce } from '../../../../src/protocol/apis/produce.ts'
import { ReplayMarks, replayGroupOf } from '../../../../src/protocol/replay-marks.ts'
import { deliverAtHeader } from '../../../../src/records/deliver-at.ts'
import { BatchBuilder } from '../../../../src/records/records.ts'
import { alterGroup } from '../../../handlers/configs/group-configs.ts'
import { groupId, startQueue } from '../../../handlers/share/queue.ts'
import { untilEvicted } from '../../../remote/until-evicted.ts'
import type { Node } from '../../../support/node.ts'
import { SimulatedCluster } from '../../../support/simulated-cluster.ts'
import { whole } from '../../../support/whole.ts'
import { clientFor, clusterFor } from '../../../testkit/embedded/fixture.ts'
import { Queue, target } from '../../dead-letters/queue.ts'

/** Returns 'ready 2, failed 1', without the states that have no jobs. */
async function countsOf(node: Node, group = groupId): Promise<string> {
  const { errorCode, topics } = await node.inTime(node.ask(DescribeJobs, { groupId: group }))
  if (errorCode !== 0) return errorName(errorCode)
  return topics
    .flatMap((jobs) =>
      jobStates.map((state) => `${state} ${jobs[state]}${jobs.incomplete.includes(state) ? '+' : ''}`),
    )
    .filter((text) => !text.endsWith(' 0'))
    .join(', ')
}

/** Writes one batch, with a record for each set of headers. */
async function write(node: Node, name: string, records: readonly Record<string, string>[], index = 0) {
  const batch = new BatchBuilder({ codec: 'gzip' })
  for (const texts of records) {
    const headers = Object.entries(texts).map(([key, text]) => ({ key, value: Buffer.from(text) }))
    batch.append({ key: null, value: null, headers, timestamp: node.clock.now() })
  }
  const topicData = [{ name, partitionData: [{ index, records: [batch.build()] }] }]
  await node.inTime(node.ask(Produce, { acks: -1, timeoutMs: 1000, topicData }))
}

const sendDelayed = (node: Node, delaysMs: readonly number[], index = 0) =>
  write(
    node,
    'jobs',
    delaysMs.map((ms) => (ms === 0 ? {} : { [deliverAtHeader]: `${Math.floor(node.clock.now()) + ms}` })),
    index,
  )

const trim = (node: Node, name: string, offset: number) =>
  node.inTime(
    node.ask(DeleteRecords, {
      timeoutMs: 1000,
      topics: [{ name, partitions: [{ partitionIndex: 0, offset }] }],
    }),
  )

t.test('without a worker, delayed jobs are counted and become ready', async (t) => {
  const { node, reset, produce } = await startQueue(t, { partitions: 2 })
  await reset(0)
  await sendDelayed(node, [5000, 0, 60_000])
  await sendDelayed(node, [60_000], 1)
  await produce(3)
  t.equal(await countsOf(node), 'ready 4, delayed 3')
  await node.clock.advance(5000)
  t.equal(await countsOf(node), 'ready 5, delayed 2')
  await node.restart()
  t.equal(await countsOf(node), 'ready 5, delayed 2')
  await trim(node, 'jobs', 2)
  t.equal(await countsOf(node), 'ready 3, delayed 2', 'the log starts inside a batch')
  await alterGroup(node, groupId, { 'share.auto.offset.reset': 'latest' })
  t.equal(await countsOf(node), 'ready 3, delayed 2', 'the job in partition 1 followed the subscription')
  await alterGroup(node, groupId, { 'share.auto.offset.reset': 'by_duration:PT1H' })
  t.equal(await countsOf(node), 'ready 3+, delayed 2+')
  await node.deleteTopic('jobs')
  await node.createTopic('jobs')
  await reset(0)
  await sendDelayed(node, [0, 0, 0, 0, 9000])
  t.equal(await countsOf(node), 'ready 4, delayed 1', 'a re-created topic')
  t.equal(await countsOf(node, 'nobody'), 'GROUP_ID_NOT_FOUND')
})

t.test('each job is counted once while a worker is behind a backlog', async (t) => {
  const { node, member } = await startQueue(t, { configs: { 'lograft.share.backoff.ms': '5000' } })
  await sendDelayed(node, [60_000, 0, 0, 0, 0])
  await sendDelayed(node, [0, 0, 60_000])
  const worker = await member('a')
  t.equal(await worker.fetch({ maxRecords: 4 }), '1-4#1')
  t.equal(await countsOf(node), 'ready 2, delayed 2, active 4')
  await worker.acknowledge('accept 1, release 2, reject 3')
  t.equal(await countsOf(node), 'ready 2, delayed 3, active 1, failed 1')
  await worker.close('accept 4')
  await node.clock.advance(5000)
  t.equal(await countsOf(node), 'ready 3, delayed 2, failed 1')
  await trim(node, 'jobs', 3)
  t.equal(await countsOf(node), 'ready 2, delayed 1, failed 1')
})

t.test("failed jobs are the group's dead letters that are not replayed", async (t) => {
  const { node, member, produce } = await startQueue(t)
  await node.createTopic('dlq.jobs', 1, { 'errors.deadletterqueue.group.enable': 'true' })
  await alterGroup(node, groupId, { 'errors.deadletterqueue.topic.name': 'dlq.jobs' })
  await write(node, 'dlq.jobs', [{}, { '__dlq.errors.group': 'others', '__dlq.errors.topic': 'jobs' }])
  await produce(5)
  const worker = await member('a')
  await worker.fetch()
  await worker.acknowledge('reject 0-3')
  await node.clock.advance(1000)
  t.strictSame(await node.offsets('dlq.jobs'), [0, 6])
  t.equal(await countsOf(node), 'active 1, failed 4')

  const { offset, metadata } = ReplayMarks.none.with([{ from: 4, to: 5 }]).toCommitted()
  const partitions = [{ partitionIndex: 0, committedOffset: offset, committedMetadata: metadata }]
  await node.ask(
    OffsetCommit,
    { groupId: replayGroupOf('dlq.jobs'), memberId: '', topics: [{ name: 'dlq.jobs', partitions }] },
    8,
  )
  t.equal(await countsOf(node), 'active 1, failed 3')
  await trim(node, 'dlq.jobs', 3)
  t.equal(await countsOf(node), 'active 1, failed 2')
  await node.deleteTopic('dlq.jobs')
  await worker.acknowledge('reject 4')
  t.equal(await countsOf(node), 'failed 1', 'a dead letter that cannot be written yet')
})

const settings = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }
const asQueue = { topics: ['jobs'], to: 'beginning', type: 'share' } as const

t.test('markers are no jobs, and transactions count by the isolation level', (t) =>
  SimulatedCluster.run({ brokers: 1, settings }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('jobs', 1)
    await cluster.withClient(async (client) => {
      const admin = client.admin()
      const counts = async () => (await admin.jobCounts(groupId)).topics[0]
      await admin.resetOffsets(groupId, asQueue)
      const producer = client.producer({ transactionalId: 'jobs' })
      const jobs = [
        { topic: 'jobs', value: 'now' },
        { topic: 'jobs', value: 'later', delayMs: 600_000 },
      ]
      const aborted = producer.transaction(async (transaction) => {
        await transaction.sendAll(jobs)
        throw new Error('abort')
      })
      await t.rejects(aborted, /abort/)
      await producer.transaction(async (transaction) => {
        await transaction.sendAll(jobs)
        t.hasStrict(await counts(), { ready: 2, delayed: 2 })
        await admin.alterConfigs(
          { type: 'group', name: groupId },
          { 'share.isolation.level': 'read_committed' },
        )
        t.hasStrict(await counts(), { ready: 0, delayed: 0 })
      })
      await cluster.pass(500)
      t.strictSame(await counts(), {
        topic: 'jobs',
        ready: 1,
        delayed: 1,
        active: 0,
        failed: 0,
        incomplete: [],
      })
    })
  }),
)

t.test('dead letters behind an open transaction make the count incomplete', (t) =>
  Queue.run({ settings }, async (queue) => {
    const { client, cluster } = queue
    const counts = async () => (await client.admin().jobCounts('workers')).topics[0]
    await queue.createTarget()
    await client.producer({ transactionalId: 'slow' }).transaction(async (transaction) => {
      await transaction.send({ topic: target, value: 'open' })
      await queue.send(1)
      queue.work()
      await cluster.until(() => queue.metric('written') === 1)
      t.strictSame((await counts())?.incomplete, ['failed'])
    })
    await cluster.pass(2000)
    t.equal((await counts())?.failed, 1)
    t.strictSame((await counts())?.incomplete, [])
  }),
)

t.test('jobs in the object store count if they are plain or were counted before', async (t) => {
  const cluster = await clusterFor(t, { topics: ['jobs'], tieredStorage: true })
  const client = clientFor(t, cluster)
  const admin = client.admin()
  await admin.resetOffsets(groupId, asQueue)
  await client.producer().send({ topic: 'jobs', value: 'later', delayMs: 600_000 })
  await client.producer().send({ topic: 'jobs', value: 'now' })
  const before = await admin.jobCounts(groupId)
  t.match(before.topics, whole([{ ready: 1, delayed: 1 }]))
  await admin.alterConfigs(
    { type: 'topic', name: 'jobs' },
    { 'remote.storage.enable': 'true', 'local.retention.ms': '0' },
  )
  await untilEvicted(cluster.bootstrap.join(), 'jobs', 2)
  t.strictSame(await admin.jobCounts(groupId), before)
})

t.test('the counts of several leaders add up, and are incomplete without one', (t) =>
  SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    await cluster.start()
    await cluster.withClient(async (client) => {
      const admin = client.admin()
      const configs = { 'errors.deadletterqueue.group.enable': 'true' }
      await admin.createTopics(
        ['jobs', 'dlq.jobs'].map((name) => ({ name, partitions: 3, replicationFactor: 1, configs })),
      )
      await admin.resetOffsets(groupId, asQueue)
      await admin.alterConfigs(
        { type: 'group', name: groupId },
        { 'errors.deadletterqueue.topic.name': 'dlq.jobs' },
      )
      const headers = { '__dlq.errors.group': groupId, '__dlq.errors.topic': 'jobs' }
      await client.producer().sendAll(
        [0, 1, 2].flatMap((partition) => [
          { topic: 'jobs', partition, value: 'now' },
          { topic: 'jobs', partition, value: 'later', delayMs: 600_000 },
          { topic: 'dlq.jobs', partition, value: null, headers },
        ]),
      )
      const each = (count: number, incomplete: readonly string[]) => ({
        deadLetterTopic: 'dlq.jobs',
        topics: [{ topic: 'jobs', ready: count, delayed: count, active: 0, failed: count, incomplete }],
      })
      t.strictSame(await admin.jobCounts(groupId), each(3, []))
      await cluster.stop(3)
      t.strictSame(await admin.jobCounts(groupId), each(2, jobStates))
    })
  }),
)
