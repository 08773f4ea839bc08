// @slow waits for real elections
/** Share groups where they meet replication, transactions and compaction. */
import t, { type Test } from 'tap'
import { settingsOf } from '../../../client/base/settings.ts'
import { Cluster } from '../../../client/connection/cluster.ts'
import { AlterShareGroupOffsets } from '../../../src/protocol/apis/alter-share-group-offsets.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import { DescribeShareGroupOffsets } from '../../../src/protocol/apis/describe-share-group-offsets.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { type Asker, Member } from '../../handlers/share/member.ts'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'
import { whole } from '../../support/whole.ts'

const groupId = 'workers'
const settings = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'auto.leader.rebalance.enable': false,
  'log.cleaner.backoff.ms': 20,
  'lograft.election.timeout.ms': 1000,
}
const patient = { maxWaitMs: 20_000 }

async function start(t: Test, count: number, topicConfigs: Record<string, string> = {}) {
  const brokers = await RealTimeCluster.start(t, count, { settings, controllers: count })
  const client = brokers.client()
  const admin = client.admin()
  /** Opens a new connection to a broker. */
  const connect = (id: number): Asker => {
    const cluster = new Cluster(settingsOf({ bootstrap: brokers.running.get(id)?.bootstrap ?? '' }))
    t.teardown(() => cluster.close())
    return { ask: (api, request) => cluster.request(id, api, request as never) }
  }
  const first = connect(1)
  const configs = Object.entries(topicConfigs).map(([name, value]) => ({ name, value }))
  const topic = { name: 'jobs', numPartitions: 1, replicationFactor: count, assignments: [], configs }
  const topicId =
    (await first.ask(CreateTopics, { topics: [topic], timeoutMs: 20_000 })).topics[0]?.topicId ?? ''
  const coordinator = async () =>
    (await first.ask(FindCoordinator, { keyType: 0, coordinatorKeys: [groupId] })).coordinators[0]?.nodeId ??
    -1
  const partitionOf = async (name: string) =>
    (await admin.listTopics({ internal: true })).find((one) => one.name === name)?.partitions[0]
  await brokers.until(async () => {
    const id = await coordinator()
    const topics = [{ topicName: 'jobs', partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
    return id > 0 && (await connect(id).ask(AlterShareGroupOffsets, { groupId, topics })).errorCode === 0
  })
  return {
    brokers,
    client,
    member: (id: number, memberId: string) => new Member(connect(id), { groupId, memberId }, topicId),
    produce: (count: number) => client.producer().sendAll(Array(count).fill({ topic: 'jobs', value: 'job' })),
    async lead(topic: string, to: number) {
      await brokers.until(async () => (await partitionOf(topic))?.inSync.includes(to) === true)
      const { leader: from = -1, replicas = [] } = (await partitionOf(topic)) ?? {}
      if (from !== to) await admin.transferLeadership([{ topic, partition: 0, replicas, from, to }])
    },
    async lag() {
      const { groups } = await first.ask(DescribeShareGroupOffsets, { groups: [{ groupId, topics: null }] })
      return groups[0]?.topics[0]?.partitions[0]?.lag
    },
  }
}

t.test('a new leader continues from the stored state, and the old one names it', async (t) => {
  const queue = await start(t, 3)
  await queue.lead('__consumer_offsets', 1)
  await queue.lead('jobs', 2)
  await queue.produce(4)
  const a = queue.member(2, 'a')
  t.equal(await a.fetch(patient), '0-3#1')
  t.equal(await a.acknowledge('accept 0, release 1, accept 3'), 'NONE')
  await queue.lead('jobs', 3)
  const b = queue.member(3, 'b')
  t.equal(await b.fetch(patient), '1-1#2 2-2#1')
  t.equal(await a.fetch({ acknowledge: 'accept 2' }), 'NOT_LEADER_OR_FOLLOWER NOT_LEADER_OR_FOLLOWER')
  t.match(
    a.response,
    whole({
      responses: [{ partitions: [{ currentLeader: { leaderId: 3 } }] }],
      nodeEndpoints: [{ nodeId: 3 }],
    }),
  )
  t.equal(await queue.lag(), 2)

  await queue.brokers.stop(1)
  t.equal(await b.acknowledge('accept 1-2'), 'NONE', 'locks and acknowledgements outlast the coordinator')
})

t.test('a leader that is cut off neither delivers nor confirms', async (t) => {
  const queue = await start(t, 3)
  await queue.lead('__consumer_offsets', 3)
  await queue.lead('jobs', 3)
  await queue.produce(3)
  const [a, b] = [queue.member(3, 'a'), queue.member(3, 'b')]
  const one = { ...patient, maxRecords: 1, shareAcquireMode: 1 }
  t.same([await a.fetch(one), await b.fetch(one)], ['0-0#1', '1-1#1'])
  queue.brokers.net.isolate('n3')
  const [delivery, confirmation] = await Promise.all([a.fetch(one), b.acknowledge('accept 1')])
  t.equal(delivery, 'NOT_LEADER_OR_FOLLOWER')
  t.match(confirmation, /NOT_LEADER_OR_FOLLOWER|REQUEST_TIMED_OUT/)
  const successors = [queue.member(1, 'c'), queue.member(2, 'c')]
  let acquired = ''
  await queue.brokers.until(async () => {
    for (const successor of successors)
      acquired += (await successor.fetch({ maxWaitMs: 50 })).replace(/[A-Z_]+/, '')
    return acquired !== ''
  })
  t.equal(acquired, '0-2#1')
  queue.brokers.net.healAll()
})

t.test(
  'markers are never delivered, and aborted or open transactions only to read_uncommitted groups',
  async (t) => {
    for (const [isolation, before, after] of [
      ['read_committed', '0-0#1', '3-3#1 5-5#1 7-7#1'],
      ['read_uncommitted', '0-0#1 2-3#1 5-5#1', '7-7#1 9-9#1'],
    ] as const) {
      const { client, member, lag, brokers } = await start(t, 1)
      await client
        .admin()
        .alterConfigs({ type: 'group', name: groupId }, { 'share.isolation.level': isolation })
      const [one, other] = [
        client.producer({ transactionalId: 'one' }),
        client.producer({ transactionalId: 'other' }),
      ]
      const job = { topic: 'jobs', value: 'job' }
      const isLogEnd = (end: number) =>
        brokers.until(
          async () =>
            (await client.admin().listOffsets([{ topic: 'jobs', partition: 0, at: 'end' }]))[0]?.offset ===
            end,
        )
      await one.transaction((transaction) => transaction.send(job))
      await isLogEnd(2)
      const aborted = one.transaction()
      await aborted.send(job)
      const open = other.transaction()
      await open.send(job)
      await aborted.abort()
      await isLogEnd(5)
      await open.send(job)
      const a = member(1, 'a')
      t.equal(await a.fetch(patient), before)
      await open.commit()
      await isLogEnd(7)
      await one.transaction((transaction) => transaction.send(job))
      await isLogEnd(9)
      const last = one.transaction()
      await last.send(job)
      await last.abort()
      await isLogEnd(11)
      t.equal(await a.fetch(patient), after)
      await a.close(
        `${before} ${after}`
          .split(' ')
          .map((range) => `accept ${range.split('#')[0]}`)
          .join(', '),
      )
      t.equal(await lag(), 0)
    }
  },
)

t.test('records that compaction removes are finished, also after their release', async (t) => {
  const { client, member, lag, brokers } = await start(t, 1, {
    'cleanup.policy': 'compact',
    'min.cleanable.dirty.ratio': '0.01',
    'segment.bytes': '1024',
  })
  const producer = client.producer()
  const send = (key: string) => producer.send({ topic: 'jobs', key, value: 'x'.repeat(1100) })
  await send('replaced')
  const a = member(1, 'a')
  t.equal(await a.fetch(patient), '0-0#1')
  await a.acknowledge('release 0')
  for (const key of ['kept', 'replaced', 'replaced', 'last']) await send(key)
  await brokers.until(async () => {
    const records = []
    for await (const record of client.consumer({ topics: ['jobs'], from: 'beginning', stopAtEnd: true }))
      records.push(record)
    return records.length === 3
  })
  t.equal(await a.fetch(patient), '1-1#1 3-4#1')
  await a.acknowledge('accept 1, accept 3-4')
  t.equal(await lag(), 0)
})
